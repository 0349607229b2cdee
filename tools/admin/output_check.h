/*
 * output_check: refuse an output that would destroy the command's input or a store.
 *
 * Files are compared by device and inode, so links, bind mounts and other spellings
 * of a path are recognized.  Each check prints its reason and returns ADMIN_FAILED.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_OUTPUT_CHECK_H
#define VS_TOOLS_OUTPUT_CHECK_H

#include "tools/admin/admin_client.h"

/* Whether both paths exist and lead to the same file. */
bool output_same_file(const char *a, const char *b);

/* A path for name, where "-" or NULL means standard output. */
const char *output_path(const char *name);

/* The file name must not be one that a data directory uses or reserves. */
enum admin_exit output_check_file(const char *name);

/* Whether the file or directory input, where "-" means standard input, is dir or lies below it. */
bool output_contains(const char *dir, const char *input);

/* dir must not be or contain input, hold a store, or be a part of a store. */
enum admin_exit output_check_new_store(const char *dir, const char *input);

#endif
