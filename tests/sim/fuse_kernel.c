/* fuse_kernel: /dev/fuse, and the system calls that the daemon makes on its mount. */
#include "tests/sim/fuse_kernel_int.h"

#include "fs/fuse/mount.h"
#include "tests/lib/coop.h"

#define FUSE_USE_VERSION 312
#include <errno.h>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define MOUNTS 4u
#define THREADS 24u
#define MAJOR 4095u              /* of no real device */
#define FIRST_INODE_FD (1 << 30) /* above any real descriptor */
#define HANDLE_TYPE 0x81
#define DIRECT_IO_ALLOW_MMAP (1u << (36 - 32))

static struct fk *mounts[MOUNTS];
static _Thread_local struct fk *working_directory;

/* The linker sends these calls here (KERNEL_CALLS). */
#define WRAPS(name) __typeof__(name) __wrap_##name, __real_##name
WRAPS(fuse_session_mount);
WRAPS(write);
WRAPS(writev);
WRAPS(statx);
WRAPS(fchownat);
WRAPS(open_by_handle_at);
WRAPS(name_to_handle_at);
WRAPS(chdir);
WRAPS(unshare);
WRAPS(close_range);
WRAPS(realpath);
WRAPS(gettid);
WRAPS(sysconf);
WRAPS(getpagesize);
int __wrap_kill(pid_t pid, int signal);
int __wrap_pthread_kill(pthread_t thread, int signal);
struct watchdog *__wrap_watchdog_start(uint32_t connection);

void fk_trace(const struct fk *k, const char *format, ...)
{
	static int is_on = -1;
	va_list ap;

	if (is_on < 0)
		is_on = getenv("VS_TRACE") != NULL;
	if (!is_on)
		return;
	fprintf(stderr, "%10.6f mount %u thread %-5d ", (double)coop_now_ns() / 1e9, k->number,
		gettid());
	va_start(ap, format);
	vfprintf(stderr, format, ap);
	va_end(ap);
	fputc('\n', stderr);
}

/* --- scheduling --- */

NO_TSA void fk_enter(struct fk *k)
{
	mutex_lock(&k->mutex);
}

NO_TSA int64_t fk_leave(struct fk *k, int64_t result)
{
	cond_broadcast(&k->changed);
	mutex_unlock(&k->mutex);
	return result;
}

void fk_pause(struct fk *k, uint32_t max_us)
{
	(void)fk_leave(k, 0);
	if (max_us)
		usleep((useconds_t)rnd_below(&k->rnd, max_us));
	fk_enter(k);
}

void fk_preempt(struct fk *k)
{
	fk_pause(k, 0);
}

NO_TSA void fk_wait(struct fk *k)
{
	cond_wait(&k->changed, &k->mutex);
}

/* --- requests --- */

struct fk_request *fk_request_new(struct fk_inode *i, uint32_t opcode, void *arg, size_t len)
{
	struct fk_request *r = calloc(1, sizeof *r);

	vs_assert(r);
	r->head = (struct fuse_in_header){.opcode = opcode,
					  .unique = i->k->unique += 2,
					  .nodeid = i->node,
					  .pid = (uint32_t)gettid()};
	r->in[0] = (struct iovec){arg ? arg : &r->arg, len};
	r->inode = i;
	return r;
}

void fk_send(struct fk_request *r, void (*end)(struct fk_request *r))
{
	struct fk *k = r->inode->k;
	const struct fuse_read_in *io = r->in[0].iov_base; /* a WRITE begins alike */

	if (r->head.opcode == FUSE_READ || r->head.opcode == FUSE_WRITE)
		fk_trace(k, "#%llu %s %u at %llu, flags %u", (unsigned long long)r->head.unique,
			 r->head.opcode == FUSE_READ ? "READ" : "WRITE", io->size,
			 (unsigned long long)io->offset, io->read_flags);
	else
		fk_trace(k, "#%llu opcode %u of /%s", (unsigned long long)r->head.unique,
			 r->head.opcode, r->inode->name);
	vs_assert(!k->is_disconnected);
	r->end = end;
	r->began_ns = coop_now_ns();
	TAILQ_INSERT_TAIL(&k->requests, r, link);
	cond_signal(&k->has_request);
}

void fk_delay(struct fk *k, uint32_t opcode, uint32_t max_us)
{
	vs_assert(opcode <= FUSE_SETLKW);
	k->delay_us[opcode] = max_us;
}

uint64_t fk_longest_wait_ns(const struct fk *k)
{
	return k->longest_ns;
}

int64_t fk_call(struct fk_request *r)
{
	struct fk *k = r->inode->k;
	const uint32_t delay_us = r->head.opcode <= FUSE_SETLKW ? k->delay_us[r->head.opcode] : 0;
	int64_t result;

	fk_send(r, NULL);
	fk_preempt(k);
	while (!r->is_done)
		fk_wait(k);
	result = r->result;
	free(r);
	fk_pause(k, delay_us);
	return result;
}

int fk_simple(struct fk_inode *i, uint32_t opcode, void *in, size_t in_len, void *out,
	      size_t out_len)
{
	struct fk_request *r = fk_request_new(i, opcode, in, in_len);
	int64_t result;

	r->out[0] = (struct iovec){out, out_len};
	result = fk_call(r);
	vs_assert(result < 0 || (size_t)result == out_len);
	return result < 0 ? (int)result : 0;
}

static void ignore_reply(struct fk_request *r)
{
	(void)r;
}

void fk_put_file(struct fk_file *f)
{
	struct fk_request *r;

	if (--f->references)
		return;
	r = fk_request_new(f->inode, FUSE_RELEASE, NULL, sizeof r->arg.release);
	r->head.pid = 0;
	r->arg.release = (struct fuse_release_in){f->handle, f->flags,
						  f->has_flock ? FUSE_RELEASE_FLOCK_UNLOCK : 0,
						  f->has_flock ? f->owner : 0};
	fk_send(r, ignore_reply);
	free(f);
}

/* --- the device --- */

static ssize_t result_of(int64_t result)
{
	if (result < 0)
		errno = (int)-result;
	return result < 0 ? -1 : result;
}

static struct fk *mount_with_device(int fd)
{
	for (uint32_t n = 0; n < MOUNTS; n++)
		if (mounts[n] && mounts[n]->device == fd)
			return mounts[n];
	return NULL;
}

static struct fk_inode *inode_of_node(struct fk *k, uint64_t node)
{
	for (uint32_t n = 0; n < FK_INODES; n++)
		if (k->inodes[n].node == node)
			return &k->inodes[n];
	return NULL;
}

static struct fk_request *first_unsent(struct fk *k)
{
	struct fk_request *r = TAILQ_FIRST(&k->requests);

	while (r && r->is_sent)
		r = TAILQ_NEXT(r, link);
	return r;
}

NO_TSA static ssize_t read_device(int fd, void *buf, size_t cap, void *unused)
{
	struct fk *k = mount_with_device(fd);
	struct fk_request *r;
	uint32_t len = sizeof r->head;

	(void)unused;
	fk_enter(k);
	while (!(r = first_unsent(k)) && !k->is_disconnected)
		cond_wait(&k->has_request, &k->mutex);
	if (!r)
		return result_of(fk_leave(k, -ENODEV));
	for (const struct iovec *part = r->in; part <= &r->in[FK_PAGES] && part->iov_len; part++) {
		vs_assert(len + part->iov_len <= cap);
		memcpy((uint8_t *)buf + len, part->iov_base, part->iov_len);
		len += (uint32_t)part->iov_len;
	}
	r->head.len = len;
	memcpy(buf, &r->head, sizeof r->head);
	r->is_sent = true;
	if (r->head.opcode == FUSE_NOTIFY_REPLY) {
		TAILQ_REMOVE(&k->requests, r, link);
		free(r);
	}
	return fk_leave(k, len);
}

static int take_reply(struct fk *k, const struct fuse_out_header *head, const uint8_t *body)
{
	struct fk_request *r = TAILQ_FIRST(&k->requests);
	size_t left = head->len - sizeof *head;

	while (r && !(r->is_sent && r->head.unique == head->unique))
		r = TAILQ_NEXT(r, link);
	if (!r)
		return -ENOENT;
	r->result = head->error ? head->error : (int64_t)left;
	fk_trace(k, "#%llu is answered: %lld", (unsigned long long)head->unique,
		 (long long)r->result);
	for (uint32_t n = 0; !head->error && n < FK_PAGES && r->out[n].iov_len; n++) {
		const size_t len = fk_min(left, r->out[n].iov_len);

		memset(r->out[n].iov_base, 0, r->out[n].iov_len);
		memcpy(r->out[n].iov_base, body, len);
		body += len;
		left -= len;
	}
	vs_assert(!left);
	if (coop_now_ns() - r->began_ns > k->longest_ns)
		k->longest_ns = coop_now_ns() - r->began_ns;
	TAILQ_REMOVE(&k->requests, r, link);
	r->is_done = true;
	if (r->end) {
		r->end(r);
		free(r);
	}
	return 0;
}

/* fuse_reverse_inval_inode */
static int invalidate_inode(struct fk *k, const struct fuse_notify_inval_inode_out *n)
{
	struct fk_inode *i = inode_of_node(k, n->ino);

	if (!i)
		return -ENOENT;
	fk_trace(k, "invalidate /%s, %lld at %lld", i->name, (long long)n->len, (long long)n->off);
	i->version = ++k->attr_version;
	i->invalid = FK_ALL;
	if (n->off >= 0)
		fk_invalidate(i, (uint64_t)n->off,
			      n->len > 0 ? (uint64_t)(n->off + n->len) : FK_END);
	return 0;
}

/* fuse_notify_store.  The daemon's data is always a bad address. */
static int store(struct fk *k, const struct fuse_notify_store_out *n)
{
	struct fk_inode *i = inode_of_node(k, n->nodeid);

	if (!i)
		return -ENOENT;
	fk_trace(k, "store %u at %llu", n->size, (unsigned long long)n->offset);
	if (n->offset + n->size > i->size)
		fk_note_write(i, n->offset + n->size);
	fk_preempt(k);
	fk_lock_page_at(i, (uint32_t)(n->offset / FK_PAGE))->is_locked = false;
	return -EFAULT;
}

static int retrieve(struct fk *k, const struct fuse_notify_retrieve_out *n)
{
	struct fk_inode *i = inode_of_node(k, n->nodeid);
	struct fk_request *r;

	if (!i)
		return -ENOENT;
	vs_assert(!n->size);
	r = fk_request_new(i, FUSE_NOTIFY_REPLY, NULL, sizeof r->arg.retrieve);
	r->head.unique = n->notify_unique;
	fk_send(r, NULL);
	return 0;
}

static int take_message(struct fk *k, const struct fuse_out_header *head, const void *body)
{
	if (k->is_disconnected)
		return -ENOENT;
	if (head->unique)
		return take_reply(k, head, body);
	if (head->error == FUSE_NOTIFY_INVAL_INODE)
		return invalidate_inode(k, body);
	if (head->error == FUSE_NOTIFY_RETRIEVE)
		return retrieve(k, body);
	vs_assert(head->error == FUSE_NOTIFY_STORE); /* no name changes */
	return store(k, body);
}

ssize_t __wrap_writev(int fd, const struct iovec *parts, int count)
{
	struct fk *k = mount_with_device(fd);
	struct {
		struct fuse_out_header head;
		uint8_t body[FK_END];
	} message;
	size_t len = 0;
	int err;

	if (!k)
		return __real_writev(fd, parts, count);
	for (int n = 0; n < count && parts[n].iov_base; len += parts[n++].iov_len) {
		vs_assert(len + parts[n].iov_len <= sizeof message);
		memcpy((uint8_t *)&message + len, parts[n].iov_base, parts[n].iov_len);
	}
	vs_assert(len >= sizeof message.head);
	vs_assert((len < message.head.len) ==
		  (!message.head.unique && message.head.error == FUSE_NOTIFY_STORE));
	fk_enter(k);
	err = take_message(k, &message.head, message.body);
	return result_of(fk_leave(k, err ? err : (int64_t)len));
}

ssize_t __wrap_write(int fd, const void *buf, size_t len)
{
	return mount_with_device(fd) ? writev(fd, &(struct iovec){(void *)(uintptr_t)buf, len}, 1)
				     : __real_write(fd, buf, len);
}

static ssize_t write_device(int fd, struct iovec *parts, int count, void *unused)
{
	(void)unused;
	return writev(fd, parts, count);
}

/* --- the daemon's calls --- */

static struct fk *mount_at(const char *path)
{
	for (uint32_t n = 0; n < MOUNTS; n++)
		if (mounts[n] && !strcmp(mounts[n]->mountpoint, path))
			return mounts[n];
	return NULL;
}

static struct fk_inode *inode_of_fd(int fd)
{
	const uint32_t n = (uint32_t)(fd - FIRST_INODE_FD);

	vs_assert(n < MOUNTS * FK_INODES && mounts[n / FK_INODES]);
	return &mounts[n / FK_INODES]->inodes[n % FK_INODES];
}

/* False: the mount is gone. */
static bool begin_call(struct fk *k)
{
	fk_enter(k);
	k->callers++;
	return !k->is_disconnected;
}

static int end_call(struct fk *k, int64_t result)
{
	k->callers--;
	return (int)result_of(fk_leave(k, result < 0 ? result : 0));
}

int __wrap_fuse_session_mount(struct fuse_session *se, const char *path)
{
	static const struct fuse_custom_io io = {.read = read_device, .writev = write_device};

	return fuse_session_custom_io(se, &io, mount_at(path)->device);
}

char *__wrap_realpath(const char *path, char *resolved)
{
	return !resolved && mount_at(path) ? strdup(path) : __real_realpath(path, resolved);
}

int __wrap_chdir(const char *path)
{
	struct fk *k = working_directory = mount_at(path);

	return k ? end_call(k, begin_call(k) ? fk_update(k->inodes, NULL, FK_MODE) : -ENOENT) : 0;
}

int __wrap_open_by_handle_at(int at, struct file_handle *handle, int flags)
{
	uint32_t words[3];
	struct fk_inode *i;

	vs_assert(at == AT_FDCWD && working_directory && (flags & O_PATH));
	vs_assert(handle->handle_type == HANDLE_TYPE && handle->handle_bytes == sizeof words);
	memcpy(words, handle->f_handle, sizeof words);
	i = inode_of_node(working_directory, (uint64_t)words[0] << 32 | words[1]);
	if (!i || (uint32_t)i->generation != words[2])
		return (int)result_of(-ESTALE);
	return FIRST_INODE_FD + (int)(i->k->number * FK_INODES + (i - i->k->inodes));
}

int __wrap_name_to_handle_at(int fd, const char *path, struct file_handle *handle, int *mount_id,
			     int flags)
{
	const struct fk_inode *i = inode_of_fd(fd);
	const uint32_t words[] = {(uint32_t)(i->node >> 32), (uint32_t)i->node,
				  (uint32_t)i->generation};

	vs_assert(!*path && flags == AT_EMPTY_PATH && handle->handle_bytes == sizeof words);
	handle->handle_type = HANDLE_TYPE;
	memcpy(handle->f_handle, words, sizeof words);
	*mount_id = (int)i->k->number;
	return 0;
}

int __wrap_statx(int fd, const char *path, int flags, unsigned mask, struct statx *st)
{
	struct fk_inode *i = fd == AT_FDCWD ? mount_at(path)->inodes : inode_of_fd(fd);
	int64_t size = begin_call(i->k) ? (int64_t)i->size : -ENOTCONN;

	vs_assert(flags & (AT_STATX_FORCE_SYNC | AT_STATX_DONT_SYNC));
	if (size >= 0 && (flags & AT_STATX_FORCE_SYNC))
		size = fk_getattr(i, NULL);
	*st = (struct statx){.stx_mask = mask,
			     .stx_size = (uint64_t)size,
			     .stx_dev_major = MAJOR,
			     .stx_dev_minor = i->k->number};
	return end_call(i->k, size);
}

int __wrap_fchownat(int fd, const char *path, uid_t uid, gid_t gid, int flags)
{
	struct fk_inode *i = inode_of_fd(fd);

	vs_assert(!*path && uid == (uid_t)-1 && gid == (gid_t)-1 && flags == AT_EMPTY_PATH);
	return end_call(i->k,
			begin_call(i->k) ? fk_setattr(i, (struct fuse_setattr_in){0}) : -ENOTCONN);
}

/* --- what would reach this machine, or differ between machines --- */

pid_t __wrap_gettid(void)
{
	static pid_t last;
	static _Thread_local pid_t own;

	return own ? own : (own = ++last);
}

int __wrap_kill(pid_t pid, int signal)
{
	vs_assert(pid > 0 && !signal); /* every caller is alive */
	return 0;
}

/* As if it came just before the read that it is to end. */
int __wrap_pthread_kill(pthread_t thread, int signal)
{
	vs_assert(thread && signal);
	return 0;
}

int __wrap_unshare(int flags)
{
	vs_assert(flags == CLONE_FS);
	return 0;
}

int __wrap_close_range(unsigned first, unsigned last, int flags)
{
	vs_assert(first <= last && flags == CLOSE_RANGE_UNSHARE);
	return 0;
}

long __wrap_sysconf(int name)
{
	return name == _SC_NPROCESSORS_ONLN ? 4 : __real_sysconf(name);
}

int __wrap_getpagesize(void)
{
	return FK_PAGE;
}

struct watchdog *__wrap_watchdog_start(uint32_t connection)
{
	(void)connection;
	return NULL;
}

/* --- mounting --- */

static void note_serving(void *arg)
{
	struct fk *k = arg;

	fk_enter(k);
	k->is_serving = true;
	(void)fk_leave(k, 0);
}

static void *serve(void *k)
{
	vs_assert(!mount_run(((struct fk *)k)->mount));
	return NULL;
}

static void send_init(struct fk *k)
{
	struct fk_request *r = fk_request_new(k->inodes, FUSE_INIT, NULL, sizeof r->arg.init);

	r->arg.init =
		(struct fuse_init_in){.major = FUSE_KERNEL_VERSION,
				      .minor = k->version == FK_6_1 ? 37 : 41,
				      .max_readahead = FK_END,
				      .flags = INT32_MAX & ~(FUSE_SPLICE_READ | FUSE_SPLICE_WRITE),
				      .flags2 = k->version == FK_6_1 ? 0 : DIRECT_IO_ALLOW_MMAP};
	r->out[0] = (struct iovec){&k->init, sizeof k->init};
	fk_send(r, ignore_reply);
}

struct fk *fk_mount(struct fs *fs, enum fk_version version, uint64_t seed, uint32_t timeout_ms)
{
	struct fk *k = calloc(1, sizeof *k);
	char text[256];

	vs_assert(k);
	*k = (struct fk){.version = version, .rnd = rnd_of(seed), .attr_version = 1};
	while (mounts[k->number])
		vs_assert(++k->number < MOUNTS);
	snprintf(k->mountpoint, sizeof k->mountpoint, "/nonexistent/mount%u", k->number);
	k->device = open("/dev/null", O_RDWR | O_CLOEXEC); /* libfuse checks and closes it */
	vs_assert(k->device >= 0);
	mutex_init(&k->mutex);
	cond_init(&k->changed);
	cond_init(&k->has_request);
	TAILQ_INIT(&k->requests);
	k->inodes[0] = (struct fk_inode){.k = k, .node = FUSE_ROOT_ID};
	mounts[k->number] = k;
	vs_assert(!mount_new(&(struct mount_config){.fs = fs,
						    .mountpoint = k->mountpoint,
						    .options = "rw",
						    .threads = THREADS,
						    .timeout_ms = timeout_ms,
						    .ready = note_serving,
						    .arg = k},
			     text, sizeof text, &k->mount));
	vs_assert(!pthread_create(&k->daemon, NULL, serve, k));
	fk_enter(k);
	send_init(k);
	while (!k->is_serving)
		fk_wait(k);
	vs_assert(!(k->init.flags & FUSE_WRITEBACK_CACHE) && (k->init.flags & FUSE_ATOMIC_O_TRUNC));
	(void)fk_leave(k, 0);
	return k;
}

void fk_unmount(struct fk *k)
{
	fk_enter(k);
	while (!TAILQ_EMPTY(&k->requests) || k->callers)
		fk_wait(k);
	k->is_disconnected = true;
	cond_broadcast(&k->has_request);
	(void)fk_leave(k, 0);
	vs_assert(!pthread_join(k->daemon, NULL));
	mount_free(k->mount);
	k->device = -1;
	coop_await_detached(); /* the daemon's own calls may outlive its mount */
	mounts[k->number] = NULL;
	for (struct fk_page *p; (p = SLIST_FIRST(&k->pages)); free(p))
		SLIST_REMOVE_HEAD(&k->pages, link);
	cond_fini(&k->has_request);
	cond_fini(&k->changed);
	mutex_fini(&k->mutex);
	free(k);
}
