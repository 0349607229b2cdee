#include "fs/coherence/open_files.h"

#include "engine/base/array.h"
#include "fs/record/record.h"

#define ANSWERED 0x80u      /* beside one bit for each part */
#define CALLBACKS_MAX 4096u /* to one mount */
#define ID_BITS 56u

uint8_t open_files_answer(struct fs *fs, const struct callback *q)
{
	const uint64_t first = q->owner >> 8;
	const uint8_t part_bits = (uint8_t)q->owner;
	uint8_t answer = ANSWERED;

	if (q->id || part_bits > ID_BITS)
		return 0;
	for (struct inode *i = NULL; (i = inode_next(&fs->table, i));)
		if (i->opens && i->id >= first && (i->id - first) >> part_bits < 4)
			answer |= (uint8_t)(1u << ((i->id - first) >> part_bits));
	return answer;
}

struct search {
	struct fs *fs;
	struct open_files *found;
	uint64_t volume, session;
	uint32_t callbacks;
};

static enum vs_err add(struct open_files *o, uint64_t id)
{
	if (!array_reserve(o->ids, o->cap, o->count + 1))
		return VS_ERR_NOMEM;
	o->ids[o->count++] = id;
	return VS_OK;
}

static enum vs_err ask_about(struct search *s, uint64_t first, uint8_t part_bits)
{
	const struct callback q = {.kind = CALLBACK_OPEN, .owner = first << 8 | part_bits};
	enum vs_err err = VS_OK;
	uint8_t answer;

	if (++s->callbacks > CALLBACKS_MAX || !callback_send(s->fs, s->session, &q, &answer) ||
	    !(answer & ANSWERED))
		return VS_ERR_BUSY;
	for (uint32_t part = 0; part < 4 && !err; part++, first += UINT64_C(1) << part_bits)
		if (answer >> part & 1 && first <= s->found->highest)
			err = part_bits ? ask_about(s, first, part_bits - 2) : add(s->found, first);
	return err;
}

static enum vs_err ask_mount(void *arg, const struct replica_mount *m)
{
	struct search *s = arg;
	uint8_t part_bits = 0;

	if (m->volume && m->volume != s->volume)
		return VS_OK;
	while ((s->found->highest - s->found->lowest) >> part_bits >= 4)
		part_bits += 2;
	s->session = m->session;
	s->callbacks = 0;
	return m->is_absent ? VS_ERR_BUSY : ask_about(s, s->found->lowest, part_bits);
}

bool open_files_find(struct fs *fs, uint64_t volume, struct open_files *out)
{
	bool has_all = !(out->highest >> ID_BITS);

	for (struct inode *i = NULL; (i = inode_next(&fs->table, i));)
		has_all &= !i->opens || !add(out, i->id);
	return has_all && !replica_barrier(fs->replica) &&
	       !replica_each_mount(fs->replica, ask_mount,
				   &(struct search){.fs = fs, .found = out, .volume = volume});
}
