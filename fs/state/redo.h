/*
 * redo: copies of a file's unsaved writes, which the next worker of a supervised mount repeats.
 *
 * Programs survive the crash.  Those that open the file later, such as a database's other processes
 * or the command after a shell redirect, would take it for current without those writes.
 *
 * A log is a HANDLE_REDO entry.  While it exists, it has all unsaved changes of its file.  In a
 * cluster it has no others, because they could undo what another mount has written since.
 *
 * Thread rule: thread-safe; one owner for each log.
 */
#ifndef VS_FS_REDO_H
#define VS_FS_REDO_H

#include "fs/state/handle_table.h"
#include "fs/state/spans.h"

/* NULL: the handle table is full. */
struct handle_entry *redo_begin(uint64_t id, bool replaces);
/* Add a write of request `writer` as a whole.  False: there is no room, and the log has to end. */
bool redo_add(struct handle_entry *log, uint64_t writer, uint64_t off, struct bytes data,
	      bool appends);
/* Take the write of that request off the log that has it, if any, because it is served anew. */
void redo_take_back(uint64_t request);
/* A step has stored the blocks of the file in this range.  A replacement is then committed. */
void redo_drop(struct handle_entry *log, struct span stored);
/* A step has stored all blocks of the file that have none of these bytes. */
void redo_keep(struct handle_entry *log, const struct spans *unstored);
/* *log may be NULL, and becomes so. */
void redo_end(struct handle_entry **log);
/* The block after b in the order of writing, or with NULL the first. */
struct redo_block *redo_next(const struct handle_entry *log, const struct redo_block *b);
/* Find the free blocks, before the first call of another function. */
void redo_open(struct redo_block *memory);

#endif
