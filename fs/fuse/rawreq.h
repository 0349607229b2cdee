/*
 * rawreq: requests of the kernel as they come from /dev/fuse: the answer to
 * INIT, and the flags that libfuse before 3.17 does not hand on.
 *
 * Formats: linux/fuse.h, protocol 7.36 and later (older kernels are refused).
 *
 * Thread rule: pure.
 */
#ifndef VS_FS_RAWREQ_H
#define VS_FS_RAWREQ_H

#include "fs/state/opstats.h"

#define RAWREQ_MAX_WRITE (1u << 20)
/* Reads that wait for the bucket count too.  The kernel holds back further background requests. */
#define RAWREQ_BACKGROUND 4096u
#define RAWREQ_INIT_ANSWER_MAX 128u

struct rawreq_kernel {
	uint32_t minor;
	bool direct_mmap; /* files that are read past the page cache can be mapped */
};

/*
 * Read INIT and write its answer to out; returns the answer's length, 0 when
 * the request is not INIT or the kernel is too old.  shared: locks are asked for,
 * because other nodes have to know of them.  idmap: id-mapped mounts are allowed, if the kernel
 * has them; it then names the caller's user and group only when it creates something
 * (fuse_get_req).
 */
size_t rawreq_init(const void *req, size_t len, bool shared, bool idmap, void *out,
		   struct rawreq_kernel *kernel);

/*
 * A node id is an object id and a view (alias.h), unless its highest bit is set (snapshots).
 * The kernel calls the root of a mount 1, so that id and the id of the mounted directory, root,
 * change places.  Inode numbers stay the object ids.
 */
#define RAWREQ_VIEW_SHIFT 48u
#define RAWREQ_ROOT_NODE 1u

static inline uint64_t rawreq_swap_root(uint64_t root, uint64_t id)
{
	if (id == RAWREQ_ROOT_NODE)
		return root;
	return id == root ? RAWREQ_ROOT_NODE : id;
}

static inline uint32_t rawreq_view_of(uint64_t node)
{
	return node >> 63 ? 0 : (uint32_t)(node >> RAWREQ_VIEW_SHIFT);
}

static inline uint64_t rawreq_object_of(uint64_t root, uint64_t node)
{
	return rawreq_swap_root(root, node ^ (uint64_t)rawreq_view_of(node) << RAWREQ_VIEW_SHIFT);
}

static inline uint64_t rawreq_node_of(uint64_t root, uint64_t id, uint32_t view)
{
	return rawreq_swap_root(root, id) | (uint64_t)view << RAWREQ_VIEW_SHIFT;
}

/* What a cluster node has to make sure of before it serves a request. */
enum rawreq_needs {
	RAWREQ_NOTHING,
	RAWREQ_CHECKED, /* only what the kernel's permission check has made sure of */
	RAWREQ_LEADER,  /* and that a proposal can be answered */
	RAWREQ_ENTRY,   /* and that the object which it looks up is up to date */
	RAWREQ_OBJECT,  /* a system call can begin with it: its object is up to date */
	RAWREQ_ALL,     /* everything is up to date */
};

enum rawreq_effect {
	RAWREQ_READS = 1, /* it can always be served again */
	RAWREQ_CHANGES,
	RAWREQ_MAKES,    /* a new object and its name, in one transaction */
	RAWREQ_RELINKS,  /* changes names of existing objects, likewise */
	RAWREQ_RELEASES, /* a handle; it is not asked again when it fails */
	RAWREQ_TELLS,    /* it takes no reply */
};

#define RAWREQ_SUCCEEDS (-1)

/* What all requests with one opcode have in common. */
struct rawreq_kind {
	enum opstats_kind counts_as;
	enum rawreq_needs needs;
	enum rawreq_effect effect;
	int in_snapshot; /* its answer there: an errno or RAWREQ_SUCCEEDS; 0 if that depends */
};

struct rawreq_kind rawreq_kind_of(uint32_t opcode);

/* What libfuse leaves out of a request. */
struct rawreq {
	bool kill_priv;     /* OPEN, CREATE, WRITE, SETATTR: clear suid and sgid */
	bool acl_kill_sgid; /* SETXATTR */
	bool fills_pages;   /* READ, WRITE: through the page cache, not direct */
	bool writes_back;   /* WRITE: pages of a mapping */
	bool marker;        /* of backlog.h, and takes no reply */
	uint32_t opcode;
	uint64_t inode, unique;
	uint32_t view;       /* of the node id; inode is the object */
	uint32_t caller;     /* thread id; 0: in another PID namespace */
	uint64_t handle;     /* GETATTR: of a read or seek; else 0 */
	uint64_t interrupts; /* INTERRUPT: which request */
	uint64_t found;      /* LOOKUP: the object that the gate has seen under the name; or 0 */
	struct rawreq_kind kind;
	bool is_own;      /* from a thread of own_call.h, so it needs no barrier */
	bool mount_point; /* asks for the attributes of the root */
	bool tmpfile;     /* TMPFILE, which looks like CREATE to libfuse */
	bool statx;       /* STATX, which looks like GETATTR */
};

/* The older request as which this one is served, because libfuse does not know it; or itself. */
uint32_t rawreq_base_opcode(uint32_t opcode);

/*
 * Note the flags of a request in memory and bring it into the form that
 * libfuse expects (SETXATTR gets its short header back).  Requests it does not
 * know become the ones they are variants of.  *len may shrink, or grow by 8 for a SYNCFS.
 */
void rawreq_take(void *req, size_t *len, uint64_t root, struct rawreq *out);

/* The name in a LOOKUP. */
const char *rawreq_name(const void *req);

#endif
