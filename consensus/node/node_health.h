/*
 * node_health: the facts that each node reports to all others once a second, so
 * that any node can assess the health of the whole cluster (node_status).
 *
 * Thread rule: the functions are thread-safe.
 */
#ifndef VS_CONSENSUS_NODE_HEALTH_H
#define VS_CONSENSUS_NODE_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

struct node;

enum node_fault {
	/* Reported by the node itself; these values are sent over the network. */
	NODE_FAULT_DISK_FULL = 1 << 0,
	NODE_FAULT_DISK_HUNG = 1 << 1,
	NODE_FAULT_DIVERGED = 1 << 2,   /* its state hash differs from the leader's */
	NODE_FAULT_RECOVERING = 1 << 3, /* it lacks entries that it once acknowledged */
	NODE_FAULT_RESTORED = 1 << 4,   /* its data directory may be an old copy */
	NODE_FAULT_NO_LEADER = 1 << 5,
	NODE_FAULT_TLS_FILES = 1 << 6, /* the files on disk cannot be loaded */
	NODE_FAULT_CA_FIRST = 1 << 7,  /* not a fault: cert_expiry_s is that of the CA */
	NODE_FAULT_READ_ONLY = 1 << 8, /* not a fault: it starts no change of its own */
	NODE_FAULT_DISK_SLOW = 1 << 9, /* its writes take much longer than those of the others */
	NODE_FAULT_REBUILD_HELD = 1 << 10, /* it needs a rebuild, but is read-only */
	NODE_FAULT_CLIENT_AWAY = 1 << 11,  /* not a fault: see node_set_client_away */
	NODE_FAULT_STALLED = 1 << 12,      /* for seconds it could not store or apply entries */
	NODE_FAULT_SQUEEZED = 1 << 13,     /* not a fault: see node_space_is_squeezed */
	NODE_FAULT_SETUP = 1 << 14,        /* its own files or options need attention */
	NODE_FAULT_STARVED = 1 << 15,      /* it lacks memory, threads or descriptors */
	NODE_FAULT_BLOCKED = 1 << 16,      /* with DISK_FULL: not even deletions fit */
	NODE_FAULT_SHRUNK = 1 << 17,   /* not a fault: it is SQUEEZED, or will be if that lasts */
	NODE_FAULT_SHARED = 1 << 18,   /* not a fault: see store_has_shared_data */
	NODE_FAULT_WITHHELD = 1 << 19, /* not a fault: see store_space.is_withheld */
	/* Added by the observer, in node_status. */
	NODE_FAULT_UNREACHABLE = 1 << 24,
	NODE_FAULT_BEHIND = 1 << 25,   /* it has not applied what was committed seconds ago */
	NODE_FAULT_ISOLATED = 1 << 26, /* it has had no leader for seconds, unlike the observer */
	NODE_FAULT_LOSSY = 1 << 27,    /* its small messages arrive, but large ones are lost */
};

/* All zero for a node of a version that does not report it. */
struct node_health {
	uint32_t faults;          /* enum node_fault */
	uint64_t damaged;         /* unrepaired pages, records and chunks */
	uint64_t cert_expiry_s;   /* Unix time; 0: no TLS */
	uint64_t client_expiry_s; /* the earliest among the certificates of its clients; 0: none */
	int64_t clock_ahead_s;    /* of a majority that agrees; added by the observer */
	uint64_t trusted_cas;     /* tls_status.trusted; 0: no TLS */
	uint32_t undialable; /* a running member to which it cannot open a new connection; or 0 */
};

/* The state of this node's certificate, as in struct tls_status. */
void node_set_certificate(struct node *n, int64_t expires_at, bool ca_first, bool files_unusable);
void node_set_trusted_cas(struct node *n, uint64_t hash);
void node_set_setup_problem(struct node *n, bool exists, uint32_t undialable);
void node_set_client_expiry(struct node *n, int64_t expires_at);

/* Tell the others that this node leaves scheduled work to them. */
void node_set_read_only(struct node *n, bool read_only);
/* Tell them that a client has a session, but may not be hearing of their changes. */
void node_set_client_away(struct node *n, bool away);
/* Record whether the store needs a rebuild.  Returns whether to start one: never if read-only. */
bool node_note_rebuild_need(struct node *n, bool needed);

/* Why this node cannot store or apply entries now, as a static clause; NULL: it can. */
const char *node_stall_cause(struct node *n);

/* How many terms with a leader this node has seen since it started. */
uint64_t node_elections(struct node *n);

/* Whether another running voter reports NODE_FAULT_SHARED.  Takes the mutex. */
bool node_others_share_data(struct node *n);
/* The store's files plus the free space before any shortage: a lower bound that rarely changes. */
uint64_t node_disk_share(struct node *n);

#endif
