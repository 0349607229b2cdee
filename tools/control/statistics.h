/*
 * statistics: the numbers that the daemon reports.  One row adds a number to
 * `status --json`, /status.json and the Prometheus metrics.
 *
 *   FIELD(key, value)                  status only
 *   METRIC(key, value, metric, help)   status and metrics
 *
 * value is an expression over `const struct statistics *s`.  A metric that ends in _total
 * is a counter, any other a gauge.  Keys that end in _ms, _us or _ns become seconds.
 */
#ifndef VS_TOOLS_STATISTICS_H
#define VS_TOOLS_STATISTICS_H

#include "consensus/lease/lease.h"
#include "consensus/node/node.h"
#include "consensus/replica/replica_host.h"
#include "consensus/service/service.h"
#include "engine/repository/schedule.h"
#include "fs/fs.h"
#include "tools/control/restart_check.h"
#include "tools/s3/server/gateway.h"

/* Filled by collect() in serve_status.c. */
struct statistics {
	struct store_stats store;
	struct store_space space;
	struct fs_stats fs;
	struct tier_status tier;
	struct backup_schedule backups;
	uint64_t snapshots, newest_snapshot_s;
	const char *schedule_failure;            /* NULL: none */
	char restart_obstacle[RESTART_TEXT_MAX]; /* health_facts may point here */
	bool clustered;                          /* the rest is zero on a single node */
	struct node_status cluster;
	struct node_counts counts;
	struct lease_stats lease;
	uint64_t elections;
	struct service_stats service;
	uint32_t clients, revoked_keys;
	uint32_t member_clients[MEMBERS_MAX];       /* for each of cluster.peer */
	char tls_failure[MEMBERS_MAX][TLS_WHY_MAX]; /* for each of cluster.peer */
};

#define STATISTICS(FIELD, METRIC)                                                               \
	METRIC("uptime_s", s->store.uptime_ns / 1000000000, "uptime_seconds",                   \
	       "Time since the store was opened.")                                              \
	METRIC("term", s->store.term, "term", "Current Raft term.")                             \
	METRIC("last_index", s->store.last_index, "last_index", "Last index in the log.")       \
	METRIC("committed_index", s->clustered ? s->cluster.commit : s->store.synced_index,     \
	       "committed_index", "Last index committed.")                                      \
	METRIC("applied_index", s->store.applied_index, "applied_index", "Last index applied.") \
	METRIC("checkpoint_index", s->store.checkpoint_index, "checkpoint_index",               \
	       "Index of the last checkpoint.")                                                 \
	METRIC("checkpoints", s->store.checkpoints, "checkpoints_total", "Checkpoints taken.")  \
	FIELD("last_checkpoint_ns", s->store.last_checkpoint_ns)                                \
	METRIC("log_bytes", s->store.log.log_bytes, "log_size_bytes", "Size of the log.")       \
	FIELD("log_segments", s->store.log.segments)                                            \
	FIELD("free_segments", s->store.log.free_segments + s->store.log.spare_segments)        \
	METRIC("live_bytes", s->store.live_bytes, "live_bytes", "File data in use.")            \
	METRIC("garbage_bytes", s->store.garbage_bytes, "garbage_bytes",                        \
	       "File data not yet freed.")                                                      \
	FIELD("garbage_contents", s->store.garbage_contents)                                    \
	FIELD("total_bytes", s->space.total_bytes)                                              \
	METRIC("used_bytes", s->space.used_bytes, "used_bytes", "Space in use.")                \
	METRIC("free_bytes", s->space.avail_bytes, "free_bytes",                                \
	       "Space that can still be written.")                                              \
	METRIC("inodes", s->store.objects, "inodes", "Files, directories and other objects.")   \
	FIELD("chunks", s->store.chunks)                                                        \
	FIELD("keys", s->store.keys)                                                            \
	FIELD("tree_bytes", (s->store.tree.used_pages * TREE_PAGE))                             \
	FIELD("chunk_bytes", s->store.chunk_bytes)                                              \
	FIELD("segment_bytes", s->store.segment_bytes)                                          \
	METRIC("cache_bytes", (s->store.tree.cached_pages * TREE_PAGE), "cache_bytes",          \
	       "Tree pages in memory.")                                                         \
	FIELD("cache_limit_bytes", (s->store.tree.frames * TREE_PAGE))                          \
	METRIC("cache_hits", s->store.tree.hits, "cache_hits_total",                            \
	       "Tree pages found in memory.")                                                   \
	METRIC("cache_misses", s->store.tree.misses, "cache_misses_total",                      \
	       "Tree pages read from disk.")                                                    \
	METRIC("dirty_bytes", s->fs.dirty_bytes, "dirty_bytes", "File data not yet stored.")    \
	METRIC("dirty_limit_bytes", s->fs.dirty_limit_bytes, "dirty_limit_bytes",               \
	       "Limit of dirty_bytes.")                                                         \
	METRIC("open_files", s->fs.open_files, "open_files", "Files open in the mount.")        \
	METRIC("recovered", s->fs.recovered, "recovered_entries", "Entries in /.recovered.")    \
	METRIC("snapshots", s->snapshots, "snapshots", "Named snapshots.")                      \
	METRIC("newest_snapshot_s", s->newest_snapshot_s, "newest_snapshot_timestamp_seconds",  \
	       "When the newest snapshot was taken, 0 for none.")                               \
	METRIC("snapshot_schedule_failing", s->schedule_failure != NULL,                        \
	       "snapshot_schedule_failing", "1 if a scheduled snapshot is missing.")            \
	METRIC("commits", s->fs.commits, "commits_total", "Commits of file data.")              \
	METRIC("commit_errors", s->fs.errors, "commit_errors_total", "Commits that failed.")    \
	METRIC("fsyncs", s->store.log.syncs, "fsyncs_total", "Syncs of the log.")               \
	METRIC("fsync_p50_us", s->store.log.sync_us_p50, "fsync_p50_seconds",                   \
	       "Median of recent syncs.")                                                       \
	METRIC("fsync_p99_us", s->store.log.sync_us_p99, "fsync_p99_seconds",                   \
	       "99th percentile of recent syncs.")                                              \
	METRIC("fsync_max_us", s->store.log.sync_ns_max / 1000, "fsync_max_seconds",            \
	       "Longest sync since the start.")                                                 \
	METRIC("written_bytes", s->store.log.bytes_written, "written_bytes_total",              \
	       "Bytes written to the log.")                                                     \
	METRIC("mended_chunks", s->store.repaired_chunks, "mended_chunks_total",                \
	       "Damaged chunks repaired from another node.")                                    \
	METRIC("damaged", s->store.known_damage, "damaged_items",                               \
	       "Damaged items that reads or scrubs have found, and that still exist.")

/* Reported only by the nodes of a cluster. */
#define CLUSTER_STATISTICS(FIELD, METRIC)                                                     \
	METRIC("has_leader", s->cluster.leader != 0, "has_leader",                            \
	       "1 if this node knows a leader.")                                              \
	METRIC("is_leader", s->cluster.role == RAFT_LEADER, "is_leader",                      \
	       "1 if this node is the leader.")                                               \
	METRIC("elections", s->elections, "elections_total",                                  \
	       "Completed leader elections seen by this node.")                               \
	METRIC("raft_proposals", s->counts.proposals, "raft_proposals_total",                 \
	       "Raft rounds started by this node.")                                           \
	METRIC("lease_renewals", s->lease.renewals, "lease_renewals_total",                   \
	       "Renewals of the read lease.")                                                 \
	METRIC("lease_announcements", s->lease.announcements, "lease_announcements_total",    \
	       "Changes announced to lease holders.")                                         \
	METRIC("lease_revocations", s->lease.revocations, "lease_revocations_total",          \
	       "Read leases revoked.")                                                        \
	METRIC("read_barriers", s->counts.barriers, "read_barriers_total",                    \
	       "Read barriers requested by this node.")                                       \
	METRIC("clients", s->clients, "clients", "Sessions of clients in the whole cluster.") \
	METRIC("clients_connected", s->service.connected, "clients_connected",                \
	       "Clients connected to this node.")                                             \
	METRIC("served_requests", s->service.requests, "served_requests_total",               \
	       "Requests from clients to this node.")                                         \
	METRIC("served_refused_requests", s->service.refused_requests,                        \
	       "served_refused_requests_total",                                               \
	       "Requests from clients that were malformed or not permitted.")                 \
	METRIC("served_recalls", s->service.recalls, "served_recalls_total",                  \
	       "Changes announced to clients that had cached the object.")                    \
	METRIC("served_unanswered_recalls", s->service.unanswered_recalls,                    \
	       "served_unanswered_recalls_total",                                             \
	       "Recalls for which a writer had to wait out a client's lease.")                \
	METRIC("served_expired_sessions", s->service.expired_sessions,                        \
	       "served_expired_sessions_total",                                               \
	       "Sessions of silent clients that this node ended.")                            \
	METRIC("served_buffer_bytes", s->service.buffer_bytes, "served_buffer_bytes",         \
	       "Memory for messages from and to clients.")                                    \
	METRIC("served_watch_bytes", s->service.watch_bytes, "served_watch_bytes",            \
	       "Memory that records what clients have cached.")                               \
	METRIC("revoked_keys", s->revoked_keys, "revoked_keys",                               \
	       "Keys whose certificates are revoked.")

/* Reported only with an S3 endpoint; s is its struct gateway_stats. */
#define S3_STATISTICS(METRIC)                                                                     \
	METRIC("s3_requests", s->requests, "s3_requests_total", "S3 requests answered.")          \
	METRIC("s3_request_ns", s->request_ns, "s3_request_seconds_total",                        \
	       "Time from the head of S3 requests to the start of their replies.")                \
	METRIC("s3_denied", s->denied, "s3_denied_total", "S3 requests refused with status 403.") \
	METRIC("s3_client_errors", s->client_errors, "s3_client_errors_total",                    \
	       "S3 requests refused with another status 4xx, or with 501.")                       \
	METRIC("s3_server_errors", s->server_errors, "s3_server_errors_total",                    \
	       "S3 requests that failed with status 500, 503 or 507, or were broken off.")        \
	METRIC("s3_received_bytes", s->received_bytes, "s3_received_bytes_total",                 \
	       "Bytes in the bodies of S3 requests.")                                             \
	METRIC("s3_sent_bytes", s->sent_bytes, "s3_sent_bytes_total",                             \
	       "Bytes in the bodies of S3 replies.")                                              \
	METRIC("s3_connections", s->connections, "s3_connections", "Open S3 connections.")        \
	METRIC("s3_refused_connections", s->refused_connections, "s3_refused_connections_total",  \
	       "S3 connections closed because of s3-connections.")                                \
	METRIC("s3_expired_uploads", s->expired_uploads, "s3_expired_uploads_total",              \
	       "Abandoned multipart uploads that this node deleted.")

#endif
