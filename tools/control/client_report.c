#include "tools/control/client_report.h"

#include "consensus/net/channel_tcp.h"
#include "engine/base/clock.h"
#include "tools/control/restart_check.h"
#include "tools/health/client_watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

/* Unlike space_is_full this reads no key, which would wait for a member. */
static bool is_full(struct replica *r, const struct fs_stats *fs)
{
	struct replica_space space;

	return !replica_space(r, &space) &&
	       space.avail_bytes < fs->dirty_bytes + 2 * (uint64_t)replica_chunk_bytes(r);
}

/* Only a member knows what the tier adds, so it is asked once its own disk is nearly full. */
static struct replica_capacity capacity_if_low(struct replica *r, const struct client_status *s)
{
	struct replica_capacity capacity;
	struct replica_space space;

	if (!s->connected || !s->has_majority || replica_space(r, &space) ||
	    !health_is_space_low(space.total_bytes, space.avail_bytes) ||
	    replica_capacity(r, 0, &capacity))
		return (struct replica_capacity){0};
	return capacity;
}

void client_report_collect(const struct admin_commands *c, bool with_names,
			   struct client_report *out)
{
	const enum subdir_state root = client_watch_root(c->watch);
	const struct dial_outcome failover = dial_failure_get(&c->failover_dials);
	char text[RESTART_TEXT_MAX];

	client_status(c->client, &out->client);
	fs_local_stats(c->fs, &out->fs);
	channel_tcp_dialer_tls_status(c->dialer, &out->tls);
	out->now_s = (uint64_t)time(NULL);
	out->uptime_s = (clock_mono_ns() - c->started_ns) / 1000000000;
	health_assess_client(
		&(struct health_client_facts){.client = &out->client,
					      .tls = &out->tls,
					      .now_s = out->now_s,
					      .stuck = out->fs.stuck,
					      .lost_lock = out->fs.lost_lock,
					      .has_lost_queue = out->fs.has_lost_queue,
					      .lost_lock_scope = fs_config(c->fs)->lost_lock,
					      .capacity = capacity_if_low(client_replica(c->client),
									  &out->client),
					      .with_names = with_names,
					      .commit_error = out->fs.last_error,
					      .full = is_full(client_replica(c->client), &out->fs),
					      .restart_obstacle = restart_obstacle(c, NULL, text),
					      .missing_service = restart_missing_service(c),
					      .failover = failover,
					      .root = root,
					      .read_only = c->read_only},
		&out->health);
}

static void put_id(struct writer *w, const char *key, uint64_t id)
{
	char text[17];

	snprintf(text, sizeof text, "%016" PRIx64, id);
	admin_put_text(w, key, text);
}

/* In the form of the option cluster=. */
static void put_members(const struct membership *members, struct writer *w)
{
	char text[MEMBERS_MAX * (MEMBER_ADDR_MAX + 16)] = "";
	size_t len = 0;

	for (uint32_t i = 0; i < members->count; i++)
		len += (size_t)snprintf(text + len, sizeof text - len, "%s%u@%s", i ? "+" : "",
					members->m[i].id, members->m[i].addr);
	admin_put_text(w, "members", text);
}

#define PUT_FIELD(key, value) admin_put_number(w, key, value);
#define PUT_METRIC(key, value, metric, help) PUT_FIELD(key, value)

void client_report_put(const struct client_report *s, struct writer *w)
{
	admin_put_text(w, "role", "client");
	put_id(w, "cluster_id", s->client.cluster);
	put_id(w, "session", s->client.session);
	admin_put_text(w, "member_addr", s->client.address);
	put_members(&s->client.members, w);
	if (s->tls.expires_at)
		admin_put_number(w, "certificate_expiry_s", (uint64_t)s->tls.expires_at);
	CLIENT_REPORT(PUT_FIELD, PUT_METRIC)
}
