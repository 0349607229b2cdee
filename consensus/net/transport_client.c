/* The member's side of a client's introduction (channel_tcp.h). */
#include "consensus/net/transport_int.h"

#include "engine/base/descriptors.h"

#include <stdio.h>
#include <string.h>

_Static_assert(CHANNEL_CERTIFICATE_LEN == TLS_FINGERPRINT_LEN, "the fingerprint identifies it");
_Static_assert(CHANNEL_TEXT_MAX == TLS_NAME_MAX, "any name fits");

static bool send_answer(const struct transport *t, struct stream *s,
			enum frame_client_verdict verdict, bool echoes)
{
	const struct frame_client_answer answer = {
		.verdict = verdict,
		.member = t->config.id,
		.cluster = atomic_load(&t->cluster),
		.history = t->config.history_id ? t->config.history_id(t->config.arg) : 0,
		.replaced = t->config.fenced_cluster,
		.echoes = echoes};
	uint8_t frame[FRAME_HEADER_LEN], packet[SOCKET_PACKET_BYTES];

	frame_client_answer_encode(&answer, frame);
	if (!stream_write_padded(s, frame, sizeof frame))
		return false;
	return !echoes || (stream_read_all(s, packet, sizeof packet) &&
			   stream_write_all(s, packet, sizeof packet));
}

bool client_answer(const struct transport *t, struct stream *s, enum frame_client_verdict verdict)
{
	return send_answer(t, s, verdict, false);
}

const char *client_introduce(struct transport *t, struct stream *s, const uint8_t *preface,
			     struct channel_peer *peer)
{
	enum frame_client_verdict verdict = FRAME_CLIENT_OTHER_VERSION;
	struct tls_identity identity = {0};

	if (s->tls)
		tls_peer(s->tls, &identity);
	*peer = (struct channel_peer){.read_only = identity.role == TLS_READ_ONLY_CLIENT,
				      .volume = identity.volume,
				      .expires_at = identity.expires_at,
				      .issued_by = identity.issued_by};
	memcpy(peer->name, identity.name, sizeof peer->name);
	memcpy(peer->certificate, identity.fingerprint, sizeof peer->certificate);
	memcpy(peer->digest, identity.digest, sizeof peer->digest);
	(void)socket_peer(s->fd, peer->address);
	if (!descriptors_admit(DESCRIPTOR_FOR_CLIENT, s->fd))
		return "was refused: this node is near its limit of open files";
	if (transport_is_revoked(t, s->tls))
		verdict = FRAME_CLIENT_REVOKED;
	else if (!tls_role_mounts(identity.role))
		verdict = FRAME_CLIENT_MAY_NOT_MOUNT;
	else if (t->config.client && frame_preface_is_supported(preface))
		verdict = t->config.admit_client(t->config.arg, peer);
	if (!send_answer(t, s, verdict, !verdict && frame_preface_wants_echo(preface)))
		return "hung up";
	return verdict ? frame_client_verdict_text(verdict) : NULL;
}
