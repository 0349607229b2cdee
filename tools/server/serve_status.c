#include "tools/server/serve_status.h"

#include "engine/base/assert.h"
#include "tools/common/version.h"
#include "tools/server/maintenance.h"
#include "tools/server/serve_cluster.h"

#include <stdio.h>
#include <unistd.h>

struct figures {
	struct store_stats store;
	struct store_space space;
	struct fs_stats fs;
	enum vs_err space_err;
};

/* attention: somebody has to do something. */
static void put_state(struct writer *w, const char *state, bool attention, const char *reason,
		      const char *advice)
{
	admin_put_text(w, "state", state);
	admin_put_text(w, "reason", reason);
	admin_put_text(w, "advice", advice);
	admin_put_number(w, "attention", attention);
}

static void put_damage(const struct store_stats *s, struct writer *w)
{
	char reason[ADMIN_WHY_MAX];

	snprintf(reason, sizeof reason,
		 "%llu damaged pieces found by reads since the start, %llu by the last scrub%s%s",
		 (unsigned long long)s->corrupt_chunks, (unsigned long long)s->scrub.errors,
		 s->scrub.first_error[0] ? "; the first: " : "", s->scrub.first_error);
	put_state(w, "degraded", true, reason,
		  "check the disk; restore the files that answer EIO from a copy, then scrub");
}

/* The state in one word; the worst that applies. */
static void put_health(const struct admin_commands *c, const struct figures *f,
		       const char *cluster_why, struct writer *w)
{
	const struct store_stats *s = &f->store;
	char reason[ADMIN_WHY_MAX];

	if (s->stopped) {
		snprintf(reason, sizeof reason, "the device failed: %s", vs_err_text(s->stopped));
		put_state(w, "unavailable", true, reason,
			  "check the disk and the kernel log, then mount again");
	} else if (s->corrupt_chunks || s->scrub.errors) {
		put_damage(s, w);
	} else if (f->fs.errors) {
		snprintf(reason, sizeof reason, "%llu commits of file data failed since the start",
			 (unsigned long long)f->fs.errors);
		put_state(w, "degraded", true, reason,
			  "the programs concerned were told; look at the log of the daemon");
	} else if (f->space_err) {
		snprintf(reason, sizeof reason, "free space is not known: %s",
			 vs_err_text(f->space_err));
		put_state(w, "degraded", true, reason, "look at the log of the daemon");
	} else if (*cluster_why) {
		put_state(w, "degraded", true, cluster_why,
			  "start the nodes that are missing, or look at their logs");
	} else if (!f->space.avail_bytes) {
		put_state(w, "read-only", true,
			  "there is no room for writing; reading and deleting go on",
			  "delete files in the mount, or free space under the data directory");
	} else if (c->read_only) {
		put_state(w, "read-only", false, "it was mounted with -o ro",
			  "mount it without ro to write");
	} else {
		admin_put_text(w, "state", "healthy");
		admin_put_number(w, "attention", 0);
	}
}

static void put_indexes(const struct store_stats *s, const char *role, struct writer *w)
{
	char id[32];

	snprintf(id, sizeof id, "%016llx", (unsigned long long)s->cluster_id);
	admin_put_text(w, "cluster_id", id);
	admin_put_text(w, "role", role);
	admin_put_number(w, "term", s->term);
	admin_put_number(w, "last_index", s->last_index);
	/* in a group of one what is durable is committed */
	admin_put_number(w, "committed_index", s->synced_index);
	admin_put_number(w, "applied_index", s->applied_index);
	admin_put_number(w, "checkpoint_index", s->checkpoint_index);
	admin_put_number(w, "checkpoints", s->checkpoints);
	admin_put_number(w, "last_checkpoint_ns", s->last_checkpoint_ns);
}

static void put_space(const struct figures *f, struct writer *w)
{
	const struct store_stats *s = &f->store;

	admin_put_number(w, "log_bytes", s->log.log_bytes);
	admin_put_number(w, "log_segments", s->log.segments);
	admin_put_number(w, "free_segments", s->log.free_segments + s->log.spare_segments);
	admin_put_number(w, "live_bytes", s->live_bytes);
	admin_put_number(w, "garbage_bytes", s->garbage_bytes);
	admin_put_number(w, "garbage_contents", s->garbage_contents);
	admin_put_number(w, "total_bytes", f->space.total_bytes);
	admin_put_number(w, "used_bytes", f->space.used_bytes);
	admin_put_number(w, "free_bytes", f->space.avail_bytes);
	admin_put_number(w, "inodes", s->objects);
	admin_put_number(w, "chunks", s->chunks);
	admin_put_number(w, "keys", s->keys);
	admin_put_number(w, "tree_bytes", s->tree.used_pages * TREE_PAGE);
	admin_put_number(w, "chunk_bytes", s->chunk_bytes);
	admin_put_number(w, "segment_bytes", s->segment_bytes);
}

static void put_work(const struct figures *f, struct writer *w)
{
	const struct store_stats *s = &f->store;
	uint64_t looks = s->tree.hits + s->tree.misses;

	admin_put_number(w, "cache_bytes", s->tree.cached_pages * TREE_PAGE);
	admin_put_number(w, "cache_limit_bytes", s->tree.frames * TREE_PAGE);
	admin_put_number(w, "cache_hits", s->tree.hits);
	admin_put_number(w, "cache_misses", s->tree.misses);
	admin_put_milli(w, "cache_hit_percent", looks ? s->tree.hits * 100000 / looks : 0);
	admin_put_number(w, "dirty_bytes", f->fs.dirty_bytes);
	admin_put_number(w, "dirty_limit_bytes", f->fs.dirty_limit_bytes);
	admin_put_number(w, "open_files", f->fs.open_files);
	admin_put_number(w, "commits", f->fs.commits);
	admin_put_number(w, "commit_errors", f->fs.errors);
	admin_put_number(w, "fsyncs", s->log.syncs);
	admin_put_number(w, "fsync_p50_us", s->log.sync_us_p50);
	admin_put_number(w, "fsync_p99_us", s->log.sync_us_p99);
	admin_put_number(w, "fsync_max_us", s->log.sync_ns_max / 1000);
	admin_put_milli(w, "fsync_batch_mean",
			s->log.syncs ? s->log.batch_records_total * 1000 / s->log.syncs : 0);
	admin_put_number(w, "written_bytes", s->log.bytes_written);
	admin_put_number(w, "mended_chunks", s->mended_chunks);
}

void serve_put_scrub(const struct store_scrub_result *r, struct writer *w)
{
	admin_put_number(w, "scrub_pages", r->pages);
	admin_put_number(w, "scrub_records", r->records);
	admin_put_number(w, "scrub_chunks", r->chunks);
	admin_put_number(w, "scrub_bytes", r->bytes);
	admin_put_number(w, "scrub_errors", r->errors);
	admin_put_number(w, "scrub_mended", r->mended);
	admin_put_number(w, "scrub_finished_s", r->finished_real_ns / 1000000000);
	if (r->first_error[0])
		admin_put_text(w, "scrub_first_error", r->first_error);
}

static void put_growth(const struct admin_commands *c, struct writer *w)
{
	struct keeper_growth g;

	keeper_growth(c->keeper, &g);
	if (!g.known)
		return;
	if (g.bytes_per_h > 0)
		admin_put_number(w, "growth_bytes_per_hour", (uint64_t)g.bytes_per_h);
	if (g.runway_s)
		admin_put_number(w, "runway_s", g.runway_s);
}

static void put_slowest(struct fs *fs, struct writer *w)
{
	struct opstats_slow slow[OPSTATS_SLOW];
	uint64_t now = opstats_now_ns();
	unsigned count = opstats_slowest(fs_ops(fs), now, slow);

	for (unsigned i = 0; i < count; i++) {
		char name[32];

		snprintf(name, sizeof name, "slow%u_operation", i + 1);
		admin_put_text(w, name, opstats_name(slow[i].kind));
		snprintf(name, sizeof name, "slow%u_ns", i + 1);
		admin_put_number(w, name, slow[i].duration_ns);
		snprintf(name, sizeof name, "slow%u_inode", i + 1);
		admin_put_number(w, name, slow[i].inode);
		snprintf(name, sizeof name, "slow%u_ago_s", i + 1);
		admin_put_number(w, name, (now - slow[i].ended_ns) / 1000000000);
	}
}

enum vs_err serve_status(void *arg, struct bytes request, const struct store_progress *progress,
			 struct writer *w, char *why)
{
	static const char *const durability[] = {"close", "strict", "fsync"};
	const struct admin_commands *c = arg;
	struct figures f = {0};
	uint8_t buf[ADMIN_PAYLOAD_MAX / 2];
	struct writer cluster = writer_of(buf, sizeof buf);

	(void)request;
	(void)progress;
	store_stats(c->store, &f.store);
	fs_stats(c->fs, &f.fs);
	f.space_err = store_space(c->store, &f.space);
	put_health(c, &f, serve_put_cluster(c->replica, &cluster, why), w);
	admin_put_text(w, "version", VS_VERSION);
	admin_put_number(w, "pid", (uint64_t)getpid());
	admin_put_number(w, "uptime_s", f.store.uptime_ns / 1000000000);
	admin_put_text(w, "data_dir", c->data_dir);
	admin_put_text(w, "mountpoint", c->mountpoint);
	admin_put_text(w, "durability", durability[fs_durability(c->fs)]);
	put_indexes(&f.store, serve_role(c->replica), w);
	put_space(&f, w);
	put_work(&f, w);
	serve_put_scrub(&f.store.scrub, w);
	put_growth(c, w);
	put_slowest(c->fs, w);
	writer_bytes(w, buf, cluster.len);
	return VS_OK;
}

enum vs_err serve_ops(void *arg, struct bytes request, const struct store_progress *progress,
		      struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	const struct opstats *ops = fs_ops(c->fs);

	(void)request;
	(void)progress;
	(void)why;
	for (unsigned kind = 0; kind < OPSTATS_KINDS; kind++) {
		const struct hist *h = &ops->latency[kind];
		uint8_t buckets[8 * HIST_BUCKETS];
		char name[32];
		size_t len = 0;

		for (unsigned b = 0; b < HIST_BUCKETS; b++) {
			uint64_t n = atomic_load_explicit(&h->bucket[b], memory_order_relaxed);

			put_le64(buckets + (size_t)8 * b, n);
			len = n ? (size_t)8 * (b + 1) : len;
		}
		admin_put_bytes(w, opstats_name((enum opstats_kind)kind), bytes_of(buckets, len));
		snprintf(name, sizeof name, "%s_sum", opstats_name((enum opstats_kind)kind));
		admin_put_number(w, name, atomic_load(&h->sum));
	}
	return VS_OK;
}
