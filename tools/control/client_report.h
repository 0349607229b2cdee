/*
 * client_report: the health and the statistics of a client's own daemon.
 *
 * Thread rule: thread-safe.  It asks a connected member only when space is short, and
 * about the directory of a /PATH mount.
 */
#ifndef VS_TOOLS_CLIENT_REPORT_H
#define VS_TOOLS_CLIENT_REPORT_H

#include "consensus/client/client.h"
#include "tools/control/admin_commands.h"
#include "tools/health/health.h"

struct client_report {
	struct client_status client;
	struct fs_stats fs;
	struct tls_status tls;
	uint64_t now_s, uptime_s;
	struct health health;
};

/* c->client is not NULL. */
void client_report_collect(const struct admin_commands *c, bool with_names,
			   struct client_report *out);
/* The fields of a status reply, except for the health. */
void client_report_put(const struct client_report *s, struct writer *w);

/* As in statistics.h; value is an expression over `const struct client_report *s`. */
#define CLIENT_REPORT(FIELD, METRIC)                                                             \
	FIELD("uptime_s", s->uptime_s)                                                           \
	FIELD("cache_limit_bytes", s->client.cache_limit_bytes)                                  \
	FIELD("dirty_bytes", s->fs.dirty_bytes)                                                  \
	FIELD("dirty_limit_bytes", s->fs.dirty_limit_bytes)                                      \
	FIELD("commits", s->fs.commits)                                                          \
	FIELD("commit_errors", s->fs.errors)                                                     \
	FIELD("cache_bytes", s->client.cache_bytes)                                              \
	FIELD("may_write", s->client.may_write)                                                  \
	FIELD("lease_ms", s->client.lease_ms)                                                    \
	FIELD("session_ms", s->client.session_ms)                                                \
	METRIC("connected", s->client.connected, "mount_connected",                              \
	       "1 if this client is connected to a member.")                                     \
	METRIC("has_majority", s->client.connected && s->client.has_majority,                    \
	       "mount_has_majority", "1 if this client's member has a majority.")                \
	METRIC("member", s->client.member, "mount_member",                                       \
	       "Id of the member that this client uses, or used last.")                          \
	METRIC("open_files", s->fs.open_files, "mount_open_files", "Files open on this client.") \
	METRIC("requests", s->client.requests, "mount_requests_total",                           \
	       "Requests of this client, without heartbeats and lease renewals.")                \
	METRIC("fetches", s->client.fetches, "mount_fetches_total",                              \
	       "Requests of this client for metadata that it had not cached.")                   \
	METRIC("proposals", s->client.proposals, "mount_proposals_total",                        \
	       "Transactions that this client proposed.")                                        \
	METRIC("barriers", s->client.barriers, "mount_barriers_total",                           \
	       "Read barriers that this client requested.")                                      \
	METRIC("renewals", s->client.renewals, "mount_renewals_total",                           \
	       "Renewals of this client's read lease.")                                          \
	METRIC("recalls", s->client.recalls, "mount_recalls_total",                              \
	       "Recalls that this client received.")                                             \
	METRIC("data_read_bytes", s->client.bytes_read, "mount_read_bytes_total",                \
	       "File data that this client fetched.")                                            \
	METRIC("data_written_bytes", s->client.bytes_written, "mount_written_bytes_total",       \
	       "File data that this client sent.")                                               \
	METRIC("connections", s->client.connections, "mount_connections_total",                  \
	       "Connections of this client to members.")                                         \
	METRIC("sessions_lost", s->client.sessions_lost, "mount_sessions_lost_total",            \
	       "Times that this client lost its session, or some of its locks and files while "  \
	       "absent.")

#endif
