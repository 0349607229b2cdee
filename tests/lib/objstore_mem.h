/*
 * objstore_mem: an object store in memory that can be slow, absent, wrong or forgetful.
 * Listings have three names a page.  It asserts that no object is overwritten with other bytes.
 *
 * Thread rule: requests from any thread; the objects may be inspected while none is under way.
 */
#ifndef VS_TESTS_OBJSTORE_MEM_H
#define VS_TESTS_OBJSTORE_MEM_H

#include "engine/base/thread.h"
#include "engine/tier/pack/pack.h"

#define OBJSTORE_MEM_OBJECTS 512u

enum objstore_fault {
	OBJSTORE_WORKS,
	OBJSTORE_ABSENT,    /* every request fails without effect */
	OBJSTORE_SLOW,      /* requests hang until the fault ends */
	OBJSTORE_NO_REPLY,  /* uploads of packs and deletions take effect, but fail */
	OBJSTORE_FORGETFUL, /* uploads are confirmed and dropped */
	OBJSTORE_WRONG,     /* downloads have a flipped bit, and uploads are not confirmed */
	OBJSTORE_REFUSING,  /* downloads are refused */
};

struct objstore_mem_object {
	char name[PACK_NAME_MAX];
	uint8_t *data; /* NULL: unused */
	size_t len;
};

typedef void objstore_hook_fn(void *arg, const char *name);

struct objstore_mem {
	struct objstore base;
	_Atomic enum objstore_fault fault;
	/* Requests for names that contain these are refused; NULL: none are. */
	_Atomic(const char *) unreadable, unwritable, undeletable;
	/* Downloads of more than so many bytes from these fail as in an outage. */
	_Atomic(const char *) failing;
	_Atomic uint32_t failing_above;
	_Atomic(const char *) unlisted; /* listings omit the names that contain this */
	/* A page of a listing is refused if its prefix, or the name before it, contains this. */
	_Atomic(const char *) unlistable;
	atomic_bool write_once; /* uploads to an existing name are refused */
	_Atomic uint64_t quota; /* bytes of all objects; 0: no limit */
	_Atomic uint32_t uploads;
	/* Called before each request, without a lock; may be NULL. */
	_Atomic(objstore_hook_fn *) hook;
	_Atomic(void *) hook_arg;
	struct mutex mutex;
	struct objstore_mem_object object[OBJSTORE_MEM_OBJECTS];
};

void objstore_mem_init(struct objstore_mem *m);
void objstore_mem_fini(struct objstore_mem *m);
/* arg is the struct objstore_mem. */
objstore_open_fn objstore_mem_open;
uint64_t objstore_mem_bytes(struct objstore_mem *m);
/* Count or delete the objects whose names contain part. */
uint32_t objstore_mem_count(struct objstore_mem *m, const char *part);
void objstore_mem_lose(struct objstore_mem *m, const char *part);

#endif
