/* The clients of a mesh.  Their disks hold nothing: they are their clocks and power switches. */
#include "tests/lib/mesh_int.h"

#include <stdio.h>

#define CACHE_BYTES (1u << 20)

static void on_event(void *arg, enum client_event what, const char *text)
{
	const struct mesh_node *n = arg;
	const struct mesh_config *c = &n->mesh->config;

	(void)what;
	if (c->news)
		c->news(c->arg, n->id, text);
}

struct client_config mesh_client_config(struct mesh *m, uint32_t id, uint32_t member)
{
	const struct mesh_config *c = &m->config;
	struct mesh_node *n = &m->node[id];
	struct client_config cc = {.seed_count = c->one_address ? 1 : c->count,
				   .dialer = {mesh_dial, n},
				   .env = env_mem_env(n->disk),
				   .cache_bytes = c->client_cache_bytes ? c->client_cache_bytes
									: CACHE_BYTES,
				   .timeout_ms = c->timeout_ms,
				   .event = on_event,
				   .arg = n};

	for (uint32_t i = 0; i < c->count; i++)
		snprintf(cc.seed[i], sizeof cc.seed[i], "%u", (member - 1 + i) % c->count + 1);
	return cc;
}

enum vs_err mesh_client_open(struct mesh_node *n)
{
	const struct mesh_config *c = &n->mesh->config;
	const struct client_config cc = mesh_client_config(n->mesh, n->id, n->first_member + 1);
	char why[CHANNEL_WHY_MAX];
	enum vs_err err = client_open(&cc, &n->client, why);

	if (err)
		return err;
	n->replica = client_replica(n->client);
	if (c->up)
		c->up(c->arg, n->id);
	mutex_lock(&n->mutex);
	n->up = true;
	mutex_unlock(&n->mutex);
	return VS_OK;
}

void mesh_client_close(struct mesh_node *n)
{
	const struct mesh_config *c = &n->mesh->config;

	if (env_mem_is_off(n->disk))
		client_hurry(n->client, 0);
	mutex_lock(&n->mutex);
	n->up = false;
	while (n->users)
		cond_wait(&n->cond, &n->mutex);
	mutex_unlock(&n->mutex);
	if (c->down)
		c->down(c->arg, n->id);
	client_close(n->client);
	n->client = NULL;
	n->replica = NULL;
}

void mesh_prepare_client(struct mesh *m, uint32_t id, uint32_t member, bool read_only)
{
	vs_assert(mesh_is_client(id) && !m->node[id].up);
	m->node[id].first_member = member - 1;
	m->node[id].is_read_only = read_only;
}

void mesh_confine_client(struct mesh *m, uint32_t id, uint64_t volume)
{
	m->node[id].volume = volume;
}

struct client *mesh_client(struct mesh *m, uint32_t id)
{
	return m->node[id].client;
}
