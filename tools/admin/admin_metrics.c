/* veristore-admin metrics: print the daemon's statistics in the Prometheus text format. */
#include "tools/admin/admin_ops.h"
#include "tools/admin/admin_options.h"
#include "tools/control/metrics.h"
#include "tools/control/wire/json.h"

#include <stdlib.h>

static enum admin_exit write_text(struct admin_client *c, FILE *out)
{
	struct admin_frame status, ops;
	struct admin_request r;
	enum admin_exit rc = admin_ops_get(c, &ops);

	if (rc)
		return rc;
	admin_request_init(&r, "status", false);
	rc = admin_call(c, &r, &status);
	if (rc)
		return rc;
	metrics_write(out, bytes_of(status.buf, status.len), bytes_of(ops.buf, ops.len));
	return admin_number(&ops, "has_activity") ? admin_ops_copy(c, "series", out) : ADMIN_OK;
}

/* A line of a sample is its series, a space and its value.  One that is not finite becomes null. */
static json_t *json_of_samples(char *text)
{
	json_t *samples = json_object();
	char *rest = NULL;

	for (char *line = text; (line = strtok_r(line, "\n", &rest)); line = NULL) {
		char *space = strrchr(line, ' ');
		json_t *value;

		if (*line == '#' || !space)
			continue;
		*space = 0;
		value = json_loads(space + 1, JSON_DECODE_ANY, NULL);
		if (!value)
			value = json_real(strtod(space + 1, NULL));
		json_object_set_new(samples, line, value ? value : json_null());
	}
	return samples;
}

enum admin_exit admin_metrics(struct admin_client *c, int argc, char **argv)
{
	enum admin_exit rc;
	char *text = NULL;
	size_t len = 0;
	FILE *buffer;

	if (admin_usage(c, &argc, &argv, NULL, 0, 0, "metrics", &rc))
		return rc;
	if (!c->json)
		return write_text(c, stdout);
	buffer = open_memstream(&text, &len);
	rc = buffer ? write_text(c, buffer) : ADMIN_OK;
	if ((!buffer || fclose(buffer)) && !rc) {
		admin_say("out of memory");
		rc = ADMIN_FAILED;
	}
	if (!rc)
		json_line(stdout, json_of_samples(text));
	free(text);
	return rc;
}
