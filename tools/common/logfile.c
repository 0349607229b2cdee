#include "tools/common/logfile.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/thread.h"
#include "tools/common/words.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

/* Text, every byte as \xNN, and what stands around it. */
#define AHEAD_BYTES (64 << 10)
#define LINE_MAX_BYTES (4 * LOGFILE_TEXT_MAX + 128)

static const struct message {
	const char *id;
	enum log_level level;
	const char *component;
} messages[] = {
#define X(name, id, level, component) {id, LOG_LEVEL_##level, component},
	LOGFILE_TABLE(X)
#undef X
};

struct rate {
	uint64_t refilled_s; /* monotonic */
	uint32_t used;       /* of LOGFILE_BURST */
	uint64_t left_out;
};

static struct {
	struct mutex lock;
	bool open, rotating;
	enum log_target kind;
	enum log_level level;
	int fd; /* FILE and STDERR */
	uint64_t bytes;
	char path[PATH_MAX];
	struct rate rate[LOG_ID_COUNT];
} self = {.lock = {PTHREAD_MUTEX_INITIALIZER}, .fd = -1};

/* --- lines ------------------------------------------------------------------ */

/* Append text with control characters and invalid bytes made visible. */
static size_t append_visible(char *buf, size_t cap, size_t len, const char *text)
{
	const unsigned char *p = (const unsigned char *)text, *end = p + strlen(text);

	while (p < end && len + 5 < cap) {
		unsigned n = words_printable(p, (size_t)(end - p));

		if (!n) {
			len += (size_t)snprintf(buf + len, cap - len, "\\x%02x", *p++);
			continue;
		}
		while (n--)
			buf[len++] = (char)*p++;
	}
	return len;
}

static int days_in_month(const struct tm *tm)
{
	static const int days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
	int year = tm->tm_year + 1900;

	return days[tm->tm_mon] +
	       (tm->tm_mon == 1 && year % 4 == 0 && (year % 100 || year % 400 == 0));
}

/* gmtime_r takes a lock and may allocate, which a crash report cannot afford. */
static struct tm utc_of(uint64_t s)
{
	struct tm tm = {.tm_year = 70,
			.tm_mday = (int)(s / 86400) + 1,
			.tm_hour = (int)(s / 3600 % 24),
			.tm_min = (int)(s / 60 % 60),
			.tm_sec = (int)(s % 60)};

	while (tm.tm_mday > days_in_month(&tm)) {
		tm.tm_mday -= days_in_month(&tm);
		tm.tm_mon = (tm.tm_mon + 1) % 12;
		tm.tm_year += tm.tm_mon == 0;
	}
	return tm;
}

size_t logfile_line(enum logfile_id id, uint64_t real_ns, const char *text, char *buf, size_t cap)
{
	static const char *const levels[] = {"error", "warning", "info", "debug"};
	struct tm tm = utc_of(real_ns / 1000000000);
	size_t len;
	int n;

	vs_assert(id < LOG_ID_COUNT);
	vs_assert(cap >= 128);
	n = snprintf(buf, cap, "%04d-%02d-%02dT%02d:%02d:%02d.%03uZ %s %s %s ", tm.tm_year + 1900,
		     tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec,
		     (unsigned)(real_ns / 1000000 % 1000), levels[messages[id].level],
		     messages[id].component, messages[id].id);
	vs_assert(n > 0 && (size_t)n < cap);
	len = append_visible(buf, cap - 1, (size_t)n, text);
	buf[len++] = '\n';
	buf[len] = 0;
	return len;
}

/* --- the file ----------------------------------------------------------------- */

static int open_file(const char *path, uint64_t *bytes)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOCTTY, 0600);
	struct stat st;

	*bytes = fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
	return fd;
}

/*
 * Start a new file in place of the full one; the descriptor stays the same
 * number, so that a thread about to write needs no lock.  Keeps the old file
 * when that fails.  Returns the bytes the file counts from.
 */
static uint64_t rotate(const char *path, int fd)
{
	char old[PATH_MAX + 2];
	uint64_t bytes = 0;
	int fresh;

	snprintf(old, sizeof old, "%s.1", path);
	if (rename(path, old) < 0)
		return 0; /* try again after as many bytes */
	fresh = open_file(path, &bytes);
	if (fresh < 0)
		return 0;
	dup3(fresh, fd, O_CLOEXEC);
	close(fresh);
	return bytes;
}

/* What a thread must do once it has let go of the lock. */
struct job {
	int fd;
	bool rotate;
	bool syslog;
};

/* --- rate ---------------------------------------------------------------------- */

/* Whether a line of this id may be written now; *left_out lines were not before it. */
static bool allowed(enum logfile_id id, uint64_t now_s, uint64_t *left_out) REQUIRES(self.lock)
{
	struct rate *r = &self.rate[id];
	uint64_t refill = now_s - r->refilled_s;

	r->used -= refill < r->used ? (uint32_t)refill : r->used;
	r->refilled_s = now_s;
	if (id == LOG_ID_ADMIN_REMOTE)
		r->used = 0;
	if (r->used >= LOGFILE_BURST) {
		r->left_out++;
		return false;
	}
	r->used++;
	*left_out = r->left_out;
	r->left_out = 0;
	return true;
}

/* --- public ---------------------------------------------------------------------- */

enum vs_err logfile_open(enum log_target kind, const char *path, enum log_level level)
{
	int fd = -1;
	uint64_t bytes = 0;

	vs_assert(kind != LOG_TARGET_DEFAULT);
	vs_assert(!self.open);
	if (kind == LOG_TARGET_FILE) {
		if (strlen(path) >= sizeof self.path)
			return VS_ERR_NAMETOOLONG;
		fd = open_file(path, &bytes);
		if (fd < 0)
			return errno == EACCES || errno == EPERM ? VS_ERR_ACCES
			       : errno == ENOENT                 ? VS_ERR_NOENT
			       : errno == ENOSPC                 ? VS_ERR_NOSPC
			       : errno == EISDIR                 ? VS_ERR_ISDIR
								 : VS_ERR_IO_OPEN;
	} else if (kind == LOG_TARGET_SYSLOG) {
		openlog("veristore", LOG_PID, LOG_DAEMON);
	} else {
		fd = STDERR_FILENO;
	}
	mutex_lock(&self.lock);
	if (kind == LOG_TARGET_FILE)
		memcpy(self.path, path, strlen(path) + 1);
	self.kind = kind;
	self.level = level;
	self.fd = fd;
	self.bytes = bytes;
	self.open = true;
	mutex_unlock(&self.lock);
	return VS_OK;
}

void logfile_close(void)
{
	mutex_lock(&self.lock);
	if (self.open && self.kind == LOG_TARGET_FILE)
		close(self.fd);
	if (self.open && self.kind == LOG_TARGET_SYSLOG)
		closelog();
	self.open = false;
	self.fd = -1;
	mutex_unlock(&self.lock);
}

void logfile_reset_rate(enum logfile_id id)
{
	vs_assert(id < LOG_ID_COUNT);
	mutex_lock(&self.lock);
	self.rate[id].used = 0;
	mutex_unlock(&self.lock);
}

int logfile_fd(void)
{
	int fd;

	mutex_lock(&self.lock);
	fd = self.fd;
	mutex_unlock(&self.lock);
	return fd;
}

/* Under the lock: whether to write and how.  *left_out lines were not before it. */
static bool begin(enum logfile_id id, struct job *job, uint64_t *left_out)
{
	bool go;

	mutex_lock(&self.lock);
	go = self.open && messages[id].level <= self.level &&
	     allowed(id, clock_mono_ns() / 1000000000, left_out);
	job->fd = self.fd;
	job->syslog = self.kind == LOG_TARGET_SYSLOG;
	job->rotate =
		go && self.kind == LOG_TARGET_FILE && self.bytes >= LOGFILE_MAX && !self.rotating;
	self.rotating |= job->rotate;
	mutex_unlock(&self.lock);
	return go;
}

/* Allocate ahead, so that a full disk does not swallow the lines that report it. */
static void allocate_ahead(int fd)
{
	struct stat st;

	if (!fstat(fd, &st) && S_ISREG(st.st_mode))
		(void)fallocate(fd, FALLOC_FL_KEEP_SIZE, st.st_size, AHEAD_BYTES);
}

/* Write whole lines only: O_APPEND makes one write one piece. */
static void put(const struct job *job, const char *line, size_t len)
{
	uint64_t start = 0;
	ssize_t n;

	if (job->rotate)
		start = rotate(self.path, job->fd);
	do
		n = write(job->fd, line, len);
	while (n < 0 && errno == EINTR);
	allocate_ahead(job->fd);
	mutex_lock(&self.lock);
	if (job->rotate) {
		self.bytes = start;
		self.rotating = false;
	}
	self.bytes += n > 0 ? (uint64_t)n : 0;
	mutex_unlock(&self.lock);
}

void logfile(enum logfile_id id, const char *format, ...)
{
	static const int priorities[] = {LOG_ERR, LOG_WARNING, LOG_INFO, LOG_DEBUG};
	char text[LOGFILE_TEXT_MAX], line[LINE_MAX_BYTES];
	uint64_t left_out = 0;
	struct job job;
	size_t len;
	va_list ap;
	int n;

	vs_assert(id < LOG_ID_COUNT);
	if (!begin(id, &job, &left_out))
		return;
	va_start(ap, format);
	n = vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	if (left_out && n >= 0 && (size_t)n < sizeof text)
		snprintf(text + n, sizeof text - (size_t)n,
			 " (%llu similar messages were left out)", (unsigned long long)left_out);
	if (job.syslog) {
		len = append_visible(line, sizeof line, 0, text);
		syslog(priorities[messages[id].level], "%s %s %.*s", messages[id].component,
		       messages[id].id, (int)len, line);
		return;
	}
	len = logfile_line(id, clock_read_ns(CLOCK_REALTIME), text, line, sizeof line);
	put(&job, line, len);
}

/* syslog(3) locks and allocates, so send the datagram directly. */
static void syslog_fatal(const char *text)
{
	const struct sockaddr_un to = {.sun_family = AF_UNIX, .sun_path = _PATH_LOG};
	const struct message *m = &messages[LOG_ID_CRASHED];
	char line[LINE_MAX_BYTES];
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	int len = snprintf(line, sizeof line, "<%d>veristore[%d]: %s %s %s", LOG_DAEMON | LOG_ERR,
			   (int)getpid(), m->component, m->id, text);

	if (fd < 0)
		return;
	(void)sendto(fd, line, (size_t)len, MSG_NOSIGNAL, (const struct sockaddr *)&to, sizeof to);
	close(fd);
}

void logfile_fatal(const char *format, ...)
{
	char text[LOGFILE_TEXT_MAX], line[LINE_MAX_BYTES];
	size_t len;
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	len = logfile_line(LOG_ID_CRASHED, clock_read_ns(CLOCK_REALTIME), text, line, sizeof line);
	(void)!write(self.fd >= 0 ? self.fd : STDERR_FILENO, line, len);
	if (self.open && self.kind == LOG_TARGET_SYSLOG)
		syslog_fatal(text);
}
