/*
 * identity: what the driver says about itself, to the sidecars and to kubelet.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_CSI_IDENTITY_H
#define VS_TOOLS_CSI_IDENTITY_H

#include "tools/csi/grpc/grpc.h"

#define IDENTITY_PROBE "/csi.v1.Identity/Probe"

struct identity {
	char *name;   /* of the driver */
	char *socket; /* of its services, as kubelet finds it */
};

/* Their argument is a struct identity.  A registration that kubelet refuses ends the process. */
extern const struct grpc_method identity_methods[], identity_registration_methods[];

/* Answer with these capabilities of a service. */
enum grpc_code identity_reply_capabilities(struct grpc_call *call, const int32_t *types,
					   size_t count);

#endif
