/*
 * env_posix: the environment on a POSIX system.
 *
 * Once root has taken a lock whose file is another user's, new files belong to that user.
 *
 * Thread rule: see env.h.
 */
#ifndef VS_BASE_ENV_POSIX_H
#define VS_BASE_ENV_POSIX_H

#include "engine/base/env.h"

/*
 * The environment of directory path, created (mode 0700, one level) when
 * create is true and it is missing.  The caller owns *out and closes it after
 * every file it opened.  VS_ERR_NOENT, _NOTDIR, _ACCES, _NOMEM, _IO_DIR.
 */
enum vs_err VS_MUST_USE env_posix_open(const char *path, bool create, struct env **out);
void env_posix_close(struct env *e);
/* From now on, read from the device, if the file system can.  Call it before e is shared. */
void env_posix_bypass_cache(struct env *e);
/* Write and sync a byte of the file that e has locked.  Only VS_ERR_IO_WRITE blames the disk. */
enum vs_err VS_MUST_USE env_posix_test_write(struct env *e);
/* Whether path leads to the directory of e. */
bool env_posix_is_at(struct env *e, const char *path);
/* Whether a sync has succeeded on a file that another program had deleted. */
bool env_posix_has_synced_deleted(struct env *e);

/* The code for errno eno; `site` for what has no code of its own. */
enum vs_err env_posix_error(int eno, enum vs_err site);

#endif
