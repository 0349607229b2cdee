/*
 * session: the replicated records of client sessions.  A session belongs to its client, and is
 * attached to one member at a time.
 *
 *   'S' "client/" id64         the record: u32 member, u64 generation, u64 began, u64 since_ns,
 *                              u8 read-only, 32 bytes certificate, then name, address and label,
 *                              each as u16 length and text; for a confined client, u64 volume_tag
 *   'S' "client-slot/" id64 u8 the last proposal of that slot: u64 sequence, u64 index
 *   'S' "client-era/" id64     only release 0.4.0 puts it; an attachment removes it
 *   'S' "client-protocol/" id64  u32, the version that its client speaks; missing: 2
 *   'S' "client-old/3"         u8: 0 if clients of protocol 3 are excluded; or u64, the session
 *                              of the last one that has attached, and u64, its generation
 *   'S' "client-ended/" id64   u8 enum session_ending, or empty; its holds are being released
 *   'S' "client-absent/" id64  the mark of object_absence.h.  A suspended session has no record,
 *                              but keeps its slots
 *   'S' "client-former/" id64  the last record of a suspended session, or of an ended one that may
 *                              have left abandoned files, so that the next mount can claim them
 *   'S' "client-history"       u64, random.  A restored or forced cluster gets another, because
 *                              the object ids that its clients know may mean other files there
 *
 * Each attachment has a higher generation, and each proposal is conditional on the record.  So a
 * proposal cannot take effect after the next attachment, and the slots then say which ones did.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_SESSION_H
#define VS_CONSENSUS_SESSION_H

#include "consensus/net/channel.h"
#include "consensus/wire/protocol.h"
#include "engine/object/object_session.h"
#include "engine/store/keyspace.h"

#define SESSION_KEYS "client"  /* the system keys above begin with this */
#define SESSION_LABEL_MAX 256u /* bytes with the NUL */
/* The nodes of Kubernetes share a key, but no key can take all connections of a member. */
#define SESSIONS_PER_KEY 2048u

/* The texts come from the client or its certificate: escape them for display. */
struct session {
	uint64_t id;
	uint32_t member;
	uint64_t generation;
	uint64_t began;    /* the generation that began it */
	uint64_t since_ns; /* when that was, on the wall clock */
	struct channel_peer peer;
	char label[SESSION_LABEL_MAX];
	uint32_t losses; /* not stored: those of the return in session_attach */
};

/* VS_ERR_NOENT, VS_ERR_CORRUPT_VALUE. */
enum vs_err VS_MUST_USE session_get(struct keyspace *ks, uint64_t id, struct session *out);
/* Call each for every session, as keyspace_walk does. */
enum vs_err VS_MUST_USE session_each(struct keyspace *ks,
				     enum vs_err (*each)(void *arg, const struct session *s),
				     void *arg);
/* The same two for former sessions. */
enum vs_err VS_MUST_USE session_get_former(struct keyspace *ks, uint64_t id, struct session *out);
enum vs_err VS_MUST_USE session_each_former(struct keyspace *ks,
					    enum vs_err (*each)(void *arg, const struct session *s),
					    void *arg);
/* The same for those of them that are suspended, and may return. */
enum vs_err VS_MUST_USE session_each_absent(struct keyspace *ks,
					    enum vs_err (*each)(void *arg, const struct session *s),
					    void *arg);
/* Mark a former session as ended, for session_sweep.  VS_ERR_COND: it has returned. */
enum vs_err VS_MUST_USE session_end_former(struct keyspace *ks, uint64_t id,
					   enum session_ending how);
/* The leader's duty: absence_tend for each suspended session. */
enum vs_err VS_MUST_USE session_tend_absences(struct keyspace *ks, bool is_space_short);
/*
 * End a session now, also a suspended one, and release its locks and files.  Its client is
 * disconnected, and begins a new session if it is still let in.  VS_ERR_NOENT, and the errors of a
 * proposal.
 */
enum vs_err VS_MUST_USE session_evict(struct keyspace *ks, uint64_t id, enum session_ending how);

/*
 * A session of a client or a member has ended before its time.  Mounts that use what it has just
 * removed may not hold that yet (fs/record/hold.h).  Move those holds to new ids that are marked as
 * ended, which the leader sweeps after the grace period.  Errors as of a proposal.
 */
enum vs_err VS_MUST_USE session_hand_over(struct keyspace *ks, uint64_t id);

/* Whether its client speaks an older protocol than WIRE_VERSION. */
bool session_has_old_client(struct keyspace *ks, uint64_t id);
/*
 * Make t refuse such clients from then on, on the condition that none attaches before.
 * VS_ERR_EXIST: one has a session, and t is unchanged.
 */
enum vs_err VS_MUST_USE session_txn_exclude_old_clients(struct keyspace *ks, struct txn *t);

/* --- for the service --- */

struct session_slot {
	uint64_t sequence, index;
};

/* Read that number, or make it `fresh` if there is none and that is not 0.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE session_history(struct keyspace *ks, uint64_t fresh, uint64_t *out);

/*
 * Store *s as the record, and fill in when it began.  A suspended session returns.
 *  The slots are as they stay until a proposal
 * of this attachment.  VS_ERR_ACCES: it is another client's; VS_ERR_STALE: a later attachment
 * exists; VS_ERR_MLINK: its key has SESSIONS_PER_KEY others; VS_ERR_NEWER_FORMAT: that
 * version of the protocol is excluded.
 */
enum vs_err VS_MUST_USE session_attach(struct keyspace *ks, struct session *s, uint32_t version,
				       struct session_slot slots[WIRE_TOKENS]);
/* Add to t its condition on the attachment, and then the change of its slot. */
void session_txn_proposal(struct txn *t, const struct session *s, uint32_t slot, uint64_t sequence);

/* Its client stays away: let others take what it holds.  VS_ERR_COND: its record is no longer *s.
 */
enum vs_err VS_MUST_USE session_suspend(struct keyspace *ks, const struct session *s);
/* Mark it as ended.  VS_ERR_COND: its record is no longer *s. */
enum vs_err VS_MUST_USE session_end(struct keyspace *ks, const struct session *s,
				    enum session_ending how);
/* Release what the session holds, if it is marked so, and remove the mark. */
enum vs_err VS_MUST_USE session_sweep(struct keyspace *ks, uint64_t id);
/* The lowest id from *id on that has the mark.  VS_ERR_END. */
enum vs_err VS_MUST_USE session_next_ended(struct keyspace *ks, uint64_t *id);

/* The session that proposed an encoded transaction; 0: no client did. */
uint64_t session_of_txn(struct bytes meta);
/* The session whose record an item changes; else 0.  *generation: UINT64_MAX if it ends. */
uint64_t session_of_record(const struct txn_item *it, uint64_t *generation);

#endif
