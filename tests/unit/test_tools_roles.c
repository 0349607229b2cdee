/*
 * test_tools_roles: every command of the daemon's table, sent over TLS with every role, and what
 * admin_remote_call makes of the answers.  The commands themselves are replaced by stubs.
 */
#include "consensus/net/tls_role.h"
#include "tools/control/admin_commands.h"
#include "tools/control/wire/admin_remote.h"

/* Last, because its globals have names that those headers use for parameters. */
#include "tests/unit/test_tls_util.h"

#define COMMANDS_MAX 128u
#define ROLE(text) TLS_ROLE_OID "=critical,ASN1:UTF8String:" text

/* A new command fails the test until it is local here, or has a role in the table. */
static const char local_only[] = " remount replace restart standby_stop sync volume_inherit ";
static const char for_provisioners[] =
	" capacity volume_create volume_resize volume_delete volume_list volume_snapshot_create "
	"volume_snapshot_delete volume_snapshot_list volume_snapshot_schedule ";

static const char for_monitors[] = " status ops activity series capacity volume_list snapshot_list "
				   "volume_snapshot_list tier_status client_list revoke_list ";

static struct admin_command commands[COMMANDS_MAX];
static struct admin_server *server;
static struct end member;
static atomic_uint runs;
static atomic_bool is_revoked;
static struct admin_frame result;
static char why[ADMIN_REMOTE_WHY_MAX];

static enum vs_err stub(void *arg, struct bytes request, struct admin_stream *s, struct writer *out,
			char *reason)
{
	struct admin_field f;

	(void)arg, (void)out;
	runs++;
	if (admin_find(request, "error", ADMIN_NUMBER, &f))
		return admin_stream_begin(s, 0) ? VS_ERR_END : admin_stream_send(s, request);
	snprintf(reason, ADMIN_WHY_MAX, "as requested");
	return (enum vs_err)f.number;
}

static bool adopt(void *arg, int fd, const struct tls_identity *peer, const char *address)
{
	struct admin_caller caller;

	(void)arg;
	admin_caller_init(&caller, peer, address);
	return admin_server_adopt(server, fd, &caller);
}

static bool on_is_revoked(void *arg, const struct tls_identity *certificate)
{
	(void)arg, (void)certificate;
	return is_revoked;
}

static int group_setup(void **state)
{
	const struct admin_server_config config = {.commands = commands,
						   .is_revoked = on_is_revoked};
	char node[PKI_PATH_MAX];
	struct transport_config c;

	(void)state;
	pki_begin();
	certificate("node", "node-1", "DNS:node-1", "ca");
	issue("admin", "/UID=ann", ROLE("admin"), "ca");
	issue("provisioner", "/UID=csi", ROLE("provisioner"), "ca");
	issue("monitor", "/UID=probe", ROLE("monitor"), "ca");
	issue("client", "/OU=veristore-client/UID=app", "extendedKeyUsage=clientAuth", "ca");
	issue("confined", "/OU=veristore-client/UID=web", ROLE("volume:65536"), "ca");
	issue("lax", "/UID=ann", TLS_ROLE_OID "=ASN1:UTF8String:admin", "ca");
	run("for n in node admin provisioner monitor client confined lax; do "
	    "cat $n.key $n.crt ca.crt >$n.identity; done");
	for (uint32_t i = 0; vs_admin_commands[i].name; i++) {
		assert_true(i + 1 < COMMANDS_MAX);
		commands[i] = vs_admin_commands[i];
		commands[i].stream = stub;
	}
	assert_int_equal(admin_server_start(&config, &server), VS_OK);
	end_init(&member);
	c = end_config(&member, 1);
	c.tls_cert = c.tls_key = c.tls_ca = pki_path("node", "identity", node);
	c.admin = adopt;
	assert_int_equal(transport_new(&c, &member.t), VS_OK);
	assert_int_equal(transport_start(member.t), VS_OK);
	snprintf(member.addr, sizeof member.addr, "127.0.0.1:%u", transport_port(member.t));
	return 0;
}

static int group_teardown(void **state)
{
	end_close(&member);
	admin_server_stop(server);
	return pki_end(state);
}

static enum vs_err count_row(void *rows, struct bytes fields)
{
	assert_int_equal(admin_check(fields), VS_OK);
	++*(uint32_t *)rows;
	return VS_OK;
}

/* The stub must have run, and have sent its row, exactly if the call succeeds. */
static enum vs_err call_at(const char *address, const char *holder, const struct writer *request)
{
	char source[FRAME_ADDR_MAX + 16], identity[PKI_PATH_MAX];
	uint32_t rows = 0;
	const struct admin_remote_call call = {.request = bytes_of(request->p, request->len),
					       .timeout_ms = 60000,
					       .row = count_row,
					       .arg = &rows};
	struct admin_remote *r;
	enum vs_err err;

	snprintf(source, sizeof source, "veristore://%s", address);
	assert_int_equal(admin_remote_new(source, pki_path(holder, "identity", identity), &r, why),
			 VS_OK);
	runs = 0;
	err = admin_remote_call(r, &call, &result, why);
	admin_remote_free(r);
	assert_int_equal(rows, !err);
	return err;
}

/* field may be NULL.  refusal is a part of the message; NULL: the request is allowed. */
static void expect(const char *holder, const char *command, const char *field, const char *value,
		   const char *refusal)
{
	uint8_t buf[256];
	struct writer w = writer_of(buf, sizeof buf);
	enum vs_err err;

	admin_put_text(&w, "command", command);
	if (field)
		admin_put_bytes(&w, field, bytes_text(value));
	err = call_at(member.addr, holder, &w);
	if (refusal ? err != VS_ERR_ACCES || runs || !strstr(why, refusal) : err || runs != 1)
		fail_msg("%s by %s: %s, %u runs: %s", command, holder, vs_err_name(err), runs, why);
}

static bool is_listed(const char *list, const char *name)
{
	char word[ADMIN_NAME_MAX + 3];

	snprintf(word, sizeof word, " %s ", name);
	return strstr(list, word);
}

static void each_command_has_its_least_role(void **state)
{
	(void)state;
	for (const struct admin_command *c = commands; c->name; c++) {
		const char *for_admin = is_listed(local_only, c->name) ? "is local only" : NULL;
		const char *for_provisioner = for_admin ? for_admin : "needs the role admin";

		expect("admin", c->name, NULL, NULL, for_admin);
		expect("provisioner", c->name, NULL, NULL,
		       is_listed(for_provisioners, c->name) ? NULL : for_provisioner);
		expect("monitor", c->name, NULL, NULL,
		       is_listed(for_monitors, c->name) ? NULL
		       : for_admin                      ? for_admin
							: "has the role monitor");
		assert_false(c->changes && c->is_unlogged);
		assert_true(c->is_unlogged || !c->is_monitored);
	}
}

static void some_arguments_need_more(void **state)
{
	(void)state;
	expect("provisioner", "volume_create", "from", "ci@monday", NULL);
	expect("provisioner", "volume_create", "from", "/home", "/PATH needs the role admin");
	expect("admin", "volume_create", "from", "/home", NULL);
	expect("admin", "backup_schedule", "place", "/etc", "is local only");
	expect("admin", "backup_schedule", "key_file", "/etc/key", "is local only");
	expect("admin", "backup_schedule", "key_file", "", NULL);
}

static void other_certificates_do_not_administer(void **state)
{
	static const char *const holders[] = {"node", "client", "confined", "lax"};

	(void)state;
	for (size_t i = 0; i < sizeof holders / sizeof *holders; i++)
		expect(holders[i], "volume_list", NULL, NULL, "does not allow administration");
}

/* A member that lags learns of it only while it waits for the state that the command needs. */
static void a_late_revocation_stops_the_command(void **state)
{
	(void)state;
	is_revoked = true;
	expect("admin", "volume_delete", NULL, NULL, "is revoked");
	is_revoked = false;
}

static void errors_keep_their_codes(void **state)
{
	static const enum vs_err codes[] = {VS_ERR_NOENT, VS_ERR_EXIST, VS_ERR_TXTBSY, VS_ERR_BUSY,
					    VS_ERR_INVAL, VS_ERR_DQUOT, VS_ERR_NOSPC};
	char nobody[FRAME_ADDR_MAX];
	const int held = hold_port(nobody);

	(void)state;
	for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
		uint8_t buf[128];
		struct writer w = writer_of(buf, sizeof buf);

		admin_put_text(&w, "command", "volume_create");
		admin_put_number(&w, "error", codes[i]);
		assert_int_equal(call_at(member.addr, "provisioner", &w), codes[i]);
		assert_string_equal(why, "as requested");
		assert_int_equal(runs, 1);
		assert_int_equal(call_at(nobody, "provisioner", &w), VS_ERR_TIMEOUT);
	}
	close(held);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_command_has_its_least_role),
		cmocka_unit_test(some_arguments_need_more),
		cmocka_unit_test(other_certificates_do_not_administer),
		cmocka_unit_test(a_late_revocation_stops_the_command),
		cmocka_unit_test(errors_keep_their_codes),
	};

	return cmocka_run_group_tests(tests, group_setup, group_teardown);
}
