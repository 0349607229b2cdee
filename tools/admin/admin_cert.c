/* veristore-admin cert: its command line. */
#include "tools/admin/admin_cert.h"

#include "tools/admin/admin_cluster.h"
#include "tools/admin/admin_options.h"
#include "tools/admin/admin_volume.h"
#include "tools/admin/cert_issuer.h"
#include "tools/admin/certificate.h"
#include "tools/config/config.h"
#include "tools/s3/server/credential.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define NODE_DAYS 3650u
#define DAYS_MAX 36500u
#define IDS_MAX 256

static const char usage[] =
	"cert [OPTIONS] [ID[@HOST:PORT]...]\n"
	"\n"
	"Create or renew node-ID.crt and node-ID.key for each node ID. The first run\n"
	"also creates the certificate authority, ca.crt and ca.key. An address adds\n"
	"a node that will join to all identity files, in the place of any node that\n"
	"has that address. A certificate that would be the same is kept while it has\n"
	"more than half of its lifetime left.\n"
	"\n"
	"  --client NAME  the same for client-NAME.crt and client-NAME.key; may be repeated\n"
	"  --read-only    these clients can only read\n"
	"  --volume NAME  these clients have that volume as their root, and can reach nothing\n"
	"                 else; -s names the cluster that has it\n"
	"  --admin NAME   the same for admin-NAME.identity, which administers the cluster\n"
	"                 from any machine, and cannot mount; may be repeated\n"
	"  --provisioner NAME\n"
	"                 likewise provisioner-NAME.identity, for volumes and their snapshots\n"
	"  --monitor NAME likewise monitor-NAME.identity, for status, health and metrics\n"
	"  --cluster ID@HOST:PORT+...\n"
	"                 from now on also write NAME.identity, the only file that a machine\n"
	"                 needs (option identity=); the IDs default to these members\n"
	"  --s3 HOST      instead create or renew s3/endpoint.crt and s3/endpoint.key for the\n"
	"                 S3 endpoint at this name or address; may be repeated\n"
	"  --dir DIR      directory of these files (default: the current directory)\n"
	"  --from DIR     instead reissue all certificates of that directory, with their rights,\n"
	"                 under a new CA; -s names the cluster, which knows the revoked ones\n"
	"  --days N       lifetime of the certificates (default: 3650)\n"
	"  --renew        renew the certificates even if they are recent\n"
	"  --new-key      replace the keys instead of keeping them\n"
	"  --renew-ca     extend ca.crt; the certificates it has signed stay valid";

/* The holders that have a name. */
static const enum tls_role kinds[] = {TLS_CLIENT, TLS_ADMIN, TLS_PROVISIONER, TLS_MONITOR};

#define KINDS (sizeof kinds / sizeof *kinds)

_Static_assert(IDS_MAX + KINDS * ADMIN_VALUES_MAX <= CERT_HOLDERS_MAX, "all arguments fit");

static bool check_hosts(const char *const *hosts, bool has_holders)
{
	if (*hosts && has_holders) {
		admin_say("--s3 needs a run of its own, without nodes, --cluster, --client, "
			  "--admin, --provisioner and --monitor");
		return false;
	}
	for (; *hosts; hosts++) {
		if (certificate_is_host(*hosts))
			continue;
		admin_say("invalid host '%s': expected a DNS name such as s3.example.com or "
			  "*.s3.example.com, or an IP address, without a port",
			  *hosts);
		return false;
	}
	return true;
}

static bool parse_number(const char *what, const char *text, uint32_t max, uint32_t *out)
{
	uint64_t value = 0;

	if (!admin_digits(text, max, &value) || !value) {
		admin_say("invalid %s '%s': expected 1 to %" PRIu32, what, text, max);
		return false;
	}
	*out = (uint32_t)value;
	return true;
}

static bool parse_node(struct issuer *is, const char *text, uint32_t *id)
{
	char why[CONFIG_WHY_MAX];
	struct membership one;

	if (!strchr(text, '@'))
		return parse_number("node ID", text, UINT32_MAX, id);
	if (config_members(text, &one, why) || one.count != 1 ||
	    membership_set(&is->added, &one.m[0])) {
		admin_say("invalid node '%s': expected ID@HOST:PORT, with a HOST of at most 253 "
			  "bytes, for at most %u nodes",
			  text, MEMBERS_MAX);
		return false;
	}
	*id = one.m[0].id;
	return true;
}

static bool parse_names(struct issuer *is, enum tls_role role, const char *const *names)
{
	for (; *names; names++) {
		struct holder *h = &is->holders[is->holder_count++];

		if (!credential_is_name(*names, TLS_NAME_MAX - 1)) {
			admin_say("invalid %s name '%s': expected up to %u letters, digits, '.', "
				  "'_' and '-'",
				  cert_issuer_word(role), *names, TLS_NAME_MAX - 1);
			return false;
		}
		h->role = role;
		snprintf(h->name, sizeof h->name, "%s", *names);
	}
	return true;
}

static bool parse_holders(struct issuer *is, int argc, char **argv,
			  const char *names[KINDS][ADMIN_VALUES_MAX + 1])
{
	for (int i = 0; i < argc; i++)
		if (!parse_node(is, argv[i], &is->holders[is->holder_count++].id))
			return false;
	for (size_t i = 0; i < KINDS; i++)
		if (!parse_names(is, kinds[i], names[i]))
			return false;
	return true;
}

static bool parse_cluster(struct issuer *is, const char *text, bool for_members)
{
	char why[CONFIG_WHY_MAX];

	if (config_members(text, &is->listed, why)) {
		admin_say("--cluster: %s", why);
		return false;
	}
	for (uint32_t i = 0; for_members && i < is->listed.count; i++)
		is->holders[is->holder_count++].id = is->listed.m[i].id;
	return true;
}

static bool is_provisioner(const char *identity)
{
	BIO *pem = tls_buffer_new();
	STACK_OF(X509) *chain =
		pem && !tls_read_file(identity, pem) ? tls_read_certificates(pem) : NULL;
	struct tls_identity id;
	const bool is =
		chain && tls_identify(sk_X509_value(chain, 0), &id) && id.role == TLS_PROVISIONER;

	sk_X509_pop_free(chain, X509_free);
	BIO_free(pem);
	return is;
}

/* The first certificates are made before any store exists. */
static bool can_list_revoked_keys(const struct admin_client *c)
{
	return c->identity ? !is_provisioner(c->identity) : admin_finds_store(c);
}

/* Get what only the cluster knows: the id of a volume, and the revoked keys. */
static enum admin_exit ask_cluster(struct admin_client *c, struct issuer *is, const char *volume,
				   bool inherits)
{
	const bool is_named = c->identity || strcmp(c->path, ".") != 0;
	enum admin_exit rc = ADMIN_OK;
	uint64_t tag = 0;

	if (!is_named && (volume || inherits) && !admin_finds_store(c)) {
		admin_say("%s has to ask the cluster; add --identity admin-NAME.identity, or on a "
			  "member -s DATA_DIR",
			  volume ? "--volume" : "--from");
		return ADMIN_USAGE;
	}
	if (volume)
		rc = admin_volume_tag(c, volume, &tag);
	for (struct holder *h = is->holders; h < is->holders + is->holder_count; h++)
		h->volume = h->role == TLS_MEMBER ? 0 : tag;
	if (rc || (!inherits && (is->new_key || !is_named || !can_list_revoked_keys(c))))
		return rc;
	is->revoked = json_object();
	return admin_revoked_keys(c, is->revoked);
}

static enum admin_exit issue(const struct admin_client *c, struct issuer *is, const char *from,
			     const char *const *hosts)
{
	bool ok;

	is->json = c->json ? json_object() : NULL;
	ok = *hosts ? cert_issuer_run_for_endpoint(is, hosts)
		    : (!from || cert_issuer_inherit(is, from)) && cert_issuer_run(is);
	if (is->json)
		json_line(stdout, is->json);
	sk_X509_pop_free(is->bundle, X509_free);
	EVP_PKEY_free(is->ca_key);
	if (is->dir.fd >= 0)
		close(is->dir.fd);
	return ok ? ADMIN_OK : ADMIN_FAILED;
}

enum admin_exit admin_cert(struct admin_client *c, int argc, char **argv)
{
	static struct issuer is;
	const char *days = NULL, *cluster = NULL, *names[KINDS][ADMIN_VALUES_MAX + 1] = {0};
	const char *volume = NULL, *from = NULL, *hosts[ADMIN_VALUES_MAX + 1] = {0};
	bool read_only = false, has_roles, has_holders;
	const struct admin_option options[] = {{.name = "dir", .text = &is.dir.path},
					       {.name = "client" ADMIN_REPEATED, .text = names[0]},
					       {.name = "admin" ADMIN_REPEATED, .text = names[1]},
					       {.name = "provisioner" ADMIN_REPEATED,
						.text = names[2]},
					       {.name = "monitor" ADMIN_REPEATED, .text = names[3]},
					       {.name = "read-only", .flag = &read_only},
					       {.name = "volume", .text = &volume},
					       {.name = "cluster", .text = &cluster},
					       {.name = "from", .text = &from},
					       {.name = "s3" ADMIN_REPEATED, .text = hosts},
					       {.name = "days", .text = &days},
					       {.name = "new-key", .flag = &is.new_key},
					       {.name = "renew", .flag = &is.renew},
					       {.name = "renew-ca", .flag = &is.renew_ca},
					       {0}};
	enum admin_exit rc;

	is.dir = (struct cert_dir){".", -1};
	is.days = NODE_DAYS;
	if (admin_usage(c, &argc, &argv, options, 0, IDS_MAX, usage, &rc))
		return rc;
	has_roles = *names[1] || *names[2] || *names[3];
	has_holders = argc || *names[0] || has_roles || cluster;
	if ((read_only || volume) && (!*names[0] || has_roles)) {
		admin_say("%s needs --client NAME, and does not apply to --admin, --provisioner or "
			  "--monitor",
			  volume ? "--volume" : "--read-only");
		return ADMIN_USAGE;
	}
	if (from && (has_holders || *hosts)) {
		admin_say("--from needs a run of its own, because it takes all holders from that "
			  "directory");
		return ADMIN_USAGE;
	}
	if (!check_hosts(hosts, has_holders))
		return ADMIN_USAGE;
	if (!has_holders && !from && !*hosts && (!is.renew_ca || is.new_key)) {
		admin_say("no node ID, --client, --admin or --provisioner given; for example: "
			  "veristore-admin cert 1 2 3");
		return ADMIN_USAGE;
	}
	if (days && !parse_number("number of days", days, DAYS_MAX, &is.days))
		return ADMIN_USAGE;
	if ((cluster && !parse_cluster(&is, cluster, !argc)) ||
	    !parse_holders(&is, argc, argv, names))
		return ADMIN_USAGE;
	for (struct holder *h = is.holders; read_only && h < is.holders + is.holder_count; h++)
		if (h->role == TLS_CLIENT)
			h->role = TLS_READ_ONLY_CLIENT;
	rc = has_holders || from ? ask_cluster(c, &is, volume, from) : ADMIN_OK;
	if (!rc)
		rc = issue(c, &is, from, hosts);
	json_decref(is.revoked);
	return rc;
}
