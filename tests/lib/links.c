#include "tests/lib/links.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define ADDR_PORT 7000u
#define OWN_PORT 8000u
#define FROM_OFF 16u /* of the sender's number in a hello (consensus/net/frame.h) */
#define PIECE 32768u
#define LOOK_MS 10 /* how often a cut link is looked at */
#define SLOW_MS 20

struct links {
	uint32_t count, ip;
	pid_t pid;
	int listener[LINKS_NODES + 1];
	_Atomic int state[LINKS_NODES + 1][LINKS_NODES + 1];
};

/* One connection, in the process of the links. */
struct wire {
	struct links *l;
	uint32_t to;
	int fd;
};

static void sleep_ms(int ms)
{
	(void)poll(NULL, 0, ms);
}

static struct sockaddr_in address(const struct links *l, uint32_t port)
{
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};

	a.sin_addr.s_addr = htonl(l->ip);
	return a;
}

/* --- passing on --- */

static bool write_all(int fd, const char *buf, size_t len)
{
	while (len) {
		ssize_t n = send(fd, buf, len, MSG_NOSIGNAL);

		if (n <= 0)
			return false;
		buf += n;
		len -= (size_t)n;
	}
	return true;
}

static bool pass(int from, int to)
{
	char buf[PIECE];
	ssize_t n = recv(from, buf, sizeof buf, 0);

	return n > 0 && write_all(to, buf, (size_t)n);
}

static void carry(const struct wire *w, const _Atomic int *state, int there)
{
	struct pollfd p[2] = {{w->fd, POLLIN, 0}, {there, POLLIN, 0}};

	for (;;) {
		if (atomic_load(state) == LINK_CUT) {
			sleep_ms(LOOK_MS);
			continue;
		}
		if (poll(p, 2, LOOK_MS) <= 0)
			continue;
		if (atomic_load(state) == LINK_SLOW)
			sleep_ms(SLOW_MS);
		if ((p[0].revents && !pass(w->fd, there)) || (p[1].revents && !pass(there, w->fd)))
			return;
	}
}

static void *wire_main(void *arg)
{
	struct wire *w = arg;
	uint8_t hello[FROM_OFF + 4];
	struct sockaddr_in a = address(w->l, OWN_PORT + w->to);
	int there = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), one = 1;
	uint32_t from = UINT32_MAX;

	setsockopt(w->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
	setsockopt(there, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
	if (recv(w->fd, hello, sizeof hello, MSG_PEEK | MSG_WAITALL) == (ssize_t)sizeof hello)
		from = hello[FROM_OFF];
	if (from <= w->l->count && !connect(there, (struct sockaddr *)&a, sizeof a))
		carry(w, &w->l->state[from][w->to], there);
	close(there);
	close(w->fd);
	free(w);
	return NULL;
}

static void take_one(struct links *l, uint32_t to)
{
	struct wire *w = malloc(sizeof *w);
	pthread_t thread;

	if (!w)
		return;
	*w = (struct wire){l, to, accept(l->listener[to], NULL, NULL)};
	if (w->fd < 0 || pthread_create(&thread, NULL, wire_main, w)) {
		if (w->fd >= 0)
			close(w->fd);
		free(w);
		return;
	}
	pthread_detach(thread);
}

static void __attribute__((noreturn)) serve(struct links *l)
{
	struct pollfd p[LINKS_NODES];

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	for (uint32_t i = 0; i < l->count; i++)
		p[i] = (struct pollfd){l->listener[i + 1], POLLIN, 0};
	for (;;) {
		(void)poll(p, l->count, -1);
		for (uint32_t i = 0; i < l->count; i++)
			if (p[i].revents)
				take_one(l, i + 1);
	}
}

/* --- the owner's side --- */

static bool listen_at(struct links *l, uint32_t id)
{
	struct sockaddr_in a = address(l, ADDR_PORT + id);
	int one = 1;

	l->listener[id] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	setsockopt(l->listener[id], SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
	return !bind(l->listener[id], (struct sockaddr *)&a, sizeof a) &&
	       !listen(l->listener[id], 64);
}

struct links *links_new(uint32_t count)
{
	struct links *l =
		/* cppcheck-suppress invalidFunctionArg ; -1 is no file */
		mmap(NULL, sizeof *l, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	struct timespec now;
	bool good = true;
	pid_t pid;

	if (l == MAP_FAILED)
		return NULL;
	clock_gettime(CLOCK_REALTIME, &now);
	/* an address of 127.0.0.0/8 that nobody else uses */
	l->ip = 127u << 24 | ((uint32_t)now.tv_nsec / 1000 ^ (uint32_t)getpid() << 8) % 0xfffffcu;
	l->ip += 2;
	l->count = count;
	for (uint32_t id = 1; id <= count; id++)
		good = good && listen_at(l, id);
	pid = good ? fork() : -1; /* l is the child's, too */
	if (!pid)
		serve(l);
	l->pid = pid;
	for (uint32_t id = 1; id <= count; id++)
		close(l->listener[id]);
	if (l->pid > 0)
		return l;
	munmap(l, sizeof *l);
	return NULL;
}

void links_free(struct links *l)
{
	if (!l)
		return;
	kill(l->pid, SIGKILL);
	waitpid(l->pid, NULL, 0);
	munmap(l, sizeof *l);
}

static void print(const struct links *l, uint32_t port, char out[LINKS_ADDR])
{
	snprintf(out, LINKS_ADDR, "%u.%u.%u.%u:%u", l->ip >> 24, l->ip >> 16 & 255,
		 l->ip >> 8 & 255, l->ip & 255, port);
}

void links_addr(const struct links *l, uint32_t id, char out[LINKS_ADDR])
{
	print(l, ADDR_PORT + id, out);
}

void links_own(const struct links *l, uint32_t id, char out[LINKS_ADDR])
{
	print(l, OWN_PORT + id, out);
}

void links_set(struct links *l, uint32_t from, uint32_t to, enum link_state state)
{
	atomic_store(&l->state[from][to], state);
}

void links_set_all(struct links *l, enum link_state state)
{
	for (uint32_t from = 0; from <= l->count; from++)
		for (uint32_t to = 1; to <= l->count; to++)
			links_set(l, from, to, state);
}
