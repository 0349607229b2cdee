#include "tools/admin/admin_ops.h"

enum admin_exit admin_ops_get(struct admin_client *c, struct admin_frame *out)
{
	struct admin_request r;

	admin_request_init(&r, "ops", false);
	return admin_call(c, &r, out);
}

enum admin_exit admin_ops_copy(struct admin_client *c, const char *command, FILE *out)
{
	struct admin_request r;
	struct admin_frame f;
	bool last = false;
	enum admin_exit rc;
	uint64_t total;

	admin_request_init(&r, command, false);
	rc = admin_begin(c, &r, &total);
	while (!rc && !(rc = admin_take(c, &r, &f, &last)) && !last)
		fwrite(f.buf, 1, f.len, out);
	return rc;
}
