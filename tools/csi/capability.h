/*
 * capability: the ways in which a volume may be used, and the mount options of a StorageClass.
 *
 * Thread rule: no shared state; hostile input is fine.
 */
#ifndef VS_TOOLS_CSI_CAPABILITY_H
#define VS_TOOLS_CSI_CAPABILITY_H

#include "tools/csi/grpc/grpc.h"

#include <csi.pb-c.h>

#define CAPABILITY_OPTIONS_MAX 1024u /* bytes with the NUL */

struct capability {
	char options[CAPABILITY_OPTIONS_MAX]; /* for veristore -o */
	bool is_read_only;
	bool has_one_target; /* it may be published at one path only */
	bool has_one_node;   /* no other node may write to it meanwhile */
};

/*
 * GRPC_INVALID_ARGUMENT: c is NULL or incomplete.  `unsupported`, which differs between the calls
 * of the specification: it asks for a block device, another file system or a refused option.
 */
enum grpc_code capability_parse(const Csi__VolumeCapability *c, enum grpc_code unsupported,
				struct capability *out, char *why);

#endif
