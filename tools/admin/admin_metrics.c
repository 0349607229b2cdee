/* veristore-admin metrics: print the daemon's statistics in the Prometheus text format. */
#include "tools/admin/admin_ops.h"
#include "tools/admin/admin_options.h"
#include "tools/control/metrics.h"

enum admin_exit admin_metrics(struct admin_client *c, int argc, char **argv)
{
	struct admin_frame status, ops;
	struct admin_request r;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, NULL, 0, 0, "metrics", &rc))
		return rc;
	rc = admin_ops_get(c, &ops);
	if (rc)
		return rc;
	admin_request_init(&r, "status", false);
	rc = admin_call(c, &r, &status);
	if (rc)
		return rc;
	metrics_write(stdout, bytes_of(status.buf, status.len), bytes_of(ops.buf, ops.len));
	return admin_number(&ops, "has_activity") ? admin_ops_copy(c, "series", stdout) : ADMIN_OK;
}
