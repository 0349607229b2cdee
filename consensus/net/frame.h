/*
 * frame: what travels on a connection between nodes.
 *
 * Each frame is a header of FRAME_HEADER_LEN bytes, then body and payload.
 * The first four bytes say which of three it is:
 *   "VSRM"  a message of the core, see message.h
 *   "VSRH"  hello: the first frame in either direction, and only that
 *   "VSRQ"  request: bytes of the node loop
 *
 * Hello, little-endian:
 *     0 u32 magic "VSRH"   4 u8 lowest protocol   5 u8 class  6 u16 verdict
 *     8 u64 cluster       16 u32 from       20 u32 to    24 u64 store_id
 *    32 u32 disk format   36 u8 highest protocol  37 u8 feature level   38 u16 flags
 *    40 4 u64 incarnations   72 u64 origin  80 u32 body_len
 *    84 u32 segment bytes 88 u32 CRC32C of the body     92 u32 CRC32C of bytes 0..91
 *    body: the address it listens at.  One for a node that has sent flag 1 may add a zero byte and
 *          a position: u64 term, u64 nonce, u64 index.  Flag 2: the sender is a standby, or
 *          joins as one.  Other flags are ignored.
 * Request:
 *     0 u32 magic "VSRQ"   4 u8 protocol     5 u8 zero    6 u16 kind
 *     8 u64 token         16 u32 from       20 u32 to    24 zero ...
 *    80 u32 body_len      84 u32 zero       88, 92 as above
 *
 * A client (channel_tcp.h) sends a preface and gets an answer, each a header without a body.  The
 * preface is a hello that is zero but for protocols from 128 up.  So a member that knows no clients
 * answers it too, with a hello that refuses the protocol.  Otherwise the answer is:
 *     0 u32 magic "VSRC"   4 u8 protocol     5 u8 flags   6 u16 verdict
 *     8 u64 cluster       16 u32 from       20 u32 zero  24 u64 history
 *    32 u64 replaced      40 zero ...       80 to 95 as above
 * If byte 5 of both has flag 1, the client then sends SOCKET_PACKET_BYTES zeros, and gets as many.
 * That tests a link with full packets where TLS cannot pad them.  Other flags are ignored.
 * A preface with protocol 129 asks for administration.  It gets the same answer, and admin frames
 * follow (tools/control/wire/admin_proto.h).
 *
 * A probe is a hello whose `to` is its `from`.  Every release refuses it before it has any effect,
 * and answers with its own hello.
 *
 * Two nodes use the highest protocol in both their ranges, and refuse each other if there is none.
 *
 * A length is believed only after the header's checksum verified.
 *
 * Thread rule: pure.
 */
#ifndef VS_CONSENSUS_FRAME_H
#define VS_CONSENSUS_FRAME_H

#include "consensus/raft/message.h"

#define FRAME_HEADER_LEN MESSAGE_HEADER_LEN
#define FRAME_ADDR_MAX MEMBER_ADDR_MAX /* with the final zero */
#define FRAME_POSITION_LEN 24u
#define FRAME_HELLO_MAX (FRAME_HEADER_LEN + FRAME_ADDR_MAX + FRAME_POSITION_LEN)
#define FRAME_REQUEST_MAX MESSAGE_DATA_MAX /* bytes of a request's body */
#define FRAME_LEN_MAX ((size_t)MESSAGE_LEN_MAX + MESSAGE_DATA_MAX)

#define FRAME_PROTOCOL_MIN 3u
#define FRAME_PROTOCOL_MAX 3u
#define FRAME_CLIENT_PROTOCOL 128u
#define FRAME_ADMIN_PROTOCOL 129u
#define FRAME_INCARNATIONS 4u
#define FRAME_SEGMENT_MAX (16u << 20) /* such a log segment holds the entries of any node */

enum frame_type { FRAME_MESSAGE, FRAME_HELLO, FRAME_REQUEST };

enum frame_class { FRAME_CONTROL, FRAME_BULK, FRAME_CLASSES };

/* The answer to a hello. */
enum frame_verdict {
	FRAME_WELCOME,
	FRAME_OTHER_CLUSTER, /* belongs to another cluster */
	FRAME_OTHER_NODE,    /* another node than the one that was dialled, or the same id twice */
	FRAME_OTHER_VERSION, /* protocol or disk format */
	FRAME_BAD_NAME,      /* the certificate does not name the node */
	FRAME_STRANGER,      /* no member, or removed */
	FRAME_OTHER_STORE,   /* the id belonged to another data directory: join under a new id */
	FRAME_FENCED,        /* its cluster was replaced by force-new-cluster */
	FRAME_ROLLED_BACK,   /* its data directory is older than one seen before */
	FRAME_LOW_FEATURES,  /* it does not support the cluster's feature level */
	FRAME_OTHER_ORIGIN,  /* a founder that began with other files */
	FRAME_NOT_YET,       /* dial again */
	FRAME_MUST_JOIN,     /* it founds a cluster with a node that has one already */
	FRAME_REVOKED,       /* its key is */
	FRAME_OTHER_HISTORY, /* only for a hello with a position */
	FRAME_NEEDS_LEVEL,   /* only from a member of release 0.5.0 whose cluster has level 4 */
	FRAME_OTHER_ROLE,    /* it joins as a standby but was added as a voter, or the reverse */
	FRAME_OTHER_SEGMENT, /* a newcomer whose segment_bytes differ */
	FRAME_VERDICTS,
};

/* The answer to a client's preface. */
enum frame_client_verdict {
	FRAME_CLIENT_WELCOME,
	FRAME_CLIENT_NOT_READY, /* dial again */
	FRAME_CLIENT_OTHER_VERSION,
	FRAME_CLIENT_NEEDS_TLS,
	FRAME_CLIENT_REVOKED,
	FRAME_CLIENT_STANDBY,
	FRAME_CLIENT_MAY_NOT_MOUNT,
	FRAME_CLIENT_MAY_NOT_ADMINISTER,
	FRAME_CLIENT_CROWDED, /* by administrators; dial again */
	FRAME_CLIENT_VERDICTS,
};

struct frame_client_answer {
	enum frame_client_verdict verdict;
	uint32_t member;
	uint64_t cluster;  /* 0: the member is joining */
	uint64_t history;  /* tells clusters with equal founders apart; 0: unknown */
	uint64_t replaced; /* the cluster that force-new-cluster has made this one of; or 0 */
	bool echoes;
};

/* A committed entry of one history (consensus/service/history.h).  Term 0: none. */
struct frame_position {
	uint64_t term, nonce, index;
};

/* What a node says of itself. */
struct frame_hello {
	uint64_t cluster; /* 0: joins */
	uint64_t origin;  /* cluster ^ origin identifies the founders (cluster_origin.h) */
	uint32_t from;
	uint32_t to; /* 0: whoever answers */
	uint64_t store_id;
	uint32_t format;        /* of disk and log entries */
	uint32_t segment_bytes; /* of its log, up to FRAME_SEGMENT_MAX; 0: no store, or 0.4.0 */
	uint8_t protocol;       /* set by decoding: the one to use with this node */
	uint8_t feature_level;  /* the highest it supports */
	bool dialed;            /* set for admit(): it answered at the address known for its id */
	uint64_t incarnations[FRAME_INCARNATIONS]; /* consensus/cluster/identity.h */
	bool is_standby;
	bool takes_position;
	struct frame_position position; /* only for a node that takes it */
	enum frame_class traffic_class;
	enum frame_verdict verdict;
	char addr[FRAME_ADDR_MAX]; /* where it listens */
};

struct frame_request {
	uint16_t kind;
	uint64_t token;
	uint32_t from, to;
	uint32_t body_len, body_crc;
};

/*
 * Type of the frame that begins with this header, and how many bytes follow
 * it.  VS_ERR_BAD_FRAME when it does not verify or exceeds a limit.
 */
enum vs_err VS_MUST_USE frame_peek(const void *header, enum frame_type *type, uint32_t *rest_len);

/* Encode to buf (FRAME_HELLO_MAX bytes are enough); returns the length. */
size_t frame_hello_encode(const struct frame_hello *h, void *buf);
/* b is the whole frame.  VS_ERR_BAD_FRAME, VS_ERR_NEWER_FORMAT (no protocol in common). */
enum vs_err VS_MUST_USE frame_hello_decode(struct bytes b, struct frame_hello *out);

/* Header of FRAME_HEADER_LEN bytes; the body follows. */
void frame_request_encode(const struct frame_request *r, void *header);
/* b is the whole frame; *body points into it. */
enum vs_err VS_MUST_USE frame_request_decode(struct bytes b, struct frame_request *out,
					     struct bytes *body);

/* "belongs to another cluster"; static. */
const char *frame_verdict_text(enum frame_verdict v);

/* Each of these takes or fills FRAME_HEADER_LEN bytes. */
void frame_preface_encode(void *header, bool wants_echo);
void frame_admin_preface_encode(void *header);
bool frame_is_preface(const void *header);
bool frame_preface_is_admin(const void *header);
bool frame_preface_is_supported(const void *header);
bool frame_preface_wants_echo(const void *header);
void frame_client_answer_encode(const struct frame_client_answer *a, void *header);
/* VS_ERR_BAD_FRAME. */
enum vs_err VS_MUST_USE frame_client_answer_decode(const void *header,
						   struct frame_client_answer *out);
/* "the client's certificate is revoked"; static. */
const char *frame_client_verdict_text(enum frame_client_verdict v);

#endif
