/*
 * test_fs_pages: programs on two mounts share a file through the page cache (fuse_kernel.h).
 * V12, V23, V27, V28: no store is lost, and whoever has the turn sees the present bytes and size.
 *
 * The seed picks the kernel, the kinds of mounts, and bystanders that use the file meanwhile.
 * VS_SEEDS and VS_SEED_FIRST select seeds, VS_CASE cases, and VS_TRACE=1 shows each step.
 */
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

enum setups { ANY_SETUP, CLUSTERS, CLUSTERS_ON_6_1 };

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

__attribute__((format(printf, 2, 3), noreturn)) static void wrong(int line, const char *format, ...)
{
	va_list ap;

	fprintf(stderr, "seed %llu, line %d, at %.6f: ", (unsigned long long)seed_now, line,
		(double)coop_now_ns() / 1e9);
	va_start(ap, format);
	vfprintf(stderr, format, ap);
	va_end(ap);
	fputc('\n', stderr);
	abort(); /* cmocka cannot leave another thread's stack */
}

static int64_t expect(int line, const char *call, int64_t got, int64_t least, int64_t most)
{
	if (got < least || got > most)
		wrong(line, "%s gives %lld, not %lld", call, (long long)got, (long long)least);
	return got;
}
#define IS(call, want) expect(__LINE__, #call, call, (int64_t)(want), (int64_t)(want))
#define OK(call) expect(__LINE__, #call, call, 0, INT64_MAX)

static uint64_t draw(struct world *w, uint64_t n)
{
	return rnd_below(&w->rnd, n);
}

/* Virtual time passes; mostly much less than that. */
static void think(struct world *w, uint32_t max_us)
{
	const uint64_t us = draw(w, max_us);

	usleep((useconds_t)(us >> draw(w, 8)));
}

static uint8_t next_byte(struct world *w)
{
	return w->last_byte = (uint8_t)(w->last_byte % 255 + 1);
}

static struct fk_file *open_as(struct fk *k, const char *name, int flags)
{
	struct fk_file *f;

	OK(fk_open(k, name, flags, &f));
	return f;
}

static void lock_and_unlock(struct fk *k)
{
	struct fk_file *f = open_as(k, "lock", O_RDONLY);

	OK(fk_flock(f, F_WRLCK));
	OK(fk_flock(f, F_UNLCK));
	OK(fk_close(f));
}

static void expect_content(struct world *w, struct fk_file *f, int line)
{
	uint8_t got[BYTES + 1];

	expect(line, "read", fk_pread(f, got, sizeof got, 0), (int64_t)w->size, (int64_t)w->size);
	for (uint64_t off = 0; off < w->size; off++)
		if (got[off] != w->bytes[off])
			wrong(line, "byte %llu of %llu is %u, not %u", (unsigned long long)off,
			      (unsigned long long)w->size, got[off], w->bytes[off]);
}

/* --- bystanders, who change nothing --- */

static void act(struct program *p)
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

static void *stand_by(void *arg)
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

static void add_bystander(struct world *w, struct fk *k, enum habit habit)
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
static void add_bystanders(struct world *w, uint32_t habits)
{
	for (uint64_t n = draw(w, BYSTANDERS - w->bystander_count + 1); n--;) {
		const enum habit habit = (enum habit)draw(w, HABITS);

		if (habits >> habit & 1)
			add_bystander(w, w->k[draw(w, 2)], habit);
	}
}

/* Until the calls that they have begun have returned. */
static void await_bystanders(const struct world *w)
{
	for (const struct program *p = w->bystanders; p < w->bystanders + w->bystander_count; p++)
		for (const uint32_t steps = p->steps; steps % 2 && p->steps == steps;)
			usleep(1000);
}

static void end_bystanders(struct world *w)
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

static struct fs *new_fs(struct replica *replica)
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

static void up(void *arg, uint32_t id)
{
	struct world *w = arg;

	w->fs[id] = new_fs(mesh_replica(w->mesh, id));
}

static void down(void *arg, uint32_t id)
{
	(void)fs_free(((struct world *)arg)->fs[id]);
}

static void start_alone(struct world *w)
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
static void start_cluster(struct world *w, uint32_t ids[2])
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

static void create(struct fs *fs, const char *name, const uint8_t *bytes, size_t len)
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
static void *limit_time(void *arg)
{
	const struct world *w = arg;

	for (uint32_t n = 0; !w->has_ended; n++, usleep(100000))
		if (n == RUN_S * 10)
			wrong(__LINE__, "the run does not end");
	return NULL;
}

static void begin(struct world *w, uint64_t seed, enum setups setups)
{
	static const uint64_t sizes[] = {400, FK_PAGE + 400, BYTES};
	uint32_t ids[2] = {1, 1};

	*w = (struct world){.seed = seed_now = seed, .rnd = rnd_of(seed)};
	coop_begin(seed, 10);
	w->version = setups == CLUSTERS_ON_6_1 ? FK_6_1 : (enum fk_version)draw(w, FK_VERSIONS);
	w->size_max = sizes[draw(w, 3)];
	w->size = w->committed = 100 + draw(w, 100);
	memset(w->bytes, next_byte(w), w->size);
	if (setups == ANY_SETUP && !draw(w, 5))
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

static void end(struct world *w)
{
	end_bystanders(w);
	for (uint32_t n = 0; n < 2; n++) {
		struct fk_file *f = open_as(w->k[n], "file", O_RDONLY);

		expect_content(w, f, __LINE__);
		OK(fk_close(f));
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

static void run_seeds(void (*play)(struct world *w), enum setups setups, uint64_t count)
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

static void note_size(struct world *w, uint64_t size)
{
	if (size < w->size)
		memset(w->bytes + size, 0, w->size - size);
	w->size = size;
}

static void write_at(struct world *w, struct fk_file *f, uint64_t off, size_t len)
{
	memset(w->bytes + off, next_byte(w), len);
	IS(fk_pwrite(f, w->bytes + off, len, off), len);
	note_size(w, off + len > w->size ? off + len : w->size);
}

static void truncate_to(struct world *w, struct fk_file *f, uint64_t size)
{
	OK(fk_ftruncate(f, size));
	note_size(w, size);
}

/* False: SIGBUS. */
static bool store_at(struct world *w, struct fk_file *f, uint64_t off)
{
	const uint8_t byte = next_byte(w);

	if (fk_store(f, off, byte))
		return false;
	w->bytes[off] = byte;
	return true;
}

/* --- all at once, on a file that grows --- */

/* One of the program's own bytes below `end`, often the last. */
static uint64_t own_offset(struct program *p, uint64_t end)
{
	const uint64_t count = (end - p->number + ACTORS - 1) / ACTORS;

	return (draw(p->w, 2) ? count - 1 : draw(p->w, count)) * ACTORS + p->number;
}

static void write_own_byte(struct program *p)
{
	struct world *w = p->w;
	const uint64_t end = w->size + draw(w, w->size_max / 8);
	const uint64_t off = own_offset(p, end < w->size_max ? end : w->size_max);

	fk_trace(p->k, "> write at %llu", (unsigned long long)off);
	write_at(w, p->file, off, 1);
	if (draw(w, 2))
		return;
	OK(fk_fsync(p->file));
	w->committed = off + 1 > w->committed ? off + 1 : w->committed;
}

/* The program learns a size in some way, and then uses its mapping up to there. */
static void store_own_byte(struct program *p)
{
	struct world *w = p->w;
	const uint64_t committed = w->committed, way = draw(w, 5);
	uint8_t buf[BYTES];
	uint64_t size, off;

	fk_trace(p->k, "> learn the size in way %llu", (unsigned long long)way);
	if (way == 0)
		lock_and_unlock(p->k);
	if (way == 1)
		OK(fk_close(open_as(p->k, "file", O_RDONLY)));
	size = way < 2    ? committed
	       : way == 2 ? (uint64_t)OK(fk_fstat(p->file))
	       : way == 3 ? (uint64_t)OK(fk_seek_end(p->file))
			  : (uint64_t)OK(fk_pread(p->file, buf, sizeof buf, 0));
	for (uint64_t n = 1 + draw(w, 3); n--; think(w, 4000)) {
		int byte;

		off = own_offset(p, size);
		fk_trace(p->k, "> load and store at %llu of %llu", (unsigned long long)off,
			 (unsigned long long)size);
		byte = draw(w, 2) ? fk_load(p->file, off) : w->bytes[off];
		if (byte != -EFAULT)
			IS(byte, w->bytes[off]);
		/* docs/limits.md: only an open or a lock waits for a new last page. */
		if ((byte == -EFAULT || !store_at(w, p->file, off)) && (way < 2 || off < FK_PAGE))
			wrong(__LINE__, "SIGBUS at %llu", (unsigned long long)off);
	}
	if (!draw(w, 4))
		OK(fk_fsync(p->file));
}

static void *change_own_bytes(void *arg)
{
	struct program *p = arg;
	struct world *w = p->w;
	const uint64_t stores = p->number ? draw(w, 4) : 0; /* of three changes */

	p->file = open_as(p->k, "file", stores || draw(w, 2) ? O_RDWR : O_WRONLY);
	if (stores)
		OK(fk_mmap(p->file));
	for (uint32_t n = 0; n < 10; n++, think(w, 50000))
		(draw(w, 3) < stores ? store_own_byte : write_own_byte)(p);
	if (stores)
		fk_munmap(p->file);
	OK(fk_close(p->file));
	return NULL;
}

static void play_own_bytes(struct world *w)
{
	struct program actors[ACTORS];

	add_bystanders(w, ANY_HABIT);
	for (uint32_t n = 0; n < ACTORS; n++) {
		actors[n] = (struct program){.w = w, .k = w->k[draw(w, 2)], .number = n};
		assert_false(pthread_create(&actors[n].thread, NULL, change_own_bytes, &actors[n]));
	}
	for (uint32_t n = 0; n < ACTORS; n++)
		assert_false(pthread_join(actors[n].thread, NULL));
}

static void test_no_store_is_lost(void **state)
{
	(void)state;
	run_seeds(play_own_bytes, ANY_SETUP, 20);
}

/* --- in turns, with any change --- */

/* What a mount keeps open between its turns.  Each may be NULL. */
struct side {
	struct fk *k;
	struct fk_file *reader, *mapped, *writer;
	bool has_stores;
};

static void commit(struct side *sides)
{
	for (struct side *s = sides; s < sides + 2; s++) {
		if (s->writer)
			OK(fk_close(s->writer));
		s->writer = NULL;
	}
}

/* Only another mount's change or mapping gets the stores without that. */
static void commit_stores(struct world *w, struct side *sides)
{
	for (struct side *s = sides; s < sides + 2; s++) {
		const uint64_t way = draw(w, 3);

		if (!s->has_stores)
			continue;
		if (way == 0) {
			OK(fk_fsync(s->mapped));
		} else if (way == 1) {
			fk_munmap(s->mapped);
			OK(fk_mmap(s->mapped));
		} else {
			OK(fk_flock(s->mapped, F_WRLCK));
			OK(fk_flock(s->mapped, F_UNLCK));
		}
		s->has_stores = false;
	}
}

/* A new descriptor, which stays open without a commit. */
static struct fk_file *open_writer(struct side *s, int flags)
{
	if (s->writer)
		OK(fk_close(s->writer));
	return s->writer = open_as(s->k, "file", flags);
}

static void use_mapping(struct world *w, struct side *s)
{
	struct fk_file *f = s->mapped ? s->mapped : open_as(s->k, "file", O_RDWR);

	if (s->mapped)
		lock_and_unlock(s->k);
	else
		OK(fk_mmap(f));
	for (uint64_t n = w->size ? 1 + draw(w, 3) : 0; n--; think(w, 4000)) {
		const uint64_t off = draw(w, 2) ? w->size - 1 : draw(w, w->size);

		if (draw(w, 2))
			IS(fk_load(f, off), w->bytes[off]);
		IS(store_at(w, f, off), true);
	}
	s->has_stores = s->mapped;
	if (s->mapped)
		return;
	fk_munmap(f);
	OK(fk_close(f));
}

static void take_turn(struct world *w, struct side *sides, struct side *s)
{
	enum { WRITE, APPEND, TRUNCATE, REPLACE, SEEK, READ_WRITABLE, READ, MAP, KINDS };
	const uint64_t kind = draw(w, KINDS), end = 1 + draw(w, w->size_max), off = draw(w, end);
	const int access = draw(w, 2) ? O_RDWR : O_WRONLY;
	struct fk_file *f;

	fk_trace(s->k, "> turn of kind %llu, %llu to %llu, size %llu", (unsigned long long)kind,
		 (unsigned long long)off, (unsigned long long)end, (unsigned long long)w->size);
	if (kind == WRITE || (kind == REPLACE && !w->shrinks)) {
		write_at(w, open_writer(s, access), off, end - off);
	} else if (kind == APPEND && end > w->size) {
		write_at(w, open_writer(s, access | O_APPEND), w->size, end - w->size);
	} else if (kind == APPEND || kind == TRUNCATE) {
		truncate_to(w, open_writer(s, access), w->shrinks || end > w->size ? end : w->size);
	} else if (kind == REPLACE) {
		f = open_writer(s, access | O_TRUNC);
		note_size(w, 0);
		write_at(w, f, 0, end);
	} else if (kind == SEEK) {
		IS(fk_seek_end(open_writer(s, access)), w->size);
	} else if (kind == READ_WRITABLE) {
		commit_stores(w, sides);
		expect_content(w, open_writer(s, O_RDWR), __LINE__);
	} else if (kind == READ) {
		commit(sides);
		commit_stores(w, sides);
		f = s->reader ? s->reader : open_as(s->k, "file", O_RDONLY);
		if (s->reader)
			lock_and_unlock(s->k);
		expect_content(w, f, __LINE__);
		IS(fk_fstat(f), w->size);
		if (!s->reader)
			OK(fk_close(f));
	} else {
		commit(sides);
		use_mapping(w, s);
	}
}

static void play_turns(struct world *w)
{
	struct side sides[2] = {{.k = w->k[0]}, {.k = w->k[1]}};

	w->shrinks = draw(w, 2);
	for (struct side *s = sides; s < sides + 2; s++) {
		s->reader = draw(w, 2) ? open_as(s->k, "file", O_RDONLY) : NULL;
		s->mapped = draw(w, 2) ? open_as(s->k, "file", O_RDWR) : NULL;
		if (s->mapped)
			OK(fk_mmap(s->mapped));
	}
	/* docs/limits.md: nobody may use a mapping's pages while another mount truncates the file.
	 */
	add_bystanders(w, w->shrinks && w->mesh ? ANY_HABIT & ~FILLING_HABITS : ANY_HABIT);
	for (uint32_t n = 0; n < 30; n++, think(w, 20000))
		take_turn(w, sides, &sides[draw(w, 2)]);
	commit(sides);
	for (struct side *s = sides; s < sides + 2; s++) {
		if (s->reader)
			OK(fk_close(s->reader));
		if (s->mapped) {
			fk_munmap(s->mapped);
			OK(fk_close(s->mapped));
		}
	}
}

static void test_each_turn_sees_the_last(void **state)
{
	(void)state;
	run_seeds(play_turns, ANY_SETUP, 20);
}

/* --- single races, which the plays above meet too rarely --- */

/* A store on the first mount, which waits because the second keeps the file as shared memory. */
struct waiting_fault {
	struct world *w;
	struct fk_file *file, *other;
	pthread_t thread;
};
enum { FAULT_AT = 39 };

static void *store_once(void *arg)
{
	struct waiting_fault *f = arg;

	IS(store_at(f->w, f->file, FAULT_AT), true);
	return NULL;
}

static void begin_fault(struct world *w, struct waiting_fault *f)
{
	f->w = w;
	f->file = open_as(w->k[0], "file", O_RDWR);
	f->other = open_as(w->k[1], "file", O_RDWR);
	OK(fk_mmap(f->file));
	OK(fk_mmap(f->other));
	OK(fk_setlkw(f->other, F_WRLCK));
	IS(store_at(w, f->other, 0), true);
	OK(fk_fsync(f->other));
	if (draw(w, 4))
		lock_and_unlock(w->k[0]); /* no refresh is left from that */
	assert_false(pthread_create(&f->thread, NULL, store_once, f));
}

static void resize_later(struct waiting_fault *f, uint64_t size)
{
	usleep((useconds_t)draw(f->w, 200000));
	truncate_to(f->w, f->other, size);
}

static void end_fault(struct waiting_fault *f)
{
	assert_false(pthread_join(f->thread, NULL));
	fk_munmap(f->file);
	fk_munmap(f->other);
	OK(fk_close(f->file));
	OK(fk_close(f->other));
}

/* The refresh for one size waits for the page, whose READ waits for a lower one. */
static void play_fault_and_truncation(struct world *w)
{
	struct waiting_fault f;

	begin_fault(w, &f);
	resize_later(&f, 50 + draw(w, 300));
	resize_later(&f, FAULT_AT + 1);
	OK(fk_setlkw(f.other, F_UNLCK));
	end_fault(&f);
}

static void test_a_waiting_fault_outlasts_a_truncation(void **state)
{
	(void)state;
	run_seeds(play_fault_and_truncation, CLUSTERS, 20);
}

static void *extend_once(void *arg)
{
	struct program *p = arg;

	usleep((useconds_t)draw(p->w, 60000));
	write_at(p->w, p->file, p->w->size + 9, 1);
	return NULL;
}

/* A program reads the bytes of a write that has yet to return, and stores to one of them. */
static void play_store_behind_write(struct world *w)
{
	struct program p = {.w = w, .file = open_as(w->k[0], "file", O_WRONLY)};
	struct fk_file *reader = open_as(w->k[0], "file", O_RDONLY);

	fk_delay(w->k[0], FUSE_GETATTR, 40000);
	fk_delay(w->k[0], FUSE_WRITE, 400000);
	for (uint32_t n = 0; n < 10; n++) {
		uint8_t buf[BYTES];
		struct fk_file *f;

		assert_false(pthread_create(&p.thread, NULL, extend_once, &p));
		f = open_as(w->k[0], "file", O_RDWR);
		OK(fk_mmap(f));
		IS(store_at(w, f, (uint64_t)OK(fk_pread(f, buf, sizeof buf, 0)) - 2), true);
		fk_munmap(f);
		OK(fk_close(f));
		assert_false(pthread_join(p.thread, NULL));
	}
	OK(fk_close(reader));
	OK(fk_close(p.file));
}

static void test_a_store_outlasts_the_write_of_its_bytes(void **state)
{
	(void)state;
	run_seeds(play_store_behind_write, CLUSTERS, 20);
}

/* The seek makes the owner commit a shorter version, while stats bring the size of the old one. */
static void play_late_stat(struct world *w)
{
	w->shrinks = true;
	add_bystander(w, w->k[1], STATS);
	add_bystander(w, w->k[1], STATS);
	for (uint32_t n = 0; n < 20; n++) {
		struct fk_file *owner = open_as(w->k[0], "file", O_WRONLY), *seeker;

		write_at(w, owner, 0, 100);
		OK(fk_close(owner));
		owner = open_as(w->k[0], "file", O_WRONLY | O_TRUNC);
		note_size(w, 0);
		write_at(w, owner, 0, 3);
		seeker = open_as(w->k[1], "file", O_WRONLY);
		IS(fk_seek_end(seeker), w->size);
		OK(fk_close(seeker));
		OK(fk_close(owner));
	}
}

static void test_a_seek_outlasts_a_late_stat(void **state)
{
	(void)state;
	run_seeds(play_late_stat, CLUSTERS, 20);
}

/* A mount shortens a file that can be mapped, while its readers get the longer version. */
static void play_own_truncation(struct world *w)
{
	struct fk_file *own;

	w->shrinks = true;
	add_bystander(w, w->k[0], READS);
	add_bystander(w, w->k[0], LOADS);
	own = open_as(w->k[0], "file", O_RDWR);
	for (uint32_t n = 0; n < 30; n++, think(w, 4000)) {
		struct fk_file *f = open_as(w->k[0], "file", O_WRONLY | O_TRUNC);

		note_size(w, 0);
		write_at(w, f, 0, BYTES - draw(w, FK_PAGE));
		truncate_to(w, own, 1 + draw(w, FK_PAGE));
		IS(fk_cached_size(own), w->size);
		OK(fk_close(f));
		await_bystanders(w);
	}
	OK(fk_close(own));
}

static void test_no_read_undoes_a_truncation(void **state)
{
	(void)state;
	run_seeds(play_own_truncation, ANY_SETUP, 20);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_no_store_is_lost),
		cmocka_unit_test(test_each_turn_sees_the_last),
		cmocka_unit_test(test_a_waiting_fault_outlasts_a_truncation),
		cmocka_unit_test(test_a_store_outlasts_the_write_of_its_bytes),
		cmocka_unit_test(test_a_seek_outlasts_a_late_stat),
		cmocka_unit_test(test_no_read_undoes_a_truncation),
	};

	coop_separate_locals();
	cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
