/* veristore-admin kv: the key-value shell: arguments, a pipe or a terminal. */
#include "tools/admin/admin_options.h"
#include "tools/common/human.h"
#include "tools/common/lineedit.h"
#include "tools/common/words.h"
#include "tools/control/serve_kv.h"
#include "tools/control/wire/json.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define WORDS_MAX 5u
#define UTF8_BOM "\xef\xbb\xbf"
#define TOO_MANY_WORDS "too many arguments; quote a value that contains spaces"
#define BAD_ESCAPE "invalid escape: expected \\xNN, \\n, \\t, \\r, \\\\ or an escaped quote"
#define USAGE                                                                                     \
	"kv [PUT KEY VALUE | GET KEY | DEL KEY | SCAN [PREFIX [LIMIT]] | SIZE | SNAP | FLUSH |\n" \
	"         SETBATCH N | BENCH N [VALUE-BYTES [CLIENTS]] | HELP | EXIT] [--json]"

struct shell {
	struct admin_client *client;
	uint64_t batch;    /* puts that share an fsync */
	uint64_t unsynced; /* acknowledged since the last one */
	bool exit;
};

struct line {
	struct bytes word[WORDS_MAX];
	unsigned count;
};

/* A word as a number; false: it is none up to max, which was said. */
static bool number(const struct line *l, unsigned i, uint64_t max, uint64_t *out)
{
	char text[24] = "";

	if (i >= l->count)
		return true;
	if (l->word[i].len < sizeof text)
		memcpy(text, l->word[i].p, l->word[i].len);
	if (admin_digits(text, max, out))
		return true;
	admin_say("invalid number '%.*s': expected at most %" PRIu64, (int)l->word[i].len,
		  (const char *)l->word[i].p, max);
	return false;
}

static enum admin_exit done(const struct shell *s)
{
	if (s->client->json)
		json_line(stdout, json_pack("{s:b}", "ok", true));
	else
		puts("OK");
	return ADMIN_OK;
}

/* --- the commands --- */

static enum admin_exit change(struct shell *s, const struct line *l, const char *command)
{
	struct admin_request r;
	struct admin_frame f;
	bool sync = s->unsynced + 1 >= s->batch;
	enum admin_exit rc;

	if (l->word[1].len > KV_KEY_MAX || l->word[2].len > KV_VALUE_MAX) {
		admin_say("too long: the limit is %u bytes for a key and %u for a value",
			  KV_KEY_MAX, KV_VALUE_MAX);
		return ADMIN_FAILED;
	}
	admin_request_init(&r, command, true);
	admin_put_bytes(&r.w, "key", l->word[1]);
	if (l->count > 2)
		admin_put_bytes(&r.w, "value", l->word[2]);
	admin_put_number(&r.w, "sync", sync);
	rc = admin_call(s->client, &r, &f);
	if (rc)
		return rc;
	s->unsynced = sync ? 0 : s->unsynced + 1;
	return done(s);
}

static enum admin_exit put(struct shell *s, const struct line *l)
{
	return change(s, l, "kv_put");
}

static enum admin_exit del(struct shell *s, const struct line *l)
{
	return change(s, l, "kv_del");
}

static void print_pair(const struct shell *s, struct bytes key, struct bytes value, bool both)
{
	if (s->client->json) {
		json_line(stdout, json_pack("{s:o, s:o}", "key", json_of_bytes(key), "value",
					    json_of_bytes(value)));
		return;
	}
	if (both) {
		words_write(stdout, key, true);
		putchar(' ');
	}
	words_write(stdout, value, both);
	putchar('\n');
}

static enum admin_exit get(struct shell *s, const struct line *l)
{
	struct admin_field value;
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	admin_request_init(&r, "kv_get", true);
	r.reads = true;
	admin_put_bytes(&r.w, "key", l->word[1]);
	rc = admin_call(s->client, &r, &f);
	if (!rc && !admin_find(bytes_of(f.buf, f.len), "value", ADMIN_BYTES, &value))
		print_pair(s, l->word[1], value.bytes, false);
	return rc;
}

/* Print the pairs of a page; the last key to after.  Returns how many. */
static uint64_t print_page(const struct shell *s, const struct admin_frame *f, uint8_t *after,
			   size_t *after_len)
{
	struct reader r = reader_of(f->buf, f->len);
	struct bytes key = bytes_of(NULL, 0);
	struct admin_field field;
	uint64_t count = 0;

	while (!admin_next(&r, &field)) {
		if (!strcmp(field.name, "key"))
			key = field.bytes;
		if (strcmp(field.name, "value") != 0)
			continue;
		print_pair(s, key, field.bytes, true);
		count++;
	}
	if (key.p && key.len <= KV_KEY_MAX) {
		memcpy(after, key.p, key.len);
		*after_len = key.len;
	}
	return count;
}

static enum admin_exit scan(struct shell *s, const struct line *l)
{
	uint64_t limit = UINT64_MAX, got;
	uint8_t after[KV_KEY_MAX];
	size_t after_len = 0;
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	if (!number(l, 2, UINT64_MAX - 1, &limit))
		return ADMIN_USAGE;
	while (limit) {
		admin_request_init(&r, "kv_scan", true);
		r.reads = true;
		if (l->count > 1)
			admin_put_bytes(&r.w, "prefix", l->word[1]);
		admin_put_bytes(&r.w, "after", bytes_of(after, after_len));
		admin_put_number(&r.w, "limit", limit);
		rc = admin_call(s->client, &r, &f);
		if (rc)
			return rc;
		got = print_page(s, &f, after, &after_len);
		limit -= got < limit ? got : limit;
		/* all of a page may have been deleted meanwhile: what follows is another scan's */
		if (!got || !admin_number(&f, "more"))
			break;
	}
	return ADMIN_OK;
}

static enum admin_exit size(struct shell *s, const struct line *l)
{
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	(void)l;
	admin_request_init(&r, "kv_size", true);
	r.reads = true;
	rc = admin_call(s->client, &r, &f);
	if (!rc && s->client->json)
		json_line(stdout, json_pack("{s:I}", "keys", (json_int_t)admin_number(&f, "keys")));
	else if (!rc)
		printf("%" PRIu64 "\n", admin_number(&f, "keys"));
	return rc;
}

static enum admin_exit snap(struct shell *s, const struct line *l)
{
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	(void)l;
	admin_request_init(&r, "snapshot", true);
	rc = admin_call(s->client, &r, &f);
	if (!rc && s->client->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	else if (!rc)
		printf("OK, snapshot at index %" PRIu64 "\n", admin_number(&f, "index"));
	return rc;
}

static enum admin_exit flush(struct shell *s, const struct line *l)
{
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	admin_request_init(&r, "kv_flush", true);
	rc = admin_call(s->client, &r, &f);
	if (rc)
		return rc;
	s->unsynced = 0;
	return l ? done(s) : ADMIN_OK;
}

static enum admin_exit setbatch(struct shell *s, const struct line *l)
{
	uint64_t n = 0;

	if (!number(l, 1, KV_BATCH_MAX, &n))
		return ADMIN_USAGE;
	if (!n) {
		admin_say("invalid batch size: expected 1 or more");
		return ADMIN_USAGE;
	}
	s->batch = n;
	return done(s);
}

static enum admin_exit bench(struct shell *s, const struct line *l)
{
	uint64_t n = 0, value = 100, clients = 1;
	struct admin_request r;
	struct admin_frame f;
	char a[HUMAN_MAX], b[HUMAN_MAX], c[HUMAN_MAX], d[HUMAN_MAX];
	enum admin_exit rc;

	if (!number(l, 1, KV_BENCH_MAX, &n) || !number(l, 2, KV_BENCH_VALUE_MAX, &value) ||
	    !number(l, 3, KV_CLIENTS_MAX, &clients))
		return ADMIN_USAGE;
	admin_request_init(&r, "kv_bench", true);
	admin_put_number(&r.w, "count", n);
	admin_put_number(&r.w, "value_bytes", value);
	admin_put_number(&r.w, "clients", clients);
	admin_put_number(&r.w, "batch", s->batch);
	rc = admin_call(s->client, &r, &f);
	if (rc)
		return rc;
	if (s->client->json) {
		json_fields(stdout, bytes_of(f.buf, f.len));
		return ADMIN_OK;
	}
	printf("%" PRIu64 " puts in %s: %s ops/s, p50 %s, p99 %s, ", admin_number(&f, "ops"),
	       human_ns(admin_number(&f, "duration_ns"), a),
	       human_count(admin_number(&f, "ops_per_second"), b),
	       human_ns(admin_number(&f, "p50_ns"), c), human_ns(admin_number(&f, "p99_ns"), d));
	printf("%" PRIu64 " fsyncs\n", admin_number(&f, "fsyncs"));
	return ADMIN_OK;
}

static enum admin_exit leave(struct shell *s, const struct line *l)
{
	(void)l;
	s->exit = true;
	return ADMIN_OK;
}

static enum admin_exit help(struct shell *s, const struct line *l);

static const struct command {
	const char *name;
	unsigned min, max; /* words behind it */
	enum admin_exit (*run)(struct shell *s, const struct line *l);
	const char *help;
} commands[] = {
	{"PUT", 2, 2, put, "PUT key value           store a value"},
	{"GET", 1, 1, get, "GET key                 print the value"},
	{"DEL", 1, 1, del, "DEL key                 delete a key"},
	{"SCAN", 0, 2, scan, "SCAN [prefix [limit]]   print keys and values in key order"},
	{"SIZE", 0, 0, size, "SIZE                    print the number of keys"},
	{"SNAP", 0, 0, snap, "SNAP                    take a checkpoint now"},
	{"FLUSH", 0, 0, flush, "FLUSH                   make all earlier changes durable"},
	{"SETBATCH", 1, 1, setbatch,
	 "SETBATCH n              n puts share one fsync; 1: each is durable before OK"},
	{"BENCH", 1, 3, bench, "BENCH n [bytes [clients]]  time n puts"},
	{"HELP", 0, 0, help, "HELP                    print this list"},
	{"EXIT", 0, 0, leave, "EXIT                    leave the shell"},
	{"QUIT", 0, 0, leave, "QUIT                    the same as EXIT"},
};
#define COMMANDS (sizeof commands / sizeof *commands)

static enum admin_exit help(struct shell *s, const struct line *l)
{
	(void)s;
	(void)l;
	for (size_t i = 0; i < COMMANDS; i++)
		printf("%s\n", commands[i].help);
	puts("Quote words that contain spaces. \\xNN is any byte. # starts a comment.");
	return ADMIN_OK;
}

/* --- where lines come from --- */

static const struct command *find_command(struct bytes name)
{
	for (size_t i = 0; i < COMMANDS; i++)
		if (strlen(commands[i].name) == name.len &&
		    !strncasecmp(commands[i].name, name.p, name.len))
			return &commands[i];
	return NULL;
}

static enum admin_exit perform(struct shell *s, const struct line *l)
{
	const struct command *command;

	if (!l->count)
		return ADMIN_OK;
	command = find_command(l->word[0]);
	if (!command)
		admin_say("%.*s: no such command; HELP lists them", (int)l->word[0].len,
			  (const char *)l->word[0].p);
	else if (l->count - 1 < command->min || l->count - 1 > command->max)
		admin_say("usage: %s", command->help);
	else
		return command->run(s, l);
	return ADMIN_USAGE;
}

/* Whether the words include all the arguments that their command requires. */
static bool complete(const struct bytes *word, unsigned count)
{
	const struct command *command = count ? find_command(word[0]) : NULL;

	return !command || count > command->min;
}

/* Keys and values may begin with #, so it starts a comment only where neither can stand. */
static bool starts_comment(const struct bytes *word, unsigned count, const char *rest)
{
	const struct command *command = count == 1 ? find_command(word[0]) : NULL;

	if (*rest != '#' || !complete(word, count))
		return false;
	if (!command || command->run != scan)
		return true;
	/* "SCAN #tag" and "SCAN # 10" name a prefix; "SCAN # all keys" does not. */
	return (rest[1] == ' ' || rest[1] == '\t') && rest[1 + strspn(rest + 1, " \t0123456789")];
}

static enum admin_exit perform_text(struct shell *s, char *text)
{
	struct line l = {.count = 0};
	enum vs_err err;

	if (!strncmp(text, UTF8_BOM, strlen(UTF8_BOM)))
		text += strlen(UTF8_BOM);
	err = words_split(text, starts_comment, l.word, WORDS_MAX, &l.count);
	if (!err)
		return perform(s, &l);
	admin_say(err == VS_ERR_TOOBIG ? TOO_MANY_WORDS : "unterminated quote or " BAD_ESCAPE);
	return ADMIN_USAGE;
}

/* The exit status is that of the first failure.  An unreachable store ends the script. */
static enum admin_exit from_pipe(struct shell *s)
{
	enum admin_exit first = ADMIN_OK, rc = ADMIN_OK;
	struct line_reader in = {.file = stdin};

	while (!s->exit && rc != ADMIN_UNREACHABLE && !atomic_load(s->client->stop) &&
	       line_read(&in)) {
		rc = perform_text(s, in.text);
		if (rc == ADMIN_USAGE)
			admin_say("line %lu was skipped", in.number);
		first = first ? first : rc;
		fflush(stdout);
	}
	free(in.text);
	if (atomic_load(s->client->stop))
		return ADMIN_INTERRUPTED;
	if (in.error)
		admin_say("cannot read line %lu: %s", in.number, in.error);
	return first || !in.error ? first : ADMIN_USAGE;
}

static enum admin_exit from_terminal(struct shell *s)
{
	char *text;

	puts("HELP lists the commands.");
	while (!s->exit && !atomic_load(s->client->stop) && (text = lineedit("kv> "))) {
		(void)perform_text(s, text);
		free(text);
	}
	return atomic_load(s->client->stop) ? ADMIN_INTERRUPTED : ADMIN_OK;
}

static enum admin_exit from_arguments(struct shell *s, int argc, char **argv)
{
	struct line l = {.count = 0};

	if (argc > (int)WORDS_MAX) {
		admin_say(TOO_MANY_WORDS);
		return ADMIN_USAGE;
	}
	for (int i = 0; i < argc; i++) {
		if (i == argc - 1 && complete(l.word, l.count) && !strcmp(argv[i], "--json")) {
			s->client->json = true;
		} else if (words_unescape(argv[i], &l.word[l.count++])) {
			admin_say("argument %d: " BAD_ESCAPE, i + 1);
			return ADMIN_USAGE;
		}
	}
	return perform(s, &l);
}

enum admin_exit admin_kv(struct admin_client *c, int argc, char **argv)
{
	struct shell s = {.client = c, .batch = 1};
	int words = admin_options(c, argc, argv, NULL, true);
	enum admin_exit rc;

	if (words < 0)
		return ADMIN_USAGE;
	if (c->help) {
		puts("usage: veristore-admin [-s PATH] " USAGE);
		return help(&s, NULL);
	}
	if (words)
		rc = from_arguments(&s, words, argv + argc - words);
	else
		rc = isatty(STDIN_FILENO) ? from_terminal(&s) : from_pipe(&s);
	/* whoever was told OK for a batch that is not full has it durable now */
	if (s.unsynced) {
		enum admin_exit last = flush(&s, NULL);

		rc = rc ? rc : last;
	}
	return rc;
}
