#include "consensus/net/frame.h"

#include "engine/base/assert.h"
#include "engine/base/bytes.h"
#include "engine/base/checksum.h"

#include <string.h>

#define MAGIC_MESSAGE 0x4d525356u /* "VSRM" */
#define MAGIC_HELLO 0x48525356u   /* "VSRH" */
#define MAGIC_REQUEST 0x51525356u /* "VSRQ" */
#define MAGIC_ANSWER 0x43525356u  /* "VSRC" */

#define HELLO_STANDBY 2u
#define HELLO_TAKES_POSITION 1u
#define CLIENT_ECHO 1u

enum {
	PROTOCOL_MIN_OFF = 4,
	CLIENT_FLAGS_OFF = 5,
	VERDICT_OFF = 6,
	CLUSTER_OFF = 8,
	FROM_OFF = 16,
	HISTORY_OFF = 24,
	REPLACED_OFF = 32
};
enum {
	PROTOCOL_MAX_OFF = 36,
	BODY_LEN_OFF = 80,
	SEGMENT_OFF = 84,
	BODY_CRC_OFF = 88,
	HEADER_CRC_OFF = 92
};

static bool header_ok(const uint8_t *h)
{
	return get_le32(h + HEADER_CRC_OFF) == checksum_crc32c(h, HEADER_CRC_OFF);
}

enum vs_err frame_peek(const void *header, enum frame_type *type, uint32_t *rest_len)
{
	const uint8_t *h = header;
	uint32_t magic = get_le32(h), body, data, limit;
	enum vs_err err;

	if (magic == MAGIC_MESSAGE) {
		err = message_peek(h, &body, &data);
		if (err)
			return err;
		*type = FRAME_MESSAGE;
		*rest_len = body + data;
		return VS_OK;
	}
	if ((magic != MAGIC_HELLO && magic != MAGIC_REQUEST) || !header_ok(h))
		return VS_ERR_BAD_FRAME;
	limit = magic == MAGIC_HELLO ? FRAME_HELLO_MAX - FRAME_HEADER_LEN : FRAME_REQUEST_MAX;
	body = get_le32(h + BODY_LEN_OFF);
	if (body > limit)
		return VS_ERR_BAD_FRAME;
	*type = magic == MAGIC_HELLO ? FRAME_HELLO : FRAME_REQUEST;
	*rest_len = body;
	return VS_OK;
}

/* Fill in what both own headers have at their end. */
static void header_seal(uint8_t *h, uint32_t body_len, uint32_t body_crc)
{
	put_le32(h + BODY_LEN_OFF, body_len);
	put_le32(h + BODY_CRC_OFF, body_crc);
	put_le32(h + HEADER_CRC_OFF, checksum_crc32c(h, HEADER_CRC_OFF));
}

size_t frame_hello_encode(const struct frame_hello *hello, void *buf)
{
	uint8_t *h = buf, *body = h + FRAME_HEADER_LEN;
	struct writer w = writer_of(h, FRAME_HEADER_LEN);
	size_t len = strnlen(hello->addr, sizeof hello->addr);

	vs_assert(len < sizeof hello->addr);
	vs_assert(hello->traffic_class < FRAME_CLASSES && hello->verdict < FRAME_VERDICTS);
	memset(h, 0, FRAME_HEADER_LEN);
	writer_le32(&w, MAGIC_HELLO);
	writer_u8(&w, FRAME_PROTOCOL_MIN);
	writer_u8(&w, (uint8_t)hello->traffic_class);
	writer_le16(&w, (uint16_t)hello->verdict);
	writer_le64(&w, hello->cluster);
	writer_le32(&w, hello->from);
	writer_le32(&w, hello->to);
	writer_le64(&w, hello->store_id);
	writer_le32(&w, hello->format);
	writer_u8(&w, FRAME_PROTOCOL_MAX);
	writer_u8(&w, hello->feature_level);
	writer_le16(&w, (hello->takes_position ? HELLO_TAKES_POSITION : 0) |
				(hello->is_standby ? HELLO_STANDBY : 0));
	for (uint32_t i = 0; i < FRAME_INCARNATIONS; i++)
		writer_le64(&w, hello->incarnations[i]);
	writer_le64(&w, hello->origin);
	vs_assert(!w.bad);
	put_le32(h + SEGMENT_OFF, hello->segment_bytes);
	w = writer_of(body, FRAME_HELLO_MAX - FRAME_HEADER_LEN);
	writer_bytes(&w, hello->addr, len);
	if (hello->position.term) {
		writer_u8(&w, 0);
		writer_le64(&w, hello->position.term);
		writer_le64(&w, hello->position.nonce);
		writer_le64(&w, hello->position.index);
	}
	header_seal(h, (uint32_t)w.len, checksum_crc32c(body, w.len));
	return FRAME_HEADER_LEN + w.len;
}

/* Whole frame of a type: header and body verify.  *body points into b. */
static enum vs_err frame_split(struct bytes b, uint32_t magic, struct bytes *body)
{
	const uint8_t *h = b.p;

	if (b.len < FRAME_HEADER_LEN || get_le32(h) != magic || !header_ok(h) ||
	    get_le32(h + BODY_LEN_OFF) != b.len - FRAME_HEADER_LEN)
		return VS_ERR_BAD_FRAME;
	*body = bytes_of(h + FRAME_HEADER_LEN, b.len - FRAME_HEADER_LEN);
	if (get_le32(h + BODY_CRC_OFF) != checksum_crc32c(body->p, body->len))
		return VS_ERR_BAD_FRAME;
	return VS_OK;
}

/* Take the position off the end of a hello's body.  False: it is malformed. */
static bool take_position(struct bytes *body, struct frame_position *out)
{
	const size_t len = strnlen(body->p, body->len);
	struct reader r;

	if (len == body->len)
		return true;
	r = reader_of((const uint8_t *)body->p + len + 1, body->len - len - 1);
	out->term = reader_le64(&r);
	out->nonce = reader_le64(&r);
	out->index = reader_le64(&r);
	body->len = len;
	return reader_done(&r) && out->term;
}

enum vs_err frame_hello_decode(struct bytes b, struct frame_hello *out)
{
	struct frame_hello hello = {0};
	struct reader r = reader_of(b.p, FRAME_HEADER_LEN);
	struct bytes body;
	uint16_t verdict, flags;
	uint8_t traffic_class;
	enum vs_err err = frame_split(b, MAGIC_HELLO, &body);

	if (err)
		return err;
	reader_le32(&r);
	hello.protocol = r.p[PROTOCOL_MAX_OFF];
	if (hello.protocol > FRAME_PROTOCOL_MAX)
		hello.protocol = FRAME_PROTOCOL_MAX;
	if (hello.protocol < reader_u8(&r) || hello.protocol < FRAME_PROTOCOL_MIN)
		return VS_ERR_NEWER_FORMAT;
	traffic_class = reader_u8(&r);
	verdict = reader_le16(&r);
	hello.cluster = reader_le64(&r);
	hello.from = reader_le32(&r);
	hello.to = reader_le32(&r);
	hello.store_id = reader_le64(&r);
	hello.format = reader_le32(&r);
	reader_u8(&r);
	hello.feature_level = reader_u8(&r);
	flags = reader_le16(&r);
	hello.takes_position = flags & HELLO_TAKES_POSITION;
	hello.is_standby = flags & HELLO_STANDBY;
	for (uint32_t i = 0; i < FRAME_INCARNATIONS; i++)
		hello.incarnations[i] = reader_le64(&r);
	hello.origin = reader_le64(&r);
	hello.segment_bytes = get_le32(r.p + SEGMENT_OFF);
	if (!take_position(&body, &hello.position) || body.len >= sizeof hello.addr ||
	    traffic_class >= FRAME_CLASSES || verdict >= FRAME_VERDICTS || !hello.from)
		return VS_ERR_BAD_FRAME;
	hello.traffic_class = traffic_class;
	hello.verdict = verdict;
	memcpy(hello.addr, body.p, body.len);
	*out = hello;
	return VS_OK;
}

void frame_request_encode(const struct frame_request *q, void *header)
{
	struct writer w = writer_of(header, FRAME_HEADER_LEN);

	vs_assert(q->from && q->body_len <= FRAME_REQUEST_MAX);
	memset(header, 0, FRAME_HEADER_LEN);
	writer_le32(&w, MAGIC_REQUEST);
	writer_u8(&w, FRAME_PROTOCOL_MIN);
	writer_u8(&w, 0);
	writer_le16(&w, q->kind);
	writer_le64(&w, q->token);
	writer_le32(&w, q->from);
	writer_le32(&w, q->to);
	header_seal(header, q->body_len, q->body_crc);
}

enum vs_err frame_request_decode(struct bytes b, struct frame_request *out, struct bytes *body)
{
	struct frame_request q = {0};
	struct reader r = reader_of(b.p, FRAME_HEADER_LEN);
	struct bytes rest;
	enum vs_err err = frame_split(b, MAGIC_REQUEST, &rest);

	if (err)
		return err;
	reader_le32(&r);
	if (reader_u8(&r) != FRAME_PROTOCOL_MIN || reader_u8(&r) != 0)
		return VS_ERR_BAD_FRAME;
	q.kind = reader_le16(&r);
	q.token = reader_le64(&r);
	q.from = reader_le32(&r);
	q.to = reader_le32(&r);
	q.body_len = (uint32_t)rest.len;
	q.body_crc = get_le32((const uint8_t *)b.p + BODY_CRC_OFF);
	if (!q.from)
		return VS_ERR_BAD_FRAME;
	*out = q;
	*body = rest;
	return VS_OK;
}

const char *frame_verdict_text(enum frame_verdict v)
{
	static const char *const text[FRAME_VERDICTS] = {
		[FRAME_WELCOME] = "welcome",
		[FRAME_OTHER_CLUSTER] = "belongs to another cluster, or has another cluster= list",
		[FRAME_OTHER_NODE] = "is another node than expected there, or its id is used twice",
		[FRAME_OTHER_VERSION] = ("speaks another protocol version or disk format; "
					 "stop all nodes, upgrade them and start them again"),
		[FRAME_BAD_NAME] = "has a certificate that does not name it",
		[FRAME_STRANGER] = "is not a member",
		[FRAME_OTHER_STORE] =
			"has another data directory than before; it must join under a new id",
		[FRAME_FENCED] = "belongs to a cluster that force-new-cluster has replaced",
		[FRAME_ROLLED_BACK] = "has an older data directory than before",
		[FRAME_LOW_FEATURES] = "does not support the cluster's feature level",
		[FRAME_OTHER_ORIGIN] = "began with different files",
		[FRAME_NOT_YET] = "cannot be admitted yet",
		[FRAME_MUST_JOIN] =
			"belongs to another cluster; a new member needs join=, not cluster=",
		[FRAME_REVOKED] = "has a revoked certificate",
		[FRAME_OTHER_HISTORY] =
			("has another history, because data directories were put back; "
			 "remove the nodes of one history, and join them anew"),
		[FRAME_NEEDS_LEVEL] = "cannot join before the cluster has feature level 5",
		[FRAME_OTHER_ROLE] = "was added with another role",
		[FRAME_OTHER_SEGMENT] = "has another segment= size",
	};

	return v < FRAME_VERDICTS ? text[v] : "?";
}

static void encode_preface(uint8_t *h, uint8_t protocol, uint8_t flags)
{
	memset(h, 0, FRAME_HEADER_LEN);
	put_le32(h, MAGIC_HELLO);
	h[PROTOCOL_MIN_OFF] = h[PROTOCOL_MAX_OFF] = protocol;
	h[CLIENT_FLAGS_OFF] = flags;
	header_seal(h, 0, checksum_crc32c(NULL, 0));
}

void frame_preface_encode(void *header, bool wants_echo)
{
	encode_preface(header, FRAME_CLIENT_PROTOCOL, wants_echo ? CLIENT_ECHO : 0);
}

void frame_admin_preface_encode(void *header)
{
	encode_preface(header, FRAME_ADMIN_PROTOCOL, 0);
}

bool frame_is_preface(const void *header)
{
	const uint8_t *h = header;

	return get_le32(h) == MAGIC_HELLO && header_ok(h) && !get_le32(h + BODY_LEN_OFF) &&
	       h[PROTOCOL_MIN_OFF] >= FRAME_CLIENT_PROTOCOL;
}

bool frame_preface_is_admin(const void *header)
{
	return ((const uint8_t *)header)[PROTOCOL_MIN_OFF] == FRAME_ADMIN_PROTOCOL;
}

bool frame_preface_is_supported(const void *header)
{
	return ((const uint8_t *)header)[PROTOCOL_MIN_OFF] == FRAME_CLIENT_PROTOCOL;
}

bool frame_preface_wants_echo(const void *header)
{
	return ((const uint8_t *)header)[CLIENT_FLAGS_OFF] & CLIENT_ECHO;
}

void frame_client_answer_encode(const struct frame_client_answer *a, void *header)
{
	uint8_t *h = header;

	vs_assert(a->verdict < FRAME_CLIENT_VERDICTS && a->member);
	memset(h, 0, FRAME_HEADER_LEN);
	put_le32(h, MAGIC_ANSWER);
	h[PROTOCOL_MIN_OFF] = FRAME_CLIENT_PROTOCOL;
	h[CLIENT_FLAGS_OFF] = a->echoes ? CLIENT_ECHO : 0;
	put_le16(h + VERDICT_OFF, (uint16_t)a->verdict);
	put_le64(h + CLUSTER_OFF, a->cluster);
	put_le32(h + FROM_OFF, a->member);
	put_le64(h + HISTORY_OFF, a->history);
	put_le64(h + REPLACED_OFF, a->replaced);
	header_seal(h, 0, checksum_crc32c(NULL, 0));
}

enum vs_err frame_client_answer_decode(const void *header, struct frame_client_answer *out)
{
	const uint8_t *h = header;
	const uint32_t magic = get_le32(h);
	uint16_t verdict = get_le16(h + VERDICT_OFF);

	if ((magic != MAGIC_ANSWER && magic != MAGIC_HELLO) || !header_ok(h))
		return VS_ERR_BAD_FRAME;
	if (magic == MAGIC_HELLO || h[PROTOCOL_MIN_OFF] != FRAME_CLIENT_PROTOCOL ||
	    verdict >= FRAME_CLIENT_VERDICTS)
		verdict = FRAME_CLIENT_OTHER_VERSION;
	*out = (struct frame_client_answer){
		.verdict = verdict,
		.member = get_le32(h + FROM_OFF),
		.cluster = get_le64(h + CLUSTER_OFF),
		.history = magic == MAGIC_ANSWER ? get_le64(h + HISTORY_OFF) : 0,
		.replaced = magic == MAGIC_ANSWER ? get_le64(h + REPLACED_OFF) : 0,
		.echoes = verdict == FRAME_CLIENT_WELCOME && (h[CLIENT_FLAGS_OFF] & CLIENT_ECHO)};
	return VS_OK;
}

const char *frame_client_verdict_text(enum frame_client_verdict v)
{
	static const char *const text[FRAME_CLIENT_VERDICTS] = {
		[FRAME_CLIENT_WELCOME] = "welcome",
		[FRAME_CLIENT_NOT_READY] = "the member is not ready for clients yet",
		[FRAME_CLIENT_OTHER_VERSION] =
			"the member's release does not serve this client; upgrade the member",
		[FRAME_CLIENT_NEEDS_TLS] =
			"the member requires TLS; give the client tls-cert, tls-key and tls-ca",
		[FRAME_CLIENT_REVOKED] = "the client's certificate is revoked",
		[FRAME_CLIENT_STANDBY] = "it is a standby, and serves no clients",
		[FRAME_CLIENT_MAY_NOT_MOUNT] = ("the certificate's role does not allow mounting; "
						"use one from cert --client"),
		[FRAME_CLIENT_MAY_NOT_ADMINISTER] =
			("the certificate's role does not allow administration; "
			 "use one from cert --admin or cert --provisioner"),
		[FRAME_CLIENT_CROWDED] = "the member has too many admin connections",
	};

	return v < FRAME_CLIENT_VERDICTS ? text[v] : "?";
}
