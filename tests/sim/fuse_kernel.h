/*
 * fuse_kernel: Linux's FUSE client with its page cache, in front of the real fs/fuse and libfuse.
 *
 * It sends requests and obeys notifications in the format of /dev/fuse, and answers the daemon's
 * calls on its own mount.  It knows nothing else of the daemon.  An inode has its size, attribute
 * version, lock and write-backs, and a page its lock, validity and mapping.  Comments name the
 * kernel function that a step models.  A thread can be preempted wherever it holds no spinlock.
 *
 * Not modelled: names other than those of existing files in the root, evictions of inodes, users,
 * signals, splice, O_DIRECT, large folios, and separate page tables for each process.
 *
 * A call returns what the system call would, or a negative errno.  VS_TRACE=1 prints the traffic.
 *
 * Thread rule: thread-safe, in programs with coop_separate_locals and KERNEL_CALLS of the Makefile.
 */
#ifndef VS_TESTS_FUSE_KERNEL_H
#define VS_TESTS_FUSE_KERNEL_H

#include "fs/fs.h"

#define FK_PAGE 4096u
#define FK_PAGES 8u /* of a file, at most */

enum fk_version {
	FK_6_1,  /* maps no direct handle, and direct I/O ignores the pages */
	FK_6_12, /* clears the page behind the old end when it raises the size itself */
	FK_7,    /* writes back the page itself instead of a copy, so others wait for that */
	FK_VERSIONS
};

struct fk;
struct fk_file;

/* Mount fs, whose requests wait up to timeout_ms. */
struct fk *fk_mount(struct fs *fs, enum fk_version version, uint64_t seed, uint32_t timeout_ms);
/* All files are closed. */
void fk_unmount(struct fk *k);
/* A thread takes up to max_us to notice the reply to a request with that opcode. */
void fk_delay(struct fk *k, uint32_t opcode, uint32_t max_us);
/* A cached write takes up to max_us between filling its pages and sending them. */
void fk_delay_cached_writes(struct fk *k, uint32_t max_us);
/* For the reply to any request so far. */
uint64_t fk_longest_wait_ns(const struct fk *k);
__attribute__((format(printf, 2, 3))) void fk_trace(const struct fk *k, const char *format, ...);

/* flags: an access mode, O_APPEND and O_TRUNC.  Each open has a lock owner of its own. */
int fk_open(struct fk *k, const char *name, int flags, struct fk_file **out);
int fk_close(struct fk_file *f);
/* These return the size. */
int64_t fk_stat(struct fk *k, const char *name);
int64_t fk_fstat(struct fk_file *f);
int64_t fk_seek_end(struct fk_file *f);
/* That of sendfile, of page faults and of statx with AT_STATX_DONT_SYNC. */
int64_t fk_cached_size(const struct fk_file *f);

int64_t fk_pread(struct fk_file *f, void *buf, size_t len, uint64_t off);
int64_t fk_pwrite(struct fk_file *f, const void *buf, size_t len, uint64_t off);
int fk_ftruncate(struct fk_file *f, uint64_t size);
/* Also msync. */
int fk_fsync(struct fk_file *f);
/* flock, or F_SETLKW on the whole file; type is F_WRLCK or F_UNLCK.  They exclude only other
 * mounts. */
int fk_flock(struct fk_file *f, uint32_t type);
int fk_setlkw(struct fk_file *f, uint32_t type);

/* One shared mapping of the whole file, which keeps f after its close.  Writable with O_RDWR. */
int fk_mmap(struct fk_file *f);
void fk_munmap(struct fk_file *f);
/* -EFAULT stands for SIGBUS.  A load returns the byte. */
int fk_load(struct fk_file *f, uint64_t off);
int fk_store(struct fk_file *f, uint64_t off, uint8_t byte);

/* What the kernel does by itself: begin the write-back of all dirty pages, or free a clean one. */
void fk_write_back(struct fk *k);
void fk_reclaim(struct fk *k);

#endif
