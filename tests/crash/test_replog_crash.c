/*
 * test_replog_crash: the log of a group's member under power cuts.
 *
 * A model plays the consensus core: it writes hard states, entries and
 * truncations, says what is committed, and remembers every state the log went
 * through since the last sync.  After a crash the log must be in one of them:
 * an acknowledged sync is never lost, a superseded suffix never comes back, the
 * hard state never goes back, and what the tree holds is what the committed
 * entries make of it, their data included.
 *
 * Then bytes of the log are damaged, one by one: what was durable is there, or
 * the store says that it is missing, and says so until the core knows.
 *
 * F01 F02 F03 (vote), F11 F24 (terms), F16 F20 F49 (truncation), F63 F66 F67 F74;
 * F53 F59 F60 F65 (damage).
 * VS_SEEDS seeds from VS_SEED_FIRST on; a failure prints seed and place.
 */
#include "tests/unit/test_replog_util.h"

#define ENTRIES 400u /* indexes a run may use */
#define STATES 400u  /* between two syncs */
#define NAMES 7u
#define OPS 40u

struct entry {
	uint64_t term;
	uint32_t id; /* tells apart entries of one index and term: none may exist */
	uint32_t data_len;
};

struct member_log {
	struct replog_hard hard;
	uint32_t last;
	struct entry e[ENTRIES + 1];
};

struct run {
	struct env_mem *m;
	struct store *s;
	struct rnd rnd;
	struct member_log now, *past; /* past[0]: as of the last sync */
	uint32_t past_count;
	struct entry committed[ENTRIES + 1];
	uint32_t commit, applied, next_id;
	bool damaged;     /* a byte was changed: some data may be unreadable */
	bool off;         /* the power went during the operation under way */
	const char *what; /* is wrong */
};

static void remember(struct run *r)
{
	vs_assert(r->past_count < STATES);
	r->past[r->past_count++] = r->now;
}

/* The next thing the store did was refused: fine when the power is gone. */
static bool done(struct run *r, enum vs_err err, const char *what)
{
	if (!err)
		return true;
	if (env_mem_is_off(r->m))
		r->off = true;
	else
		r->what = what;
	if (r->what)
		print_error("%s: %s\n", what, vs_err_name(err));
	return false;
}

/* --- entries --- */

static uint32_t name_of(uint32_t id)
{
	return id % NAMES;
}

/* Entry e: "n<name>" = id, with data that follows from the id. */
static enum vs_err write_entries(struct run *r, uint32_t first, uint32_t count)
{
	struct replog_entry out[8];
	uint8_t *data[8], *table[8];
	struct txn t[8];
	enum vs_err err;

	vs_assert(count <= 8);
	for (uint32_t i = 0; i < count; i++) {
		const struct entry *e = &r->now.e[first + i];
		uint8_t value[4];
		char name[8];
		struct key k;

		data[i] = malloc(e->data_len + 1);
		table[i] = malloc(4u * checksum_blocks(e->data_len) + 1);
		memset(data[i], (int)(e->id & 0xff), e->data_len);
		checksum_table(data[i], e->data_len, table[i]);
		snprintf(name, sizeof name, "n%u", name_of(e->id));
		key_text(&k, KEY_KV, bytes_of(name, strlen(name)));
		put_le32(value, e->id);
		txn_init(&t[i]);
		txn_put(&t[i], &k, bytes_of(value, sizeof value));
		if (e->data_len)
			txn_chunk(&t[i], 0, e->data_len, 1);
		out[i] = (struct replog_entry){first + i,
					       e->term,
					       LOG_TXN,
					       bytes_of(t[i].buf, t[i].len),
					       bytes_of(data[i], e->data_len),
					       table[i]};
	}
	err = replog_write(r->s, &(struct replog_write){.entries = out, .count = count});
	for (uint32_t i = 0; i < count; i++) {
		txn_fini(&t[i]);
		free(data[i]);
		free(table[i]);
	}
	return err;
}

/* The first index where the log contradicts what is committed; 0: none. */
static uint32_t contradiction(const struct run *r)
{
	for (uint32_t i = 1; i <= r->commit && i <= r->now.last; i++)
		if (r->now.e[i].id != r->committed[i].id)
			return i;
	return 0;
}

/* --- operations, each as a core might ask for it --- */

static void op_hard(struct run *r)
{
	if (rnd_chance(&r->rnd, 1, 2))
		r->now.hard = (struct replog_hard){.term = r->now.hard.term + 1};
	else if (!r->now.hard.vote)
		r->now.hard.vote = (uint32_t)rnd_between(&r->rnd, 1, 3);
	remember(r);
	(void)done(r,
		   replog_write(r->s,
				&(struct replog_write){.hard_set = true, .hard = r->now.hard}),
		   "hard state");
}

static void op_cut(struct run *r)
{
	uint32_t from = contradiction(r);

	if (!from && r->now.last > r->commit)
		from = (uint32_t)rnd_between(&r->rnd, r->commit + 1, r->now.last);
	if (!from)
		return;
	r->now.last = from - 1;
	remember(r);
	(void)done(r, member_cut(r->s, from), "truncation");
}

static void op_append(struct run *r)
{
	uint32_t first, count = (uint32_t)rnd_between(&r->rnd, 1, 5);

	if (contradiction(r))
		op_cut(r);
	first = r->now.last + 1;
	if (r->off || r->what || first + count > ENTRIES)
		return;
	for (uint32_t i = first; i < first + count; i++) {
		struct entry *e = &r->now.e[i];

		if (i <= r->commit) {
			*e = r->committed[i];
		} else {
			*e = (struct entry){r->now.hard.term, ++r->next_id, 0};
			if (rnd_chance(&r->rnd, 1, 3))
				e->data_len = (uint32_t)rnd_between(&r->rnd, 1, 60000);
		}
		/* a committed entry may be of a term that this node never heard of */
		if (e->term > r->now.hard.term)
			break;
		r->now.last = i;
		remember(r);
	}
	count = r->now.last + 1 - first;
	if (count)
		(void)done(r, write_entries(r, first, count), "entries");
}

static void op_sync(struct run *r)
{
	if (!done(r, replog_sync(r->s), "sync"))
		return;
	r->past[0] = r->now;
	r->past_count = 1;
}

/* The group commits what this node has, durable here or not (F25). */
static void op_apply(struct run *r)
{
	struct replog_outcome out;

	if (contradiction(r))
		return;
	for (; r->commit < r->now.last && rnd_chance(&r->rnd, 4, 5); r->commit++)
		r->committed[r->commit + 1] = r->now.e[r->commit + 1];
	while (r->applied < r->commit && r->applied < r->now.last) {
		if (!done(r, replog_apply(r->s, r->applied + 1, NULL, NULL, &out), "apply"))
			return;
		r->applied++;
		if (out.err)
			r->what = "outcome";
	}
}

static void op_checkpoint(struct run *r)
{
	if (rnd_chance(&r->rnd, 1, 2))
		replog_keep(r->s, rnd_below(&r->rnd, r->applied + 1u));
	(void)done(r, store_checkpoint(r->s, NULL), "checkpoint");
}

static void step(struct run *r)
{
	switch (rnd_below(&r->rnd, 12)) {
	case 0:
	case 1:
		op_hard(r);
		break;
	case 2:
		op_cut(r);
		break;
	case 3:
	case 4:
		op_apply(r);
		break;
	case 5:
		op_checkpoint(r);
		break;
	case 6:
	case 7:
	case 8:
		op_sync(r);
		break;
	default:
		op_append(r);
	}
}

/* --- judging --- */

static bool same_hard(const struct replog_hard *a, const struct replog_hard *b)
{
	return a->term == b->term && a->vote == b->vote && a->era == b->era;
}

/* The id that the entry on disk stands for; 0 when it is damaged. */
static uint32_t read_id(struct store *s, uint64_t index)
{
	static uint8_t buf[128u << 10];
	struct replog_entry e;
	struct txn_reader reader;
	struct txn_item item;
	uint32_t len;

	if (replog_read(s, index, buf, sizeof buf, &len) ||
	    replog_decode(bytes_of(buf, len), LOG_TXN, index, 1, &e) ||
	    txn_reader_init(&reader, e.meta) || txn_reader_next(&reader, &item))
		return 0;
	return get_le32(item.value.p);
}

static bool log_is(struct run *r, const struct member_log *st, const struct replog_boot *boot)
{
	uint64_t term;

	if (boot->last_index != st->last || boot->applied_index > st->last)
		return false;
	for (uint64_t i = boot->base_index + 1; i <= st->last; i++)
		if (replog_info(r->s, i, &term, NULL, NULL) || term != st->e[i].term ||
		    read_id(r->s, i) != st->e[i].id)
			return false;
	return true;
}

/* The log is in a state it had since the last sync; a checkpoint may have saved a later hard state.
 */
static void judge_log(struct run *r)
{
	struct replog_boot boot;
	uint32_t i, k;

	if (replog_boot(r->s, &boot)) {
		r->what = "boot";
		return;
	}
	for (i = r->past_count; i-- > 0;) {
		if (!log_is(r, &r->past[i], &boot))
			continue;
		for (k = i; k < r->past_count; k++)
			if (same_hard(&boot.hard, &r->past[k].hard))
				break;
		if (k < r->past_count)
			break;
	}
	if (i == UINT32_MAX) {
		r->what = "the log is in no state it was in since the last sync";
		return;
	}
	if (boot.damage_from)
		r->what = "damage where there is none";
	r->now = r->past[i];
	r->now.hard = boot.hard;
	r->past[0] = r->now;
	r->past_count = 1;
	r->applied = (uint32_t)boot.applied_index;
}

/* The tree is what the applied entries make of it, and their data is there (F83). */
static void judge_tree(struct run *r)
{
	static uint8_t data[64u << 10];
	uint32_t want[NAMES] = {0};

	for (uint32_t i = 1; i <= r->applied; i++) {
		const struct entry *e = &r->committed[i];

		want[name_of(e->id)] = e->id;
		if (e->data_len && (store_chunk_read(r->s, i, 0, 0, data, e->data_len) ||
				    data[e->data_len - 1] != (uint8_t)e->id))
			r->what = r->damaged ? r->what : "data of an applied entry is gone";
	}
	for (uint32_t i = 0; i < NAMES; i++) {
		uint8_t value[4];
		char name[8];
		struct key k;
		size_t len;
		enum vs_err err;

		snprintf(name, sizeof name, "n%u", i);
		key_text(&k, KEY_KV, bytes_of(name, strlen(name)));
		err = store_get(r->s, &k, value, sizeof value, &len);
		if (err != (want[i] ? VS_OK : VS_ERR_NOENT) ||
		    (want[i] && get_le32(value) != want[i]))
			r->what = "the tree is not what was committed";
	}
}

/* Power loss, restart, look. */
static void restart(struct run *r, enum env_mem_crash mode)
{
	struct store_report report;
	enum vs_err err;

	member_crash(r->m, r->s, mode, rnd_next(&r->rnd));
	r->off = false;
	err = member_try(r->m, true, &report, &r->s);
	if (err) {
		r->what = vs_err_name(err);
		print_error("%s\n", report.text);
		return;
	}
	judge_log(r);
	if (!r->what)
		judge_tree(r);
}

/* --- runs --- */

/*
 * One seed with the power cut at the k-th change of the disk (0: at the end).
 * *ios: how many there were.  What is wrong, or NULL.
 */
static const char *one_run(uint64_t seed, uint64_t k, enum env_mem_crash mode, uint64_t *ios)
{
	struct run r = {.m = env_mem_new(seed), .rnd = rnd_of(seed)};
	uint64_t began;

	r.past = malloc(STATES * sizeof *r.past);
	r.s = member_open(r.m, true);
	r.now.hard.term = 1;
	r.past[r.past_count++] = r.now;
	if (member_hard(r.s, 1, 0) || replog_sync(r.s))
		r.what = "start";
	began = env_mem_io_count(r.m);
	env_mem_fail_at(r.m, k, k ? ENV_MEM_FAIL_POWER : ENV_MEM_FAIL_NONE);
	for (uint32_t i = 0; i < OPS && !r.what && !r.off; i++)
		step(&r);
	*ios = env_mem_io_count(r.m) - began;
	for (int again = 0; again < 3 && !r.what; again++) {
		restart(&r, again ? ENV_MEM_LOSE : mode);
		for (uint32_t i = 0; i < 10 && !r.what; i++)
			step(&r);
	}
	if (r.s)
		(void)!store_close(r.s);
	env_mem_free(r.m);
	free(r.past);
	return r.what;
}

/* --- damage --- */

struct place {
	char name[ENV_MEM_NAME_MAX + 1];
	uint64_t off;
};

/* Everything durable, and a checkpoint that vouches for the end of the log. */
static void settle(struct run *r)
{
	while (!r->what && r->now.last < 12)
		op_append(r);
	op_sync(r);
	op_checkpoint(r);
}

/*
 * The entries that the store has are the right ones, or known to be damaged.
 * Where the log ends early it may end before a truncation: then the superseded
 * ones are there, for the leader to replace.
 */
static bool entries_sound(struct run *r, const struct replog_boot *boot)
{
	static uint8_t buf[128u << 10];
	uint32_t len;

	for (uint64_t i = boot->base_index + 1; i <= boot->last_index && !boot->damage_from; i++)
		if (read_id(r->s, i) != r->now.e[i].id &&
		    replog_read(r->s, i, buf, sizeof buf, &len) != VS_ERR_CORRUPT_RECORD)
			return false;
	return true;
}

/* The last entry is still there, or the mark reaches it. */
static bool accounts_for_all(const struct run *r, const struct replog_boot *boot)
{
	const uint64_t term = r->now.e[r->now.last].term;

	return (boot->last_index == r->now.last && boot->last_term == term) ||
	       (boot->damage_to >= r->now.last && boot->hard.damage_term >= term);
}

/* What the store says after one byte of its log changed. */
static void judge_damage(struct run *r, struct replog_boot *boot)
{
	if (replog_boot(r->s, boot))
		r->what = "boot";
	else if (boot->last_index < r->now.last && !boot->damage_from)
		r->what = "entries are gone without a word";
	else if (boot->damage_from &&
		 (boot->damage_from > boot->last_index + 1 || !accounts_for_all(r, boot)))
		r->what = "more is lost than it says";
	else if (boot->hard.term < r->now.hard.term ||
		 (boot->hard.term == r->now.hard.term && boot->hard.vote != r->now.hard.vote))
		r->what = "the hard state went back";
	else if (!entries_sound(r, boot))
		r->what = "a wrong entry";
	else
		judge_tree(r);
}

/* The core marks the damage, the leader sends again what is missing. */
static void heal(struct run *r, const struct replog_boot *boot)
{
	uint32_t last = (uint32_t)boot->last_index;

	last = last < r->now.last ? last : r->now.last;
	r->now.hard = boot->hard;
	r->now.hard.damage_to = boot->damage_to;
	if (!done(r,
		  replog_write(r->s, &(struct replog_write){.hard_set = true, .hard = r->now.hard}),
		  "mark"))
		return;
	while (last > boot->base_index &&
	       (last >= boot->damage_from || read_id(r->s, last) != r->now.e[last].id))
		last--;
	if (last < boot->last_index)
		(void)done(r, member_cut(r->s, last + 1), "truncation");
	for (uint32_t i = last + 1; i <= r->now.last && !r->what; i++)
		(void)done(r, write_entries(r, i, 1), "repaired entry");
	op_sync(r);
}

static void one_damage(struct run *r, const struct place *p)
{
	struct replog_boot boot, again;
	struct store_report report;

	if (!env_mem_flip(r->m, p->name, p->off, (uint8_t)(1u << p->off % 8)))
		return;
	r->damaged = true;
	/* the power goes while the store deals with it */
	env_mem_fail_at(r->m, 1 + p->off % 23, ENV_MEM_FAIL_POWER);
	if (member_try(r->m, true, &report, &r->s) == VS_OK)
		(void)!store_close(r->s);
	r->s = NULL;
	env_mem_crash(r->m, ENV_MEM_TORN, p->off);
	if (!done(r, member_try(r->m, true, &report, &r->s), report.text))
		return;
	judge_damage(r, &boot);
	if (r->what || !boot.damage_from)
		return;
	/* it is not forgotten before the core has marked it */
	member_crash(r->m, r->s, ENV_MEM_TORN, p->off);
	if (!done(r, member_try(r->m, true, &report, &r->s), report.text))
		return;
	judge_damage(r, &again);
	if (!r->what && (again.damage_from != boot.damage_from || !accounts_for_all(r, &again)))
		r->what = "the damage is forgotten";
	if (!r->what)
		heal(r, &again);
	if (!r->what)
		restart(r, ENV_MEM_LOSE);
}

/* Whether there is something at off to damage that is not like a thousand other places. */
static bool worth(const struct run *r, const struct place *p)
{
	uint8_t b[3];

	env_mem_peek(r->m, p->name, b, 3, p->off - 1);
	return b[0] != b[1] || b[1] != b[2] || (b[1] && p->off % 41 == 0);
}

/* Places of the run's log in steps of 53 bytes, each on a copy of the disk. */
static uint32_t damage_all(struct run *r, uint64_t seed)
{
	uint32_t wrong = 0;

	for (uint32_t slot = 0; slot < 8; slot++) {
		struct place p = {.off = 0};
		uint8_t byte;

		snprintf(p.name, sizeof p.name, "log/%08x", slot);
		for (p.off = 1 + seed % 53; env_mem_peek(r->m, p.name, &byte, 1, p.off);
		     p.off += 53) {
			struct run copy = *r;

			if (!worth(r, &p))
				continue;
			copy.m = env_mem_clone(r->m);
			copy.s = NULL;
			copy.past = malloc(STATES * sizeof *copy.past);
			copy.past[0] = copy.now;
			one_damage(&copy, &p);
			if (copy.what) {
				print_error("seed %llu, %s at %llu: %s\n", (unsigned long long)seed,
					    p.name, (unsigned long long)p.off, copy.what);
				wrong++;
			}
			if (copy.s)
				(void)!store_close(copy.s);
			free(copy.past);
			env_mem_free(copy.m);
		}
	}
	return wrong;
}

static uint64_t number(const char *name, uint64_t otherwise)
{
	const char *v = getenv(name);

	return v && *v ? strtoull(v, NULL, 10) : otherwise;
}

static void test_power_cut_everywhere(void **state)
{
	static const enum env_mem_crash modes[] = {ENV_MEM_LOSE, ENV_MEM_KEEP, ENV_MEM_BLOCKS,
						   ENV_MEM_TORN};
	uint64_t seeds = number("VS_SEEDS", 6), first = number("VS_SEED_FIRST", 1);
	uint64_t ios, unused;
	uint32_t wrong = 0;

	(void)state;
	for (uint64_t seed = first; seed < first + seeds; seed++) {
		const char *what = one_run(seed, 0, ENV_MEM_LOSE, &ios);

		for (uint64_t k = 0; k <= ios; k++) {
			enum env_mem_crash mode = modes[(seed + k) % 4];

			if (k)
				what = one_run(seed, k, mode, &unused);
			if (!what)
				continue;
			print_error("seed %llu, power cut at %llu, mode %d: %s\n",
				    (unsigned long long)seed, (unsigned long long)k, (int)mode,
				    what);
			if (++wrong > 5)
				fail();
		}
	}
	assert_int_equal(wrong, 0);
}

static void test_damage_everywhere_F53_F59_F60_F65(void **state)
{
	uint64_t seeds = number("VS_SEEDS", 3), first = number("VS_SEED_FIRST", 1);

	(void)state;
	for (uint64_t seed = first; seed < first + seeds; seed++) {
		struct run r = {.m = env_mem_new(seed), .rnd = rnd_of(seed)};
		uint32_t wrong;

		r.past = malloc(STATES * sizeof *r.past);
		r.s = member_open(r.m, true);
		r.now.hard.term = 1;
		r.past[r.past_count++] = r.now;
		assert_int_equal(member_hard(r.s, 1, 0), VS_OK);
		for (uint32_t i = 0; i < OPS && !r.what; i++)
			step(&r);
		settle(&r);
		assert_null(r.what);
		member_crash(r.m, r.s, ENV_MEM_LOSE, seed);
		wrong = damage_all(&r, seed);
		free(r.past);
		env_mem_free(r.m);
		assert_int_equal(wrong, 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_damage_everywhere_F53_F59_F60_F65),
		cmocka_unit_test(test_power_cut_everywhere),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
