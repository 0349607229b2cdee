/*
 * disk_place: a number for the machine and the disk on which a directory is.  It is made of what
 * lies outside the disk's bytes, so a clone has another, and a restart keeps it.
 *
 * Thread rule: no shared state.
 */
#ifndef VS_TOOLS_DISK_PLACE_H
#define VS_TOOLS_DISK_PLACE_H

#include <stdint.h>

/* Never 0.  What the system does not tell is left out. */
uint64_t disk_place(const char *directory);

#endif
