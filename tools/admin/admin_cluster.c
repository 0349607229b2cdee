/* veristore-admin member, transfer-leader, wait; and the cluster's table of status. */
#include "tools/admin/admin_cluster.h"

#include "tools/admin/admin_options.h"
#include "tools/common/human.h"
#include "tools/common/words.h"
#include "tools/config/config_client.h"
#include "tools/control/admin_server.h"
#include "tools/control/wire/json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* --- the table --- */

uint64_t admin_cluster_number(const struct admin_frame *f, const char *id, const char *what)
{
	char name[ADMIN_NAME_MAX];

	snprintf(name, sizeof name, "node%s_%s", id, what);
	return admin_number(f, name);
}

const char *admin_cluster_text(const struct admin_frame *f, const char *id, const char *what,
			       struct admin_field *field)
{
	char name[ADMIN_NAME_MAX];

	snprintf(name, sizeof name, "node%s_%s", id, what);
	return admin_text(f, name, field);
}

static void print_node(const struct admin_frame *f, const char *id)
{
	struct admin_field a, b;
	char space[HUMAN_MAX], sync[HUMAN_MAX], heard[HUMAN_MAX] = "-";

	if (strtoull(id, NULL, 10) != admin_number(f, "node"))
		human_ns(admin_cluster_number(f, id, "contact_ms") * 1000000, heard);
	printf("  %-4s %-9s %-24s %10" PRIu64 " %10" PRIu64 " %8" PRIu64 " %9s %9s %9s %7" PRIu64
	       "\n",
	       id, admin_cluster_text(f, id, "role", &a), admin_cluster_text(f, id, "addr", &b),
	       admin_cluster_number(f, id, "match"), admin_cluster_number(f, id, "applied"),
	       admin_cluster_number(f, id, "lag"), heard,
	       human_bytes(admin_cluster_number(f, id, "free_bytes"), space),
	       human_ns(admin_cluster_number(f, id, "fsync_p99_us") * 1000, sync),
	       admin_cluster_number(f, id, "clients"));
}

static void print_lag(FILE *out, const struct admin_frame *f, const char *id)
{
	char bytes[HUMAN_MAX];
	struct admin_field role;

	if (strcmp(admin_cluster_text(f, id, "role", &role), "standby") != 0)
		return;
	fprintf(out, "  standby %s: lag %.1f s, %s%s\n", id,
		(double)admin_cluster_number(f, id, "lag_ms") / 1000,
		human_bytes(admin_cluster_number(f, id, "lag_bytes"), bytes),
		admin_cluster_number(f, id, "has_caught_up") ? ""
							     : "; it has no complete copy yet");
}

void admin_cluster_print_standbys(FILE *out, const struct admin_frame *f)
{
	static struct admin_field ids;
	char *at;

	if (!*admin_text(f, "node_ids", &ids))
		return;
	for (const char *id = strtok_r(ids.text, " ", &at); id; id = strtok_r(NULL, " ", &at))
		print_lag(out, f, id);
}

void admin_cluster_print(const struct admin_frame *f)
{
	static struct admin_field ids;
	char *at, *id;

	if (!*admin_text(f, "node_ids", &ids))
		return;
	printf("\n  %-4s %-9s %-24s %10s %10s %8s %9s %9s %9s %7s\n", "node", "role", "address",
	       "match", "applied", "lag", "heard", "free", "fsync p99", "clients");
	for (id = strtok_r(ids.text, " ", &at); id; id = strtok_r(NULL, " ", &at))
		print_node(f, id);
	admin_cluster_print_standbys(stdout, f);
}

/* --- commands --- */

static enum admin_exit member_list(struct admin_client *c)
{
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	admin_request_init(&r, "status", false);
	rc = admin_call(c, &r, &f);
	if (rc)
		return rc;
	if (config_is_client_source(c->data_dir)) {
		admin_say(ADMIN_NEEDS_MEMBER);
		return ADMIN_UNREACHABLE;
	}
	if (admin_number(&f, "pid") && !admin_number(&f, "node")) {
		admin_say("%s is not part of a cluster: its daemon was started without identity= "
			  "or node=",
			  c->path);
		return ADMIN_FAILED;
	}
	if (c->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	else
		admin_cluster_print(&f);
	return ADMIN_OK;
}

static void report_removal(const struct admin_frame *f, const char *id)
{
	struct admin_field field;
	const char *certificate = admin_text(f, "certificate", &field);

	if (admin_number(f, "unchecked"))
		admin_say("node %s did not answer, so it was not checked for last copies; keep its "
			  "data directory until 'veristore-admin scrub' is clean",
			  id);
	if (!strcmp(certificate, "revoked"))
		admin_say("the certificate of node %s is revoked", id);
	else if (!strcmp(certificate, "revoking"))
		admin_say("the other members now revoke the certificate of node %s", id);
	else if (!strcmp(certificate, "shared"))
		admin_say("a key of node %s stays valid, because another member uses it", id);
	else if (!strcmp(certificate, "unknown"))
		admin_say("the cluster knows no key of node %s; if it has a certificate, use "
			  "'veristore-admin revoke file'",
			  id);
	if (admin_number(f, "backup_failed"))
		admin_say("the metadata backup in the bucket lacks this revocation; run "
			  "'veristore-admin tier backup'");
}

enum admin_exit admin_member(struct admin_client *c, int argc, char **argv)
{
	static const char use[] =
		"member list | add [--standby] ID@HOST:PORT | promote ID | remove ID";
	bool standby = false;
	const struct admin_option options[] = {{"standby", &standby, NULL}, {0}};
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;
	char *addr = NULL;
	uint64_t id;

	if (admin_usage(c, &argc, &argv, options, 1, 2, use, &rc))
		return rc;
	if (argc == 1 && !standby && !strcmp(argv[0], "list"))
		return member_list(c);
	if (argc == 2 && !strcmp(argv[0], "add"))
		addr = strchr(argv[1], '@');
	if (addr)
		*addr++ = 0;
	if (argc != 2 || (standby && !addr) ||
	    (!strcmp(argv[0], "add")
		     ? !addr
		     : strcmp(argv[0], "promote") != 0 && strcmp(argv[0], "remove") != 0) ||
	    !admin_digits(argv[1], UINT32_MAX, &id) || !id) {
		admin_say("usage: veristore-admin %s", use);
		return ADMIN_USAGE;
	}
	admin_request_init(&r, "member", false);
	admin_put_text(&r.w, "op", standby ? "add-standby" : argv[0]);
	admin_put_number(&r.w, "id", id);
	if (addr)
		admin_put_text(&r.w, "addr", addr);
	rc = admin_call(c, &r, &f);
	if (!rc)
		report_removal(&f, argv[1]);
	if (!rc && c->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	return rc;
}

enum admin_exit admin_transfer_leader(struct admin_client *c, int argc, char **argv)
{
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;
	uint64_t to = 0;

	if (admin_usage(c, &argc, &argv, NULL, 0, 1, "transfer-leader [ID]", &rc))
		return rc;
	if (argc && !admin_digits(argv[0], UINT32_MAX, &to)) {
		admin_say("invalid node id '%s': expected a number", argv[0]);
		return ADMIN_USAGE;
	}
	admin_request_init(&r, "transfer", false);
	admin_put_number(&r.w, "to", to);
	rc = admin_call(c, &r, &f);
	if (rc)
		return rc;
	if (c->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	else
		printf("node %" PRIu64 " leads in term %" PRIu64 "\n", admin_number(&f, "leader"),
		       admin_number(&f, "term"));
	return ADMIN_OK;
}

enum admin_exit admin_rebuild(struct admin_client *c, int argc, char **argv)
{
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, NULL, 0, 0, "rebuild", &rc))
		return rc;
	admin_request_init(&r, "rebuild", false);
	r.needs_one_member = true;
	rc = admin_call(c, &r, &f);
	if (!rc && c->json)
		json_line(stdout, json_pack("{s:b}", "ok", true));
	else if (!rc)
		puts("the node is rebuilding from its peers; see veristore-admin status");
	return rc;
}

enum admin_exit admin_wait(struct admin_client *c, int argc, char **argv)
{
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;
	uint64_t index;

	if (admin_usage(c, &argc, &argv, NULL, 1, 1, "wait INDEX", &rc))
		return rc;
	if (!admin_digits(argv[0], UINT64_MAX, &index)) {
		admin_say("invalid index '%s': expected a number", argv[0]);
		return ADMIN_USAGE;
	}
	admin_request_init(&r, "wait", false);
	admin_put_number(&r.w, "index", index);
	rc = admin_call(c, &r, &f);
	if (!rc && c->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	return rc;
}

enum admin_exit admin_drill(struct admin_client *c, int argc, char **argv)
{
	struct admin_field address;
	struct admin_request r;
	struct admin_frame f;
	char bytes[HUMAN_MAX];
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, NULL, 0, 0, "drill", &rc))
		return rc;
	admin_request_init(&r, "drill", false);
	r.needs_one_member = true;
	rc = admin_call(c, &r, &f);
	if (rc)
		return rc;
	if (c->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	else
		words_line(stdout,
			   "standby %" PRIu64 " could take over at %s: all its data verifies, and "
			   "it would lack %.1f s of writes (%s)",
			   admin_number(&f, "node"), admin_text(&f, "address", &address),
			   (double)admin_number(&f, "lag_ms") / 1000,
			   human_bytes(admin_number(&f, "lag_bytes"), bytes));
	if (!admin_number(&f, "has_fuse"))
		admin_say("warning: its daemon cannot open /dev/fuse, so it could serve only "
			  "clients and S3");
	return ADMIN_OK;
}

enum admin_exit admin_confirm_loss(struct admin_client *c, int argc, char **argv)
{
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, NULL, 0, 0, "confirm-loss", &rc))
		return rc;
	admin_request_init(&r, "confirm_loss", false);
	rc = admin_call(c, &r, &f);
	if (!rc && c->json)
		json_line(stdout, json_pack("{s:b}", "ok", true));
	else if (!rc)
		puts("the loss is confirmed, and health no longer reports it");
	return rc;
}
