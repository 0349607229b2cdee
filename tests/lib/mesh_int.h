/* mesh_int: what the files of the mesh share. */
#ifndef VS_TESTS_MESH_INT_H
#define VS_TESTS_MESH_INT_H

#include "engine/base/thread.h"
#include "tests/lib/mesh.h"
#include "tests/lib/rand.h"

#include <stdatomic.h>

#define MESH_BACKLOG 8u

struct parcel;

struct mesh_caller {
	struct channel *channel;
	uint32_t client;
};

struct mesh_node {
	struct mesh *mesh;
	uint32_t id;
	uint32_t member; /* its number in the group: id, and MESH_NODES more with each new disk */
	struct env_mem *disk;
	struct env_mem *saved; /* see mesh_save_disk; NULL: none */
	bool claims_alone;
	enum vs_err damage; /* for which its last life gave up the store */
	uint64_t heal_until_ns;
	struct store *store;
	struct replica *replica;
	struct client *client; /* this and the next two: of a client */
	uint32_t first_member;
	bool is_read_only;
	_Atomic uint64_t volume; /* of a client: see mesh_confine_client */
	atomic_bool cut;
	struct node_net net;
	pthread_t postman, scrubber;

	struct mutex mutex; /* of what follows */
	struct cond cond;
	struct parcel *first; /* by the time they are due */
	uint64_t queued_bytes;
	struct mesh_caller backlog[MESH_BACKLOG];
	uint32_t backlog_count;
	bool up, stop;
	cluster_receive_fn *receive; /* while the node is down and waits for its rebuild */
	void *receiver;
	uint32_t users; /* calls under way */
};

struct mesh {
	struct mesh_config config;
	struct membership members;
	uint32_t heals;
	struct mesh_node node[MESH_MOUNTS + 1];
	struct mutex mutex; /* of what follows */
	struct rnd rnd;
	struct mesh_link link[MESH_MOUNTS + 1][MESH_MOUNTS + 1]; /* from, to */
	uint64_t busy_ns[MESH_MOUNTS + 1][MESH_MOUNTS + 1];      /* until then a link is sending */
	atomic_bool breaks[MESH_MOUNTS + 1][MESH_MOUNTS + 1];
};

static inline uint64_t mesh_now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

/* --- mesh_net.c */

/* The network as node n sees it. */
struct node_net mesh_net(struct mesh_node *n);
/* The process of n ended: the others see their connections to it close. */
void mesh_hang_up(struct mesh_node *n);
/* Hands over what arrives, in a thread of its own, until n->stop. */
void *mesh_postman(void *node);

/* --- mesh_channel.c */

/* For a channel_dialer.  An address is the id of a node. */
enum vs_err mesh_dial(void *client, const char *address, struct channel **out,
		      char why[CHANNEL_WHY_MAX]);
/* Hand the backlog to the node's service.  Releases the mutex meanwhile. */
void mesh_accept(struct mesh_node *n) REQUIRES(n->mutex);

/* --- mesh_client.c */

enum vs_err VS_MUST_USE mesh_client_open(struct mesh_node *n);
void mesh_client_close(struct mesh_node *n);

/* This thread works for node id from now on (0: none); returns for whom it did. */
uint32_t mesh_work_for(uint32_t id);

#endif
