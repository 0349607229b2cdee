/*
 * wire: messages on the channel between a client and a member.  protocol.h says what they mean.
 *
 * Header, little-endian:
 *    0 u32 length of the body   4 u32 length of the file data at its end
 *    8 u8 kind   9 u8 zero   10 u16 status   12 u32 token
 *   16 u64 lease   24 u32 its remaining milliseconds
 *   28 u32 CRC32C of the body without the file data   32 u32 CRC32C of bytes 0..31
 * File data has checksums of its own, which go from the client to the disks and back.
 *
 * Threads take turns at receiving, so that the one that needs a message can read it itself.  At
 * most one has the turn.  While none has, the channel's alarm is set, so input wakes a thread that
 * awaits the turn (C17).  The creator of a wire has the first turn.
 *
 * Thread rule: only the thread with the turn receives; the rest is thread-safe, but for wire_free.
 */
#ifndef VS_CONSENSUS_WIRE_H
#define VS_CONSENSUS_WIRE_H

#include "consensus/net/channel.h"
#include "engine/base/bytes.h"

#define WIRE_HEADER_LEN 36u
#define WIRE_BODY_MAX (9u << 20)
#define WIRE_QUEUE_MAX (64u << 20) /* bytes that wait to be sent; more cut the channel */

struct wire_message {
	struct wire_message *next;
	uint8_t kind;
	enum vs_err status;
	uint32_t token;
	uint64_t lease; /* 0: none */
	uint32_t lease_left_ms;
	uint32_t data_len;
	struct bytes shared; /* file data that is sent behind the body, by reference */
	struct writer body;  /* it follows the header in bytes */
	uint8_t bytes[];
};

/* A message with room for a body of cap bytes.  NULL: no memory.  Release it with free. */
struct wire_message *wire_message_new(uint8_t kind, size_t cap);
/* Make room for len more bytes, which may move the message.  VS_ERR_NOMEM: *m is unchanged. */
enum vs_err VS_MUST_USE wire_message_reserve(struct wire_message **m, size_t len);

/*
 * End the body with file data, as wire_message_reserve.  The message may then refer to that data
 * (shared.h), and needs wire_message_free.
 */
enum vs_err VS_MUST_USE wire_message_add_data(struct wire_message **m, struct bytes data);
/* Accepts NULL. */
void wire_message_free(struct wire_message *m);

/* Reads the body up to the file data. */
static inline struct reader wire_reader(const struct wire_message *m)
{
	return reader_of(m->body.p, m->body.len - m->data_len);
}

static inline struct bytes wire_data(const struct wire_message *m)
{
	return bytes_of(m->body.p + m->body.len - m->data_len, m->data_len);
}

struct wire;

/*
 * Takes the channel, also on error.  The bytes that wait to be sent are added to *queued_bytes,
 * which outlives the wire.  VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE wire_new(struct channel *channel, _Atomic uint64_t *queued_bytes,
				 struct wire **out);
/* The same for a channel that has joined a loop, whose threads stand in for the wire's own. */
enum vs_err VS_MUST_USE wire_new_joined(struct channel *channel, _Atomic uint64_t *queued_bytes,
					struct wire **out);
/* End a receive, drop what is queued, and send nothing more.  Does not block. */
void wire_cut(struct wire *w);
void wire_free(struct wire *w);

/* Take m, and send it at the next flush.  NULL, from a failed allocation, cuts the wire. */
void wire_queue(struct wire *w, struct wire_message *m);
/* The same, but a small message goes before the large ones that wait. */
void wire_queue_unordered(struct wire *w, struct wire_message *m);
/* Send what the channel takes now, and leave the rest to the wire's thread.  Does not block. */
void wire_flush(struct wire *w);
/* Leave all of it to that thread. */
void wire_flush_soon(struct wire *w);

/* Take the turn if it is free.  Does not block. */
bool wire_try_turn(struct wire *w);
/* Take it once it is free and there may be input, or the wire has ended.  False: not in time. */
bool wire_await_turn(struct wire *w, uint32_t timeout_ms);
/* Act on an alarm from the loop: take the turn (true), or write what is due, which may block. */
bool wire_attend(struct wire *w, enum channel_alarm alarm);
/* This wakes no thread unless there is input.  Does not block. */
void wire_end_turn(struct wire *w);
/* Whether bytes may have left the socket that are not received yet.  Needs the turn. */
bool wire_has_input(const struct wire *w);

/* Wait for the next header, and tell the length of its body.  VS_ERR_END, _BAD_FRAME. */
enum vs_err VS_MUST_USE wire_peek(struct wire *w, size_t *body_len);
/* Fields of the header that wire_peek has found. */
uint8_t wire_peeked_kind(const struct wire *w);
uint32_t wire_peeked_token(const struct wire *w);
uint32_t wire_peeked_data_len(const struct wire *w);
/* Wait for the next message.  The caller frees it.  VS_ERR_END, _BAD_FRAME, _NOMEM. */
enum vs_err VS_MUST_USE wire_receive(struct wire *w, struct wire_message **out);
/* The same after wire_peek, but the file data goes to `data`, and the message has none. */
enum vs_err VS_MUST_USE wire_receive_apart(struct wire *w, void *data, struct wire_message **out);
/* Counts the reads of the channel, so it moves while a large message is arriving. */
uint64_t wire_progress(const struct wire *w);

/* The same for writes that took something; and whether bytes wait to be sent. */
uint64_t wire_sent(const struct wire *w);
bool wire_is_waiting(struct wire *w);

#endif
