/* rawreq: see rawreq.h. */
#include "fs/fuse/rawreq.h"

#include "engine/base/assert.h"

#include <endian.h>
#include <errno.h>
#include <linux/fuse.h>
#include <string.h>

#ifndef FUSE_DIRECT_IO_ALLOW_MMAP
#define FUSE_DIRECT_IO_ALLOW_MMAP (1ULL << 36) /* Linux 6.6 */
#endif
#ifndef FUSE_ALLOW_IDMAP
#define FUSE_ALLOW_IDMAP (1ULL << 40) /* Linux 6.12 */
#endif
#ifndef FUSE_HAS_SYNCFS
#define FUSE_HAS_SYNCFS (1ULL << 44) /* protocol 7.47, and only for a privileged daemon */
#endif

_Static_assert(RAWREQ_ROOT_NODE == FUSE_ROOT_ID, "linux/fuse.h");

enum {
	RAWREQ_STATX = 52, /* FUSE_STATX since 7.39: younger than the headers we build with */
	COPY_64 = 53,      /* FUSE_COPY_FILE_RANGE_64 since 7.45 */
	MINOR_MIN = 36,    /* flags2, SETXATTR_EXT, HANDLE_KILLPRIV_V2 */
	MINOR = 38,        /* what we answer */
	CONGESTION = 48,   /* from so many on, the kernel omits optional read-ahead */
	PAGE = 4096,
};

/*
 * No writeback cache: the kernel would own sizes and times.  Only in a cluster does
 * it drop pages by itself: on one node every change goes through this kernel,
 * and a writer's own pages would go with each stat.
 */
#define WANTED                                                                           \
	(FUSE_ASYNC_READ | FUSE_ATOMIC_O_TRUNC | FUSE_EXPORT_SUPPORT | FUSE_BIG_WRITES | \
	 FUSE_DONT_MASK | FUSE_DO_READDIRPLUS | FUSE_READDIRPLUS_AUTO | FUSE_ASYNC_DIO | \
	 FUSE_PARALLEL_DIROPS | FUSE_POSIX_ACL | FUSE_MAX_PAGES | FUSE_CACHE_SYMLINKS |  \
	 FUSE_HANDLE_KILLPRIV_V2 | FUSE_SETXATTR_EXT | FUSE_INIT_EXT)

size_t rawreq_init(const void *req, size_t len, bool shared, bool idmap, void *out,
		   struct rawreq_kernel *kernel)
{
	struct fuse_in_header head;
	struct fuse_init_in in = {0};
	struct fuse_out_header answer = {0};
	struct fuse_init_out init = {0};

	if (len < sizeof head + 16)
		return 0;
	memcpy(&head, req, sizeof head);
	len -= sizeof head;
	memcpy(&in, (const uint8_t *)req + sizeof head, len < sizeof in ? len : sizeof in);
	if (head.opcode != FUSE_INIT || in.major != FUSE_KERNEL_VERSION || in.minor < MINOR_MIN)
		return 0;
	kernel->minor = in.minor;
	init.major = FUSE_KERNEL_VERSION;
	init.minor = MINOR;
	init.max_readahead = in.max_readahead;
	init.flags = in.flags &
		     (WANTED | (shared ? FUSE_POSIX_LOCKS | FUSE_FLOCK_LOCKS | FUSE_AUTO_INVAL_DATA
				       : FUSE_EXPLICIT_INVAL_DATA));
	if (shared)
		init.flags2 = in.flags2 & (uint32_t)(FUSE_DIRECT_IO_ALLOW_MMAP >> 32);
	kernel->direct_mmap = init.flags2;
	if (idmap)
		init.flags2 |= in.flags2 & (uint32_t)(FUSE_ALLOW_IDMAP >> 32);
	init.flags2 |= in.flags2 & (uint32_t)(FUSE_HAS_SYNCFS >> 32);
	init.max_background = RAWREQ_BACKGROUND;
	init.congestion_threshold = CONGESTION;
	init.max_write = RAWREQ_MAX_WRITE;
	init.max_pages = RAWREQ_MAX_WRITE / PAGE;
	init.time_gran = 1;
	answer.len = sizeof answer + sizeof init;
	answer.unique = head.unique;
	vs_assert(answer.len <= RAWREQ_INIT_ANSWER_MAX);
	memcpy(out, &answer, sizeof answer);
	memcpy((uint8_t *)out + sizeof answer, &init, sizeof init);
	return answer.len;
}

/* Take the eight bytes that FUSE_SETXATTR_EXT added out of the request. */
static void shorten_setxattr(uint8_t *req, size_t *len)
{
	size_t head = sizeof(struct fuse_in_header), in = sizeof(struct fuse_setxattr_in);
	struct fuse_in_header h;

	memmove(req + head + FUSE_COMPAT_SETXATTR_IN_SIZE, req + head + in, *len - head - in);
	*len -= in - FUSE_COMPAT_SETXATTR_IN_SIZE;
	memcpy(&h, req, sizeof h);
	h.len = (uint32_t)*len;
	memcpy(req, &h, sizeof h);
}

static const struct rawreq_kind kinds[] = {
	[FUSE_LOOKUP] = {OPSTATS_LOOKUP, RAWREQ_ENTRY, RAWREQ_READS, 0},
	[FUSE_GETATTR] = {OPSTATS_GETATTR, RAWREQ_OBJECT, RAWREQ_READS, 0},
	[FUSE_READLINK] = {OPSTATS_OTHER, RAWREQ_OBJECT, RAWREQ_READS, 0},
	[FUSE_GETXATTR] = {OPSTATS_XATTR, RAWREQ_OBJECT, RAWREQ_READS, 0},
	[FUSE_LISTXATTR] = {OPSTATS_XATTR, RAWREQ_OBJECT, RAWREQ_READS, 0},
	[FUSE_STATFS] = {OPSTATS_OTHER, RAWREQ_NOTHING, RAWREQ_READS, 0},
	[FUSE_OPENDIR] = {OPSTATS_LIST, RAWREQ_NOTHING, RAWREQ_READS, 0},
	[FUSE_READDIR] = {OPSTATS_LIST, RAWREQ_OBJECT, RAWREQ_READS, 0},
	[FUSE_READDIRPLUS] = {OPSTATS_LIST, RAWREQ_OBJECT, RAWREQ_READS, 0},
	[FUSE_READ] = {OPSTATS_READ, RAWREQ_NOTHING, RAWREQ_READS, 0},
	[FUSE_LSEEK] = {OPSTATS_OTHER, RAWREQ_OBJECT, RAWREQ_READS, 0},
	[FUSE_GETLK] = {OPSTATS_OTHER, RAWREQ_OBJECT, RAWREQ_READS, 0},
	[FUSE_SETLK] = {OPSTATS_OTHER, RAWREQ_LEADER, RAWREQ_READS, 0},
	[FUSE_SETLKW] = {OPSTATS_OTHER, RAWREQ_LEADER, RAWREQ_READS, 0},
	/* These fail by themselves if the data that they were to commit is gone. */
	[FUSE_FLUSH] = {OPSTATS_CLOSE, RAWREQ_NOTHING, RAWREQ_READS, RAWREQ_SUCCEEDS},
	[FUSE_FSYNC] = {OPSTATS_FSYNC, RAWREQ_LEADER, RAWREQ_READS, RAWREQ_SUCCEEDS},
	[FUSE_FSYNCDIR] = {OPSTATS_FSYNC, RAWREQ_NOTHING, RAWREQ_READS, 0},
	[FUSE_OPEN] = {OPSTATS_OPEN, RAWREQ_CHECKED, RAWREQ_CHANGES, 0},
	[FUSE_WRITE] = {OPSTATS_WRITE, RAWREQ_NOTHING, RAWREQ_CHANGES, 0},
	[FUSE_FALLOCATE] = {OPSTATS_OTHER, RAWREQ_LEADER, RAWREQ_CHANGES, 0},
	/* After EXDEV the kernel copies the data itself. */
	[FUSE_COPY_FILE_RANGE] = {OPSTATS_OTHER, RAWREQ_LEADER, RAWREQ_CHANGES, EXDEV},
	[FUSE_SETATTR] = {OPSTATS_SETATTR, RAWREQ_LEADER, RAWREQ_CHANGES, EROFS},
	[FUSE_SETXATTR] = {OPSTATS_XATTR, RAWREQ_LEADER, RAWREQ_CHANGES, EROFS},
	[FUSE_REMOVEXATTR] = {OPSTATS_XATTR, RAWREQ_LEADER, RAWREQ_CHANGES, EROFS},
	[FUSE_IOCTL] = {OPSTATS_OTHER, RAWREQ_OBJECT, RAWREQ_CHANGES, 0},
	[FUSE_CREATE] = {OPSTATS_CREATE, RAWREQ_LEADER, RAWREQ_MAKES, EROFS},
	[FUSE_MKNOD] = {OPSTATS_MAKE, RAWREQ_LEADER, RAWREQ_MAKES, EROFS},
	[FUSE_MKDIR] = {OPSTATS_MAKE, RAWREQ_LEADER, RAWREQ_MAKES, EROFS},
	[FUSE_SYMLINK] = {OPSTATS_MAKE, RAWREQ_LEADER, RAWREQ_MAKES, EROFS},
	[FUSE_LINK] = {OPSTATS_MAKE, RAWREQ_LEADER, RAWREQ_RELINKS, EROFS},
	[FUSE_UNLINK] = {OPSTATS_REMOVE, RAWREQ_LEADER, RAWREQ_RELINKS, EROFS},
	[FUSE_RMDIR] = {OPSTATS_REMOVE, RAWREQ_LEADER, RAWREQ_RELINKS, 0},
	[FUSE_RENAME] = {OPSTATS_RENAME, RAWREQ_LEADER, RAWREQ_RELINKS, 0},
	[FUSE_RENAME2] = {OPSTATS_RENAME, RAWREQ_LEADER, RAWREQ_RELINKS, 0},
	/* Nobody waits for these, so they are not counted. */
	[FUSE_RELEASE] = {OPSTATS_KINDS, RAWREQ_NOTHING, RAWREQ_RELEASES, RAWREQ_SUCCEEDS},
	[FUSE_RELEASEDIR] = {OPSTATS_KINDS, RAWREQ_NOTHING, RAWREQ_RELEASES, 0},
	[FUSE_FORGET] = {OPSTATS_KINDS, RAWREQ_NOTHING, RAWREQ_TELLS, 0},
	[FUSE_BATCH_FORGET] = {OPSTATS_KINDS, RAWREQ_NOTHING, RAWREQ_TELLS, 0},
	[FUSE_INTERRUPT] = {OPSTATS_KINDS, RAWREQ_NOTHING, RAWREQ_TELLS, 0},
	[FUSE_NOTIFY_REPLY] = {OPSTATS_KINDS, RAWREQ_NOTHING, RAWREQ_TELLS, 0},
};

struct rawreq_kind rawreq_kind_of(uint32_t opcode)
{
	static const struct rawreq_kind other = {OPSTATS_OTHER, RAWREQ_NOTHING, RAWREQ_CHANGES, 0};

	return opcode < sizeof kinds / sizeof *kinds && kinds[opcode].effect ? kinds[opcode]
									     : other;
}

const char *rawreq_name(const void *req)
{
	return (const char *)req + sizeof(struct fuse_in_header);
}

/*
 * A copy's 64-bit count is the same bytes as the 32-bit one with its padding.  After ENOSYS for two
 * overlapping COPY_64, the kernel would send no copy again (__fuse_copy_file_range).
 */
uint32_t rawreq_base_opcode(uint32_t opcode)
{
	switch (opcode) {
	case FUSE_TMPFILE:
		return FUSE_CREATE;
	case FUSE_SYNCFS: /* any program's sync sends it, so it must commit no open file (P2) */
		return FUSE_FSYNCDIR;
	case RAWREQ_STATX:
		return FUSE_GETATTR;
	case COPY_64:
		return BYTE_ORDER == LITTLE_ENDIAN ? FUSE_COPY_FILE_RANGE : opcode;
	default:
		return opcode;
	}
}

void rawreq_take(void *req, size_t *len, uint64_t root, struct rawreq *out)
{
	union {
		struct fuse_open_in open;
		struct fuse_create_in create;
		struct fuse_getattr_in getattr;
		struct fuse_interrupt_in interrupt;
		struct fuse_read_in read;
		struct fuse_write_in write;
		struct fuse_setattr_in setattr;
		struct fuse_setxattr_in setxattr;
	} a;
	struct fuse_in_header head;

	*out = (struct rawreq){0};
	if (*len < sizeof head)
		return;
	memcpy(&head, req, sizeof head);
	memset(&a, 0, sizeof a);
	memcpy(&a, rawreq_name(req), *len - sizeof head < sizeof a ? *len - sizeof head : sizeof a);
	out->tmpfile = head.opcode == FUSE_TMPFILE;
	out->statx = head.opcode == RAWREQ_STATX;
	if (head.opcode == FUSE_SYNCFS) {
		memset((uint8_t *)req + sizeof head, 0, sizeof(struct fuse_fsync_in));
		*len = head.len = sizeof head + sizeof(struct fuse_fsync_in);
	}
	head.opcode = rawreq_base_opcode(head.opcode);
	out->inode = rawreq_object_of(root, head.nodeid);
	out->view = rawreq_view_of(head.nodeid);
	memcpy(req, &head, sizeof head);
	out->opcode = head.opcode;
	out->unique = head.unique;
	out->caller = head.pid;
	out->kind = rawreq_kind_of(head.opcode);
	out->mount_point =
		out->inode == root && (head.opcode == FUSE_GETATTR || head.opcode == FUSE_GETXATTR);
	switch (head.opcode) {
	case FUSE_LOOKUP: /* no path leads to these: an NFS server asks whether a file is there */
		if (!strcmp(rawreq_name(req), ".") || !strcmp(rawreq_name(req), ".."))
			out->kind.needs = RAWREQ_ALL;
		break;
	case FUSE_GETATTR:
		out->handle = a.getattr.getattr_flags & FUSE_GETATTR_FH ? a.getattr.fh : 0;
		break;
	case FUSE_INTERRUPT:
		out->interrupts = a.interrupt.unique;
		break;
	case FUSE_OPEN:
		out->kill_priv = a.open.open_flags & FUSE_OPEN_KILL_SUIDGID;
		break;
	case FUSE_CREATE:
		out->kill_priv = a.create.open_flags & FUSE_OPEN_KILL_SUIDGID;
		break;
	case FUSE_READ:
		out->fills_pages = !(a.read.read_flags & FUSE_READ_LOCKOWNER);
		break;
	case FUSE_WRITE:
		out->fills_pages = !(a.write.write_flags & FUSE_WRITE_LOCKOWNER);
		out->kill_priv = a.write.write_flags & FUSE_WRITE_KILL_SUIDGID;
		out->writes_back = a.write.write_flags & FUSE_WRITE_CACHE;
		break;
	case FUSE_NOTIFY_REPLY:
		out->marker = true;
		break;
	case FUSE_SETATTR:
		out->kill_priv = a.setattr.valid & FATTR_KILL_SUIDGID;
		break;
	case FUSE_SETXATTR:
		out->acl_kill_sgid = a.setxattr.setxattr_flags & FUSE_SETXATTR_ACL_KILL_SGID;
		if (*len >= sizeof head + sizeof a.setxattr)
			shorten_setxattr(req, len);
		break;
	case FUSE_FALLOCATE:
	case FUSE_COPY_FILE_RANGE:
		/* the kernel leaves it to us and does not say who has CAP_FSETID */
		out->kill_priv = head.uid != 0;
		break;
	default:
		break;
	}
}
