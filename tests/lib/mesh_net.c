/*
 * The network of a mesh: what is sent waits in the queue of who gets it until it is
 * due.  Messages travel in their wire form.
 */
#include "tests/lib/mesh_int.h"

#include "engine/base/assert.h"
#include "tests/lib/alloc_sure.h"

#include <stdlib.h>

#define QUEUE_BYTES (64u << 20) /* as the transport's */

struct parcel {
	struct parcel *next;
	uint64_t due_ns;
	uint32_t from;
	bool request, hang_up; /* or a message */
	uint16_t kind;
	uint64_t token;
	size_t head_len; /* of the message; the rest is payload */
	size_t len;
	uint8_t bytes[];
};

static struct parcel *pack(const void *head, size_t head_len, const struct iovec *v, int n)
{
	size_t len = head_len;
	struct parcel *p;

	for (int i = 0; i < n; i++)
		len += v[i].iov_len;
	p = alloc_sure(sizeof *p + len);
	*p = (struct parcel){.head_len = head_len, .len = head_len};
	if (head_len)
		memcpy(p->bytes, head, head_len);
	for (int i = 0; i < n; i++) {
		if (v[i].iov_len)
			memcpy(p->bytes + p->len, v[i].iov_base, v[i].iov_len);
		p->len += v[i].iov_len;
	}
	return p;
}

static struct parcel *copy(const struct parcel *p)
{
	struct parcel *twin = alloc_sure(sizeof *p + p->len);

	memcpy(twin, p, sizeof *p + p->len);
	return twin;
}

/* How long it takes until the link has sent len more bytes. */
static uint64_t occupy(struct mesh *m, uint32_t from, uint32_t to, size_t len)
{
	const uint32_t rate = m->link[from][to].bytes_per_ms;
	uint64_t *busy_ns = &m->busy_ns[from][to], now;

	if (!rate)
		return 0;
	now = mesh_now_ns();
	*busy_ns = (*busy_ns > now ? *busy_ns : now) + len * UINT64_C(1000000) / rate;
	return *busy_ns - now;
}

/* What becomes of something on its way: how often it arrives, and how late. */
static uint32_t fate(struct mesh *m, uint32_t from, uint32_t to, size_t len, uint64_t late_ns[2])
{
	const struct mesh_link *l = &m->link[from][to];
	uint32_t times = 1;

	mutex_lock(&m->mutex);
	if (l->cut || (l->mtu && len > l->mtu) || rnd_chance(&m->rnd, l->lost, 1000))
		times = 0;
	else if (rnd_chance(&m->rnd, l->twice, 1000))
		times = 2;
	for (uint32_t i = 0; i < times; i++)
		late_ns[i] = occupy(m, from, to, len) + l->delay_ms * UINT64_C(1000000) +
			     rnd_below(&m->rnd, l->late_ms * UINT64_C(1000000) + 1);
	mutex_unlock(&m->mutex);
	return times;
}

/* Behind those that are due before it. */
static bool put(struct mesh_node *n, struct parcel *p, uint64_t late_ns)
{
	struct parcel **at = &n->first;
	bool ok;

	p->due_ns = late_ns ? mesh_now_ns() + late_ns : 0;
	mutex_lock(&n->mutex);
	ok = (n->up || n->receive) && n->queued_bytes + p->len <= QUEUE_BYTES;
	if (ok) {
		while (*at && (*at)->due_ns <= p->due_ns)
			at = &(*at)->next;
		p->next = *at;
		*at = p;
		n->queued_bytes += p->len;
		cond_broadcast(&n->cond);
	}
	mutex_unlock(&n->mutex);
	if (!ok)
		free(p);
	return ok;
}

static void hang_up(const struct mesh_node *from, struct mesh_node *to)
{
	struct parcel *p = pack(NULL, 0, NULL, 0);

	p->from = from->member;
	p->hang_up = true;
	(void)put(to, p, 0);
}

static void break_off(const struct mesh_node *from, struct mesh_node *to)
{
	mutex_lock(&to->mutex);
	for (struct parcel **at = &to->first, *p; (p = *at);) {
		if (p->from != from->member) {
			at = &p->next;
			continue;
		}
		*at = p->next;
		to->queued_bytes -= p->len;
		free(p);
	}
	mutex_unlock(&to->mutex);
	hang_up(from, to);
}

void mesh_break(struct mesh *m, uint32_t from, uint32_t to)
{
	atomic_store(&m->breaks[from][to], true);
}

static bool post(struct mesh_node *from, uint32_t member, struct parcel *p)
{
	uint32_t to = (member - 1) % MESH_NODES + 1;
	struct mesh_node *n = &from->mesh->node[to];
	uint64_t late_ns[2];
	uint32_t times;

	/* the sender cannot know what is lost on the way */
	if (member != n->member || atomic_load(&from->cut) || atomic_load(&n->cut) ||
	    env_mem_is_off(from->disk)) {
		free(p);
		return false;
	}
	p->from = from->member;
	times = fate(from->mesh, from->id, to, p->len, late_ns);
	if (atomic_load(&from->mesh->breaks[from->id][to])) {
		atomic_store(&from->mesh->breaks[from->id][to], false);
		break_off(from, n);
		break_off(n, from);
		times = 0;
	}
	if (!times) {
		free(p);
		return true;
	}
	if (times == 2)
		(void)put(n, copy(p), late_ns[1]);
	return put(n, p, late_ns[0]);
}

static bool net_message(void *arg, const struct raft_msg *m, const struct iovec *payload, int n)
{
	const struct mesh_node *from = arg;
	const struct mesh_config *c = &from->mesh->config;
	uint8_t head[MESSAGE_LEN_MAX];
	struct parcel *p = pack(head, message_encode(m, head, sizeof head), payload, n);

	vs_assert(p->len == p->head_len + m->data_len);
	if (c->sent && !env_mem_is_off(from->disk))
		c->sent(c->arg, m);
	return post(arg, m->to, p);
}

static bool net_request(void *arg, uint32_t to, uint16_t kind, uint64_t token,
			const struct iovec *body, int n)
{
	struct parcel *p = pack(NULL, 0, body, n);

	p->request = true;
	p->kind = kind;
	p->token = token;
	return post(arg, to, p);
}

static void net_peer(void *arg, uint32_t id, const char *addr)
{
	(void)arg;
	(void)id;
	(void)addr;
}

static bool net_more(void *arg)
{
	struct mesh_node *n = arg;
	bool more;

	mutex_lock(&n->mutex);
	more = n->first && n->first->due_ns <= mesh_now_ns();
	mutex_unlock(&n->mutex);
	return more;
}

struct node_net mesh_net(struct mesh_node *n)
{
	return (struct node_net){net_message, net_request, net_peer, net_more, n};
}

void mesh_hang_up(struct mesh_node *n)
{
	for (uint32_t id = 1; id <= MESH_NODES; id++)
		hang_up(n, &n->mesh->node[id]);
}

static void hand_over(struct mesh_node *n, struct parcel *p)
{
	struct node *node = replica_node(n->replica);
	struct message_store store;
	struct raft_msg m;

	if (p->hang_up) {
		node_contact(node, p->from, false);
		return;
	}
	if (p->request) {
		node_request(node, p->from, p->kind, p->token, bytes_of(p->bytes, p->len));
		return;
	}
	vs_assert(message_decode(bytes_of(p->bytes, p->head_len), &store, &m) == VS_OK);
	node_message(node, &m, bytes_of(p->bytes + p->head_len, p->len - p->head_len));
}

/* The next one when it is due, taken out; NULL after a wait. */
static struct parcel *next(struct mesh_node *n) REQUIRES(n->mutex)
{
	struct parcel *p = n->first;
	uint64_t now = mesh_now_ns();

	if (!p) {
		cond_wait(&n->cond, &n->mutex);
		return NULL;
	}
	if (p->due_ns > now) {
		cond_wait_ms(&n->cond, &n->mutex, (uint32_t)((p->due_ns - now) / 1000000) + 1);
		return NULL;
	}
	n->first = p->next;
	n->queued_bytes -= p->len;
	return p;
}

void *mesh_postman(void *node)
{
	struct mesh_node *n = node;

	mutex_lock(&n->mutex);
	while (!n->stop) {
		struct parcel *p;

		mesh_accept(n);
		p = n->stop ? NULL : next(n);
		if (!p)
			continue;
		mutex_unlock(&n->mutex);
		if (!atomic_load(&n->cut) && !n->receive)
			hand_over(n, p);
		else if (!atomic_load(&n->cut) && p->request)
			n->receive(n->receiver, p->from, p->kind, p->token,
				   bytes_of(p->bytes, p->len));
		free(p);
		mutex_lock(&n->mutex);
	}
	mesh_accept(n);
	while (n->first) {
		struct parcel *p = n->first;

		n->first = p->next;
		free(p);
	}
	n->queued_bytes = 0;
	mutex_unlock(&n->mutex);
	return NULL;
}
