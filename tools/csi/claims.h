/*
 * claims: the claim of each volume, from which a new cluster gets its PersistentVolumes.
 *
 * The record is a JSON object: volume, namespace, name, accessModes and mountOptions.  A clone has
 * the record of its source until it gets its own, so one that names another volume does not count.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_CSI_CLAIMS_H
#define VS_TOOLS_CSI_CLAIMS_H

#include "tools/csi/provisioner.h"

#include <csi.pb-c.h>

/* The record for a request with valid capabilities; empty if it names no claim. */
enum grpc_code claims_describe(const Csi__CreateVolumeRequest *r, const char *volume,
			       char out[VOLUME_CLAIM_MAX], char *why);

/* Print a PersistentVolume for the newest volume of each claim, as input for kubectl. */
enum grpc_code claims_print(struct admin_remote *r, const char *driver, const char *storage_class,
			    char *why);

#endif
