#include "tools/common/key_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define FILE_MAX 16384u

/* Without stdio, whose buffer would keep the keys.  The length, or -1 and errno. */
static ssize_t read_file(const char *path, char *buf, size_t cap)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), saved;
	ssize_t got = 1;
	size_t len = 0;

	if (fd < 0)
		return -1;
	while (len < cap && (got > 0 || (got < 0 && errno == EINTR))) {
		got = read(fd, buf + len, cap - len);
		len += got > 0 ? (size_t)got : 0;
	}
	saved = errno;
	close(fd);
	errno = saved;
	return got < 0 ? -1 : (ssize_t)len;
}

bool key_file_load(const char *path, struct keyring **out, char *why, size_t why_cap)
{
	char text[FILE_MAX + 1], reason[KEYRING_WHY_MAX] = "it is too large";
	ssize_t len = read_file(path, text, sizeof text);
	bool loaded = len >= 0 && (size_t)len <= FILE_MAX &&
		      !keyring_parse(bytes_of(text, (size_t)len), out, reason);

	if (len < 0)
		snprintf(why, why_cap, "cannot read the key file %s: %s", path, strerror(errno));
	else if (!loaded)
		snprintf(why, why_cap,
			 "invalid key file %s: %s; a key is a line of 64 hexadecimal digits", path,
			 reason);
	explicit_bzero(text, sizeof text);
	return loaded;
}
