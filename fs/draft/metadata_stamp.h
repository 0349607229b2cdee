/*
 * metadata_stamp: the attribute that ties user metadata to a content when programs copy it.
 *
 * Release 0.3.0 wrote no stamps, so an editor's copy of its objects would keep their metadata.
 * A file therefore shows the stamp that it lacks: that of its digest, or one that matches no
 * content if its metadata is known to be outdated.  tools/gateway/meta.h has the formats.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_METADATA_STAMP_H
#define VS_FS_METADATA_STAMP_H

#include "fs/draft/metadata.h"

#define METADATA_XATTR_PARTS "trusted.veristore.parts"
/* Bytes, with the NUL. */
#define METADATA_ITEM_MAX 10u
#define METADATA_PROOF_MAX 40u
#define METADATA_STAMP_MAX 1280u

/* Sync tools skip or reject a file by these attributes, and do without them if they are missing. */
bool metadata_is_validator(struct bytes name);
/* These write a field of a stamp, and return its length.  An item is a name, a NUL and a value. */
size_t metadata_stamp_item(struct bytes item, char out[METADATA_ITEM_MAX]);
size_t metadata_stamp_proof(const uint8_t *md5, uint64_t part_size, char out[METADATA_PROOF_MAX]);
/* From the value of METADATA_XATTR_PARTS; 0 if it has none, and 1 if it does not imply the others.
 */
uint64_t metadata_first_part_size(struct bytes table);
enum vs_err VS_MUST_USE metadata_load_part_size(struct keyspace *keys, uint64_t id, uint64_t *size);
/* For a file without a digest, and all its items but one.  Errors are as below. */
enum vs_err VS_MUST_USE metadata_outdated_stamp(struct keyspace *keys, uint64_t id,
						const struct object *o, struct bytes except,
						char out[METADATA_STAMP_MAX]);
/* VS_ERR_NODATA: the file has a stamp of its own, or no items, or nothing is known about them. */
enum vs_err VS_MUST_USE metadata_implied_stamp(struct keyspace *keys, uint64_t id,
					       const struct object *o,
					       char out[METADATA_STAMP_MAX]);

#endif
