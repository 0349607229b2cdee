#include "tools/control/admin_role.h"

#include "engine/base/assert.h"
#include "tools/common/logfile.h"
#include "tools/control/wire/admin_proto.h"

#include <inttypes.h>
#include <stdio.h>

#define VALUE_SHOWN_MAX 128u /* bytes, so that a long argument does not push out the others */

static const char *const role_names[] = {[ADMIN_ROLE_ADMIN] = "admin",
					 [ADMIN_ROLE_PROVISIONER] = "provisioner",
					 [ADMIN_ROLE_MONITOR] = "monitor"};

void admin_caller_init(struct admin_caller *c, const struct tls_identity *certificate,
		       const char *address)
{
	static const enum admin_role roles[] = {[TLS_ADMIN] = ADMIN_ROLE_ADMIN,
						[TLS_PROVISIONER] = ADMIN_ROLE_PROVISIONER,
						[TLS_MONITOR] = ADMIN_ROLE_MONITOR};
	char key[TLS_FINGERPRINT_TEXT_MAX];

	vs_assert(tls_role_administers(certificate->role));
	c->role = roles[certificate->role];
	c->certificate = *certificate;
	snprintf(c->text, sizeof c->text, "%s %s (%.46s, key %s)", role_names[c->role],
		 certificate->name, address, tls_fingerprint_text(certificate->fingerprint, key));
}

void admin_caller_init_local(struct admin_caller *c, uint32_t uid, int pid)
{
	char path[32], login[16] = "";
	FILE *f;

	/* It outlasts sudo.  A process outside any login has UINT32_MAX. */
	snprintf(path, sizeof path, "/proc/%d/loginuid", pid);
	f = fopen(path, "re");
	if (!f || !fgets(login, sizeof login, f) || !strcmp(login, "4294967295"))
		*login = 0;
	if (f)
		fclose(f);
	*c = (struct admin_caller){.role = ADMIN_ROLE_LOCAL};
	snprintf(c->text, sizeof c->text, "process %d of user %u%s%s", pid, uid,
		 *login ? ", logged in as " : "", login);
}

bool admin_caller_may(const struct admin_caller *c, enum admin_role least, const char *what,
		      char *why, size_t why_cap)
{
	if (c->role <= least)
		return true;
	if (least == ADMIN_ROLE_LOCAL)
		snprintf(why, why_cap,
			 "%s is local only: no role allows it from another machine; run it on the "
			 "member with -s DATA_DIR",
			 what);
	else
		snprintf(why, why_cap,
			 "%s needs the role %s, but the certificate %s has the role %s", what,
			 role_names[least], c->certificate.name, role_names[c->role]);
	logfile(LOG_ID_ADMIN_REFUSED, "%s was refused: %s", c->text, what);
	return false;
}

static bool is_logged(const char *field)
{
	static const char *const hidden[] = {"command", "value", "chain", ADMIN_HAS_ALTERNATIVE,
					     ADMIN_MOUNT};

	for (size_t i = 0; i < sizeof hidden / sizeof *hidden; i++)
		if (!strcmp(field, hidden[i]))
			return false;
	return !strstr(field, "secret");
}

void admin_describe_request(const char *command, struct bytes request, char *text, size_t cap)
{
	struct reader r = reader_of(request.p, request.len);
	struct admin_field f;

	snprintf(text, cap, "%s", command);
	while (!admin_next(&r, &f)) {
		const struct bytes value = f.kind == ADMIN_TEXT ? bytes_text(f.text) : f.bytes;
		const size_t len = strlen(text);

		if (!is_logged(f.name))
			continue;
		if (f.kind == ADMIN_NUMBER || f.kind == ADMIN_MILLI)
			snprintf(text + len, cap - len, " %s=%" PRIu64, f.name, f.number);
		else if (value.len)
			snprintf(text + len, cap - len, " %s='%.*s'%s", f.name,
				 (int)(value.len < VALUE_SHOWN_MAX ? value.len : VALUE_SHOWN_MAX),
				 (const char *)value.p, value.len > VALUE_SHOWN_MAX ? "..." : "");
	}
}

void admin_caller_log_request(const struct admin_caller *c, const char *command,
			      struct bytes request)
{
	char text[LOGFILE_TEXT_MAX];

	admin_describe_request(command, request, text, sizeof text);
	logfile(LOG_ID_ADMIN_REMOTE, "%s: %s", c->text, text);
}

void admin_caller_log_failure(const struct admin_caller *c, const char *command, const char *why)
{
	logfile(LOG_ID_ADMIN_REMOTE, "%s: %s failed: %s", c->text, command, why);
}
