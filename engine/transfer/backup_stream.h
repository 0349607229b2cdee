/*
 * backup_stream: the contents of a backup, whatever it is stored in.
 *
 * A stream is the PAIRS, CHUNK and LOST frames (transfer_format.h) of the whole state, in key
 * order.  Whoever produces it has put together the ranges and the data that earlier backups hold.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_ENGINE_BACKUP_STREAM_H
#define VS_ENGINE_BACKUP_STREAM_H

#include "engine/transfer/ranges.h"
#include "engine/transfer/transfer_format.h"

struct backup_sink {
	/* f is borrowed.  An error ends the reading, and is its result. */
	enum vs_err (*take)(void *arg, const struct frame *f);
	/* Whether a range is needed; frames of other ranges may still come.  NULL: all are. */
	bool (*wants)(void *arg, const struct range *r);
	void *arg;
	bool skips_data; /* a chunk whose data is in another place may come as a BASE frame */
};

struct backup_stream {
	struct frame_head head;
	/* Give all frames to the sink.  VS_ERR_BAD_SNAPSHOT, _INTR, and errors of the medium. */
	enum vs_err (*read)(void *self, const struct backup_sink *sink);
	void *self;
};

/* Read everything, and compare it with the head.  *lost counts the chunks without data. */
enum vs_err VS_MUST_USE backup_stream_verify(const struct backup_stream *stream, uint64_t *lost);

/* The first key of a PAIRS frame or the key of a chunk.  VS_ERR_BAD_SNAPSHOT for other frames. */
enum vs_err VS_MUST_USE backup_frame_key(const struct frame *f, struct key *out);
/* Whether two frames describe the same chunk with the same content. */
bool backup_frames_match(const struct frame *a, const struct frame *b);

#endif
