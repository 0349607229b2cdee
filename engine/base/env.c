#include "engine/base/env.h"

#include "engine/base/assert.h"

#include <stdio.h>
#include <string.h>

#define NAME_LEN_MAX 64u

enum vs_err env_read_file(struct env *e, const char *name, void *buf, size_t len, uint64_t off,
			  size_t *got)
{
	struct env_file *f;
	enum vs_err err = e->ops->open(e, name, ENV_READ, &f);

	if (err)
		return err;
	err = e->ops->pread(f, buf, len, off, got);
	e->ops->close(f);
	return err;
}

enum vs_err env_replace_file(struct env *e, const char *name, const struct iovec *iov, int n)
{
	char new_name[NAME_LEN_MAX + sizeof ".new"];
	struct env_file *f;
	enum vs_err err;

	vs_assert(strlen(name) <= NAME_LEN_MAX && !strchr(name, '/'));
	snprintf(new_name, sizeof new_name, "%s.new", name);
	err = e->ops->open(e, new_name, ENV_WRITE | ENV_CREATE, &f);
	if (err)
		return err;
	/* An interrupted call may have left a longer file. */
	err = e->ops->truncate(f, 0);
	if (!err)
		err = e->ops->pwritev(f, iov, n, 0);
	/* Otherwise a power loss could keep the new name and lose the contents. */
	if (!err)
		err = e->ops->sync(f);
	e->ops->close(f);
	if (!err)
		err = e->ops->rename(e, new_name, name);
	return err ? err : e->ops->dir_sync(e, "");
}
