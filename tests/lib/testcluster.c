#include "tests/lib/testcluster.h"

#include <signal.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

enum { WAIT_SECONDS = 120 };

enum { OPTIONS_MAX = 512 };

static const char *options_of(const struct testcluster *c, uint32_t n, char out[OPTIONS_MAX])
{
	char members[128] = "";

	if (c->count > 1)
		snprintf(members, sizeof members, ",node=%u,cluster=1@%s1+2@%s2+3@%s3", n + 1,
			 c->address, c->address, c->address);
	else if (c->clients)
		snprintf(members, sizeof members, ",node=1,cluster=1@%s1", c->address);
	snprintf(out, OPTIONS_MAX, "segment=8M,cache=32M,dirty=32M%s%s%s", members,
		 *c->options ? "," : "", c->options);
	return out;
}

static bool start_all(struct testcluster *c)
{
	uint64_t end = testfs_now_ms() + WAIT_SECONDS * 1000;
	char options[OPTIONS_MAX];
	struct stat st;

	for (uint32_t n = 0; c->clients && n < c->count; n++)
		if (!testfs_start_member(&c->node[n], options_of(c, n, options)))
			return false;
	for (uint32_t n = 0; n < c->count; n++)
		if (!testcluster_start(c, n))
			return false;
	/*
	 * The first election may outlast a short timeout= option.  Until the first stat, the kernel
	 * takes the root directory to be root's, and chmod does not ask.
	 */
	for (uint32_t n = 0; n < c->count; n++)
		while (stat(c->node[n].mnt, &st) || chmod(c->node[n].mnt, 0755)) {
			if (testfs_now_ms() > end)
				return false;
			testfs_sleep_ms(50);
		}
	return true;
}

bool testcluster_init(struct testcluster *c, uint32_t count, const char *options)
{
	static uint32_t clusters; /* killed daemons may still hold the ports of the last one */
	uint32_t pid = (uint32_t)getpid(); /* at most 22 bits: no other test has this address */

	*c = (struct testcluster){.options = options, .clients = testfs_env("VS_CLIENT", 0)};
	snprintf(c->address, sizeof c->address, "127.%u.%u.%u:%u", 128 + (pid >> 16 & 63),
		 pid >> 8 & 255, pid & 255, 710 + clusters++ % 100);
	for (; c->count < count; c->count++)
		if (!testfs_init(&c->node[c->count]))
			return false;
	return start_all(c);
}

void testcluster_fini(struct testcluster *c)
{
	while (c->count) {
		struct testfs *t = &c->node[--c->count];

		(void)umount2(t->data, MNT_DETACH); /* a test may have mounted a small disk there */
		testfs_fini(t);
	}
}

bool testcluster_start(struct testcluster *c, uint32_t n)
{
	char options[OPTIONS_MAX], source[64];

	if (!c->clients)
		return testfs_start(&c->node[n], options_of(c, n, options));
	snprintf(source, sizeof source, "veristore://%s%u", c->address, n + 1);
	return testfs_start_client(&c->node[n], source, options_of(c, n, options));
}

bool testcluster_crash(struct testcluster *c)
{
	for (uint32_t n = 0; n < c->count; n++)
		if (!testfs_signal(&c->node[n], SIGKILL))
			return false;
	for (uint32_t n = 0; n < c->count; n++)
		if (!testfs_wait_gone(&c->node[n], WAIT_SECONDS) ||
		    !testfs_kill_member(&c->node[n]))
			return false;
	return start_all(c);
}
