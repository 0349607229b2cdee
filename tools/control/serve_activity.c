#include "tools/control/serve_activity.h"

#include "consensus/cluster/cluster_activity.h"
#include "consensus/service/activity.h"
#include "engine/base/clock.h"
#include "tools/config/config.h"
#include "tools/control/metrics.h"
#include "tools/control/wire/json.h"
#include "tools/health/volume_report.h"

#include <stdlib.h>

#define TOP_WAIT_MS 2000u
#define HTTP_WAIT_MS 500u /* that server has one thread, which /health needs too */

static bool tend(const struct admin_commands *c)
{
	char name[ACTIVITY_NAME_MAX + 1] = "(local)";

	if (c->config->cluster.node)
		snprintf(name, sizeof name, "(node %u)", c->config->cluster.node);
	return activity_tend(c->activity, store_keyspace(c->store), &fs_ops(c->fs)->meter, name,
			     clock_mono_ns() / 1000000000);
}

uint32_t serve_activity_step(void *commands, bool timed_out)
{
	(void)timed_out;
	return tend(commands) ? ACTIVITY_BUSY_MS : ACTIVITY_IDLE_MS;
}

/* --- gathering the tables --- */

static bool visit_own(const struct admin_commands *c, cluster_activity_fn each, void *arg)
{
	size_t len = 0;
	uint8_t *table;

	(void)tend(c);
	table = activity_encode(c->activity, &len);
	if (!table)
		return false;
	each(arg, c->config->cluster.node, bytes_of(table, len));
	free(table);
	return true;
}

static bool visit_all(const struct admin_commands *c, uint32_t wait_ms, cluster_activity_fn each,
		      void *arg)
{
	if (!visit_own(c, each, arg))
		return false;
	if (replica_node(c->replica))
		cluster_collect_activity(replica_cluster(c->replica), wait_ms, each, arg);
	return true;
}

static void write_member(void *out, uint32_t member, struct bytes table)
{
	uint8_t header[8];

	put_le32(header, member);
	put_le32(header + 4, (uint32_t)table.len);
	fwrite(header, 1, sizeof header, out);
	if (table.len)
		fwrite(table.p, 1, table.len, out);
}

static bool write_tables(const struct admin_commands *c, FILE *out)
{
	return !c->activity || visit_all(c, TOP_WAIT_MS, write_member, out);
}

/* --- the metrics --- */

static void write_metrics(void *out, uint32_t member, struct bytes table)
{
	struct activity_table *t = calloc(1, sizeof *t);

	(void)member;
	if (!t)
		return;
	if (!activity_table_decode(table, t))
		metrics_write_activity(out, t);
	activity_table_clear(t);
	free(t);
}

bool serve_write_series(const struct admin_commands *c, FILE *out)
{
	return !c || !c->activity ||
	       (volume_report_write_metrics(out, store_keyspace(c->store)) &&
		visit_own(c, write_metrics, out));
}

/* --- the status page --- */

static json_t *json_of_rows(const struct activity_rows *rows)
{
	json_t *list = json_array();

	for (uint32_t i = 0; i < rows->count; i++) {
		const struct meter_counts *c = &rows->row[i].counts;

		json_array_append_new(list, json_pack("{s:o, s:I, s:I, s:I, s:I}", "name",
						      json_of_text(rows->row[i].name), "ops",
						      (json_int_t)c->operations, "read_bytes",
						      (json_int_t)c->read_bytes, "written_bytes",
						      (json_int_t)c->written_bytes, "duration_ns",
						      (json_int_t)c->duration_ns));
	}
	return list;
}

static json_t *json_of_member(uint32_t member, struct bytes table)
{
	json_t *json = json_pack("{s:I}", "node", (json_int_t)member);
	struct activity_table *t = calloc(1, sizeof *t);

	if (!t)
		return json;
	if (!activity_table_decode(table, t)) {
		json_object_set_new(json, "epoch", json_integer((json_int_t)t->epoch));
		for (enum activity_group g = 0; g < ACTIVITY_GROUPS; g++)
			json_object_set_new(json, activity_group_name(g),
					    json_of_rows(&t->group[g]));
	}
	activity_table_clear(t);
	free(t);
	return json;
}

/* The tables are only copied as they arrive, because a thread of the network brings them. */
bool serve_write_activity_json(const struct admin_commands *c, FILE *out)
{
	char *tables = NULL;
	size_t len = 0;
	FILE *buffer = open_memstream(&tables, &len);
	const char *before = "";
	bool is_complete;

	if (!buffer)
		return false;
	is_complete = !c || !c->activity || visit_all(c, HTTP_WAIT_MS, write_member, buffer);
	is_complete &= !fclose(buffer);
	fputc('[', out);
	for (struct reader r = reader_of(tables, len); is_complete && r.off < r.len; before = ",") {
		uint32_t member;
		const struct bytes table = serve_activity_next(&r, &member);

		is_complete = !r.bad;
		fputs(before, out);
		json_line(out, json_of_member(member, table));
	}
	fputs("]\n", out);
	free(tables);
	return is_complete;
}

/* --- the commands --- */

struct bytes serve_activity_next(struct reader *r, uint32_t *member)
{
	uint32_t len;
	const void *table;

	*member = reader_le32(r);
	len = reader_le32(r);
	table = reader_take(r, len);
	return bytes_of(table, r->bad ? 0 : len);
}

static enum vs_err VS_MUST_USE send_output(const struct admin_commands *c, struct admin_stream *s,
					   bool (*write)(const struct admin_commands *c, FILE *out))
{
	char *output = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&output, &len);
	enum vs_err err;

	if (!out)
		return VS_ERR_NOMEM;
	err = admin_stream_begin(s, 0);
	if (!err && !write(c, out))
		err = VS_ERR_NOMEM;
	if (fclose(out) && !err)
		err = VS_ERR_NOMEM;
	for (size_t off = 0; !err && off < len; off += ADMIN_PAYLOAD_MAX)
		err = admin_stream_send(s, bytes_of(output + off, len - off < ADMIN_PAYLOAD_MAX
									  ? len - off
									  : ADMIN_PAYLOAD_MAX));
	free(output);
	return err;
}

enum vs_err serve_activity(void *arg, struct bytes request, struct admin_stream *s,
			   struct writer *w, char *why)
{
	(void)request;
	(void)w;
	(void)why;
	return send_output(arg, s, write_tables);
}

enum vs_err serve_series(void *arg, struct bytes request, struct admin_stream *s, struct writer *w,
			 char *why)
{
	(void)request;
	(void)w;
	(void)why;
	return send_output(arg, s, serve_write_series);
}
