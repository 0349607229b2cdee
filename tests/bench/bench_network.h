/*
 * bench_network: a private network of four hosts with a fixed delay.
 *
 * Each host is an unnamed network namespace with one TUN device.  A child process
 * forwards IP packets between the devices and holds each for half the round trip,
 * so the kernel needs no netem.  Requires root and /dev/net/tun.  The machine's own
 * network is not changed, and the namespaces end with their last process.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TESTS_BENCH_NETWORK_H
#define VS_TESTS_BENCH_NETWORK_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define NETWORK_HOSTS 4u /* three nodes and a client */

struct network {
	int netns[NETWORK_HOSTS], tun[NETWORK_HOSTS];
	int probe[NETWORK_HOSTS]; /* UDP sockets that measure the delay */
	char ip[NETWORK_HOSTS][16];
	pid_t forwarder;
};

/* False, with errno set: there is nothing to close. */
bool network_open(struct network *n, uint32_t round_trip_us);
void network_close(struct network *n);

/* The median round-trip time between two hosts.  False if a probe was lost. */
bool network_round_trip_ms(const struct network *n, double *ms);

#endif
