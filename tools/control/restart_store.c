#include "tools/control/restart_store.h"

#include "consensus/cluster/identity.h"
#include "engine/base/env_posix.h"
#include "engine/store/store_files.h"
#include "tools/common/mountinfo.h"
#include "tools/config/config.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define START_INODES 8u /* for the files that a member creates or replaces when it starts */
#define PROBE_MS 10000u
#define PROBE_AGAIN_MS 500u

/* By path, as the next start will look for it.  The errno of opening it with that access. */
static int access_error(const char *dir, const char *name, int access)
{
	const bool is_directory = !strcmp(name, ".") || !strcmp(name, "log");
	char path[PATH_MAX];
	struct statx st;

	if (snprintf(path, sizeof path, "%s/%s", dir, name) >= PATH_MAX)
		return ENAMETOOLONG;
	if (faccessat(AT_FDCWD, path, access, AT_EACCESS) ||
	    statx(AT_FDCWD, path, 0, STATX_TYPE, &st))
		return errno;
	/* access(2) accepts these, and open(2) does not. */
	if (((access & W_OK) && (st.stx_attributes & STATX_ATTR_APPEND)) ||
	    S_ISDIR(st.stx_mode) != is_directory)
		return EPERM;
	return 0;
}

static bool is_missing(const char *dir, const char *name)
{
	return access_error(dir, name, R_OK | W_OK) == ENOENT;
}

static bool is_protected(const char *dir, const char *name)
{
	const int error = access_error(dir, name, R_OK | W_OK);

	return error == EACCES || error == EPERM || error == EROFS;
}

static bool is_unusable(const char *dir, const char *name)
{
	const int error = access_error(dir, name, R_OK | W_OK);

	return error == ENOENT || error == EACCES || error == EPERM || error == EROFS;
}

/* A start does without these if they are missing, but not if it cannot read them. */
static bool has_unreadable_file(const char *dir)
{
	static const char *const names[] = {IDENTITY_FILE, "veristore.stamp0", "veristore.stamp1",
					    "veristore.tier-stamp", "veristore.revoked"};

	for (size_t n = 0; n < sizeof names / sizeof *names; n++) {
		const int error = access_error(dir, names[n], R_OK);

		if (error == EACCES || error == EPERM)
			return true;
	}
	return false;
}

/* A file system without a fixed number of them reports none. */
static bool lacks_inodes(const char *dir)
{
	struct statvfs disk;

	return !statvfs(dir, &disk) && disk.f_files && disk.f_favail < START_INODES;
}

static const char *find_damage(const struct admin_commands *c, struct env *env)
{
	struct identity stored;
	enum vs_err err;

	if (store_start_is_damaged(c->store, env))
		return "files of the store are damaged";
	if (!c->config->cluster.node)
		return NULL;
	err = identity_read(env, &stored);
	if (err == VS_ERR_CORRUPT_VALUE || err == VS_ERR_IO_READ ||
	    (!err && stored.node != c->config->cluster.node))
		return "the file " IDENTITY_FILE " in the data directory is damaged";
	return NULL;
}

/* A shortage is reported as such. */
static const char *probe_disk(const struct admin_commands *c)
{
	const char *damage;
	struct env *device;

	if (env_posix_test_write(c->disk) == VS_ERR_IO_WRITE)
		return "the disk of the data directory refuses writes";
	if (env_posix_open(c->data_dir, false, &device))
		return NULL;
	env_posix_bypass_cache(device);
	damage = find_damage(c, device);
	env_posix_close(device);
	/* What the page cache shows too is checked at each request, and so ends with its repair. */
	return damage && !find_damage(c, c->disk) ? damage : NULL;
}

uint32_t restart_probe_step(void *commands, bool timed_out)
{
	struct admin_commands *c = commands;

	/* The start has just used the disk. */
	if (!timed_out)
		return PROBE_MS;
	c->probe_began_ns = store_mono_ns(c->store);
	c->disk_fault = probe_disk(c);
	c->probe_began_ns = 0;
	store_check_log_end(c->store);
	return c->disk_fault ? PROBE_AGAIN_MS : PROBE_MS;
}

static const char *last_probe(const struct admin_commands *c)
{
	const uint64_t began_ns = c->probe_began_ns;

	if (began_ns && store_mono_ns(c->store) - began_ns > PROBE_MS * UINT64_C(1000000))
		return "the disk of the data directory does not respond";
	return c->disk_fault;
}

const char *restart_check_store(const struct admin_commands *c)
{
	const char *damage;
	bool has_unusable;

	/* A store that is opened for inspection may have files that are only in memory. */
	if (!c->store || c->never_writable)
		return NULL;
	has_unusable = store_lacks_file(c->store, c->data_dir, is_unusable);
	if ((c->config->cluster.node && is_missing(c->data_dir, IDENTITY_FILE)) ||
	    (has_unusable && store_lacks_file(c->store, c->data_dir, is_missing)))
		return "files of the store are missing from the data directory";
	if (env_posix_has_synced_deleted(c->disk))
		return "a file of the store was written after it was deleted, so no copy of it is "
		       "whole";
	if (is_protected(c->data_dir, ".") || is_protected(c->data_dir, "log") ||
	    is_protected(c->data_dir, "lock") || has_unusable ||
	    store_any_unused_segment(c->store, c->data_dir, is_protected))
		return "the data directory or a file of the store cannot be written";
	if (c->config->cluster.node && lacks_inodes(c->data_dir))
		return "the disk of the data directory has run out of inodes";
	if (has_unreadable_file(c->data_dir))
		return "a file veristore.* in the data directory cannot be read";
	if (!env_posix_is_at(c->disk, c->given->data_dir))
		return "the data directory was replaced, or a link to it was changed";
	damage = find_damage(c, c->disk);
	return damage ? damage : last_probe(c);
}

/* 0: none, or unknown. */
static uint64_t cluster_of(const char *data_dir)
{
	struct identity id;
	struct env *env;
	enum vs_err err = env_posix_open(data_dir, false, &env);

	if (err)
		return 0;
	err = identity_read(env, &id);
	env_posix_close(env);
	return err ? 0 : id.cluster;
}

bool restart_is_on_member(const char *path, const char *data_dir)
{
	struct mountinfo holder;
	char real[PATH_MAX];
	uint64_t cluster;

	if (!realpath(path, real) || mountinfo_find(real, &holder) ||
	    strcmp(holder.type, "fuse.veristore") != 0)
		return false;
	cluster = cluster_of(holder.source);
	return cluster && cluster == cluster_of(data_dir);
}
