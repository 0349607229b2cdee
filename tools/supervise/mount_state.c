#include "tools/supervise/mount_state.h"

#include "engine/base/assert.h"
#include "fs/coherence/alias.h"
#include "fs/record/loss.h"
#include "fs/record/name.h"
#include "fs/state/known.h"

#include <linux/fuse.h>
#include <stddef.h>

#define HEAD "VSMS\1\0\0\0"
#define HEAD_LEN 8u
#define RECORD_HEAD_LEN 12u
#define NUMBERS_MAX 128u
#define BYTES_MAX 4096u

/* The list has these values as they are. */
_Static_assert(NAME_PENDING == 1 && NAME_APPENDING == 2 && NAME_TEMPORARY == 3 &&
		       NAME_UNLINKED == 4 && NAME_KEPT == 5,
	       "the states of names");
_Static_assert(LOSS_DROPPED == 1 && LOSS_REFUSED == 2 && LOSS_FENCED == 3 && LOSS_INCOMPLETE == 4 &&
		       LOSS_CRASHED == 5,
	       "the losses of handles");
_Static_assert(VFS_OPEN_TRUNC == 1 && VFS_OPEN_APPEND == 2 && VFS_OPEN_NOATIME == 4 &&
		       VFS_OPEN_SYNC == 8 && VFS_OPEN_WRITE == 16 && VFS_OPEN_CREATED == 32 &&
		       VFS_OPEN_MAP == 512 && VFS_OPEN_DIRECT == 1024 && VFS_OPEN_EXCL == 2048 &&
		       VFS_OPEN_COMMITTED == 4096 && VFS_OPEN_APART == 8192 &&
		       VFS_OPEN_LATER == 16384,
	       "the flags of handles");
_Static_assert(KNOWN_FILE == 1 && KNOWN_VIEWS == 2 && KNOWN_DIR == 3, "the kinds of lookups");
_Static_assert(REQUEST_BEGUN == 1, "the progress of a request that changes nothing");
_Static_assert(REDO_BLOCK_BYTES == BYTES_MAX, "a write fills at most a block");

enum kind {
	END = 0,
	MOUNT = 1,   /* with the kernel's INIT request */
	REQUEST = 2, /* that has no answer yet, with its first bytes */
	FILE_HANDLE = 3,
	DIRECTORY_HANDLE = 4,
	LOCK_HOLDER = 5,
	CURRENT_PAGES = 6,
	STALE_PAGES = 7,
	DOUBTED_SIZE = 8,
	KNOWN_OBJECT = 9, /* with its name */
	REMOVED_DIRECTORY = 10,
	LAST_LOOKUP = 11,
	REPLACEMENT = 12,       /* not committed yet; its writes follow, for a later crash */
	REPLACEMENT_WRITE = 13, /* with its bytes */
	UNREPORTED_LOSS = 14,
	QUEUE = 15,
	LOST_IN_QUEUE = 16,
	KINDS
};

/* An integer in a struct.  A list of fields ends with zeros. */
struct field {
	size_t off, len;
};

#define FIELD(type, name)                                                   \
	{                                                                   \
		offsetof(struct type, name), sizeof((struct type *)0)->name \
	}
#define ENTRY(name) FIELD(handle_entry, name)
#define FIELDS(...) ((const struct field[]){__VA_ARGS__, {0, 0}})
#define ONE_NUMBER FIELDS({0, sizeof(uint64_t)})

/* This is the format: add only at the ends. */
static const struct field *const fields[KINDS] = {
	[END] = (const struct field[]){{0, 0}},
	[MOUNT] = FIELDS(FIELD(inflight, root), FIELD(inflight, device), FIELD(inflight, shared),
			 FIELD(inflight, has_reply_cache)),
	[REQUEST] = FIELDS(FIELD(inflight_slot, doomed_ns), FIELD(inflight_slot, is_repeated),
			   FIELD(inflight_slot, is_unrepeatable), FIELD(inflight_slot, progress)),
	[FILE_HANDLE] = FIELDS(
		ENTRY(number), ENTRY(request), ENTRY(file.id), ENTRY(file.flags), ENTRY(file.name),
		ENTRY(file.use), ENTRY(file.loss), ENTRY(file.previous), ENTRY(file.written),
		ENTRY(file.closed), ENTRY(file.lost_writes), ENTRY(file.failed), ENTRY(file.locks),
		ENTRY(file.truncates), ENTRY(file.interrupted), ENTRY(file.sealed),
		/* The kernel's pages. */
		ENTRY(file.maps), ENTRY(file.mapped), ENTRY(file.stored), ENTRY(file.outdated),
		ENTRY(file.change), ENTRY(file.date_ns), ENTRY(file.current.start),
		ENTRY(file.current.end), ENTRY(file.missed.start), ENTRY(file.missed.end),
		ENTRY(file.doubt.range.start), ENTRY(file.doubt.range.end), ENTRY(file.doubt.hash),
		/* A new version that is stored, but not committed. */
		ENTRY(file.unsaved), ENTRY(file.visible), ENTRY(file.empty), ENTRY(file.logged),
		ENTRY(file.draft.content), ENTRY(file.draft.size), ENTRY(file.draft.alloc_bytes),
		ENTRY(file.draft.owned_content), ENTRY(file.draft.lock_epoch),
		ENTRY(file.draft.atime_ns), ENTRY(file.draft.mtime_ns), ENTRY(file.draft.ctime_ns),
		ENTRY(file.draft.link_epoch), ENTRY(file.draft.owner),
		ENTRY(file.draft.old_metadata)),
	[DIRECTORY_HANDLE] = FIELDS(ENTRY(number), ENTRY(request), ENTRY(directory.end),
				    ENTRY(directory.unused_from), ENTRY(directory.unused_to)),
	[LOCK_HOLDER] = FIELDS(ENTRY(number), ENTRY(holder.file), ENTRY(holder.owner),
			       ENTRY(holder.epoch), ENTRY(holder.flock)),
	[CURRENT_PAGES] =
		FIELDS(ENTRY(number), ENTRY(pages.file), ENTRY(pages.start), ENTRY(pages.end)),
	[STALE_PAGES] = FIELDS(ENTRY(number), ENTRY(stale.id)),
	[DOUBTED_SIZE] = FIELDS(ENTRY(number), ENTRY(doubt)),
	[KNOWN_OBJECT] = FIELDS(ENTRY(number), ENTRY(known.id), ENTRY(known.dir),
				ENTRY(known.lookups), ENTRY(known.order), ENTRY(known.kind)),
	[REMOVED_DIRECTORY] =
		FIELDS(ENTRY(number), ENTRY(ghost.id), ENTRY(ghost.attributes.flags),
		       ENTRY(ghost.attributes.mode), ENTRY(ghost.attributes.uid),
		       ENTRY(ghost.attributes.gid), ENTRY(ghost.attributes.nlink),
		       ENTRY(ghost.attributes.size), ENTRY(ghost.attributes.alloc_bytes),
		       ENTRY(ghost.attributes.atime_ns), ENTRY(ghost.attributes.mtime_ns),
		       ENTRY(ghost.attributes.ctime_ns), ENTRY(ghost.attributes.btime_ns),
		       ENTRY(ghost.attributes.content), ENTRY(ghost.attributes.session),
		       ENTRY(ghost.attributes.parent), ENTRY(ghost.attributes.entries),
		       ENTRY(ghost.attributes.rdev), ENTRY(ghost.attributes.change)),
	[LAST_LOOKUP] =
		FIELDS(FIELD(last_lookup, id), FIELD(last_lookup, change), FIELD(last_lookup, size),
		       FIELD(last_lookup, name), FIELD(last_lookup, ended),
		       FIELD(last_lookup, names), FIELD(last_lookup, moved)),
	[REPLACEMENT] = FIELDS(ENTRY(number), ENTRY(redo.id), ENTRY(redo.replaces)),
	[REPLACEMENT_WRITE] =
		FIELDS(FIELD(redo_block, off), FIELD(redo_block, appends), FIELD(redo_block, last)),
	[UNREPORTED_LOSS] = ONE_NUMBER,
	[QUEUE] = FIELDS(FIELD(handle_table_queue, number),
			 FIELD(handle_table_queue, refuses_for_good)),
	[LOST_IN_QUEUE] = ONE_NUMBER,
};

static uint64_t get_field(const void *base, struct field f)
{
	const void *p = (const uint8_t *)base + f.off;

	vs_assert(f.len == 1 || f.len == 2 || f.len == 4 || f.len == 8);
	return f.len == 1   ? *(const uint8_t *)p
	       : f.len == 2 ? *(const uint16_t *)p
	       : f.len == 4 ? *(const uint32_t *)p
			    : *(const uint64_t *)p;
}

/* False: the value does not fit. */
static bool set_field(void *base, struct field f, uint64_t value)
{
	void *p = (uint8_t *)base + f.off;

	if (f.len == 1)
		*(uint8_t *)p = (uint8_t)value;
	else if (f.len == 2)
		*(uint16_t *)p = (uint16_t)value;
	else if (f.len == 4)
		*(uint32_t *)p = (uint32_t)value;
	else
		*(uint64_t *)p = value;
	return get_field(base, f) == value;
}

/* --- writing --- */

static void write_record(FILE *to, enum kind kind, const void *base, struct bytes b)
{
	uint8_t out[RECORD_HEAD_LEN + 8 * NUMBERS_MAX + BYTES_MAX];
	struct writer w = writer_of(out, sizeof out);
	uint32_t count = 0;

	while (fields[kind][count].len)
		count++;
	vs_assert(count <= NUMBERS_MAX && b.len <= BYTES_MAX);
	writer_le32(&w, kind);
	writer_le32(&w, count);
	writer_le32(&w, (uint32_t)b.len);
	for (uint32_t n = 0; n < count; n++)
		writer_le64(&w, get_field(base, fields[kind][n]));
	writer_bytes(&w, b.p, b.len);
	(void)fwrite(out, 1, w.len, to);
}

static void write_numbers(FILE *to, enum kind kind, const void *base)
{
	write_record(to, kind, base, bytes_text(""));
}

static void write_request(FILE *to, const struct inflight_slot *s)
{
	struct fuse_in_header head;

	memcpy(&head, s->request, sizeof head);
	if (head.len)
		write_record(to, REQUEST, s,
			     bytes_of(s->request,
				      head.len < sizeof s->request ? head.len : sizeof s->request));
}

static void write_replacement(FILE *to, const struct handle_table *l, const struct handle_entry *e)
{
	write_numbers(to, REPLACEMENT, e);
	for (uint32_t n = e->redo.first; n; n = l->block[n].next)
		write_record(to, REPLACEMENT_WRITE, &l->block[n],
			     bytes_of(l->block[n].bytes, l->block[n].len));
}

/* Without a default, so that the compiler asks for each new kind of entry. */
static void write_entry(FILE *to, const struct handle_table *l, const struct handle_entry *e)
{
	switch ((enum handle_kind)e->kind) {
	case HANDLE_FILE:
		write_numbers(to, FILE_HANDLE, e);
		break;
	case HANDLE_DIRECTORY:
		write_numbers(to, DIRECTORY_HANDLE, e);
		break;
	case HANDLE_HOLDER:
		write_numbers(to, LOCK_HOLDER, e);
		break;
	case HANDLE_PAGES:
		write_numbers(to, CURRENT_PAGES, e);
		break;
	case HANDLE_STALE:
		write_numbers(to, STALE_PAGES, e);
		break;
	case HANDLE_DOUBT:
		write_numbers(to, DOUBTED_SIZE, e);
		break;
	case HANDLE_KNOWN:
		write_record(to, KNOWN_OBJECT, e, bytes_of(e->known.name, e->known.name_len));
		break;
	case HANDLE_GHOST:
		write_numbers(to, REMOVED_DIRECTORY, e);
		break;
	case HANDLE_REDO: /* other writes are committed */
		if (e->redo.replaces)
			write_replacement(to, l, e);
		break;
	case HANDLE_REPLY: /* every change has its answer */
		break;
	}
}

bool mount_state_write(const struct inflight *j, const struct handle_table *l, FILE *to)
{
	const uint64_t losses = l->losses.count;

	(void)fwrite(HEAD, 1, HEAD_LEN, to);
	write_record(to, MOUNT, j, bytes_of(j->init, j->init_len));
	for (uint32_t n = 0; n < j->used; n++)
		write_request(to, &j->slot[n]);
	for (uint32_t n = 0; n < l->used; n++)
		if (l->entry[n].number)
			write_entry(to, l, &l->entry[n]);
	for (uint32_t n = 0; n < LAST_LOOKUPS; n++)
		if (l->lookup[n].id)
			write_numbers(to, LAST_LOOKUP, &l->lookup[n]);
	for (uint64_t n = losses > HANDLE_TABLE_LOSSES ? losses - HANDLE_TABLE_LOSSES : 0;
	     n < losses; n++) {
		const uint64_t loss = l->losses.file[n % HANDLE_TABLE_LOSSES];

		write_numbers(to, UNREPORTED_LOSS, &loss);
	}
	write_numbers(to, QUEUE, &l->queue);
	for (uint32_t n = 0; n < l->queue.lost_count; n++)
		write_numbers(to, LOST_IN_QUEUE, &l->queue.lost[n]);
	write_numbers(to, END, NULL);
	return !fflush(to) && !ferror(to);
}

/* --- reading --- */

struct reading {
	struct inflight *inflight;
	struct handle_table *handles;
	struct handle_redo *log; /* of the latest REPLACEMENT */
	uint32_t blocks;         /* in use; number 0 stands for none */

	/* The present record. */
	uint32_t kind, count, len;
	uint8_t numbers[8 * NUMBERS_MAX], bytes[BYTES_MAX];
};

static bool read_record(FILE *from, struct reading *r)
{
	uint8_t head[RECORD_HEAD_LEN];

	if (fread(head, 1, sizeof head, from) != sizeof head)
		return false;
	r->kind = get_le32(head);
	r->count = get_le32(head + 4);
	r->len = get_le32(head + 8);
	return r->kind < KINDS && r->count <= NUMBERS_MAX && r->len <= BYTES_MAX &&
	       fread(r->numbers, 8, r->count, from) == r->count &&
	       fread(r->bytes, 1, r->len, from) == r->len;
}

static bool take_numbers(const struct reading *r, void *base)
{
	const struct field *f = fields[r->kind];

	for (size_t n = 0; n < r->count; n++) {
		const uint64_t value = get_le64(r->numbers + 8 * n);

		if (f->len ? !set_field(base, *f++, value) : value != 0)
			return false;
	}
	return true;
}

static bool take_bytes(const struct reading *r, void *to, size_t cap)
{
	if (r->len <= cap)
		memcpy(to, r->bytes, r->len);
	return r->len <= cap;
}

/* The kernel has the number of a handle, which gives the place (handle_table_find).  NULL: none. */
static struct handle_entry *take_entry(const struct reading *r, enum handle_kind kind)
{
	const uint64_t number = r->count ? get_le64(r->numbers) : 0;
	const uint32_t index = number / 2 % HANDLE_ENTRIES;
	struct handle_table *l = r->handles;
	struct handle_entry *e = &l->entry[index];

	if (number % 2 == 0 || e->number || !take_numbers(r, e))
		return NULL;
	e->kind = kind;
	if (l->used <= index)
		l->used = index + 1;
	if (l->generation < number / 2 / HANDLE_ENTRIES)
		l->generation = number / 2 / HANDLE_ENTRIES;
	return e;
}

static bool take_request(const struct reading *r)
{
	struct inflight *j = r->inflight;
	struct inflight_slot *s = j->used < INFLIGHT_SLOTS ? &j->slot[j->used++] : NULL;

	return s && take_numbers(r, s) && take_bytes(r, s->request, sizeof s->request);
}

static bool take_known(const struct reading *r)
{
	struct handle_entry *e = take_entry(r, HANDLE_KNOWN);

	if (e && take_bytes(r, e->known.name, sizeof e->known.name))
		e->known.name_len = (uint8_t)r->len;
	return e;
}

static bool take_lookup(const struct reading *r)
{
	struct last_lookup found = {.id = 0};

	if (!take_numbers(r, &found))
		return false;
	r->handles->lookup[alias_index(found.id)] = found;
	return true;
}

static bool take_replacement(struct reading *r)
{
	struct handle_entry *e = take_entry(r, HANDLE_REDO);

	r->log = e ? &e->redo : NULL;
	return e;
}

static bool take_write(struct reading *r)
{
	struct redo_block *blocks = r->handles->block, *b;

	if (!r->log || ++r->blocks == REDO_BLOCKS)
		return false;
	*(r->log->last ? &blocks[r->log->last].next : &r->log->first) = r->blocks;
	r->log->last = r->blocks;
	r->log->count++;
	b = &blocks[r->blocks];
	b->len = (uint16_t)r->len;
	return take_numbers(r, b) && take_bytes(r, b->bytes, sizeof b->bytes);
}

static bool take_record(struct reading *r)
{
	struct handle_table *l = r->handles;
	uint64_t number = 0;

	switch ((enum kind)r->kind) {
	case MOUNT:
		r->inflight->init_len = r->len;
		return take_numbers(r, r->inflight) &&
		       take_bytes(r, r->inflight->init, sizeof r->inflight->init);
	case REQUEST:
		return take_request(r);
	case FILE_HANDLE:
		return take_entry(r, HANDLE_FILE);
	case DIRECTORY_HANDLE:
		return take_entry(r, HANDLE_DIRECTORY);
	case LOCK_HOLDER:
		return take_entry(r, HANDLE_HOLDER);
	case CURRENT_PAGES:
		return take_entry(r, HANDLE_PAGES);
	case STALE_PAGES:
		return take_entry(r, HANDLE_STALE);
	case DOUBTED_SIZE:
		return take_entry(r, HANDLE_DOUBT);
	case KNOWN_OBJECT:
		return take_known(r);
	case REMOVED_DIRECTORY:
		return take_entry(r, HANDLE_GHOST);
	case LAST_LOOKUP:
		return take_lookup(r);
	case REPLACEMENT:
		return take_replacement(r);
	case REPLACEMENT_WRITE:
		return take_write(r);
	case UNREPORTED_LOSS:
		if (!take_numbers(r, &number))
			return false;
		l->losses.file[l->losses.count++ % HANDLE_TABLE_LOSSES] = number;
		return true;
	case QUEUE:
		return take_numbers(r, &l->queue);
	case LOST_IN_QUEUE:
		return l->queue.lost_count < HANDLE_TABLE_LOST_FILES &&
		       take_numbers(r, &l->queue.lost[l->queue.lost_count++]);
	default:
		return false;
	}
}

bool mount_state_read(FILE *from, struct inflight *j, struct handle_table *l)
{
	struct reading r = {.inflight = j, .handles = l};
	char head[HEAD_LEN];

	vs_assert(!j->used && !l->used);
	if (fread(head, 1, HEAD_LEN, from) != HEAD_LEN || memcmp(head, HEAD, HEAD_LEN) != 0)
		return false;
	while (read_record(from, &r)) {
		if (r.kind == END)
			return j->init_len;
		if (!take_record(&r))
			break;
	}
	return false;
}
