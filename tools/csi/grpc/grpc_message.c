/* Frames and their messages. */
#include "tools/common/words.h"
#include "tools/csi/grpc/grpc.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#define FRAME_HEADER 5u

enum { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_LENGTH = 2, WIRE_FIXED32 = 5 };

void grpc_explain(char *why, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	vsnprintf(why, GRPC_WHY_MAX, format, ap);
	va_end(ap);
	for (size_t at = 0, step, len = strlen(why); at < len; at += step ? step : 1)
		if (!(step = words_utf8((const uint8_t *)why + at, len - at)))
			why[at] = '?';
}

enum grpc_code grpc_reply(struct grpc_call *call, const ProtobufCMessage *message)
{
	call->response = grpc_encode(message, &call->response_len);
	return call->response ? GRPC_OK : grpc_no_memory(call->why);
}

uint8_t *grpc_encode(const ProtobufCMessage *message, size_t *len)
{
	const size_t size = protobuf_c_message_get_packed_size(message);
	const uint32_t length = htonl((uint32_t)size);
	uint8_t *frame = malloc(FRAME_HEADER + size);

	if (!frame)
		return NULL;
	frame[0] = 0;
	memcpy(frame + 1, &length, sizeof length);
	*len = FRAME_HEADER + protobuf_c_message_pack(message, frame + FRAME_HEADER);
	return frame;
}

static bool take_varint(struct reader *r, uint64_t *out)
{
	*out = 0;
	for (unsigned shift = 0; shift < 64; shift += 7) {
		const uint8_t *byte = reader_take(r, 1);

		if (!byte)
			return false;
		*out |= (uint64_t)(*byte & 0x7f) << shift;
		if (!(*byte & 0x80))
			return true;
	}
	return false;
}

static bool is_text(const uint8_t *text, size_t len)
{
	for (size_t at = 0, step; at < len; at += step) {
		step = words_utf8(text + at, len - at);
		if (!step || !text[at])
			return false;
	}
	return true;
}

/*
 * protobuf-c would cut a string at a NUL, so that a request could name another volume than it
 * seems to.  No message contains its own type, which bounds the recursion.
 */
static bool is_well_formed(struct reader r, const ProtobufCMessageDescriptor *type)
{
	while (r.off < r.len) {
		const ProtobufCFieldDescriptor *field;
		uint64_t tag, len, number;
		const uint8_t *value;

		if (!take_varint(&r, &tag) || tag > UINT32_MAX)
			return false;
		len = (tag & 7) == WIRE_FIXED64 ? 8 : (tag & 7) == WIRE_FIXED32 ? 4 : 0;
		if (((tag & 7) == WIRE_VARINT && !take_varint(&r, &number)) ||
		    ((tag & 7) == WIRE_LENGTH && !take_varint(&r, &len)) ||
		    !(value = reader_take(&r, len)))
			return false;
		field = protobuf_c_message_descriptor_get_field(type, (unsigned)(tag >> 3));
		if (field && field->type == PROTOBUF_C_TYPE_STRING && !is_text(value, len))
			return false;
		if (field && field->type == PROTOBUF_C_TYPE_MESSAGE &&
		    !is_well_formed(reader_of(value, len), field->descriptor))
			return false;
	}
	return true;
}

enum grpc_code grpc_decode(struct bytes frame, const ProtobufCMessageDescriptor *type,
			   ProtobufCMessage **out, char *why)
{
	const uint8_t *p = frame.p;
	uint32_t len = 0;

	if (frame.len >= FRAME_HEADER)
		memcpy(&len, p + 1, sizeof len);
	len = ntohl(len);
	if (frame.len != (uint64_t)FRAME_HEADER + len)
		return grpc_fail(why, GRPC_INTERNAL, "the request is not exactly one message");
	if (*p)
		return grpc_fail(why, GRPC_UNIMPLEMENTED, "compression is not supported");
	p += FRAME_HEADER;
	if (is_well_formed(reader_of(p, len), type) &&
	    (*out = protobuf_c_message_unpack(type, NULL, len, p)))
		return GRPC_OK;
	return grpc_fail(why, GRPC_INVALID_ARGUMENT,
			 "the request is malformed, or has a string with a NUL or invalid UTF-8");
}
