/*
 * fuzz_csi: what veristore-csi receives.  The input is taken both as the frame of a request and as
 * the bytes of an HTTP/2 connection.  No request that is accepted names a file or another volume.
 */
#include "engine/base/assert.h"
#include "tools/config/config.h"
#include "tools/csi/capability.h"
#include "tools/csi/names.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define INPUT_MAX 2048u /* it fits the socket's buffer */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void check_options(const char *options)
{
	struct config c;
	const char *const argv[] = {"veristore", "veristore://127.0.0.1:1/a", "/", "-o", options};
	char why[CONFIG_WHY_MAX];

	vs_assert(!config_parse(5, argv, &c, why));
	vs_assert(!*c.log_file && !*c.http && !*c.cluster.identity && !*c.cluster.cert);
	vs_assert(!c.remount && !strcmp(c.client.subdirectory, "/a"));
}

static enum grpc_code handle(struct grpc_call *call, const void *request)
{
	const Csi__CreateVolumeRequest *r = request;
	char volume[NAMES_MAX], snapshot[NAMES_MAX];
	struct capability c;

	for (size_t i = 0; i < r->n_volume_capabilities; i++)
		if (!capability_parse(r->volume_capabilities[i], GRPC_INTERNAL, &c, call->why) &&
		    *c.options)
			check_options(c.options);
	if (!names_split_snapshot_id(r->name, volume, snapshot, call->why))
		vs_assert(strlen(volume) + 1 + strlen(snapshot) == strlen(r->name) &&
			  !strchr(r->name, '/'));
	if (names_from_request(r->name, volume, call->why))
		return GRPC_INVALID_ARGUMENT;
	vs_assert(!names_check_volume_id(volume, call->why));
	return grpc_reply(call, &r->base);
}

static void try_frame(struct bytes frame)
{
	struct grpc_call call = {0};
	ProtobufCMessage *request = NULL;

	if (!grpc_decode(frame, &csi__create_volume_request__descriptor, &request, call.why))
		(void)handle(&call, request);
	protobuf_c_message_free_unpacked(request, NULL);
	free(call.response);
}

static void try_connection(struct bytes input)
{
	static const struct grpc_method methods[] = {
		{"/s/i", GRPC_INSTANT, &csi__create_volume_request__descriptor, handle},
		{"/s/t", GRPC_QUERY, &csi__create_volume_request__descriptor, handle},
		{0}};
	static const struct grpc_service services[] = {{methods, NULL}, {0}};
	int pair[2];

	vs_assert(!socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair));
	vs_assert(write(pair[0], input.p, input.len) == (ssize_t)input.len);
	vs_assert(!shutdown(pair[0], SHUT_WR));
	grpc_serve_connection(pair[1], services);
	close(pair[0]);
	close(pair[1]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	try_frame(bytes_of(data, len));
	if (len <= INPUT_MAX)
		try_connection(bytes_of(data, len));
	return 0;
}
