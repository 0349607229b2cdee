#include "tools/control/serve_takeover.h"

#include "consensus/cluster/cluster_revocation.h"
#include "consensus/cluster/cluster_witness.h"
#include "tools/control/restart_check.h"
#include "tools/control/serve_tier.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static enum vs_err require_standby(const struct admin_commands *c, char *why)
{
	struct cluster *cluster = replica_cluster(c->replica);

	if (cluster && cluster_is_standby(cluster))
		return VS_OK;
	snprintf(why, ADMIN_WHY_MAX, "this node is no standby; run the command on one");
	return VS_ERR_PERM;
}

/* Why the node would not start and serve as a cluster of its own; or NULL. */
static const char *find_obstacle(const struct admin_commands *c, const struct node_peer *self,
				 char *buf)
{
	struct cluster *cluster = replica_cluster(c->replica);
	struct tier_status tier = {0};
	struct tls_status tls;

	cluster_tls_status(cluster, &tls);
	if (!self || !self->standby_lag.is_dated || !node_is_whole(replica_node(c->replica)))
		return "it has no complete copy yet";
	if (tls.expires_at && tls.expires_at <= (int64_t)(store_now_ns(c->store) / 1000000000))
		return "its certificate has expired";
	if (cluster_member_is_revoked(cluster, self->id))
		return "its key is revoked";
	if (replica_tier(c->replica))
		tier_status(replica_tier(c->replica), &tier);
	return restart_obstacle(c, &tier.state, buf);
}

enum vs_err serve_drill(void *arg, struct bytes request, const struct vs_progress *progress,
			struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct store_scrub_result scrub = {0};
	char buf[RESTART_TEXT_MAX];
	const struct node_peer *self;
	const char *obstacle;
	struct node_status st;
	enum vs_err err = require_standby(c, why);

	(void)request;
	if (!err)
		err = store_scrub(c->store, progress, &scrub);
	if (!err)
		err = serve_tier_scrub(c, progress, &scrub, w, why);
	if (err)
		return err;
	node_status(replica_node(c->replica), &st);
	self = node_status_find(&st, st.id);
	obstacle = scrub.errors ? scrub.first_error : find_obstacle(c, self, buf);
	if (obstacle) {
		snprintf(why, ADMIN_WHY_MAX, "standby %u could not take over: %.400s", st.id,
			 obstacle);
		return VS_ERR_BEHIND;
	}
	admin_put_number(w, "node", st.id);
	admin_put_text(w, "address", self->addr);
	admin_put_number(w, "lag_ms", self->standby_lag.ms);
	admin_put_number(w, "lag_bytes", self->standby_lag.bytes);
	admin_put_number(w, "has_fuse", !access("/dev/fuse", R_OK | W_OK));
	return VS_OK;
}

enum vs_err serve_standby_stop(void *arg, struct bytes request, const struct vs_progress *progress,
			       struct writer *w, char *why)
{
	const enum vs_err err = require_standby(arg, why);

	(void)request;
	(void)progress;
	(void)w;
	if (!err)
		kill(getpid(), SIGTERM);
	return err;
}

enum vs_err serve_confirm_loss(void *arg, struct bytes request, const struct vs_progress *progress,
			       struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	const enum vs_err err = witness_loss_confirm(store_keyspace(c->store));

	(void)request;
	(void)progress;
	(void)w;
	if (err == VS_ERR_NOENT)
		snprintf(why, ADMIN_WHY_MAX, "no loss of writes is reported");
	return err;
}
