#include "tools/control/serve_history.h"

#include "consensus/net/tls_role.h"
#include "consensus/service/key_holder.h"
#include "tools/config/config.h"

static enum vs_err send_record(void *stream, const struct command_record *r)
{
	uint8_t buf[2 * sizeof *r];
	struct writer row = writer_of(buf, sizeof buf);

	admin_put_number(&row, "number", r->number);
	admin_put_number(&row, "time_s", r->when_ns / 1000000000);
	admin_put_number(&row, "node", r->node);
	admin_put_text(&row, "caller", r->caller);
	admin_put_text(&row, "command", r->command);
	admin_put_text(&row, "failure", r->failure);
	return admin_stream_send(stream, bytes_of(buf, row.len));
}

enum vs_err serve_history(void *arg, struct bytes request, struct admin_stream *s, struct writer *w,
			  char *why)
{
	const struct admin_commands *c = arg;
	const enum vs_err err = admin_stream_begin(s, 0);
	struct admin_field count;

	(void)w;
	(void)why;
	if (admin_find(request, "count", ADMIN_NUMBER, &count))
		count.number = UINT64_MAX;
	return err ? err
		   : command_history_each(store_keyspace(c->store), count.number, send_record, s);
}

/* Gives up as soon as the node has lost its leader. */
static bool reaches_majority(struct admin_commands *c)
{
	struct node *n = replica_node(c->replica);

	return !n ||
	       (!admin_commands_is_cut_off(c) &&
		!node_barrier_cancellable(n, &(struct vs_cancel){admin_commands_is_cut_off, c}));
}

enum vs_err serve_record(void *arg, struct command_record *r, bool waits)
{
	struct admin_commands *c = arg;
	struct keyspace *ks = store_keyspace(c->store);
	enum vs_err err;

	if (c->read_only || c->never_writable ||
	    replica_feature_level(c->replica) < COMMAND_HISTORY_LEVEL ||
	    (!waits && !reaches_majority(c)))
		return VS_OK;
	r->node = c->config ? c->config->cluster.node : 0;
	err = r->number ? command_history_amend(ks, r) : command_history_add(ks, r);
	/* A full or damaged store must not keep away the commands that cure it. */
	return waits && err == VS_ERR_NO_QUORUM ? err : VS_OK;
}

static enum vs_err stop_at_key(void *wanted, const uint8_t *fingerprint)
{
	return memcmp(wanted, fingerprint, TLS_FINGERPRINT_LEN) != 0 ? VS_OK : VS_ERR_EXIST;
}

/* After a failure, the caller's next command tries again. */
void serve_note_caller(void *arg, const struct tls_identity *certificate)
{
	struct admin_commands *c = arg;
	struct keyspace *ks = store_keyspace(c->store);
	struct tls_identity id = *certificate;
	const struct key_holder h = {.client = id.name, .role = tls_role_name(id.role)};

	if (!key_holder_each(ks, h, stop_at_key, id.fingerprint) && reaches_majority(c))
		(void)!key_holder_note_use(ks, h, id.fingerprint, id.issued_by);
}
