/*
 * page_world: two mounts with simulated kernels, one file with its reference, and bystanders that
 * use the file meanwhile.  The seed picks the kernel, the kinds of mounts, and the bystanders.
 */
#ifndef VS_TESTS_PAGE_WORLD_H
#define VS_TESTS_PAGE_WORLD_H

#include "tests/lib/coop.h"
#include "tests/lib/mesh.h"
#include "tests/lib/rand.h"
#include "tests/sim/fuse_kernel.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { BYTES = 3 * FK_PAGE, TIMEOUT_MS = 10000, RUN_S = 120, BYSTANDERS = 4, ACTORS = 4 };
enum { CLIENT = MESH_NODES + 1 };

enum habit {
	STATS,
	FSTATS,
	SEEKS,
	SEEKS_READABLE,
	READS,
	LOADS,
	LOADS_WRITABLE,
	REOPENS,
	REOPENS_WRITABLE,
	LOCKS,
	CLEANS,
	HABITS
};
#define FILLING_HABITS (1u << READS | 1u << LOADS | 1u << LOADS_WRITABLE)
#define ANY_HABIT ((1u << HABITS) - 1)

enum setups { ANY_SETUP, SINGLE_NODES, CLUSTERS, CLUSTERS_ON_6_1 };

struct world;

struct program {
	struct world *w;
	struct fk *k;
	uint32_t number;
	enum habit habit;
	struct fk_file *file;
	uint32_t steps; /* odd within a call */
	pthread_t thread;
};

struct world {
	uint64_t seed;
	struct rnd rnd;
	enum fk_version version;
	struct mesh *mesh; /* NULL: a single node, whose mount is both of k */
	struct env_mem *disk;
	struct store *store;
	struct replica *replica;
	struct fs *fs[MESH_MOUNTS + 1];
	struct fk *k[2];
	struct program bystanders[BYSTANDERS];
	uint32_t bystander_count;
	bool shrinks, is_ending, has_ended;
	pthread_t timer;

	/* The file as on ext4. */
	uint64_t size, size_max;
	uint64_t committed; /* of the size, where it only grows */
	uint8_t bytes[BYTES];
	uint8_t last_byte;
};

static uint64_t seed_now;

__attribute__((format(printf, 2, 3), noreturn)) static inline void wrong(int line,
									 const char *format, ...)
{
	va_list ap;

	fprintf(stderr, "seed %llu, line %d of the test or of page_world.h, at %.6f: ",
		(unsigned long long)seed_now, line, (double)coop_now_ns() / 1e9);
	va_start(ap, format);
	vfprintf(stderr, format, ap);
	va_end(ap);
	fputc('\n', stderr);
	abort(); /* cmocka cannot leave another thread's stack */
}

static inline int64_t expect(int line, const char *call, int64_t got, int64_t least, int64_t most)
{
	if (got < least || got > most)
		wrong(line, "%s gives %lld, not %lld", call, (long long)got, (long long)least);
	return got;
}
#define IS(call, want) expect(__LINE__, #call, call, (int64_t)(want), (int64_t)(want))
#define OK(call) expect(__LINE__, #call, call, 0, INT64_MAX)

static inline uint64_t draw(struct world *w, uint64_t n)
{
	return rnd_below(&w->rnd, n);
}

/* Virtual time passes; mostly much less than that. */
static inline void think(struct world *w, uint32_t max_us)
{
	const uint64_t us = draw(w, max_us);

	usleep((useconds_t)(us >> draw(w, 8)));
}

static inline uint8_t next_byte(struct world *w)
{
	return w->last_byte = (uint8_t)(w->last_byte % 255 + 1);
}

static inline struct fk_file *open_as(struct fk *k, const char *name, int flags)
{
	struct fk_file *f;

	OK(fk_open(k, name, flags, &f));
	return f;
}

static inline void lock_and_unlock(struct fk *k)
{
	struct fk_file *f = open_as(k, "lock", O_RDONLY);

	OK(fk_flock(f, F_WRLCK));
	OK(fk_flock(f, F_UNLCK));
	OK(fk_close(f));
}

static inline void expect_content(struct world *w, struct fk_file *f, int line)
{
	uint8_t got[BYTES + 1];

	expect(line, "read", fk_pread(f, got, sizeof got, 0), (int64_t)w->size, (int64_t)w->size);
	for (uint64_t off = 0; off < w->size; off++)
		if (got[off] != w->bytes[off])
			wrong(line, "byte %llu of %llu is %u, not %u", (unsigned long long)off,
			      (unsigned long long)w->size, got[off], w->bytes[off]);
}

/* --- bystanders, who change nothing --- */

static inline void act(struct program *p)
{
	struct world *w = p->w;
	uint8_t buf[BYTES];
	int64_t result;

	switch (p->habit) {
	case STATS:
		OK(fk_stat(p->k, "file"));
		break;
	case FSTATS:
		OK(fk_fstat(p->file));
		break;
	case SEEKS:
	case SEEKS_READABLE:
		OK(fk_seek_end(p->file));
		break;
	case READS:
		result = fk_pread(p->file, buf, sizeof buf, draw(w, 2) ? 0 : draw(w, w->size_max));
		/* docs/limits.md allows these beside a truncation. */
		if (!w->shrinks || (result != -ESTALE && result != -EINTR))
			OK(result);
		break;
	case LOADS:
	case LOADS_WRITABLE:
		(void)fk_load(p->file, draw(w, w->size_max)); /* it may lie behind the end */
		break;
	case REOPENS:
	case REOPENS_WRITABLE:
		OK(fk_close(open_as(p->k, "file", p->habit == REOPENS ? O_RDONLY : O_RDWR)));
		break;
	case LOCKS:
		lock_and_unlock(p->k);
		break;
	default:
		(draw(w, 2) ? fk_write_back : fk_reclaim)(p->k);
	}
}

static inline void *stand_by(void *arg)
{
	struct program *p = arg;
	const uint32_t pause_us = 4000u << draw(p->w, 5);

	for (; !p->w->is_ending; think(p->w, pause_us)) {
		p->steps++;
		act(p);
		p->steps++;
	}
	return NULL;
}

static inline void add_bystander(struct world *w, struct fk *k, enum habit habit)
{
	struct program *p = &w->bystanders[w->bystander_count++];

	assert_true(w->bystander_count <= BYSTANDERS);
	*p = (struct program){.w = w, .k = k, .habit = habit};
	fk_trace(k, "a bystander has habit %u", habit);
	if (habit == FSTATS || habit == READS || habit == LOADS)
		p->file = open_as(k, "file", O_RDONLY);
	else if (habit == SEEKS)
		p->file = open_as(k, "file", O_WRONLY);
	else if (habit == SEEKS_READABLE || habit == LOADS_WRITABLE)
		p->file = open_as(k, "file", O_RDWR);
	if (habit == LOADS || habit == LOADS_WRITABLE)
		OK(fk_mmap(p->file));
	assert_false(pthread_create(&p->thread, NULL, stand_by, p));
}

/* habits: a bit for each that they may have. */
static inline void add_bystanders(struct world *w, uint32_t habits)
{
	for (uint64_t n = draw(w, BYSTANDERS - w->bystander_count + 1); n--;) {
		const enum habit habit = (enum habit)draw(w, HABITS);

		if (habits >> habit & 1)
			add_bystander(w, w->k[draw(w, 2)], habit);
	}
}

/* Until the calls that they have begun have returned. */
static inline void await_bystanders(const struct world *w)
{
	for (const struct program *p = w->bystanders; p < w->bystanders + w->bystander_count; p++)
		for (const uint32_t steps = p->steps; steps % 2 && p->steps == steps;)
			usleep(1000);
}

static inline void end_bystanders(struct world *w)
{
	w->is_ending = true;
	while (w->bystander_count) {
		struct program *p = &w->bystanders[--w->bystander_count];

		assert_false(pthread_join(p->thread, NULL));
		if (p->habit == LOADS || p->habit == LOADS_WRITABLE)
			fk_munmap(p->file);
		if (p->file)
			OK(fk_close(p->file));
	}
	w->is_ending = false;
}

/* --- the mounts --- */

static inline struct fs *new_fs(struct replica *replica)
{
	struct fs *fs;

	IS(fs_new(&(struct fs_config){.replica = replica,
				      .commit_ms = 5000,
				      .lease_ms = 300,
				      .timeout_ms = TIMEOUT_MS},
		  &fs),
	   VS_OK);
	return fs;
}

static inline void up(void *arg, uint32_t id)
{
	struct world *w = arg;

	w->fs[id] = new_fs(mesh_replica(w->mesh, id));
}

static inline void down(void *arg, uint32_t id)
{
	(void)fs_free(((struct world *)arg)->fs[id]);
}

static inline void start_alone(struct world *w)
{
	struct store_report report;

	w->disk = env_mem_new(w->seed);
	IS(store_open(&(struct store_config){.env = env_mem_env(w->disk),
					     .cache_bytes = 1u << 20,
					     .chunk_bytes = 64u << 10,
					     .segment_bytes = 1u << 20,
					     .create = true},
		      &report, &w->store),
	   VS_OK);
	IS(replica_open(&(struct replica_config){.store = w->store}, &w->replica), VS_OK);
	w->fs[1] = new_fs(w->replica);
}

/* Each of ids becomes a member or a client. */
static inline void start_cluster(struct world *w, uint32_t ids[2])
{
	const struct mesh_link link = {.delay_ms = (uint32_t)draw(w, 2)};

	mesh_new_with(&(struct mesh_config){.count = 3,
					    .timeout_ms = TIMEOUT_MS,
					    .lease_ms = 30000,
					    .seed = w->seed,
					    .up = up,
					    .down = down,
					    .arg = w},
		      &w->mesh);
	for (uint32_t id = 1; id <= 3; id++)
		IS(vfs_fresh(w->fs[id]), VS_OK);
	for (uint32_t n = 0; n < 2; n++) {
		ids[n] = draw(w, 2) ? CLIENT + n : 1 + n;
		if (ids[n] >= CLIENT) {
			mesh_prepare_client(w->mesh, ids[n], 1 + (uint32_t)draw(w, 3), false);
			mesh_start(w->mesh, ids[n]);
		}
	}
	for (uint32_t from = 1; from <= MESH_MOUNTS; from++)
		for (uint32_t to = 1; to <= MESH_MOUNTS; to++)
			mesh_set_link(w->mesh, from, to, &link);
}

static inline void create(struct fs *fs, const char *name, const uint8_t *bytes, size_t len)
{
	struct vfs_call c = {0};
	struct vfs_handle *h;
	struct vfs_attr a;

	IS(vfs_create(fs, &c, OBJECT_ROOT, bytes_text(name), 0644, VFS_OPEN_WRITE, &h, &a), VS_OK);
	IS(vfs_write(fs, &c, h, 0, bytes, len, false), VS_OK);
	IS(vfs_fsync(fs, &c, h), VS_OK);
	vfs_release(fs, h);
}

/* The daemon's timers keep the scheduler from seeing a deadlock. */
static inline void *limit_time(void *arg)
{
	const struct world *w = arg;

	for (uint32_t n = 0; !w->has_ended; n++, usleep(100000))
		if (n == RUN_S * 10)
			wrong(__LINE__, "the run does not end");
	return NULL;
}

static inline void begin(struct world *w, uint64_t seed, enum setups setups)
{
	static const uint64_t sizes[] = {400, FK_PAGE + 400, BYTES};
	uint32_t ids[2] = {1, 1};

	*w = (struct world){.seed = seed_now = seed, .rnd = rnd_of(seed)};
	coop_begin(seed, 10);
	w->version = setups == CLUSTERS_ON_6_1 ? FK_6_1 : (enum fk_version)draw(w, FK_VERSIONS);
	w->size_max = sizes[draw(w, 3)];
	w->size = w->committed = 100 + draw(w, 100);
	memset(w->bytes, next_byte(w), w->size);
	if (setups == SINGLE_NODES || (setups == ANY_SETUP && !draw(w, 5)))
		start_alone(w);
	else
		start_cluster(w, ids);
	create(w->fs[1], "lock", w->bytes, 1);
	create(w->fs[1], "file", w->bytes, w->size);
	for (uint32_t n = 0; n < 2; n++) {
		w->k[n] = n && !w->mesh ? w->k[0]
					: fk_mount(w->fs[ids[n]], w->version, seed + n, TIMEOUT_MS);
		fk_trace(w->k[n], "kernel %u on node %u", w->version, w->mesh ? ids[n] : 0);
	}
	assert_false(pthread_create(&w->timer, NULL, limit_time, w));
	coop_preempt(50u << draw(w, 6), 10000);
}

static inline void end(struct world *w)
{
	end_bystanders(w);
	for (uint32_t n = 0; n < 2; n++) {
		struct fk_file *f = open_as(w->k[n], "file", O_RDONLY);

		expect_content(w, f, __LINE__);
		OK(fk_close(f));
		if (fk_longest_wait_ns(w->k[n]) > TIMEOUT_MS * UINT64_C(500000))
			wrong(__LINE__, "a request has waited for the timeout");
	}
	coop_preempt(0, 0);
	fk_unmount(w->k[0]);
	if (w->mesh)
		fk_unmount(w->k[1]);
	w->has_ended = true;
	assert_false(pthread_join(w->timer, NULL));
	if (w->mesh) {
		mesh_free(w->mesh);
		return;
	}
	IS(fs_free(w->fs[1]), VS_OK);
	replica_close(w->replica);
	IS(store_close(w->store), VS_OK);
	env_mem_free(w->disk);
}

static inline void run_seeds(void (*play)(struct world *w), enum setups setups, uint64_t count)
{
	const char *first = getenv("VS_SEED_FIRST"), *seeds = getenv("VS_SEEDS");
	uint64_t seed = first ? strtoull(first, NULL, 10) : 1;
	static struct world w;

	for (count = seeds ? strtoull(seeds, NULL, 10) : count; count--; seed++) {
		begin(&w, seed, setups);
		play(&w);
		end(&w);
	}
}

/* --- changes, which are made to the file and to its reference --- */

static inline void note_size(struct world *w, uint64_t size)
{
	if (size < w->size)
		memset(w->bytes + size, 0, w->size - size);
	w->size = size;
}

static inline void write_at(struct world *w, struct fk_file *f, uint64_t off, size_t len)
{
	memset(w->bytes + off, next_byte(w), len);
	IS(fk_pwrite(f, w->bytes + off, len, off), len);
	note_size(w, off + len > w->size ? off + len : w->size);
}

static inline void truncate_to(struct world *w, struct fk_file *f, uint64_t size)
{
	OK(fk_ftruncate(f, size));
	note_size(w, size);
}

/* False: SIGBUS. */
static inline bool store_at(struct world *w, struct fk_file *f, uint64_t off)
{
	const uint8_t byte = next_byte(w);

	if (fk_store(f, off, byte))
		return false;
	w->bytes[off] = byte;
	return true;
}

#endif
