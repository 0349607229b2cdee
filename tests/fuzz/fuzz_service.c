/*
 * fuzz_service: any requests of an attached client, to a running member, which must survive them.
 *
 * The input is a list of {u8 kind, u8 token, u16 length, u16 length of its data, body}.  The
 * checksums of a proposal's data are corrected, so that its transaction is looked at.
 */
#include "consensus/service/session.h"
#include "consensus/wire/wire.h"
#include "tests/lib/mesh.h"

#include <stdlib.h>

#define SESSION (WIRE_SESSION_BIT | 1)
#define INPUTS_PER_MEMBER 2000u /* then a new one begins, so that its disk stays small */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static struct mesh *mesh;
static uint64_t generation;

static void end_member(void)
{
	if (mesh)
		mesh_free(mesh);
}

static void begin_member(void)
{
	if (!mesh)
		vs_assert(!atexit(end_member));
	end_member();
	mesh = mesh_new(1, 60000);
	vs_assert(!replica_barrier(mesh_replica(mesh, 1)));
}

/* False: the member has closed the connection. */
static bool exchange(struct wire *wire, struct wire_message *m)
{
	bool waits = m->kind < WIRE_REQUESTS_END;

	wire_queue(wire, m);
	wire_flush(wire);
	for (; waits; free(m)) {
		if (wire_receive(wire, &m))
			return false;
		waits = m->kind != WIRE_REPLY;
	}
	return true;
}

static bool attach(struct wire *wire)
{
	struct wire_message *m = wire_message_new(WIRE_ATTACH, 36 + WIRE_POSITION_LEN);

	vs_assert(m);
	writer_le32(&m->body, WIRE_VERSION);
	writer_le64(&m->body, 0);
	writer_le64(&m->body, SESSION);
	writer_le64(&m->body, ++generation);
	writer_le64(&m->body, 0);
	wire_position_encode(&m->body, &(struct wire_position){0});
	return exchange(wire, m);
}

/* NULL: the input is used up. */
static struct wire_message *next_message(struct reader *r)
{
	const uint8_t kind = reader_u8(r);
	const uint8_t token = reader_u8(r);
	const size_t len = reader_le16(r);
	const size_t data_len = reader_le16(r) % (len + 1),
		     table_len = 4 * (size_t)checksum_blocks(data_len);
	const uint8_t *body = reader_take(r, len);
	struct wire_message *m = body ? wire_message_new(kind, len) : NULL;

	if (!m)
		return NULL;
	m->token = token;
	m->data_len = (uint32_t)data_len;
	writer_bytes(&m->body, body, len);
	if (kind == WIRE_PROPOSE && data_len + table_len <= len)
		checksum_table(body + len - data_len, data_len,
			       m->body.p + len - data_len - table_len);
	return m;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct reader r = reader_of(data, len);
	_Atomic uint64_t queued_bytes = 0;
	struct client_config config;
	char why[CHANNEL_WHY_MAX];
	struct wire_message *m;
	struct channel *channel;
	struct wire *wire;

	if (generation % INPUTS_PER_MEMBER == 0)
		begin_member();
	config = mesh_client_config(mesh, MESH_MOUNTS, 1);
	mesh_prepare_client(mesh, MESH_MOUNTS, 1, len % 8 == 7);
	vs_assert(!config.dialer.dial(config.dialer.arg, config.seed[0], &channel, why));
	vs_assert(!wire_new(channel, &queued_bytes, &wire));
	for (bool is_open = attach(wire); is_open && (m = next_message(&r));)
		is_open = exchange(wire, m);
	wire_free(wire);
	return 0;
}
