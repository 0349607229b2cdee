/*
 * serve_tier: the commands of `veristore-admin tier`.  Each answers with the tier's status.
 *
 *   tier_status, tier_flush, tier_detach, tier_take_over, tier_backup, tier_drop_backups
 *   tier_warm, tier_evict   take "path", from the root, and add "moved_bytes"
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_TIER_H
#define VS_TOOLS_SERVE_TIER_H

#include "tools/control/admin_commands.h"
#include "tools/control/serve_kv.h"

serve_fn serve_tier_status, serve_tier_flush, serve_tier_warm, serve_tier_evict, serve_tier_detach,
	serve_tier_take_over, serve_tier_backup, serve_tier_drop_backups;

/* For tools that open a stopped store: read from its tier, and change nothing there. */
struct tier_config serve_tier_passive(const struct keyring *keys);

void serve_put_tier(const struct tier_status *tier, struct writer *w);

/* tier_scrub; the names of damaged files go to w as damaged_fileN, up to 100. */
enum vs_err VS_MUST_USE serve_tier_scrub(const struct admin_commands *c,
					 const struct vs_progress *progress,
					 struct store_scrub_result *result, struct writer *w,
					 char *why);
/* What a clean tier_scrub does not vouch for, as a static text; or NULL. */
const char *serve_tier_scrub_gap(struct tier *t);

/* If err came from the object store, put its cause into why (ADMIN_WHY_MAX).  Returns err. */
enum vs_err serve_tier_explain(struct tier *t, enum vs_err err, char *why);

/* As in statistics.h, over `const struct tier_status *tier`. */
#define TIER_STATISTICS(METRIC)                                                                \
	METRIC("tier_up", !*tier->error, "tier_up", "1 if the object store can be used.")      \
	METRIC("tier_packs", tier->state.packs, "tier_packs", "Packs in use.")                 \
	METRIC("tier_stored_bytes", tier->state.stored_bytes, "tier_stored_bytes",             \
	       "Size of the packs in use.")                                                    \
	METRIC("tier_data_bytes", tier->state.bytes, "tier_data_bytes",                        \
	       "Data in those packs, before compression.")                                     \
	METRIC("tier_encrypted", tier->state.key[0].id != 0, "tier_encrypted",                 \
	       "1 if new packs are encrypted.")                                                \
	METRIC("tier_stale_packs", tier_stale_packs(&tier->state), "tier_stale_packs",         \
	       "Packs that are yet to be encrypted with the current key.")                     \
	METRIC("tier_stale_backups", tier->backups.old_key_count, "tier_stale_backups",        \
	       "Metadata backups that the current key alone may not restore.")                 \
	METRIC("tier_pending_bytes", tier->pending_bytes, "tier_pending_bytes",                \
	       "Data that is not uploaded yet.")                                               \
	METRIC("tier_cached_bytes", tier->cached_bytes, "tier_cached_bytes",                   \
	       "Uploaded data with a copy on this node.")                                      \
	METRIC("tier_remote_bytes", tier->remote_bytes, "tier_remote_bytes",                   \
	       "Data without a copy on this node.")                                            \
	METRIC("tier_missing_packs", tier->state.missing, "tier_missing_packs",                \
	       "Packs missing from the last listing.")                                         \
	METRIC("tier_damaged_chunks", tier->damaged, "tier_damaged_chunks",                    \
	       "Chunks found in missing or altered packs.")                                    \
	METRIC("tier_shared", tier->copy || tier->state.rival, "tier_shared",                  \
	       "1 if no packs are deleted because another store may need them.")               \
	METRIC("tier_versioned", tier->versioned, "tier_versioned",                            \
	       "1 if this node has seen that the bucket keeps deleted objects.")               \
	METRIC("tier_grace_s", tier->grace_s, "tier_grace_seconds",                            \
	       "How long an unreferenced pack is kept.")                                       \
	METRIC("tier_backups", tier->backups.count, "tier_backups",                            \
	       "Metadata backups in the bucket.")                                              \
	METRIC("tier_backup_age_s", tier->backups.age_s, "tier_backup_age_seconds",            \
	       "Age of the newest metadata backup, or of the tier if it has none.")            \
	METRIC("tier_backup_overdue", tier->backups.overdue, "tier_backup_overdue",            \
	       "1 if two scheduled metadata backups are missing.")                             \
	METRIC("tier_backup_keep_s", tier->backups.keep_s, "tier_backup_keep_seconds",         \
	       "How long a metadata backup is kept.")                                          \
	METRIC("tier_requests", tier->requests, "tier_requests_total",                         \
	       "Requests to the object store.")                                                \
	METRIC("tier_failures", tier->failures, "tier_failures_total",                         \
	       "Failed requests to the object store.")                                         \
	METRIC("tier_uploaded_bytes", tier->uploaded_bytes, "tier_uploaded_bytes_total",       \
	       "Data uploaded by this node.")                                                  \
	METRIC("tier_downloaded_bytes", tier->downloaded_bytes, "tier_downloaded_bytes_total", \
	       "Data downloaded by this node.")

#endif
