/*
 * private_directory: a directory that only this user can enter, in which a restore builds its copy.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_PRIVATE_DIRECTORY_H
#define VS_TOOLS_PRIVATE_DIRECTORY_H

#include "tools/admin/admin_client.h"

#include <fcntl.h>

#define PRIVATE_DIRECTORY_NAME ".veristore-restore-XXXXXX"
#define OPEN_DIRECTORY (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

struct private_directory {
	int parent_fd; /* borrowed */
	int fd;        /* -1: there is none */
	char name[sizeof PRIVATE_DIRECTORY_NAME];
	const char *shown; /* what is being restored, for messages */
	bool is_offered;   /* to the daemon, which may take it over (serve_replace.h) */
};

/* These two print their errors.  Remove it after an error too. */
enum admin_exit private_directory_create(int parent_fd, const char *shown,
					 struct private_directory *out);
/* With all that it holds, unless the daemon has taken it over. */
enum admin_exit private_directory_remove(struct private_directory *p);

bool directory_is_empty(int dir_fd, const char *name);

#endif
