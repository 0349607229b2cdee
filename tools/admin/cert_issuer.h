/*
 * cert_issuer: the certificate authority of veristore-admin cert, and the certificates that it
 * issues.  A function that returns false has told the user why.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_CERT_ISSUER_H
#define VS_TOOLS_CERT_ISSUER_H

#include "consensus/raft/membership.h"
#include "tools/admin/cert_files.h"
#include "tools/control/wire/json.h"

#define CERT_HOLDERS_MAX 16384u
#define CERT_CLUSTER_TEXT_MAX (MEMBERS_MAX * (MEMBER_ADDR_MAX + 12u) + 16u)

/* Who gets a certificate. */
struct holder {
	enum tls_role role;
	uint32_t id;             /* of a node */
	uint64_t volume;         /* of a client, as a volume_tag; 0: none */
	char name[TLS_NAME_MAX]; /* of all but a node */
};

struct issuer {
	struct cert_dir dir;
	struct holder holders[CERT_HOLDERS_MAX]; /* nodes first */
	uint32_t days, holder_count;
	bool new_key, renew, renew_ca;
	struct membership listed, added;     /* by --cluster, and by ID@HOST:PORT */
	bool founded;                        /* the members have changed, so the cluster exists */
	char cluster[CERT_CLUSTER_TEXT_MAX]; /* what follows cluster= in identity files; "": none */
	json_t *revoked;                     /* as of admin_revoked_keys; NULL: unknown */

	EVP_PKEY *ca_key;
	STACK_OF(X509) * bundle; /* all of ca.crt */
	X509 *ca;                /* the certificate in bundle that belongs to ca_key */
	json_t *json;            /* the report; NULL without --json */
	bool has_kept_key;
};

/* The option for holders of this role, which also begins the names of their files; static. */
const char *cert_issuer_word(enum tls_role role);

/*
 * Take the addresses and the holders, with their rights, from the directory of another authority.
 * It leaves out those in is->revoked.
 */
bool cert_issuer_inherit(struct issuer *is, const char *from);
bool cert_issuer_run(struct issuer *is);
/* The certificate of the S3 endpoint instead.  The list of hosts ends with NULL. */
bool cert_issuer_run_for_endpoint(struct issuer *is, const char *const *hosts);

#endif
