/* Inspecting and damaging the files of a simulated disk. */
#include "tests/lib/env_mem_int.h"

static struct disk_file *file_of(struct env_mem *m, const char *name)
{
	struct disk_name *n = disk_find(&m->disk, name);

	return n ? n->file : NULL;
}

bool env_mem_flip(struct env_mem *m, const char *name, uint64_t off, uint8_t xor)
{
	struct disk_file *f;
	uint8_t b;
	bool ok;

	mutex_lock(&m->lock);
	f = file_of(m, name);
	ok = f && off < f->size;
	if (ok) {
		image_read(&f->live, &b, 1, off);
		b ^= xor;
		image_write(&f->live, &b, 1, off);
		image_read(&f->durable, &b, 1, off);
		b ^= xor;
		image_write(&f->durable, &b, 1, off);
	}
	mutex_unlock(&m->lock);
	return ok;
}

bool env_mem_break_block(struct env_mem *m, const char *name, uint64_t off)
{
	struct disk_file *f;

	mutex_lock(&m->lock);
	f = file_of(m, name);
	if (f)
		f->unreadable_end = (off / ENV_MEM_BLOCK + 1) * ENV_MEM_BLOCK;
	mutex_unlock(&m->lock);
	return f != NULL;
}

bool env_mem_lose_next(struct env_mem *m, const char *name)
{
	struct disk_file *f;

	mutex_lock(&m->lock);
	f = file_of(m, name);
	if (f)
		f->lose = true;
	mutex_unlock(&m->lock);
	return f != NULL;
}

bool env_mem_misdirect_next(struct env_mem *m, const char *name, int64_t delta)
{
	struct disk_file *f;

	mutex_lock(&m->lock);
	f = file_of(m, name);
	if (f) {
		f->misdirect = true;
		f->delta = delta;
	}
	mutex_unlock(&m->lock);
	return f != NULL;
}

size_t env_mem_peek(struct env_mem *m, const char *name, void *buf, size_t len, uint64_t off)
{
	struct disk_file *f;
	size_t n = 0;

	mutex_lock(&m->lock);
	f = file_of(m, name);
	if (f && off < f->size) {
		n = len < f->size - off ? len : (size_t)(f->size - off);
		image_read(&f->live, buf, n, off);
	}
	mutex_unlock(&m->lock);
	return n;
}

bool env_mem_poke(struct env_mem *m, const char *name, const void *buf, size_t len, uint64_t off)
{
	struct disk_file *f;

	mutex_lock(&m->lock);
	f = file_of(m, name);
	if (f) {
		disk_write(f, buf, len, off);
		image_write(&f->durable, buf, len, off);
		if (off + len > f->durable_size)
			f->durable_size = off + len;
	}
	mutex_unlock(&m->lock);
	return f != NULL;
}

void env_mem_each_file(struct env_mem *m, void (*each)(void *arg, const char *name, uint64_t size),
		       void *arg)
{
	mutex_lock(&m->lock);
	for (size_t i = 0; i < m->disk.live.count; i++) {
		const struct disk_name *n = &m->disk.live.v[i];

		if (n->file)
			each(arg, n->name, n->file->size);
	}
	mutex_unlock(&m->lock);
}

bool env_mem_stats(struct env_mem *m, const char *name, struct env_mem_stats *out)
{
	struct disk_file *f;

	mutex_lock(&m->lock);
	f = name ? file_of(m, name) : NULL;
	if (!name || f)
		*out = name ? f->stats : m->stats;
	mutex_unlock(&m->lock);
	return !name || f;
}
