/*
 * descriptors: how the process's limit of open files is divided, so that connections cannot take
 * the descriptors of the store.
 *
 * The kernel gives out the lowest free number.  A listener refuses connections once that number is
 * in the reserved top of the range.  The reserve is half of the limit, and at most 1024.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_BASE_DESCRIPTORS_H
#define VS_BASE_DESCRIPTORS_H

#include <stdbool.h>
#include <stdint.h>

/* The value is the number of eighths of the reserve that such a connection must leave. */
enum descriptor_user {
	DESCRIPTOR_FOR_PEER = 6, /* a member, or whoever is not yet identified on its port */
	DESCRIPTOR_FOR_CLIENT = 7,
	DESCRIPTOR_FOR_HTTP = 8,
};

/* Whether a connection may be kept.  open_fd is any open descriptor. */
bool descriptors_admit(enum descriptor_user user, int open_fd);
/* How many idle files a store may keep open.  There are two stores during a snapshot transfer. */
uint32_t descriptors_per_store(void);

#endif
