/* fuzz_frame: any bytes as frames of a connection: decoded within bounds, or refused. */
#include "consensus/net/frame.h"

#include "engine/base/assert.h"
#include "engine/base/checksum.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

/* Make the checksums right, so that what lies behind them is reached. */
static void fix_checksums(uint8_t *p, uint32_t body_len)
{
	put_le32(p + 88, checksum_crc32c(p + FRAME_HEADER_LEN, body_len));
	put_le32(p + 92, checksum_crc32c(p, 92));
}

static void decode(struct bytes frame, uint32_t payload)
{
	struct message_store store;
	struct frame_request q;
	struct frame_hello h;
	struct raft_msg m;
	struct bytes body;

	if (!frame_hello_decode(frame, &h)) {
		uint8_t buf[FRAME_HELLO_MAX];

		vs_assert(frame_hello_encode(&h, buf) == frame.len);
		vs_assert(frame_verdict_text(h.verdict));
	}
	if (!frame_request_decode(frame, &q, &body))
		vs_assert(q.body_len == body.len && body.len + FRAME_HEADER_LEN == frame.len);
	if (!message_decode(bytes_of(frame.p, frame.len - payload), &store, &m)) {
		uint8_t buf[MESSAGE_LEN_MAX];

		vs_assert(message_encode(&m, buf, sizeof buf) == frame.len - payload);
	}
}

static void introduction_of_client(const uint8_t *header)
{
	struct frame_client_answer answer;

	if (frame_is_preface(header))
		vs_assert(!get_le32(header + 80));
	if (!frame_client_answer_decode(header, &answer))
		vs_assert(answer.verdict < FRAME_CLIENT_VERDICTS);
}

static void frames(const uint8_t *p, size_t len)
{
	while (len >= FRAME_HEADER_LEN) {
		uint32_t rest, body = 0, payload = 0;
		enum frame_type type;

		introduction_of_client(p);
		if (frame_peek(p, &type, &rest))
			return;
		vs_assert(rest + (size_t)FRAME_HEADER_LEN <= FRAME_LEN_MAX);
		if (rest > len - FRAME_HEADER_LEN)
			return;
		vs_assert(type != FRAME_MESSAGE || !message_peek(p, &body, &payload));
		decode(bytes_of(p, FRAME_HEADER_LEN + rest), payload);
		p += FRAME_HEADER_LEN + rest;
		len -= FRAME_HEADER_LEN + rest;
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint8_t *copy;

	frames(data, len);
	if (len < FRAME_HEADER_LEN || !(copy = malloc(len)))
		return 0;
	memcpy(copy, data, len);
	put_le32(copy + 80, get_le32(copy + 80) % (uint32_t)(len - FRAME_HEADER_LEN + 1));
	fix_checksums(copy, get_le32(copy + 80));
	frames(copy, len);
	free(copy);
	return 0;
}
