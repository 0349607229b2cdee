#include "tools/admin/cert_issuer.h"

#include "consensus/net/tls_credentials.h"
#include "consensus/net/tls_role.h"
#include "engine/base/assert.h"
#include "tools/admin/admin_options.h"
#include "tools/admin/certificate.h"
#include "tools/common/words.h"
#include "tools/config/config.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define CA_DAYS 7300u
#define CA_CERT "ca.crt"
#define CA_KEY "ca.key"
#define S3_DIR "s3"
#define S3_CERT "endpoint.crt"
#define S3_KEY "endpoint.key"
#define CLUSTER_FILE "cluster.members" /* holds issuer.cluster */

static int64_t expiry(const X509 *cert)
{
	return tls_unix_time(X509_get0_notAfter(cert));
}

/* key_name is NULL if the key was kept. */
static void report(struct issuer *is, const char *action, const char *name, const char *key_name,
		   const X509 *cert)
{
	char date[TLS_DATE_MAX];

	if (is->json)
		json_object_set_new(is->json, name,
				    json_pack("{s:s, s:b, s:I}", "action", action, "new_key",
					      key_name != NULL, "expires_at",
					      (json_int_t)expiry(cert)));
	else
		printf("%s %s%s%s, valid until %s\n", action, name, key_name ? " and " : "",
		       key_name ? key_name : "", tls_date(expiry(cert), date));
}

static uint32_t ca_days(const struct issuer *is)
{
	return is->days < CA_DAYS ? CA_DAYS : is->days + 1;
}

const char *cert_issuer_word(enum tls_role role)
{
	return tls_role_administers(role) ? tls_role_name(role)
	       : role == TLS_MEMBER       ? "node"
					  : "client";
}

static void holder_file(const struct holder *h, const char *suffix, char out[CERT_NAME_MAX])
{
	if (h->role != TLS_MEMBER)
		snprintf(out, CERT_NAME_MAX, "%s-%s.%s", cert_issuer_word(h->role), h->name,
			 suffix);
	else
		snprintf(out, CERT_NAME_MAX, "node-%" PRIu32 ".%s", h->id, suffix);
}

/* The holder that has such a file, without the limits of a client.  False: none has. */
static bool holder_of_file(const char *file, const char *suffix, struct holder *out)
{
	const char *dash = strchr(file, '-'), *dot = strrchr(file, '.');
	uint64_t id = 0;

	if (!dash || !dot || dot < dash || (size_t)(dot - dash) > sizeof out->name ||
	    strcmp(dot + 1, suffix) != 0)
		return false;
	*out = (struct holder){0};
	memcpy(out->name, dash + 1, (size_t)(dot - dash) - 1);
	if (admin_digits(out->name, UINT32_MAX, &id))
		out->id = (uint32_t)id;
	for (; out->role < TLS_NO_ROLE; out->role++) {
		char own[CERT_NAME_MAX];

		holder_file(out, suffix, own);
		if (!strcmp(own, file))
			return true;
	}
	return false;
}

/* The file that has this part now: the operator may have kept only the identity file. */
static bool find_part(const struct cert_dir *dir, const struct holder *h, const char *suffix,
		      char out[CERT_NAME_MAX])
{
	holder_file(h, suffix, out);
	if (!cert_exists(dir, out))
		holder_file(h, "identity", out);
	return cert_exists(dir, out);
}

/* Whether an authority exists, here or elsewhere.  Its nodes would not trust a new one. */
static bool expects_ca(const struct issuer *is)
{
	char name[CERT_NAME_MAX];

	for (uint32_t i = 0; i < is->holder_count; i++)
		if (find_part(&is->dir, &is->holders[i], "crt", name))
			return true;
	return is->renew_ca || cert_exists(&is->dir, CA_CERT) || cert_exists(&is->dir, CA_KEY) ||
	       cert_exists(&is->dir, CLUSTER_FILE);
}

static bool create_ca(struct issuer *is)
{
	EVP_PKEY *key = EVP_EC_gen("P-256");
	X509 *cert = key ? certificate_new_ca(key, ca_days(is)) : NULL;
	bool ok = cert ? cert_write_pem(&is->dir, CA_KEY, (struct cert_contents){.key = key})
		       : cert_fail_crypto(&is->dir, CA_CERT);

	if (ok && !cert_write_pem(&is->dir, CA_CERT, (struct cert_contents){.cert = cert})) {
		unlinkat(is->dir.fd, CA_KEY, 0); /* it has signed nothing yet */
		ok = false;
	}
	if (ok)
		report(is, "created", CA_CERT, CA_KEY, cert);
	/* Nodes come first among the holders. */
	if (ok && is->holders[0].role != TLS_MEMBER && !is->listed.count)
		admin_say(
			"warning: no existing cluster trusts this new CA; to add a client to one, "
			"run the command where its " CA_KEY " is");
	X509_free(cert);
	EVP_PKEY_free(key);
	return ok;
}

static const char *renewal_advice(const struct issuer *is)
{
	return X509_self_signed(is->ca, 1) == 1 ? "extend it with --renew-ca"
						: "ask its issuer to renew it";
}

/*
 * Trusting the issuers of an intermediate CA would admit all their other certificates.  A chain may
 * have gaps, so any other CA in the file may be one of them.
 */
static bool drop_possible_issuers(struct issuer *is)
{
	const int count = sk_X509_num(is->bundle);

	if (X509_self_signed(is->ca, 1) == 1)
		return false;
	for (int i = count; i-- > 0;)
		if (X509_check_private_key(sk_X509_value(is->bundle, i), is->ca_key) != 1)
			X509_free(sk_X509_delete(is->bundle, i));
	return sk_X509_num(is->bundle) < count;
}

static bool load_ca(struct issuer *is)
{
	const char *unsupported;
	BIO *pem;

	if (!cert_exists(&is->dir, CA_KEY))
		return cert_fail(&is->dir, CA_KEY,
				 "not found; run this command where the CA's key is kept");
	is->ca_key = cert_read_key(&is->dir, CA_KEY);
	pem = is->ca_key ? cert_open_pem(&is->dir, CA_CERT) : NULL;
	if (!pem)
		return false;
	unsupported = tls_unsupported_content(pem);
	is->bundle = tls_read_certificates(pem);
	BIO_free(pem);
	if (unsupported)
		return cert_fail(&is->dir, CA_CERT, unsupported);
	if (!is->bundle)
		return cert_fail(&is->dir, CA_CERT, "not a complete certificate in PEM format");
	for (int i = 0; i < sk_X509_num(is->bundle); i++)
		if (X509_check_private_key(sk_X509_value(is->bundle, i), is->ca_key) == 1)
			is->ca = sk_X509_value(is->bundle, i);
	if (!is->ca)
		return cert_fail(&is->dir, CA_KEY, "the key does not match " CA_CERT);
	if (!X509_check_ca(is->ca))
		return cert_fail(&is->dir, CA_CERT, "not the certificate of an authority");
	if (!is->renew_ca && expiry(is->ca) <= time(NULL))
		return cert_fail(
			&is->dir, CA_CERT,
			X509_self_signed(is->ca, 1) == 1
				? "the certificate has expired; add --renew-ca"
				: "the certificate has expired; ask its issuer to renew it");
	if (drop_possible_issuers(is))
		admin_say("warning: " CA_CERT
			  " has other CAs beside its intermediate one, so as tls-ca= it admits all "
			  "their certificates; identity files leave them out");
	return true;
}

/* Load a new certificate as a daemon would, before it replaces anything. */
static bool works(const struct issuer *is, char *name, const EVP_PKEY *key, const X509 *cert)
{
	const struct cert_contents parts[TLS_FILES] = {{.cert = cert,
							.bundle = *is->cluster ? is->bundle : NULL},
						       {.key = key},
						       {.bundle = is->bundle}};
	char ca_name[] = CA_CERT, why[TLS_WHY_MAX] = "out of memory";
	char *const path[TLS_FILES] = {name, name, ca_name};
	struct tls_files files = {.path = path};
	struct tls_credentials c = {0};
	bool ok = true;

	for (enum tls_file i = 0; ok && i < TLS_FILES; i++) {
		files.content[i] = tls_buffer_new();
		ok = files.content[i] && cert_print_pem(files.content[i], parts[i]);
	}
	ok = ok && tls_credentials_parse(&files, &c, why);
	tls_files_fini(&files);
	SSL_CTX_free(c.ctx);
	if (c.chain_error == X509_V_OK && c.valid_from > time(NULL))
		c.chain_error = X509_V_ERR_CERT_NOT_YET_VALID;
	if (c.chain_error == X509_V_OK && c.expires_at <= time(NULL))
		c.chain_error = X509_V_ERR_CERT_HAS_EXPIRED;
	if (ok && c.chain_error == X509_V_OK)
		return true;
	admin_say("%s/" CA_CERT " cannot issue a working certificate: %s", is->dir.path,
		  ok ? X509_verify_cert_error_string(c.chain_error) : why);
	return false;
}

static bool ca_works(const struct issuer *is)
{
	char name[] = "a test certificate";
	EVP_PKEY *key = EVP_EC_gen("P-256");
	X509 *cert = key ? certificate_new_client("test", TLS_CLIENT, 0, key, is->ca, is->ca_key, 1)
			 : NULL;
	bool ok = cert ? works(is, name, key, cert) : cert_fail_crypto(&is->dir, CA_CERT);

	X509_free(cert);
	EVP_PKEY_free(key);
	return ok;
}

/* Replace the CA's block only: the file may also hold its key, other CAs and comments. */
static bool rewrite_ca(const struct issuer *is)
{
	BIO *pem = cert_open_pem(&is->dir, CA_CERT);
	char *text = NULL, *tail = NULL, *block = NULL;
	bool ok = pem && BIO_write(pem, "", 1) == 1 && BIO_get_mem_data(pem, &text) > 0;

	for (int i = 0; ok && i <= sk_X509_find(is->bundle, is->ca); i++) {
		X509 *cert = PEM_read_bio_X509_AUX(pem, NULL, NULL, NULL);

		ok = cert;
		X509_free(cert);
	}
	if (ok)
		(void)BIO_get_mem_data(pem, &tail);
	for (char *p = text; ok && (p = strstr(p, "-----BEGIN ")) && p < tail; p++)
		block = p;
	if (block)
		*block = 0;
	ok = block ? cert_write_pem(&is->dir, CA_CERT,
				    (struct cert_contents){.text = text,
							   .cert = is->ca,
							   .tail = tail})
		   : cert_fail(&is->dir, CA_CERT, "cannot read it again");
	BIO_free(pem);
	return ok;
}

static bool renew_ca(struct issuer *is)
{
	if (X509_self_signed(is->ca, 1) != 1)
		return cert_fail(&is->dir, CA_CERT,
				 "not self-signed; only its issuer can renew it");
	if (!certificate_renew_ca(is->ca, is->ca_key, ca_days(is)))
		return cert_fail_crypto(&is->dir, CA_CERT);
	if (!ca_works(is) || !rewrite_ca(is))
		return false;
	report(is, "renewed", CA_CERT, NULL, is->ca);
	return true;
}

/* One file may serve as certificate and key. */
static bool holds_key(const struct issuer *is, const char *name)
{
	BIO *pem = cert_exists(&is->dir, name) ? cert_open_pem(&is->dir, name) : NULL;
	const char *why;
	EVP_PKEY *key = pem ? tls_read_key(pem, &why) : NULL;
	const bool found = key;

	EVP_PKEY_free(key);
	BIO_free(pem);
	return found;
}

static bool find_key(const struct issuer *is, const struct holder *h, char out[CERT_NAME_MAX])
{
	return find_part(&is->dir, h, "key", out) ||
	       (find_part(&is->dir, h, "crt", out) && holds_key(is, out));
}

/* NULL: the file is missing or damaged. */
static STACK_OF(X509) * read_chain(const struct cert_dir *dir, const char *name)
{
	BIO *pem = cert_exists(dir, name) ? cert_open_pem(dir, name) : NULL;
	STACK_OF(X509) *chain = pem ? tls_read_certificates(pem) : NULL;

	BIO_free(pem);
	return chain;
}

static bool identify(const struct cert_dir *dir, const char *name, struct tls_identity *out)
{
	STACK_OF(X509) *chain = read_chain(dir, name);
	bool ok = chain && tls_identify(sk_X509_value(chain, 0), out);

	sk_X509_pop_free(chain, X509_free);
	return ok;
}

static bool is_client(const struct holder *h)
{
	return h->role == TLS_CLIENT || h->role == TLS_READ_ONLY_CLIENT;
}

/* A forgotten option must not grant write access, and a new certificate cannot take it away. */
static bool keeps_access(const struct issuer *is, const struct holder *h)
{
	const bool read_only = h->role == TLS_READ_ONLY_CLIENT;
	char first[CERT_NAME_MAX], identity[CERT_NAME_MAX];
	const char *name = first;
	struct tls_identity old;

	if (!is_client(h) || !find_part(&is->dir, h, "crt", first))
		return true;
	holder_file(h, "identity", identity);
	if (!identify(&is->dir, first, &old)) {
		name = identity;
		if (!identify(&is->dir, name, &old))
			return read_only || h->volume ||
			       cert_fail(&is->dir, first,
					 "it is damaged; add --read-only, or delete it "
					 "to allow writing");
	}
	if (old.volume && !h->volume)
		return cert_fail(&is->dir, name, "it is confined; add --volume to renew it");
	if (old.volume != h->volume)
		return cert_fail(&is->dir, name, "it opens other files; revoke and delete it");
	if ((old.role == TLS_READ_ONLY_CLIENT) == read_only)
		return true;
	return cert_fail(
		&is->dir, name,
		read_only ? "it allows writing; to change that, revoke it and delete its files"
			  : "it is read-only; add --read-only to renew it, or delete its files");
}

/* The command for a new authority is usually given in the directory of the old one. */
static bool keeps_access_of_old_ca(const struct issuer *is, const struct holder *h)
{
	const struct cert_dir here = {".", AT_FDCWD};
	char name[CERT_NAME_MAX];
	struct tls_identity old;

	if (!is_client(h) || find_part(&is->dir, h, "crt", name) || !cert_exists(&here, CA_KEY) ||
	    !find_part(&here, h, "crt", name) || !identify(&here, name, &old))
		return true;
	if ((!old.volume || h->volume) && (old.role != TLS_READ_ONLY_CLIENT || h->role == old.role))
		return true;
	return cert_fail(&here, name,
			 "it is confined or read-only, and the new certificate would not be; to "
			 "replace the CA with all rights as they are, use --from .");
}

static bool is_revoked(const struct issuer *is, const struct tls_identity *id)
{
	char key[TLS_FINGERPRINT_TEXT_MAX], digest[TLS_FINGERPRINT_TEXT_MAX];

	return json_object_get(is->revoked, tls_fingerprint_text(id->fingerprint, key)) ||
	       json_object_get(is->revoked, tls_fingerprint_text(id->digest, digest));
}

static bool keeps_no_revoked_key(const struct issuer *is, const struct holder *h)
{
	char name[CERT_NAME_MAX];
	struct tls_identity old;

	return !is->revoked || is->new_key || !find_key(is, h, name) ||
	       !find_part(&is->dir, h, "crt", name) || !identify(&is->dir, name, &old) ||
	       !is_revoked(is, &old) ||
	       cert_fail(&is->dir, name,
			 "its key is revoked; add --new-key to let its holder in again");
}

static bool load_cluster(struct issuer *is, const struct cert_dir *dir, struct membership *out)
{
	char why[CONFIG_WHY_MAX], text[4 * CERT_CLUSTER_TEXT_MAX] = "", *rest = NULL;
	BIO *file = cert_open_pem(dir, CLUSTER_FILE);
	const char *members, *next;

	if (!file)
		return false;
	(void)BIO_read(file, text, sizeof text - 1);
	BIO_free(file);
	members = words_next_line(text, &rest);
	next = words_next_line(NULL, &rest);
	is->founded |= next && !strcmp(next, CONFIG_IDENTITY_FOUNDED);
	return !config_members(members ? members : "", out, why) ||
	       cert_fail(dir, CLUSTER_FILE, why);
}

static bool has_same_ids(const struct membership *a, const struct membership *b)
{
	for (uint32_t i = 0; i < a->count; i++)
		if (!membership_find(b, a->m[i].id))
			return false;
	return a->count == b->count;
}

/* A machine whose disk is replaced keeps its address, but joins the others under a new id. */
static void drop_predecessor(const struct issuer *is, struct membership *all,
			     const struct member *next)
{
	for (const struct member *m = all->m; m < all->m + all->count; m++) {
		if (all->count == 1 || strcmp(m->addr, next->addr) != 0 ||
		    membership_find(&is->added, m->id))
			continue;
		admin_say("node %" PRIu32 " takes the place of node %" PRIu32
			  " at %s; once it has joined, run: veristore-admin member remove %" PRIu32,
			  next->id, m->id, m->addr, m->id);
		vs_assert(!membership_remove(all, m->id));
		return;
	}
}

/* Combine the addresses of the arguments with those of earlier runs. */
static bool plan_cluster(struct issuer *is)
{
	struct membership before = {0}, all;
	char why[CONFIG_WHY_MAX];
	size_t len = 0;

	if (cert_exists(&is->dir, CLUSTER_FILE) && !load_cluster(is, &is->dir, &before))
		return false;
	all = is->listed.count ? is->listed : before;
	if (!all.count)
		return !is->added.count ||
		       cert_fail(&is->dir, CLUSTER_FILE,
				 "not found; name the present members with --cluster");
	is->founded |= before.count && !has_same_ids(&before, &all);
	for (uint32_t i = 0; i < is->added.count; i++) {
		if (!membership_find(&all, is->added.m[i].id)) {
			is->founded = true;
			drop_predecessor(is, &all, &is->added.m[i]);
		}
		if (membership_set(&all, &is->added.m[i]))
			return cert_fail(&is->dir, CLUSTER_FILE,
					 "too many nodes; name the present members with --cluster");
	}
	for (uint32_t i = 0; i < all.count; i++)
		len += (size_t)snprintf(is->cluster + len, sizeof is->cluster - len,
					"%s%" PRIu32 "@%s", i ? "+" : "", all.m[i].id,
					all.m[i].addr);
	if (config_members(is->cluster, &all, why))
		return cert_fail(&is->dir, CLUSTER_FILE, why);
	if (is->founded)
		snprintf(is->cluster + len, sizeof is->cluster - len, "\n" CONFIG_IDENTITY_FOUNDED);
	for (const struct holder *h = is->holders; h < is->holders + is->holder_count; h++)
		if (h->role == TLS_MEMBER && !membership_find(&all, h->id))
			admin_say("no identity file has the address of node %" PRIu32
				  "; unless it is a standby, add it with: cert %" PRIu32
				  "@HOST:PORT",
				  h->id, h->id);
	return true;
}

static bool save_cluster(const struct issuer *is)
{
	if (is->founded && !is->json)
		puts("empty nodes will join the running cluster; if it was never started, "
		     "delete " CLUSTER_FILE " and use --cluster");
	else if (is->listed.count == 1 && !is->json)
		printf("add cluster=%s to the node's first start only\n", is->cluster);
	return cert_write_pem(&is->dir, CLUSTER_FILE, (struct cert_contents){.text = is->cluster});
}

/* config_cluster.h has the format. */
static bool write_identity(const struct issuer *is, const struct holder *h, const EVP_PKEY *key,
			   const X509 *cert)
{
	char name[CERT_NAME_MAX], node[24] = "", text[CERT_CLUSTER_TEXT_MAX + 64];

	holder_file(h, "identity", name);
	/* An administrator can name the members with -s, and a client in its source. */
	if (!*is->cluster && (tls_role_administers(h->role) || h->volume))
		return cert_write_pem(&is->dir, name,
				      (struct cert_contents){CONFIG_IDENTITY_MAGIC "\n", key, cert,
							     is->bundle, NULL});
	if (!*is->cluster) {
		if (cert_exists(&is->dir, name))
			admin_say("warning: %s is not renewed, because " CLUSTER_FILE " is missing",
				  name);
		return true;
	}
	if (h->role == TLS_MEMBER)
		snprintf(node, sizeof node, "node=%" PRIu32 "\n", h->id);
	snprintf(text, sizeof text, CONFIG_IDENTITY_MAGIC "\n%scluster=%s\n", node, is->cluster);
	return cert_write_pem(&is->dir, name,
			      (struct cert_contents){text, key, cert, is->bundle, NULL});
}

static bool has_issuer(const struct issuer *is, X509 *cert)
{
	for (int i = 0; i < sk_X509_num(is->bundle); i++) {
		X509 *ca = sk_X509_value(is->bundle, i);

		if (X509_check_issued(ca, cert) == X509_V_OK &&
		    X509_verify(cert, X509_get0_pubkey(ca)) == 1)
			return true;
	}
	return false;
}

static bool is_trusted(const struct issuer *is, const char *name, X509 *cert)
{
	if (!has_issuer(is, cert))
		return cert_fail(&is->dir, name,
				 "no authority in " CA_CERT " has signed it; renew or delete it");
	if (expiry(cert) <= time(NULL))
		admin_say("warning: %s has expired; renew it too", name);
	return true;
}

static void warn_of_other_ca(const struct issuer *is, const char *name)
{
	STACK_OF(X509) *chain = read_chain(&is->dir, name);

	if (chain && !has_issuer(is, sk_X509_value(chain, 0)))
		admin_say(
			"warning: %s was signed by a CA with another name, key or key identifier, "
			"so old and new files refuse each other; see 'Replace the CA' in tls.md",
			name);
	sk_X509_pop_free(chain, X509_free);
}

/* If name is an identity file, give it the present authorities and addresses. */
static bool refresh_identity(const struct issuer *is, const char *name)
{
	struct holder h;
	STACK_OF(X509) * chain;
	EVP_PKEY *key;
	BIO *pem;
	bool ok;

	if (!holder_of_file(name, "identity", &h))
		return true;
	key = cert_read_key(&is->dir, name);
	pem = key ? cert_open_pem(&is->dir, name) : NULL;
	chain = pem ? tls_read_certificates(pem) : NULL;
	if (pem && !chain)
		cert_fail(&is->dir, name, "not a complete certificate in PEM format");
	ok = chain && is_trusted(is, name, sk_X509_value(chain, 0)) &&
	     write_identity(is, &h, key, sk_X509_value(chain, 0));
	sk_X509_pop_free(chain, X509_free);
	BIO_free(pem);
	EVP_PKEY_free(key);
	return ok;
}

static bool refresh_identities(const struct issuer *is)
{
	struct dirent **entries = NULL;
	const int count = scandirat(is->dir.fd, ".", &entries, NULL, alphasort);
	bool ok = count >= 0 || cert_fail(&is->dir, ".", strerror(errno));

	for (int i = 0; i < count; i++) {
		ok &= refresh_identity(is, entries[i]->d_name);
		free(entries[i]);
	}
	free(entries);
	return ok;
}

/* Replace *cert, which is new, by the one in this file if that is as good.  Returns whether so. */
static bool keep_current(const struct issuer *is, const char *name, X509 **cert)
{
	STACK_OF(X509) *chain =
		*cert && !is->renew && !is->renew_ca ? read_chain(&is->dir, name) : NULL;
	const bool keeps =
		chain && certificate_is_current(sk_X509_value(chain, 0), *cert, is->ca_key);

	if (keeps) {
		X509_free(*cert);
		*cert = sk_X509_shift(chain);
	}
	sk_X509_pop_free(chain, X509_free);
	return keeps;
}

static const char *action_of(bool existed, bool is_kept)
{
	return is_kept ? "kept" : existed ? "renewed" : "created";
}

/* A renewal keeps the key by default, so that it is a single atomic rename. */
static bool issue(struct issuer *is, const struct holder *h)
{
	char name[CERT_NAME_MAX], key_name[CERT_NAME_MAX], text[TLS_FINGERPRINT_TEXT_MAX];
	char old_cert[CERT_NAME_MAX], old_key[CERT_NAME_MAX];
	bool new_key, renewal, retires_key, is_kept, ok;
	struct tls_identity old;
	EVP_PKEY *key;
	X509 *cert;

	holder_file(h, "crt", name);
	holder_file(h, "key", key_name);
	renewal = find_part(&is->dir, h, "crt", old_cert);
	warn_of_other_ca(is, old_cert);
	new_key = is->new_key || !find_key(is, h, old_key);
	retires_key = new_key && identify(&is->dir, old_cert, &old);
	key = new_key ? EVP_EC_gen("P-256") : cert_read_key(&is->dir, old_key);
	if (!key)
		return new_key ? cert_fail_crypto(&is->dir, key_name) : false;
	cert = h->role != TLS_MEMBER
		       ? certificate_new_client(h->name, h->role, h->volume, key, is->ca,
						is->ca_key, is->days)
		       : certificate_new_node(h->id, key, is->ca, is->ca_key, is->days);
	is_kept = keep_current(is, old_cert, &cert);
	is->has_kept_key |= !new_key;
	ok = (cert || cert_fail_crypto(&is->dir, name)) && works(is, name, key, cert) &&
	     ((!new_key && cert_exists(&is->dir, key_name)) ||
	      cert_write_pem(&is->dir, key_name, (struct cert_contents){.key = key})) &&
	     cert_write_pem(&is->dir, name,
			    (struct cert_contents){.key = holds_key(is, name) ? key : NULL,
						   .cert = cert}) &&
	     write_identity(is, h, key, cert);
	if (ok)
		report(is, action_of(renewal, is_kept), name, new_key ? key_name : NULL, cert);
	/* The old certificate is gone, so this is the last chance to learn what to revoke. */
	if (ok && retires_key && is->json)
		json_object_set_new(json_object_get(is->json, name), "old_fingerprint",
				    json_string(tls_fingerprint_text(old.fingerprint, text)));
	else if (ok && retires_key)
		printf("  the old key stays valid until it is revoked; its fingerprint is %s\n",
		       tls_fingerprint_text(old.fingerprint, text));
	X509_free(cert);
	EVP_PKEY_free(key);
	return ok;
}

/* The lock keeps concurrent runs from creating two authorities. */
static bool lock_directory(struct issuer *is)
{
	if (is->renew_ca || !mkdir(is->dir.path, 0755) || errno == EEXIST)
		is->dir.fd = open(is->dir.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (is->dir.fd >= 0 && !flock(is->dir.fd, LOCK_EX))
		return true;
	admin_say("cannot use directory '%s': %s", is->dir.path, strerror(errno));
	return false;
}

static void warn_of_ca_expiry(const struct issuer *is)
{
	char date[TLS_DATE_MAX];

	if (expiry(is->ca) < time(NULL) + is->days * TLS_DAY_S)
		admin_say("warning: " CA_CERT " expires earlier, on %s; %s",
			  tls_date(expiry(is->ca), date), renewal_advice(is));
}

bool cert_issuer_run(struct issuer *is)
{
	const bool has_addresses = is->listed.count || is->added.count;

	if (!lock_directory(is) || !plan_cluster(is))
		return false;
	for (uint32_t i = 0; i < is->holder_count; i++)
		if (!keeps_access(is, &is->holders[i]) ||
		    !keeps_access_of_old_ca(is, &is->holders[i]) ||
		    !keeps_no_revoked_key(is, &is->holders[i]))
			return false;
	if ((!expects_ca(is) && !create_ca(is)) || !load_ca(is) ||
	    (has_addresses && !save_cluster(is)) || (is->renew_ca && !renew_ca(is)))
		return false;
	for (uint32_t i = 0; i < is->holder_count; i++)
		if (!issue(is, &is->holders[i]))
			return false;
	if ((is->renew_ca || has_addresses) && !refresh_identities(is))
		return false;
	if (is->has_kept_key && !is->revoked && !is->json)
		puts("a key that is revoked needs --new-key; -s or --identity would check for "
		     "that");
	if (*is->cluster && !is->json)
		puts("copy NAME.identity to each machine that this concerns; it needs no other "
		     "file");
	warn_of_ca_expiry(is);
	return true;
}

/* --- the holders of another authority --- */

static bool inherit_holder(struct issuer *is, const struct cert_dir *from, const char *file)
{
	char first[CERT_NAME_MAX];
	struct tls_identity old;
	struct holder h;

	/* A holder counts once, by the file that has its certificate. */
	if ((!holder_of_file(file, "crt", &h) && !holder_of_file(file, "identity", &h)) ||
	    !find_part(from, &h, "crt", first) || strcmp(first, file) != 0)
		return true;
	if (!identify(from, file, &old) || old.role == TLS_NO_ROLE ||
	    strcmp(cert_issuer_word(old.role), cert_issuer_word(h.role)) != 0)
		return cert_fail(from, file,
				 "it does not hold a certificate with the role in its name; renew "
				 "or delete it");
	if (is_revoked(is, &old)) {
		admin_say("%s is left out, because its key is revoked", file);
		return true;
	}
	if (is->holder_count == CERT_HOLDERS_MAX)
		return cert_fail(from, file, "too many certificates");
	h.role = old.role;
	h.volume = old.volume;
	is->holders[is->holder_count++] = h;
	return true;
}

static bool is_same_directory(int fd, const char *path)
{
	struct stat a, b;

	return !fstat(fd, &a) && !stat(path, &b) && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static int compare_roles(const void *a, const void *b)
{
	return (int)((const struct holder *)a)->role - (int)((const struct holder *)b)->role;
}

bool cert_issuer_inherit(struct issuer *is, const char *path)
{
	const struct cert_dir from = {path, open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
	struct dirent **entries = NULL;
	const int count = from.fd < 0 ? -1 : scandirat(from.fd, ".", &entries, NULL, alphasort);
	bool ok = count >= 0 || cert_fail(&from, ".", strerror(errno));

	if (ok && is_same_directory(from.fd, is->dir.path))
		ok = cert_fail(&from, ".",
			       "the new CA needs another directory; name one with --dir");
	for (int i = 0; i < count; i++) {
		ok = ok && inherit_holder(is, &from, entries[i]->d_name);
		free(entries[i]);
	}
	free(entries);
	if (ok && !is->holder_count)
		ok = cert_fail(&from, ".", "it has no certificates");
	if (ok && cert_exists(&from, CLUSTER_FILE))
		ok = load_cluster(is, &from, &is->listed);
	qsort(is->holders, is->holder_count, sizeof *is->holders, compare_roles);
	if (from.fd >= 0)
		close(from.fd);
	return ok;
}

/* --- the S3 endpoint --- */

static bool issue_for_endpoint(struct issuer *is, const char *const *hosts)
{
	const bool renewal = cert_exists(&is->dir, S3_CERT),
		   new_key = is->new_key || !cert_exists(&is->dir, S3_KEY);
	EVP_PKEY *key = new_key ? EVP_EC_gen("P-256") : cert_read_key(&is->dir, S3_KEY);
	X509 *cert;
	bool is_kept, ok;

	if (!key)
		return new_key ? cert_fail_crypto(&is->dir, S3_KEY) : false;
	cert = certificate_new_server(hosts, key, is->ca, is->ca_key, is->days);
	is_kept = keep_current(is, S3_CERT, &cert);
	ok = (cert || cert_fail_crypto(&is->dir, S3_CERT)) &&
	     (!new_key || cert_write_pem(&is->dir, S3_KEY, (struct cert_contents){.key = key})) &&
	     cert_write_pem(&is->dir, S3_CERT, (struct cert_contents){.cert = cert});
	if (ok)
		report(is, action_of(renewal, is_kept), S3_CERT, new_key ? S3_KEY : NULL, cert);
	X509_free(cert);
	EVP_PKEY_free(key);
	return ok;
}

/*
 * The endpoint has an authority of its own, in a subdirectory.  A certificate from the cluster's
 * that names a member's host would pass for that member.
 */
bool cert_issuer_run_for_endpoint(struct issuer *is, const char *const *hosts)
{
	static char dir[PATH_MAX];

	(void)mkdir(is->dir.path, 0755); /* lock_directory reports a failure */
	snprintf(dir, sizeof dir, "%s/" S3_DIR, is->dir.path);
	is->dir.path = dir;
	if (!lock_directory(is) ||
	    (!expects_ca(is) && !cert_exists(&is->dir, S3_CERT) && !create_ca(is)) ||
	    !load_ca(is) || (is->renew_ca && !renew_ca(is)) || !issue_for_endpoint(is, hosts))
		return false;
	if (!is->json)
		words_line(stdout,
			   "the files are in %s; give " S3_CERT " as s3-tls-cert= and " S3_KEY
			   " as s3-tls-key=, and have S3 clients trust " CA_CERT,
			   dir);
	warn_of_ca_expiry(is);
	return true;
}
