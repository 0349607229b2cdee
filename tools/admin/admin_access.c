/* veristore-admin client, revoke and history: who has access, who is kept out, and who did what. */
#include "consensus/net/tls_credentials.h"
#include "consensus/net/tls_role.h"
#include "tools/admin/admin_cluster.h"
#include "tools/admin/admin_options.h"
#include "tools/common/human.h"
#include "tools/common/words.h"
#include "tools/control/wire/json.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/x509v3.h>
#include <string.h>

#define CLIENT_USAGE                                                         \
	"client list                show the clients of the whole cluster\n" \
	"  client evict NAME|SESSION  end its session and release its locks; it may return"

#define REVOKE_USAGE                                                                        \
	"revoke WHAT\n"                                                                     \
	"\n"                                                                                \
	"Keep a key, and every certificate for it, out of the cluster for good.\n"          \
	"\n"                                                                                \
	"  revoke file FILE            the key of this certificate\n"                       \
	"  revoke client NAME|SESSION  all keys that the name has used, or the session's\n" \
	"  revoke admin NAME           the same; also provisioner NAME and monitor NAME\n"  \
	"  revoke node ID              all keys that a present or former member has used\n" \
	"  revoke fingerprint HEX      the key with this SHA-256 fingerprint\n"             \
	"  revoke list                 show the revoked keys"

#define CHAIN_BYTES_MAX 32768

static struct admin_request request;
static struct admin_frame answer;

/* --- lists --- */

struct table {
	const char *command, *json_key;
	void (*print_heading)(void);
	void (*print_row)(const struct admin_frame *row);
};

static json_t *json_of_row(const struct admin_frame *row)
{
	struct reader r = reader_of(row->buf, row->len);
	json_t *object = json_object();
	struct admin_field f;

	while (!admin_next(&r, &f)) {
		json_t *value;

		if (f.kind == ADMIN_TEXT)
			value = json_of_text(f.text);
		else if (!strcmp(f.name, "read_only"))
			value = json_boolean(f.number);
		else
			value = json_integer((json_int_t)f.number);
		json_object_set_new(object, f.name, value);
	}
	return object;
}

/* Send the request, which is ready, and print the rows. */
static enum admin_exit print_table(struct admin_client *c, const struct table *t)
{
	json_t *rows = json_array();
	bool last = false;
	enum admin_exit rc;
	uint64_t total;

	rc = admin_begin(c, &request, &total);
	if (!rc && !c->json)
		t->print_heading();
	while (!rc && !last) {
		rc = admin_take(c, &request, &answer, &last);
		if (rc || answer.type != ADMIN_DATA || !answer.len)
			continue;
		if (c->json)
			json_array_append_new(rows, json_of_row(&answer));
		else
			t->print_row(&answer);
	}
	if (!rc && c->json) {
		json_t *result = json_of_row(&answer);

		json_object_set(result, t->json_key, rows);
		json_line(stdout, result);
	}
	json_decref(rows);
	return rc;
}

static enum admin_exit list(struct admin_client *c, const struct table *t)
{
	admin_request_init(&request, t->command, false);
	return print_table(c, t);
}

static const char *text_or_dash(const struct admin_frame *f, const char *name,
				struct admin_field *field)
{
	return *admin_text(f, name, field) ? field->text : "-";
}

/* --- client --- */

#define CLIENT_ROW "%-16s  %-16s %-15s %-6s %-10s %-16s  %-19s %9s  %s"

static void print_client_heading(void)
{
	words_line(stdout, CLIENT_ROW, "SESSION", "NAME", "ADDRESS", "MEMBER", "ACCESS", "VOLUME",
		   "SINCE", "HEARD", "MOUNT");
}

static void print_client(const struct admin_frame *row)
{
	static struct admin_field session, name, address, mount, contact, volume;
	char member[16], since[HUMAN_MAX], heard[HUMAN_MAX] = "-";

	snprintf(member, sizeof member, "%" PRIu32, (uint32_t)admin_number(row, "member"));
	if (!admin_find(bytes_of(row->buf, row->len), "contact_ms", ADMIN_NUMBER, &contact))
		human_seconds(contact.number / 1000, heard);
	words_line(stdout, CLIENT_ROW, admin_text(row, "session", &session),
		   text_or_dash(row, "name", &name), admin_text(row, "address", &address), member,
		   admin_number(row, "read_only") ? "read-only" : "read-write",
		   text_or_dash(row, "volume", &volume),
		   human_time(admin_number(row, "since_s"), since), heard,
		   text_or_dash(row, "mount", &mount));
}

static enum admin_exit evict(struct admin_client *c, const char *name_or_session)
{
	struct admin_field session, mount;
	enum admin_exit rc;

	admin_request_init(&request, "client_evict", false);
	admin_put_text(&request.w, "session", name_or_session);
	rc = admin_call(c, &request, &answer);
	if (!rc && c->json)
		json_line(stdout, json_pack("{s:o}", "evicted", json_of_row(&answer)));
	else if (!rc)
		words_line(stdout, "evicted session %s (%s)",
			   admin_text(&answer, "session", &session),
			   text_or_dash(&answer, "mount", &mount));
	return rc;
}

enum admin_exit admin_clients(struct admin_client *c, int argc, char **argv)
{
	static const struct table clients = {"client_list", "clients", print_client_heading,
					     print_client};
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, NULL, 1, 2, CLIENT_USAGE, &rc))
		return rc;
	if (strcmp(argv[0], argc == 1 ? "list" : "evict") != 0) {
		admin_say("client: expected list or evict NAME|SESSION");
		return ADMIN_USAGE;
	}
	return argc == 1 ? list(c, &clients) : evict(c, argv[1]);
}

/* --- revoke --- */

#define REVOKED_ROW "%-64s  %-19s  %-4s  %s"

static void print_revoked_heading(void)
{
	words_line(stdout, REVOKED_ROW, "FINGERPRINT", "REVOKED", "NODE", "NAME");
}

static void print_revoked(const struct admin_frame *row)
{
	char when[HUMAN_MAX], node[16] = "-";
	struct admin_field key, name;

	if (admin_number(row, "node"))
		snprintf(node, sizeof node, "%" PRIu32, (uint32_t)admin_number(row, "node"));
	words_line(stdout, REVOKED_ROW, admin_text(row, "fingerprint", &key),
		   human_time(admin_number(row, "revoked_s"), when), node,
		   text_or_dash(row, "name", &name));
}

/* NULL, or why the certificates do not identify one node or client. */
static const char *identify_holder(const STACK_OF(X509) * chain, struct tls_identity *out)
{
	X509 *cert = sk_X509_value(chain, 0);

	if (!cert)
		return "not a complete certificate in PEM format";
	if (X509_check_ca(cert))
		return "the certificate of an authority cannot be revoked; replace the CA";
	for (int i = 1; i < sk_X509_num(chain); i++) {
		X509 *other = sk_X509_value(chain, i);

		if (!X509_check_ca(other) &&
		    EVP_PKEY_eq(X509_get0_pubkey(cert), X509_get0_pubkey(other)) != 1)
			return "it has certificates for several keys; revoke each by a file of its "
			       "own";
	}
	return tls_identify(cert, out) ? NULL : strerror(ENOMEM);
}

/* The first certificates, as many as fit.  False: out of memory. */
static bool put_chain(const STACK_OF(X509) * chain)
{
	BIO *pem = BIO_new(BIO_s_mem());
	char *text = NULL;
	size_t len = 0;
	bool ok = pem;

	for (int i = 0; ok && i < sk_X509_num(chain); i++) {
		ok = PEM_write_bio_X509(pem, sk_X509_value(chain, i));
		if (BIO_get_mem_data(pem, &text) <= CHAIN_BYTES_MAX)
			len = BIO_ctrl_pending(pem);
	}
	admin_put_bytes(&request.w, "chain", bytes_of(text, len));
	BIO_free(pem);
	return ok;
}

static enum admin_exit put_file(const char *path)
{
	char key[TLS_FINGERPRINT_TEXT_MAX];
	struct tls_identity holder = {0};
	BIO *pem = tls_buffer_new();
	const int error = pem ? tls_read_file(path, pem) : ENOMEM;
	STACK_OF(X509) *chain = error ? NULL : tls_read_certificates(pem);
	const char *why = error ? strerror(error) : identify_holder(chain, &holder);

	if (!why && !put_chain(chain))
		why = strerror(ENOMEM);
	sk_X509_pop_free(chain, X509_free);
	BIO_free(pem);
	if (why) {
		admin_say("%s: %s", path, why);
		return ADMIN_FAILED;
	}
	admin_put_text(&request.w, "fingerprint", tls_fingerprint_text(holder.fingerprint, key));
	admin_put_text(&request.w, "name", holder.name);
	return ADMIN_OK;
}

/* Add to the request which key is meant. */
static enum admin_exit put_key(const char *kind, const char *text)
{
	uint8_t fingerprint[TLS_FINGERPRINT_LEN];
	uint64_t id = 0;

	if (!strcmp(kind, "file"))
		return put_file(text);
	if (!strcmp(kind, "node")) {
		if (!admin_digits(text, UINT32_MAX, &id) || !id) {
			admin_say("invalid node id '%s': expected a number from 1", text);
			return ADMIN_USAGE;
		}
		admin_put_number(&request.w, kind, id);
		return ADMIN_OK;
	}
	if (!strcmp(kind, "fingerprint") && !tls_fingerprint_parse(text, fingerprint)) {
		admin_say("invalid fingerprint '%s': expected 64 hexadecimal digits", text);
		return ADMIN_USAGE;
	}
	admin_put_text(&request.w, kind, text);
	return ADMIN_OK;
}

static bool is_key_kind(const char *word)
{
	for (enum tls_role role = TLS_ADMIN; tls_role_administers(role); role++)
		if (!strcmp(word, tls_role_name(role)))
			return true;
	return !strcmp(word, "file") || !strcmp(word, "client") || !strcmp(word, "node") ||
	       !strcmp(word, "fingerprint");
}

static void print_outcome(bool by_name)
{
	struct admin_field key, name, rest;

	admin_text(&answer, "name", &name);
	words_line(stdout, "revoked key %s%s%s", admin_text(&answer, "fingerprint", &key),
		   *name.text ? " of " : "", name.text);
	if (admin_number(&answer, "node"))
		printf("node %" PRIu64 " is kept out until it has a new key\n",
		       admin_number(&answer, "node"));
	if (admin_number(&answer, "other_keys_revoked"))
		printf("other keys of that name revoked: %" PRIu64 "\n",
		       admin_number(&answer, "other_keys_revoked"));
	if (admin_number(&answer, "other_keys_kept"))
		admin_say("warning: a key that it has used stays valid, because a member uses it");
	if (*admin_text(&answer, "not_covered", &rest))
		words_line(
			stdout,
			"not covered: %s; revoke any earlier or newer one by file or fingerprint",
			rest.text);
	else if (by_name)
		puts("that is the key in use; revoke any earlier or newer one by file or "
		     "fingerprint");
	if (admin_number(&answer, "unconfirmed"))
		admin_say("warning: no member or mounted client has a key with this fingerprint; "
			  "check "
			  "that it is the SHA-256 of the public key, or use revoke file");
	if (admin_number(&answer, "backup_failed"))
		admin_say("warning: a restore from the bucket would admit this key; run "
			  "veristore-admin tier backup, or after a detach, tier drop-backups");
	if (admin_number(&answer, "other_sessions"))
		admin_say("warning: a client of that name is still mounted with another key; see "
			  "veristore-admin client list");
}

enum admin_exit admin_revoke(struct admin_client *c, int argc, char **argv)
{
	static const struct table revoked = {"revoke_list", "revoked", print_revoked_heading,
					     print_revoked};
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, NULL, 1, 2, REVOKE_USAGE, &rc))
		return rc;
	if (argc == 1 && !strcmp(argv[0], "list"))
		return list(c, &revoked);
	if (argc == 1 || !is_key_kind(argv[0])) {
		admin_say("revoke: expected file FILE, client NAME, admin NAME, provisioner NAME, "
			  "monitor NAME, node ID, fingerprint HEX or "
			  "list");
		return ADMIN_USAGE;
	}
	admin_request_init(&request, "revoke", false);
	rc = put_key(argv[0], argv[1]);
	if (!rc)
		rc = admin_call(c, &request, &answer);
	if (rc == ADMIN_INTERRUPTED)
		admin_say("warning: the key may be revoked already (see veristore-admin revoke "
			  "list); with a tier, a restore from the bucket would admit it until "
			  "veristore-admin tier backup succeeds");
	if (!rc && c->json)
		json_line(stdout, json_of_row(&answer));
	else if (!rc)
		print_outcome(!strcmp(argv[0], "client") || !strcmp(argv[0], "node"));
	return rc;
}

enum admin_exit admin_revoked_keys(struct admin_client *c, json_t *set)
{
	struct admin_field key;
	bool is_last = false;
	enum admin_exit rc;

	admin_request_init(&request, "revoke_list", true);
	request.reads = true;
	rc = admin_begin(c, &request, &(uint64_t){0});
	while (!rc && !(rc = admin_take(c, &request, &answer, &is_last)) && !is_last)
		if (json_object_set_new(set, admin_text(&answer, "fingerprint", &key), json_true()))
			rc = ADMIN_FAILED;
	return rc;
}

/* --- history --- */

#define HISTORY_ROW "%-19s  %-4s  %s%s%s%s%s"

static void print_history_heading(void)
{
	words_line(stdout, HISTORY_ROW, "TIME", "NODE", "CALLER", ": ", "COMMAND", "", "");
}

static void print_command(const struct admin_frame *row)
{
	static struct admin_field caller, command, failure;
	const char *why = admin_text(row, "failure", &failure);
	char when[HUMAN_MAX], node[16] = "-";

	if (admin_number(row, "node"))
		snprintf(node, sizeof node, "%" PRIu32, (uint32_t)admin_number(row, "node"));
	words_line(stdout, HISTORY_ROW, human_time(admin_number(row, "time_s"), when), node,
		   admin_text(row, "caller", &caller), ": ", admin_text(row, "command", &command),
		   *why ? " failed: " : "", why);
}

enum admin_exit admin_history(struct admin_client *c, int argc, char **argv)
{
	static const struct table history = {"history", "commands", print_history_heading,
					     print_command};
	const char *text = NULL;
	const struct admin_option options[] = {{.name = "count", .text = &text}, {0}};
	uint64_t count = UINT64_MAX;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, options, 0, 0, "history [--count N]", &rc))
		return rc;
	if (text && !admin_digits(text, UINT64_MAX, &count)) {
		admin_say("invalid count '%s': expected a number", text);
		return ADMIN_USAGE;
	}
	admin_request_init(&request, history.command, true);
	request.reads = true;
	admin_put_number(&request.w, "count", count);
	return print_table(c, &history);
}
