/*
 * backup_writer: adds one backup to a repository whose series is chosen.
 *
 * A part is not uploaded if the backup before has one with its content, and that can still be read.
 * The name of a new part is a hash of its content and a salt.  So an attempt with the salt of an
 * interrupted one finds what that has uploaded, and one with a new salt touches no earlier object.
 *
 * The errors are those of repository.h.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_ENGINE_BACKUP_WRITER_H
#define VS_ENGINE_BACKUP_WRITER_H

#include "engine/repository/pipeline.h"

/* Set the fields before the manifest and its key_id, and zero the rest. */
struct backup_writer {
	struct repository *repository;
	struct backup_id id;
	uint64_t salt;
	bool compares; /* read each new part back */
	struct manifest manifest;
	struct manifest shared; /* the parts that it may use again, sorted by digest */
	struct pipeline *uploads;
	uint64_t written_bytes;
};

void backup_writer_fini(struct backup_writer *w);

/*
 * Offer the parts of an earlier backup with the same key.  One in read_every is read back, and one
 * in touch_every is asked for.  If any of them fails, all are read back.
 */
enum vs_err VS_MUST_USE backup_writer_build_on(struct backup_writer *w, const struct manifest *base,
					       uint64_t read_every, uint64_t touch_every);
/* The offered part with that digest, if it has passed; or NULL. */
const struct manifest_part *backup_writer_find(const struct backup_writer *w,
					       const struct manifest_part *part);

/* Make a copy of content the part at that place of the manifest, which may be its end. */
enum vs_err VS_MUST_USE backup_writer_put(struct backup_writer *w, size_t place,
					  struct bytes content);
/* Wait for those parts, or abandon them after an error.  The first error. */
enum vs_err VS_MUST_USE backup_writer_flush(struct backup_writer *w, enum vs_err err);
/* Afterwards: upload the manifest, and read it back. */
enum vs_err VS_MUST_USE backup_writer_finish(struct backup_writer *w, struct listed_backup *out);

#endif
