/*
 * attachment: the state of a client's session and of its connection.
 *
 *   DETACHED -> ATTACHING -> ATTACHED
 *       ^           |           |
 *       +------- CLOSING <------+
 *
 * Any thread may begin CLOSING; the receiver makes the other transitions.  The one into ATTACHED
 * is the resynchronization (link.c).  attachment_move asserts at each transition:
 *
 *   1. There is a wire unless the client is DETACHED.
 *   2. Requests are in flight only from ATTACHED until the end of CLOSING.
 *   3. There is a lease only while it is ATTACHED.
 *   4. An attached session has a history, and began no later than this attachment.
 *
 * Thread rule: under the client's mutex.
 */
#ifndef VS_CONSENSUS_ATTACHMENT_H
#define VS_CONSENSUS_ATTACHMENT_H

#include "consensus/wire/protocol.h"

enum attachment_state {
	ATTACHMENT_DETACHED,
	ATTACHMENT_ATTACHING, /* WIRE_ATTACH has no reply yet */
	ATTACHMENT_ATTACHED,
	ATTACHMENT_CLOSING, /* the wire is cut; the receiver handles what has arrived */
};

struct attachment {
	enum attachment_state state;
	struct wire *wire;
	uint32_t senders;    /* use the wire without the mutex */
	enum vs_err failure; /* of receiving on that wire */

	/* These outlast a connection; see service/session.h and service/history.h. */
	uint64_t history, generation, began;
	struct wire_position seen; /* no reply has shown a later entry */
};

#endif
