#include "tools/common/presence.h"

#include "consensus/wire/protocol.h"
#include "engine/base/checksum.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define RANDOM_MASK ((UINT64_C(1) << 40) - 1)
#define ID_MAX 40u

/* Returns the length; 0: it is missing or unreadable. */
static size_t read_id(const char *path, char id[ID_MAX])
{
	FILE *f = fopen(path, "re");
	const size_t len = f ? fread(id, 1, ID_MAX, f) : 0;

	if (f)
		fclose(f);
	return len;
}

/*
 * A copy of the disk has the same machine id, but neither the firmware's UUID, which only root
 * can read and some machines lack, nor the boot id.  Between containers on one host, the address
 * and the label decide.
 */
static uint64_t hash_machine(void)
{
	char ids[2 * ID_MAX] = "";

	(void)read_id("/etc/machine-id", ids);
	if (!read_id("/sys/class/dmi/id/product_uuid", ids + ID_MAX))
		(void)read_id("/proc/sys/kernel/random/boot_id", ids + ID_MAX);
	return checksum_xxh3(ids, sizeof ids);
}

/* -1: the name is taken, or there was an error. */
static int bind_name(const char *kind, uint64_t session)
{
	struct sockaddr_un name = {.sun_family = AF_UNIX};
	const int len = snprintf(name.sun_path + 1, sizeof name.sun_path - 1,
				 "veristore-%s/%016" PRIx64, kind, session);
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0 || !bind(fd, (const struct sockaddr *)&name,
			    (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len)))
		return fd;
	close(fd);
	return -1;
}

void presence_begin(struct presence *p, struct env *env, uint64_t session)
{
	if (!session) {
		env->ops->random(env, &session, sizeof session);
		session = WIRE_SESSION_BIT | (hash_machine() & ~RANDOM_MASK) |
			  (session & RANDOM_MASK);
	}
	p->fd = bind_name("session", session);
	p->session = p->fd < 0 ? 0 : session;
}

void presence_end(struct presence *p)
{
	if (p->session)
		close(p->fd);
	p->session = 0;
}

int presence_supervise(uint64_t session)
{
	return bind_name("supervisor", session);
}

static bool is_free(const char *kind, uint64_t session)
{
	const int fd = bind_name(kind, session);

	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

bool presence_is_dead(void *presence, uint64_t session)
{
	const struct presence *p = presence;

	return !((p->session ^ session) & ~RANDOM_MASK) && is_free("supervisor", session) &&
	       is_free("session", session);
}
