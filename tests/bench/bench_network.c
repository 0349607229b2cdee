#include "tests/bench/bench_network.h"

#include "engine/base/assert.h"
#include "tests/bench/bench_proc.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#define FIRST_ADDRESS 0xc6120001u /* 198.18.0.1, in the range reserved for benchmarks */
#define NETMASK 0xffffff00u
#define MTU 65000 /* close to loopback's, so that the delay is the main difference */
#define QUEUE_PACKETS 1024u
#define PROBE_PORT 7099u
#define PROBES 21u
#define PROBE_TIMEOUT_MS 30000
#define OWN_NETNS "/proc/thread-self/ns/net"
#define NS_PER_S 1000000000u

struct packet {
	uint64_t due_ns;
	size_t len;
	uint32_t host;
	uint8_t data[MTU];
};

/* A ring.  All packets wait equally long, so they are due in order. */
struct queue {
	uint32_t first, count;
	struct packet packets[QUEUE_PACKETS];
};

static void receive_packet(struct queue *q, int tun, uint64_t hold_ns)
{
	struct packet *p = &q->packets[(q->first + q->count) % QUEUE_PACKETS];
	ssize_t len = read(tun, p->data, sizeof p->data);
	struct iphdr header;

	if (len < (ssize_t)sizeof header)
		return;
	memcpy(&header, p->data, sizeof header);
	p->host = ntohl(header.daddr) - FIRST_ADDRESS;
	p->len = (size_t)len;
	p->due_ns = proc_now_ns() + hold_ns;
	if (header.version == IPVERSION && p->host < NETWORK_HOSTS)
		q->count++;
}

/* Returns the time until the next packet is due; 0 if the queue is empty. */
static uint64_t deliver_due(struct queue *q, const struct network *n)
{
	for (; q->count; q->count--, q->first = (q->first + 1) % QUEUE_PACKETS) {
		const struct packet *p = &q->packets[q->first];
		const uint64_t now = proc_now_ns();

		if (p->due_ns > now)
			return p->due_ns - now;
		/* A failed write is a lost packet, which TCP sends again. */
		(void)!write(n->tun[p->host], p->data, p->len);
	}
	q->first = 0;
	return 0;
}

static _Noreturn void forward(const struct network *n, uint64_t hold_ns, pid_t parent)
{
	struct queue *q = calloc(1, sizeof *q);
	struct pollfd fds[NETWORK_HOSTS];

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (!q || getppid() != parent)
		_exit(1);
	/* Wake up on time even while the daemons keep every processor busy. */
	prctl(PR_SET_TIMERSLACK, 1ul);
	setpriority(PRIO_PROCESS, 0, PRIO_MIN);
	for (unsigned i = 0; i < NETWORK_HOSTS; i++)
		fds[i] = (struct pollfd){.fd = n->tun[i], .events = POLLIN};
	for (;;) {
		const uint64_t ns = deliver_due(q, n);
		const struct timespec wait = {(time_t)(ns / NS_PER_S), (long)(ns % NS_PER_S)};
		const bool full = q->count + NETWORK_HOSTS > QUEUE_PACKETS;

		if (ppoll(fds, full ? 0 : NETWORK_HOSTS, ns ? &wait : NULL, NULL) <= 0)
			continue;
		for (unsigned i = 0; i < NETWORK_HOSTS; i++)
			if (fds[i].revents)
				receive_packet(q, fds[i].fd, hold_ns);
	}
}

static struct sockaddr_in socket_address(uint32_t ip)
{
	return (struct sockaddr_in){.sin_family = AF_INET,
				    .sin_port = htons(PROBE_PORT),
				    .sin_addr = {htonl(ip)}};
}

/* Leaves the calling thread in the new namespace. */
static bool create_host(struct network *n, unsigned i)
{
	const struct sockaddr_in at = socket_address(FIRST_ADDRESS + i);
	const struct sockaddr_in netmask = socket_address(NETMASK);
	struct ifreq device = {.ifr_name = "bench0"};
	struct ifreq address = device, mask = device, mtu = device, up = device;
	struct ifreq loopback = {.ifr_name = "lo", .ifr_flags = IFF_UP};

	if (unshare(CLONE_NEWNET))
		return false;
	inet_ntop(AF_INET, &at.sin_addr, n->ip[i], sizeof n->ip[i]);
	n->netns[i] = open(OWN_NETNS, O_RDONLY | O_CLOEXEC);
	n->tun[i] = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
	n->probe[i] = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	device.ifr_flags = IFF_TUN | IFF_NO_PI;
	memcpy(&address.ifr_addr, &at, sizeof at);
	memcpy(&mask.ifr_netmask, &netmask, sizeof netmask);
	mtu.ifr_mtu = MTU;
	up.ifr_flags = IFF_UP | IFF_NOARP;
	return n->netns[i] >= 0 && n->tun[i] >= 0 && n->probe[i] >= 0 &&
	       !ioctl(n->tun[i], TUNSETIFF, &device) &&
	       !ioctl(n->probe[i], SIOCSIFADDR, &address) &&
	       !ioctl(n->probe[i], SIOCSIFNETMASK, &mask) &&
	       !ioctl(n->probe[i], SIOCSIFMTU, &mtu) && !ioctl(n->probe[i], SIOCSIFFLAGS, &up) &&
	       !ioctl(n->probe[i], SIOCSIFFLAGS, &loopback) &&
	       !bind(n->probe[i], (const struct sockaddr *)&at, sizeof at);
}

/* Returns 0 or an errno value. */
static int create_hosts(struct network *n)
{
	int home = open(OWN_NETNS, O_RDONLY | O_CLOEXEC), error;

	if (home < 0)
		return errno;
	/* Check that we may come back before we leave. */
	error = setns(home, CLONE_NEWNET) ? errno : 0;
	for (unsigned i = 0; !error && i < NETWORK_HOSTS; i++) {
		bool back;

		error = create_host(n, i) ? 0 : errno;
		back = !setns(home, CLONE_NEWNET);
		vs_assert(back);
	}
	close(home);
	return error;
}

bool network_open(struct network *n, uint32_t round_trip_us)
{
	const pid_t parent = getpid();
	int error;

	n->forwarder = -1;
	for (unsigned i = 0; i < NETWORK_HOSTS; i++)
		n->netns[i] = n->tun[i] = n->probe[i] = -1;
	error = create_hosts(n);
	if (!error) {
		n->forwarder = fork();
		if (n->forwarder == 0)
			forward(n, (uint64_t)round_trip_us * 1000 / 2, parent);
		if (n->forwarder > 0)
			return true;
		error = errno;
	}
	network_close(n);
	errno = error;
	return false;
}

void network_close(struct network *n)
{
	if (n->forwarder > 0)
		proc_stop(n->forwarder, 0);
	for (unsigned i = 0; i < NETWORK_HOSTS; i++) {
		const int fds[] = {n->probe[i], n->tun[i], n->netns[i]};

		for (size_t k = 0; k < sizeof fds / sizeof *fds; k++)
			if (fds[k] >= 0)
				close(fds[k]);
	}
}

static bool send_probe(const struct network *n, unsigned from, unsigned to)
{
	const struct sockaddr_in at = socket_address(FIRST_ADDRESS + to);
	struct pollfd p = {.fd = n->probe[to], .events = POLLIN};
	char byte = 0;

	return sendto(n->probe[from], &byte, 1, 0, (const struct sockaddr *)&at, sizeof at) == 1 &&
	       poll(&p, 1, PROBE_TIMEOUT_MS) == 1 && recv(p.fd, &byte, 1, 0) == 1;
}

static int compare_times(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

bool network_round_trip_ms(const struct network *n, double *ms)
{
	const size_t median = PROBES / 2;
	uint64_t ns[PROBES];

	for (unsigned i = 0; i < PROBES; i++) {
		const unsigned a = i % NETWORK_HOSTS, b = (i + 1) % NETWORK_HOSTS;
		const uint64_t start = proc_now_ns();

		if (!send_probe(n, a, b) || !send_probe(n, b, a))
			return false;
		ns[i] = proc_now_ns() - start;
	}
	qsort(ns, PROBES, sizeof *ns, compare_times);
	*ms = (double)ns[median] / 1e6;
	return true;
}
