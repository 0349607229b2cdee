#include "tools/s3/server/access_log.h"

#include "engine/base/thread.h"
#include "tools/common/logfile.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

/* What a field may have as it is, besides letters, digits and "-._~". */
#define PLAIN_IN_WORD "!$&'()*,/:;=?@" /* a URL decoder would take "+" for a blank */
#define PLAIN_IN_QUOTES PLAIN_IN_WORD " #%+<>[]^`{|}"

struct access_log {
	struct mutex mutex;
	int fd GUARDED_BY(mutex);
	char path[];
};

static int open_file(const char *path)
{
	return open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0600);
}

int access_log_open(const char *path, struct access_log **out)
{
	const int fd = open_file(path);
	struct access_log *log;

	if (fd < 0)
		return errno;
	log = malloc(sizeof *log + strlen(path) + 1);
	if (!log) {
		close(fd);
		return ENOMEM;
	}
	*log = (struct access_log){.fd = fd};
	memcpy(log->path, path, strlen(path) + 1);
	mutex_init(&log->mutex);
	*out = log;
	return 0;
}

void access_log_close(struct access_log *log)
{
	if (!log)
		return;
	mutex_lock(&log->mutex);
	close(log->fd);
	mutex_unlock(&log->mutex);
	mutex_fini(&log->mutex);
	free(log);
}

/* Whoever reads the log must not be able to repeat a presigned request. */
static bool is_secret(const char *param)
{
	return strcasestr(param, "signature") || !strcasecmp(param, "x-amz-security-token");
}

void access_log_request_line(const struct request *r, const char *version, struct text *line)
{
	text_put_url(line, r->method, "");
	text_put(line, " ");
	text_put_url(line, *r->path ? r->path : "-", "/");
	for (const struct s3_header *p = r->param; p < r->param + r->param_count; p++) {
		text_put(line, p == r->param ? "?" : "&");
		text_put_url(line, p->name, "");
		text_put(line, *p->value ? "=" : "");
		text_put_url(line, *p->value && is_secret(p->name) ? "XXXX" : p->value, "");
	}
	text_put(line, " ");
	text_put_url(line, version, "/");
}

static void put_word(struct text *t, const char *value)
{
	text_put_url(t, value && *value ? value : "-", PLAIN_IN_WORD);
	text_put(t, " ");
}

static void put_quoted(struct text *t, const char *value)
{
	text_put(t, "\"");
	text_put_url(t, value && *value ? value : "-", PLAIN_IN_QUOTES);
	text_put(t, "\" ");
}

static void put_number(struct text *t, uint64_t number)
{
	if (number == ACCESS_LOG_UNKNOWN)
		put_word(t, NULL);
	else
		text_printf(t, "%" PRIu64 " ", number);
}

/* The page that links to an object may itself have been opened by a presigned URL. */
static void put_referrer(struct text *t, const char *url)
{
	struct text page = {0};

	if (url)
		text_add(&page, bytes_of(url, strcspn(url, "?")));
	put_quoted(t, page.p);
	text_fini(&page);
}

static const char *header_of(const struct access_record *r, const char *name)
{
	return r->request ? request_header(r->request, name) : NULL;
}

static void put_record(struct text *t, const struct access_record *r)
{
	char date[TEXT_TIME_MAX];

	put_number(t, r->owner);
	put_word(t, r->bucket);
	(void)text_http_time(r->time_s, date); /* Sun, 06 Nov 1994 08:49:37 GMT */
	text_printf(t, "[%.2s/%.3s/%.4s:%.8s +0000] ", date + 5, date + 8, date + 12, date + 17);
	put_word(t, r->address);
	put_word(t, r->requester);
	put_word(t, r->id);
	put_word(t, r->operation);
	put_word(t, r->key);
	put_quoted(t, r->request_line);
	put_number(t, r->status ? r->status : ACCESS_LOG_UNKNOWN);
	put_word(t, r->error_code);
	put_number(t, r->sent_bytes ? r->sent_bytes : ACCESS_LOG_UNKNOWN);
	put_number(t, r->object_bytes);
	put_number(t, r->total_ms);
	put_word(t, NULL); /* the turn-around time */
	put_referrer(t, header_of(r, "referer"));
	put_quoted(t, header_of(r, "user-agent"));
	put_word(t, r->version);
	put_word(t, NULL); /* the id of the host */
	put_word(t, r->signature_version);
	put_word(t, NULL); /* the cipher suite */
	put_word(t, r->authentication);
	put_word(t, header_of(r, "host"));
	text_put(t,
		 "- - -\n"); /* the TLS version, the access point, and whether an ACL was needed */
}

/* The descriptor to write to.  The old file serves until a new one can be opened. */
static int follow_rotation(const char *path, int fd)
{
	struct stat named, opened;
	int next;

	if (!stat(path, &named) && !fstat(fd, &opened) && named.st_dev == opened.st_dev &&
	    named.st_ino == opened.st_ino)
		return fd;
	next = open_file(path);
	if (next < 0) {
		logfile(LOG_ID_S3_FAILED, "cannot open the access log %s: %s", path,
			strerror(errno));
		return fd;
	}
	close(fd);
	return next;
}

void access_log_write(struct access_log *log, const struct access_record *r)
{
	struct text line = {0};
	int error = ENOMEM;

	put_record(&line, r);
	mutex_lock(&log->mutex);
	log->fd = follow_rotation(log->path, log->fd);
	if (!line.bad) {
		const ssize_t len = write(log->fd, line.p, line.len);

		error = len < 0 ? errno : (size_t)len < line.len ? ENOSPC : 0;
	}
	mutex_unlock(&log->mutex);
	if (error)
		logfile(LOG_ID_S3_FAILED, "cannot write the access log %s: %s", log->path,
			strerror(error));
	text_fini(&line);
}
