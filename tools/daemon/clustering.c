#include "tools/daemon/clustering.h"

#include "consensus/cluster/cluster_refusal.h"
#include "consensus/replica/replica_host.h"
#include "engine/base/assert.h"
#include "engine/base/lack.h"
#include "engine/base/thread.h"
#include "tools/common/logfile.h"
#include "tools/common/version.h"
#include "tools/common/words.h"
#include "tools/daemon/admin_door.h"
#include "tools/daemon/early_admin.h"
#include "tools/daemon/member_file.h"

#include <stdatomic.h>
#include <stdio.h>

/* The last refusal; start-up reads it when it failed, then there is one thread. */
static struct mutex lock = {PTHREAD_MUTEX_INITIALIZER};
static char refusal[CONFIG_WHY_MAX], heard[CONFIG_WHY_MAX / 2];

static atomic_bool joins, has_told_of_space;

/* Whoever starts the daemon is waiting, and the log may be on the full disk. */
static void tell_joiner_of_space(const char *text)
{
	lack_note(LACK_SPACE);
	if (!atomic_exchange(&has_told_of_space, true))
		words_line(stderr, "veristore: %s; the join waits for free space", text);
}

static void news(void *arg, enum node_news what, const char *text)
{
	static const enum logfile_id ids[] = {
		[NODE_NEWS_LEADER] = LOG_ID_CLUSTER_LEADER,
		[NODE_NEWS_ALONE] = LOG_ID_CLUSTER_ALONE,
		[NODE_NEWS_TIMEOUT] = LOG_ID_CLUSTER_TIMEOUT,
		[NODE_NEWS_REFUSED] = LOG_ID_CLUSTER_REFUSED,
		[NODE_NEWS_DISK] = LOG_ID_CLUSTER_DISK,
		[NODE_NEWS_MEMBERS] = LOG_ID_CLUSTER_MEMBERS,
		[NODE_NEWS_TRANSFER] = LOG_ID_CLUSTER_COPY,
		[NODE_NEWS_NO_SPACE] = LOG_ID_CLUSTER_COPY,
		[NODE_NEWS_DIVERGED] = LOG_ID_CLUSTER_DIVERGED,
		[NODE_NEWS_PEER] = LOG_ID_CLUSTER_PEER,
		[NODE_NEWS_RELOADED] = LOG_ID_CLUSTER_PEER,
		[NODE_NEWS_CERTIFICATE] = LOG_ID_CLUSTER_CERTIFICATE,
		[NODE_NEWS_SESSION_LOST] = LOG_ID_CLUSTER_SESSION_LOST,
	};

	(void)arg;
	vs_assert(what < sizeof ids / sizeof *ids);
	/* The connections that a reload closes can use up the rate of its id. */
	if (what == NODE_NEWS_RELOADED)
		logfile_reset_rate(ids[what]);
	logfile(ids[what], "%s", text);
	if (what == NODE_NEWS_NO_SPACE && atomic_load(&joins))
		tell_joiner_of_space(text);
	mutex_lock(&lock);
	/* what another node said of this one explains the most */
	if (what == NODE_NEWS_PEER || what == NODE_NEWS_CERTIFICATE)
		snprintf(heard, sizeof heard, "%s", text);
	if (what == NODE_NEWS_REFUSED)
		snprintf(refusal, sizeof refusal, "%s%s%s", text,
			 *heard ? "; last peer message: " : "", heard);
	mutex_unlock(&lock);
}

void clustering_config(const struct config *c, struct cluster_config *out)
{
	const struct config_cluster *cc = &c->cluster;

	vs_assert(cc->node);
	*out = (struct cluster_config){.id = cc->node,
				       .members = cc->members,
				       .join = *cc->join ? cc->join : NULL,
				       .contacts = cc->contacts,
				       .standby = cc->standby,
				       .serves_files = !c->no_mount || *c->s3.address,
				       .must_exist = cc->must_exist,
				       .needs_all_founders = cc->members_from_identity,
				       .marker = member_file_marker(cc),
				       .cert = *cc->cert ? cc->cert : NULL,
				       .key = *cc->key ? cc->key : NULL,
				       .ca = *cc->ca ? cc->ca : NULL,
				       .insecure = cc->insecure,
				       .feature_level = cc->feature_level,
				       .recovered_s = c->recovered_s,
				       .upload_expiry_s =
					       *c->s3.address ? c->s3.upload_expiry_s : 0,
				       .timeout_ms = cc->timeout_s * 1000,
				       .buffer_bytes = 2 * c->dirty_bytes,
				       .version = VS_VERSION,
				       .news = news,
				       .admin = admin_door_enter};
	memcpy(out->addr, cc->addr, sizeof out->addr);
}

enum vs_err clustering_join(struct replica *r, const char *data_dir)
{
	enum vs_err err;

	early_admin_start(data_dir);
	atomic_store(&joins, true);
	err = replica_catch_up(r);
	atomic_store(&joins, false);
	return err;
}

bool clustering_heal(const struct config *c, struct env *env, enum vs_err damage, bool wait,
		     const struct vs_cancel *cancel, char *why)
{
	struct cluster_config cc;
	const char *reason;
	enum vs_err err;

	clustering_config(c, &cc);
	if (wait)
		cc.timeout_ms = UINT32_MAX;
	logfile(LOG_ID_DAMAGE, "%s; asking the other nodes to verify their copies",
		vs_err_text(damage));
	err = cluster_heal(&cc, env, cancel);
	if (!err) {
		logfile(LOG_ID_CLUSTER_COPY, "rebuilding the store from the other nodes");
		return true;
	}
	if (err == VS_ERR_NO_QUORUM)
		reason = "no healthy majority has verified its data, the bucket's included; "
			 "start the other nodes, run veristore-admin scrub there and follow "
			 "their health, then start this one; if a "
			 "majority cannot start, stop an intact node and run veristore-admin "
			 "force-new-cluster on it";
	else if (err == VS_ERR_NOTSUP)
		reason = "the other known members are not a majority";
	else
		reason = *refusal ? refusal : vs_err_text(err);
	snprintf(why, CONFIG_WHY_MAX,
		 "%s, and the store cannot be rebuilt: %.300s; "
		 "if this is the last copy, use veristore-admin repair",
		 vs_err_text(damage), reason);
	return false;
}

const char *clustering_why(void)
{
	return refusal;
}

bool clustering_is_foreign(void)
{
	bool is_foreign;

	mutex_lock(&lock);
	is_foreign = bytes_starts(bytes_text(refusal), bytes_text(CLUSTER_FOREIGN));
	mutex_unlock(&lock);
	return is_foreign;
}
