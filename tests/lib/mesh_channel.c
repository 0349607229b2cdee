/*
 * The streams between the clients and the nodes of a mesh.  As with TCP, nothing is lost or
 * reordered: a link that drops messages delays the stream, and one that is cut holds it up.
 */
#include "tests/lib/mesh_int.h"

#include "tests/lib/alloc_sure.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define WINDOW_BYTES (96u << 10)
#define PACKET_BYTES 1500u
#define RESEND_MS 200u
#define POLL_MS 20u
#define GARBLE_RARITY 20000u /* a write is damaged in link.twice of so many cases */

struct segment {
	struct segment *next;
	uint64_t due_ns;
	size_t off, len;
	uint8_t bytes[];
};

struct loop_event {
	struct loop_event *next;
	enum channel_alarm alarm;
	uint32_t tag;
};

struct mesh_loop {
	struct channel_loop loop;
	struct mutex mutex; /* after that of a pair */
	struct cond changed;
	struct loop_event *first;
	bool is_stopped;
};

struct end {
	struct channel channel;
	struct stream_pair *pair;
	struct end *other;
	uint32_t id;
	struct env_mem *disk;  /* of its process */
	struct segment *first; /* on their way here */
	size_t queued;
	bool is_cut;   /* here */
	bool is_reset; /* the other end has gone, and this one hears of it */
	bool alarm_on_input, alarm_now;
	struct mesh_loop *loop; /* that it has joined, or NULL */
	uint32_t tag;
	struct cond changed;
};

struct stream_pair {
	struct mesh *mesh;
	struct mutex mutex;
	uint32_t open_ends;
	struct end end[2];
};

static struct mesh_link link_of(const struct end *from)
{
	struct mesh *m = from->pair->mesh;
	struct mesh_link l;

	mutex_lock(&m->mutex);
	l = m->link[from->id][from->other->id];
	mutex_unlock(&m->mutex);
	l.cut |= m->node[from->id].cut || m->node[from->other->id].cut;
	return l;
}

static uint64_t draw(struct mesh *m, uint64_t below)
{
	uint64_t n;

	mutex_lock(&m->mutex);
	n = rnd_below(&m->rnd, below);
	mutex_unlock(&m->mutex);
	return n;
}

static bool has_input(const struct end *e)
{
	return e->first || e->is_reset || e->is_cut;
}

/* As in epoll, an alarm that is waiting already does not go off twice. */
static void post(const struct end *e, enum channel_alarm alarm)
{
	const uint32_t group = mesh_work_for(0);
	struct loop_event **at = &e->loop->first;

	mutex_lock(&e->loop->mutex);
	while (*at && ((*at)->tag != e->tag || (*at)->alarm != alarm))
		at = &(*at)->next;
	if (!*at) {
		*at = alloc_sure(sizeof **at);
		**at = (struct loop_event){NULL, alarm, e->tag};
		cond_signal(&e->loop->changed);
	}
	mutex_unlock(&e->loop->mutex);
	(void)mesh_work_for(group);
}

static void notify(struct end *e)
{
	cond_broadcast(&e->changed);
	if (e->loop && e->alarm_now) {
		e->alarm_now = false;
		post(e, CHANNEL_ALARM_NOW);
	}
	if (e->loop && e->alarm_on_input && has_input(e)) {
		e->alarm_on_input = false;
		post(e, CHANNEL_ALARM_INPUT);
	}
}

static size_t take(struct end *e, void *buf, size_t cap)
{
	struct segment *s = e->first;
	const size_t n = s->len - s->off < cap ? s->len - s->off : cap;

	memcpy(buf, s->bytes + s->off, n);
	s->off += n;
	if (e->queued == WINDOW_BYTES)
		cond_broadcast(&e->other->changed);
	e->queued -= n;
	if (s->off == s->len) {
		e->first = s->next;
		free(s);
	}
	return n;
}

/* The network belongs to no node, so a paused reader must not keep its mutex from the other end. */
static size_t channel_read(struct channel *c, void *buf, size_t cap)
{
	struct end *e = (struct end *)c;
	const uint32_t group = mesh_work_for(0);
	struct mesh_link l = {0};
	size_t n = 0;

	mutex_lock(&e->pair->mutex);
	while (!e->is_cut && !n) {
		const uint64_t now = mesh_now_ns();

		l = link_of(e->other);
		if (!e->first && !e->is_reset)
			cond_wait(&e->changed, &e->pair->mutex);
		else if (l.cut || (e->first && l.mtu && e->first->len > l.mtu))
			(void)cond_wait_ms(&e->changed, &e->pair->mutex, POLL_MS);
		else if (!e->first)
			break;
		else if (e->first->due_ns > now)
			(void)cond_wait_ms(&e->changed, &e->pair->mutex,
					   (uint32_t)((e->first->due_ns - now) / 1000000) + 1);
		else
			n = take(e, buf, l.bytes_per_ms && cap > PACKET_BYTES ? PACKET_BYTES : cap);
	}
	mutex_unlock(&e->pair->mutex);
	(void)mesh_work_for(group);
	if (l.bytes_per_ms)
		usleep((useconds_t)(1000 * n / l.bytes_per_ms));
	return n;
}

static void append(struct end *from, const void *buf, size_t len)
{
	struct mesh *m = from->pair->mesh;
	const struct mesh_link l = link_of(from);
	struct segment *s = alloc_sure(sizeof *s + len), **at = &from->other->first;
	uint64_t late_ms = l.delay_ms;

	if (l.late_ms)
		late_ms += draw(m, l.late_ms + 1);
	if (l.lost && draw(m, 1000) < l.lost)
		late_ms += RESEND_MS;
	*s = (struct segment){.due_ns = late_ms ? mesh_now_ns() + late_ms * 1000000 : 0,
			      .len = len};
	memcpy(s->bytes, buf, len);
	if (l.twice && draw(m, GARBLE_RARITY) < l.twice)
		s->bytes[draw(m, len)] ^= 4;
	while (*at)
		at = &(*at)->next;
	*at = s;
	from->other->queued += len;
	notify(from->other);
}

static long channel_write(struct channel *c, const void *buf, size_t len)
{
	struct end *e = (struct end *)c;
	struct mesh *m = e->pair->mesh;
	long n;

	mutex_lock(&e->pair->mutex);
	if (len > WINDOW_BYTES - e->other->queued)
		len = WINDOW_BYTES - e->other->queued;
	n = e->is_cut || e->is_reset ? -1 : (long)len;
	if (n > 0 && atomic_exchange(&m->breaks[e->id][e->other->id], false)) {
		len = draw(m, len + 1);
		e->is_reset = e->other->is_reset = true;
		notify(e);
		notify(e->other);
	}
	if (n > 0 && len && !env_mem_is_off(e->disk))
		append(e, buf, len);
	mutex_unlock(&e->pair->mutex);
	return n;
}

static void channel_await_writable(struct channel *c)
{
	struct end *e = (struct end *)c;

	mutex_lock(&e->pair->mutex);
	while (e->other->queued == WINDOW_BYTES && !e->is_cut && !e->is_reset)
		cond_wait(&e->changed, &e->pair->mutex);
	mutex_unlock(&e->pair->mutex);
}

/* A process that has died is heard of in half of the cases: its machine may have died too. */
static void channel_cut(struct channel *c)
{
	struct end *e = (struct end *)c;

	mutex_lock(&e->pair->mutex);
	if (!e->is_cut && (!env_mem_is_off(e->disk) || draw(e->pair->mesh, 2)))
		e->other->is_reset = true;
	e->is_cut = true;
	notify(e);
	notify(e->other);
	mutex_unlock(&e->pair->mutex);
}

static void channel_close(struct channel *c)
{
	struct stream_pair *p = ((struct end *)c)->pair;
	bool is_last;

	channel_cut(c);
	mutex_lock(&p->mutex);
	((struct end *)c)->loop = NULL;
	is_last = !--p->open_ends;
	mutex_unlock(&p->mutex);
	if (!is_last)
		return;
	for (struct end *e = p->end; e < p->end + 2; e++) {
		for (struct segment *s; (s = e->first); free(s))
			e->first = s->next;
		cond_fini(&e->changed);
	}
	mutex_fini(&p->mutex);
	free(p);
}

static void channel_set_alarm(struct channel *c, enum channel_alarm when)
{
	struct end *e = (struct end *)c;
	const uint32_t group = mesh_work_for(0);

	mutex_lock(&e->pair->mutex);
	if (when == CHANNEL_ALARM_NOW)
		e->alarm_now = true;
	else
		e->alarm_on_input = when == CHANNEL_ALARM_INPUT;
	if (e->alarm_now || has_input(e))
		notify(e);
	mutex_unlock(&e->pair->mutex);
	(void)mesh_work_for(group);
}

/* Bytes that are still on their way count, and the read then waits for them. */
static bool channel_await_alarm(struct channel *c, uint32_t timeout_ms)
{
	struct end *e = (struct end *)c;
	const uint32_t group = mesh_work_for(0);
	const uint64_t until_ms = mesh_now_ns() / 1000000 + timeout_ms;
	uint64_t now_ms;
	bool is_due;

	mutex_lock(&e->pair->mutex);
	while (!(is_due = e->alarm_now || (e->alarm_on_input && has_input(e))) &&
	       (now_ms = mesh_now_ns() / 1000000) < until_ms)
		(void)cond_wait_ms(&e->changed, &e->pair->mutex, (uint32_t)(until_ms - now_ms));
	if (e->alarm_now)
		e->alarm_now = false;
	else if (is_due)
		e->alarm_on_input = false;
	mutex_unlock(&e->pair->mutex);
	(void)mesh_work_for(group);
	return is_due;
}

static enum channel_alarm loop_await(struct channel_loop *loop, uint32_t timeout_ms, uint32_t *tag)
{
	struct mesh_loop *l = (struct mesh_loop *)loop;
	const uint32_t group = mesh_work_for(0);
	const uint64_t until_ms = mesh_now_ns() / 1000000 + timeout_ms;
	enum channel_alarm alarm = CHANNEL_ALARM_OFF;
	struct loop_event *event;
	uint64_t now_ms;

	mutex_lock(&l->mutex);
	while (!l->first && !l->is_stopped && (now_ms = mesh_now_ns() / 1000000) < until_ms)
		(void)cond_wait_ms(&l->changed, &l->mutex, (uint32_t)(until_ms - now_ms));
	event = l->first;
	if (event) {
		l->first = event->next;
		alarm = event->alarm;
		*tag = event->tag;
		free(event);
	}
	mutex_unlock(&l->mutex);
	(void)mesh_work_for(group);
	return alarm;
}

static void loop_stop(struct channel_loop *loop)
{
	struct mesh_loop *l = (struct mesh_loop *)loop;

	mutex_lock(&l->mutex);
	l->is_stopped = true;
	cond_broadcast(&l->changed);
	mutex_unlock(&l->mutex);
}

static void loop_close(struct channel_loop *loop)
{
	struct mesh_loop *l = (struct mesh_loop *)loop;

	for (struct loop_event *event; (event = l->first); free(event))
		l->first = event->next;
	cond_fini(&l->changed);
	mutex_fini(&l->mutex);
	free(l);
}

static bool channel_join(struct channel *c, struct channel_loop **loop, uint32_t tag)
{
	static const struct channel_loop_ops ops = {loop_await, loop_stop, loop_close};
	struct end *e = (struct end *)c;

	if (!*loop) {
		struct mesh_loop *l = alloc_sure(sizeof *l);

		*l = (struct mesh_loop){.loop = {&ops}};
		mutex_init(&l->mutex);
		cond_init(&l->changed);
		*loop = &l->loop;
	}
	mutex_lock(&e->pair->mutex);
	e->loop = (struct mesh_loop *)*loop;
	e->tag = tag;
	mutex_unlock(&e->pair->mutex);
	return true;
}

static struct stream_pair *pair_new(struct mesh_node *client, struct mesh_node *node)
{
	static const struct channel_ops ops = {channel_read,           channel_write,
					       channel_await_writable, channel_cut,
					       channel_close,          channel_set_alarm,
					       channel_await_alarm,    channel_join};
	struct stream_pair *p = alloc_sure(sizeof *p);

	*p = (struct stream_pair){.mesh = client->mesh, .open_ends = 2};
	mutex_init(&p->mutex);
	for (uint32_t i = 0; i < 2; i++) {
		const struct mesh_node *n = i ? node : client;

		p->end[i] = (struct end){.channel = {&ops},
					 .pair = p,
					 .other = &p->end[!i],
					 .id = n->id,
					 .disk = n->disk};
		cond_init(&p->end[i].changed);
	}
	return p;
}

/* A handshake needs both directions. */
static bool can_connect(const struct mesh_node *from, const struct mesh_node *to)
{
	struct mesh *m = from->mesh;
	bool is_cut;

	mutex_lock(&m->mutex);
	is_cut = m->link[from->id][to->id].cut || m->link[to->id][from->id].cut;
	mutex_unlock(&m->mutex);
	return !is_cut && !from->cut && !to->cut;
}

enum vs_err mesh_dial(void *client, const char *address, struct channel **out,
		      char why[CHANNEL_WHY_MAX])
{
	struct mesh_node *from = client, *to = &from->mesh->node[strtoul(address, NULL, 10)];
	const bool has_path = can_connect(from, to);
	struct stream_pair *p = NULL;

	mutex_lock(&to->mutex);
	if (to->up && has_path && to->backlog_count < MESH_BACKLOG) {
		p = pair_new(from, to);
		to->backlog[to->backlog_count].channel = &p->end[1].channel;
		to->backlog[to->backlog_count++].client = from->id;
		cond_broadcast(&to->cond);
	}
	mutex_unlock(&to->mutex);
	if (!p) {
		snprintf(why, CHANNEL_WHY_MAX, "it cannot be reached");
		return VS_ERR_IO_OPEN;
	}
	*out = &p->end[0].channel;
	return VS_OK;
}

void mesh_accept(struct mesh_node *n)
{
	while (n->backlog_count) {
		const struct mesh_caller caller = n->backlog[--n->backlog_count];
		struct channel_peer peer = {.read_only = n->mesh->node[caller.client].is_read_only,
					    .volume = n->mesh->node[caller.client].volume};
		const bool serves = !n->stop;

		mutex_unlock(&n->mutex);
		snprintf(peer.name, sizeof peer.name, "client-%u", caller.client);
		snprintf(peer.address, sizeof peer.address, "%u", caller.client);
		if (serves)
			service_accept(cluster_service(replica_cluster(n->replica)), caller.channel,
				       &peer);
		else
			channel_close(caller.channel);
		mutex_lock(&n->mutex);
	}
}
