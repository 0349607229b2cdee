/*
 * test_fs_pages: programs on two mounts share a file through the page cache (fuse_kernel.h).
 * V12, V23, V27, V28: no store is lost, and whoever has the turn sees the present bytes and size.
 *
 * VS_SEEDS and VS_SEED_FIRST select seeds, VS_CASE cases, and VS_TRACE=1 shows each step.
 */
#include "tests/sim/page_world.h"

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

	for (uint32_t n = 0; n < 2; n++)
		fk_delay(w->k[n], FUSE_WRITE, draw(w, 2) ? 40000 : 0);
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

/* V23 holds although the refresh cannot end. */
static void play_fault_and_lock(struct world *w)
{
	struct waiting_fault f;

	begin_fault(w, &f);
	resize_later(&f, 300);
	resize_later(&f, 400 + draw(w, FK_PAGE * 2));
	lock_and_unlock(w->k[0]);
	IS(fk_cached_size(f.file), w->size);
	OK(fk_setlkw(f.other, F_UNLCK));
	end_fault(&f);
}

static void test_a_lock_beside_a_waiting_fault_brings_the_size(void **state)
{
	(void)state;
	run_seeds(play_fault_and_lock, CLUSTERS, 20);
}

/* V23 holds when the fault waits in vain, because the file can no longer be mapped for writing. */
static void play_fault_and_open(struct world *w)
{
	struct fk_file *other = open_as(w->k[1], "file", O_RDWR);

	add_bystander(w, w->k[0], LOADS);
	for (uint32_t n = 0; n < 10; n++) {
		struct fk_file *f = open_as(w->k[0], "file", O_RDWR);

		usleep((useconds_t)draw(w, 20000));
		write_at(w, other, w->size, 9);
		OK(fk_fsync(other));
		OK(fk_close(f));
		f = open_as(w->k[0], "file", O_RDONLY);
		IS(fk_cached_size(f), w->size);
		OK(fk_close(f));
	}
	OK(fk_close(other));
}

static void test_an_open_beside_a_waiting_fault_brings_the_size(void **state)
{
	(void)state;
	run_seeds(play_fault_and_open, CLUSTERS, 20);
}

/* A seek has the inode's lock, so it must not wait for a refresh, even right behind another. */
static void play_seek_and_growth(struct world *w)
{
	uint64_t began_ns;

	coop_preempt(100, 10000);
	add_bystander(w, w->k[0], SEEKS_READABLE);
	add_bystander(w, w->k[0], SEEKS_READABLE);
	add_bystander(w, w->k[0], REOPENS);
	for (uint32_t n = 0; n < 100; n++, think(w, 4000)) {
		struct fk_file *f = open_as(w->k[1], "file", O_WRONLY);

		write_at(w, f, w->size, 1);
		OK(fk_close(f));
	}
	began_ns = coop_now_ns();
	await_bystanders(w);
	if (coop_now_ns() - began_ns > TIMEOUT_MS * UINT64_C(250000))
		wrong(__LINE__, "a call has waited for the timeout");
}

static void test_a_seek_holds_up_no_refresh(void **state)
{
	(void)state;
	run_seeds(play_seek_and_growth, CLUSTERS_ON_6_1, 40);
}

/* The reply to a seek would clear the page behind its size once a later version has filled it. */
static void play_fault_and_seek(struct world *w)
{
	struct waiting_fault f;

	add_bystander(w, w->k[0], SEEKS);
	add_bystander(w, w->k[0], SEEKS);
	OK(fk_close(open_as(w->k[0], "file", O_RDONLY))); /* so its pages count as cached */
	begin_fault(w, &f);
	for (uint32_t n = 0; n < 3; n++) {
		usleep((useconds_t)draw(w, 200000));
		write_at(w, f.other, w->size, 50);
		OK(fk_fsync(f.other));
	}
	OK(fk_setlkw(f.other, F_UNLCK));
	end_fault(&f);
}

static void test_a_seek_clears_no_page_of_a_waiting_fault(void **state)
{
	(void)state;
	run_seeds(play_fault_and_seek, CLUSTERS, 20);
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

/* The same with a cached write, of which the program learns by fstat. */
static void play_store_behind_stat(struct world *w)
{
	struct program p = {.w = w, .file = open_as(w->k[0], "file", O_RDWR)};

	OK(fk_mmap(p.file));
	fk_delay(w->k[0], FUSE_WRITE, 100000);
	for (uint32_t n = 0; n < 10; n++) {
		write_at(w, p.file, 0, 1); /* the stat has to ask */
		assert_false(pthread_create(&p.thread, NULL, extend_once, &p));
		if (draw(w, 2))
			IS(fk_load(p.file, 0), w->bytes[0]);
		usleep((useconds_t)draw(w, 100000));
		IS(store_at(w, p.file, (uint64_t)OK(fk_fstat(p.file)) - 2), true);
		fk_write_back(w->k[0]);
		assert_false(pthread_join(p.thread, NULL));
	}
	fk_munmap(p.file);
	OK(fk_close(p.file));
}

static void test_a_stat_shows_no_size_that_would_lose_a_store(void **state)
{
	(void)state;
	run_seeds(play_store_behind_stat, ANY_SETUP, 20);
}

/* A reply that brought the size of one write would clear the bytes of the next in their page. */
static void play_stat_and_growth(struct world *w)
{
	struct fk_file *writer = open_as(w->k[0], "file", O_WRONLY);
	struct fk_file *appender = open_as(w->k[0], "file", O_WRONLY | O_APPEND);
	struct fk_file *reader = open_as(w->k[0], "file", O_RDONLY);

	coop_preempt(30, 10000);
	fk_delay(w->k[0], FUSE_WRITE, 2000);
	for (uint32_t n = 0; n < BYSTANDERS; n++)
		add_bystander(w, w->k[0], FSTATS);
	for (uint32_t n = 0; n < 100; n++) {
		write_at(w, writer, w->size, 1);
		expect_content(w, reader, __LINE__);
		write_at(w, appender, w->size, 1);
		expect_content(w, reader, __LINE__);
	}
	OK(fk_close(reader));
	OK(fk_close(appender));
	OK(fk_close(writer));
}

static void test_a_stat_clears_no_later_write(void **state)
{
	(void)state;
	run_seeds(play_stat_and_growth, SINGLE_NODES, 20);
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

/* The seek makes the owner commit a longer version, and the file's first reader comes meanwhile. */
static void play_seek_and_open(struct world *w)
{
	coop_preempt(30, 10000);
	add_bystander(w, w->k[1], REOPENS);
	add_bystander(w, w->k[1], STATS);
	for (uint32_t n = 0; n < 30; n++) {
		struct fk_file *owner = open_as(w->k[0], "file", O_WRONLY), *seeker;

		write_at(w, owner, w->size, 3);
		seeker = open_as(w->k[1], "file", O_WRONLY);
		IS(fk_seek_end(seeker), w->size);
		OK(fk_close(seeker));
		OK(fk_close(owner));
	}
}

static void test_a_seek_outlasts_the_first_open(void **state)
{
	(void)state;
	run_seeds(play_seek_and_open, CLUSTERS, 20);
}

static void *rewrite_own_half(void *arg)
{
	struct program *p = arg;
	struct world *w = p->w;
	const uint64_t half = BYTES / 2, start = p->number * half;

	p->file = open_as(p->k, "file", O_RDWR);
	for (uint32_t n = 0; n < 20; n++, think(w, 100000)) {
		const uint64_t off = draw(w, 4) ? 0 : draw(w, half);

		write_at(w, p->file, start + off, draw(w, 4) ? half - off : 1);
	}
	OK(fk_close(p->file));
	return NULL;
}

/* Cached writes keep pages locked, while page faults make the mounts take turns. */
static void play_writes_and_faults(struct world *w)
{
	struct program writers[2];

	fk_delay_cached_writes(w->k[0], 200000);
	for (uint32_t n = 0; n < 3; n++)
		add_bystander(w, w->k[n % 2], LOADS_WRITABLE);
	add_bystanders(w, ANY_HABIT);
	for (uint32_t n = 0; n < 2; n++) {
		struct program *p = &writers[n];

		*p = (struct program){.w = w, .k = w->k[n], .number = n};
		assert_false(pthread_create(&p->thread, NULL, rewrite_own_half, p));
	}
	for (uint32_t n = 0; n < 2; n++)
		assert_false(pthread_join(writers[n].thread, NULL));
}

static void test_a_cached_write_holds_up_no_yield(void **state)
{
	(void)state;
	run_seeds(play_writes_and_faults, CLUSTERS_ON_6_1, 20);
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
		cmocka_unit_test(test_a_lock_beside_a_waiting_fault_brings_the_size),
		cmocka_unit_test(test_an_open_beside_a_waiting_fault_brings_the_size),
		cmocka_unit_test(test_a_seek_holds_up_no_refresh),
		cmocka_unit_test(test_a_seek_clears_no_page_of_a_waiting_fault),
		cmocka_unit_test(test_a_seek_outlasts_a_late_stat),
		cmocka_unit_test(test_a_seek_outlasts_the_first_open),
		cmocka_unit_test(test_a_stat_clears_no_later_write),
		cmocka_unit_test(test_a_stat_shows_no_size_that_would_lose_a_store),
		cmocka_unit_test(test_a_cached_write_holds_up_no_yield),
		cmocka_unit_test(test_no_read_undoes_a_truncation),
	};

	coop_separate_locals();
	cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
