/*
 * config_cluster: the options that make a daemon one node of a cluster.
 *
 *   node=ID[@HOST:PORT]  cluster=ID@HOST:PORT+ID@HOST:PORT...  join=HOST:PORT  standby
 *   timeout=DURATION  tls-cert= tls-key= tls-ca=FILE  insecure-plaintext
 *
 * identity=FILE supplies what is not given of these.  The file begins with the lines
 *
 *   veristore-identity 1
 *   node=ID                  only for a member
 *   cluster=ID@HOST:PORT...  may be missing from an admin's or provisioner's
 *   founded=yes              only once the members have changed; an empty node then joins
 *
 * and goes on with the key, the certificate and the authorities in PEM format.
 *
 * Thread rule: no shared state; hostile input is fine.
 */
#ifndef VS_TOOLS_CONFIG_CLUSTER_H
#define VS_TOOLS_CONFIG_CLUSTER_H

#include "consensus/raft/membership.h"

#define CONFIG_TLS_MAX 1024u /* bytes of a path, with the NUL */
#define CONFIG_IDENTITY_MAGIC "veristore-identity 1"
#define CONFIG_IDENTITY_FOUNDED "founded=yes"

struct config_cluster {
	uint32_t node;              /* 0: a file system of its own */
	char addr[MEMBER_ADDR_MAX]; /* where others reach this node */
	struct membership members;  /* of cluster=; empty: join */
	char join[MEMBER_ADDR_MAX];
	struct membership contacts; /* of identity=: the members to join through */
	bool standby;
	bool must_exist; /* the options do not allow creating the cluster */
	bool members_from_identity;
	uint32_t timeout_s;
	uint32_t feature_level; /* the highest that this node agrees to; 0: no limit */
	char cert[CONFIG_TLS_MAX], key[CONFIG_TLS_MAX], ca[CONFIG_TLS_MAX];
	char identity[CONFIG_TLS_MAX];
	bool addr_from_identity;
	bool insecure;
};

#endif
