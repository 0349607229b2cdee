#include "tests/lib/objstore_mem.h"

#include "engine/tier/bucket/bucket_reply.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define PAGE 3u

static enum objstore_fault begin(struct objstore_mem *m, const char *name, char *why)
{
	objstore_hook_fn *hook = m->hook;

	if (hook)
		hook(m->hook_arg, name);
	while (m->fault == OBJSTORE_SLOW)
		usleep(1000);
	snprintf(why, OBJSTORE_WHY_MAX, "injected fault");
	return m->fault;
}

static bool refuses(const char *part, const char *name)
{
	return part && strstr(name, part);
}

/* An unused object has the empty name. */
static struct objstore_mem_object *find(struct objstore_mem *m, const char *name)
{
	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++)
		if (!strcmp(m->object[i].name, name))
			return &m->object[i];
	return NULL;
}

uint64_t objstore_mem_bytes(struct objstore_mem *m)
{
	uint64_t bytes = 0;

	mutex_lock(&m->mutex);
	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++)
		bytes += m->object[i].data ? m->object[i].len : 0;
	mutex_unlock(&m->mutex);
	return bytes;
}

static enum vs_err mem_put(struct objstore *base, const char *name, struct bytes data,
			   bool *confirmed, char *why)
{
	struct objstore_mem *m = (struct objstore_mem *)base;
	enum objstore_fault fault = begin(m, name, why);
	struct objstore_mem_object *o;

	if (fault == OBJSTORE_ABSENT)
		return VS_ERR_TIER_DOWN;
	if (refuses(m->unwritable, name) || (m->write_once && objstore_mem_count(m, name)))
		return VS_ERR_TIER_REFUSED;
	if (m->quota && objstore_mem_bytes(m) + data.len > m->quota) {
		snprintf(why, OBJSTORE_WHY_MAX, BUCKET_FULL);
		return VS_ERR_TIER_REFUSED;
	}
	m->uploads++;
	*confirmed = fault != OBJSTORE_WRONG;
	mutex_lock(&m->mutex);
	o = find(m, name);
	vs_assert(!o || !bytes_cmp(bytes_of(o->data, o->len), data));
	if (!o && fault != OBJSTORE_FORGETFUL) {
		o = find(m, "");
		vs_assert(o);
		o->data = malloc(data.len);
		vs_assert(o->data);
		memcpy(o->data, data.p, data.len);
		o->len = data.len;
		snprintf(o->name, sizeof o->name, "%s", name);
	}
	mutex_unlock(&m->mutex);
	return fault == OBJSTORE_NO_REPLY && strstr(name, "/packs/") ? VS_ERR_TIER_DOWN : VS_OK;
}

static enum vs_err mem_get(struct objstore *base, const char *name, uint32_t off, void *buf,
			   uint32_t len, char *why)
{
	struct objstore_mem *m = (struct objstore_mem *)base;
	enum objstore_fault fault = begin(m, name, why);
	const struct objstore_mem_object *o;
	enum vs_err err = VS_ERR_NOENT;

	if (fault == OBJSTORE_ABSENT || fault == OBJSTORE_REFUSING)
		return fault == OBJSTORE_ABSENT ? VS_ERR_TIER_DOWN : VS_ERR_TIER_REFUSED;
	if (refuses(m->unreadable, name))
		return VS_ERR_TIER_REFUSED;
	if (refuses(m->failing, name) && len > m->failing_above)
		return VS_ERR_TIER_DOWN;
	mutex_lock(&m->mutex);
	o = find(m, name);
	if (o && (size_t)off + len <= o->len) {
		memcpy(buf, o->data + off, len);
		*(uint8_t *)buf ^= fault == OBJSTORE_WRONG;
		err = VS_OK;
	}
	mutex_unlock(&m->mutex);
	return err;
}

static enum vs_err mem_remove(struct objstore *base, const char *name, char *why)
{
	struct objstore_mem *m = (struct objstore_mem *)base;
	enum objstore_fault fault = begin(m, name, why);

	if (refuses(m->undeletable, name))
		return VS_ERR_TIER_REFUSED;
	if (fault != OBJSTORE_ABSENT)
		objstore_mem_lose(m, name);
	return fault == OBJSTORE_ABSENT || fault == OBJSTORE_NO_REPLY ? VS_ERR_TIER_DOWN : VS_OK;
}

static enum vs_err mem_list(struct objstore *base, struct objstore_listing *l, char *why)
{
	struct objstore_mem *m = (struct objstore_mem *)base;

	if (begin(m, "", why) == OBJSTORE_ABSENT)
		return VS_ERR_TIER_DOWN;
	if (refuses(m->unlistable, l->prefix) || refuses(m->unlistable, l->token))
		return VS_ERR_TIER_REFUSED;
	for (uint32_t n = 0; n < PAGE; n++) {
		const char *next = "";
		size_t len = 0;

		mutex_lock(&m->mutex);
		for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++) {
			const char *name = m->object[i].name;

			if (strstr(name, l->prefix) == name && strcmp(name, l->token) > 0 &&
			    (!*next || strcmp(name, next) < 0)) {
				next = name;
				len = m->object[i].len;
			}
		}
		memcpy(l->token, next, strlen(next) + 1);
		mutex_unlock(&m->mutex);
		if (!*l->token)
			break;
		if (l->each && !refuses(m->unlisted, l->token))
			l->each(l->arg, l->token, len);
	}
	return VS_OK;
}

static void mem_close(struct objstore *base)
{
	(void)base; /* it outlives its clients */
}

void objstore_mem_init(struct objstore_mem *m)
{
	*m = (struct objstore_mem){
		.base = {mem_put, mem_get, mem_remove, mem_list, mem_close, false, 0, 0}};
	mutex_init(&m->mutex);
}

void objstore_mem_fini(struct objstore_mem *m)
{
	objstore_mem_lose(m, "/");
	mutex_fini(&m->mutex);
}

enum vs_err objstore_mem_open(void *arg, const struct objstore_address *address,
			      uint32_t timeout_ms, const atomic_bool *stop, struct objstore **out)
{
	(void)address;
	(void)timeout_ms;
	(void)stop;
	*out = arg;
	return VS_OK;
}

uint32_t objstore_mem_count(struct objstore_mem *m, const char *part)
{
	uint32_t count = 0;

	mutex_lock(&m->mutex);
	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++)
		count += strstr(m->object[i].name, part) != NULL;
	mutex_unlock(&m->mutex);
	return count;
}

void objstore_mem_lose(struct objstore_mem *m, const char *part)
{
	mutex_lock(&m->mutex);
	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++) {
		if (strstr(m->object[i].name, part)) {
			free(m->object[i].data);
			m->object[i] = (struct objstore_mem_object){.data = NULL};
		}
	}
	mutex_unlock(&m->mutex);
}
