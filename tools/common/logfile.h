/*
 * logfile: the log of the daemon: one line per event, to a file, to syslog or
 * to stderr.
 *
 *   2025-11-22T17:21:03.123Z warning store VS2001 text
 *
 * time (UTC), level, component, message id, text.  The ids are stable: a
 * program may look for them.  They and their level and component stand in the
 * table below; the text may change.  Control characters in the text are shown
 * as \xNN, so that one event is always one line.
 *
 * Rate limit: of each id at most LOGFILE_BURST lines, then one in a second; the
 * next line that gets through says how many were left out.  ADMIN_REMOTE is an
 * audit trail, and has no limit.
 *
 * A file is created with mode 0600 and renamed to FILE.1 (replacing the one
 * before) when it has LOGFILE_MAX bytes, so that a log never fills a disk.
 * Lines that cannot be written are lost: logging never fails and never stops
 * the daemon.
 *
 * Thread rule: logfile_open and logfile_close by one thread while no other
 * logs; the rest from any thread.  Nothing is locked while a line is written.
 */
#ifndef VS_TOOLS_LOGFILE_H
#define VS_TOOLS_LOGFILE_H

#include "engine/base/err.h"
#include "tools/common/log_setting.h"

#include <stddef.h>
#include <stdint.h>

#define LOGFILE_BURST 20u
#define LOGFILE_MAX (8u << 20) /* bytes */
#define LOGFILE_TEXT_MAX 1024u /* bytes of the text of one line */

/* name, id, level, component */
#define LOGFILE_TABLE(X)                                     \
	X(STARTED, "VS1001", INFO, "daemon")                 \
	X(STOPPING, "VS1002", INFO, "daemon")                \
	X(STOPPED, "VS1003", INFO, "daemon")                 \
	X(START_FAILED, "VS1004", ERROR, "daemon")           \
	X(STOP_FAILED, "VS1005", ERROR, "daemon")            \
	X(STALE_MOUNT, "VS1006", WARNING, "daemon")          \
	X(NO_PID_FILE, "VS1007", WARNING, "daemon")          \
	X(CRASHED, "VS1008", ERROR, "daemon")                \
	X(MOUNT_FLAGS, "VS1009", WARNING, "daemon")          \
	X(TIMERS_LOST, "VS1010", WARNING, "daemon")          \
	X(WORKER_ENDED, "VS1011", ERROR, "daemon")           \
	X(WORKER_RESUMED, "VS1012", INFO, "daemon")          \
	X(CRASH_LOOP, "VS1013", ERROR, "daemon")             \
	X(SERVICE_DOWN, "VS1014", ERROR, "daemon")           \
	X(OPENED, "VS2001", INFO, "store")                   \
	X(CREATED, "VS2002", INFO, "store")                  \
	X(RECOVERED, "VS2003", INFO, "store")                \
	X(TORN_TAIL, "VS2004", INFO, "store")                \
	X(DEVICE_FAILED, "VS2005", ERROR, "store")           \
	X(DAMAGE, "VS2006", ERROR, "store")                  \
	X(SCRUBBED, "VS2007", INFO, "store")                 \
	X(FULL, "VS2008", WARNING, "store")                  \
	X(ROOM, "VS2009", INFO, "store")                     \
	X(EXPIRED, "VS2010", WARNING, "store")               \
	X(SHORTAGE, "VS2011", WARNING, "store")              \
	X(WRITES_LOST, "VS2012", WARNING, "store")           \
	X(QUEUE_LOST, "VS2013", ERROR, "store")              \
	X(VOLUME, "VS2018", INFO, "store")                   \
	X(RESTORE_FAILED, "VS2019", ERROR, "store")          \
	X(BACKUP, "VS2020", INFO, "store")                   \
	X(BACKUP_FAILED, "VS2021", ERROR, "store")           \
	X(CLUSTER_LEADER, "VS3001", INFO, "cluster")         \
	X(CLUSTER_ALONE, "VS3002", WARNING, "cluster")       \
	X(CLUSTER_TIMEOUT, "VS3003", ERROR, "cluster")       \
	X(CLUSTER_REFUSED, "VS3004", ERROR, "cluster")       \
	X(CLUSTER_DISK, "VS3005", WARNING, "cluster")        \
	X(CLUSTER_MEMBERS, "VS3006", INFO, "cluster")        \
	X(CLUSTER_COPY, "VS3007", INFO, "cluster")           \
	X(CLUSTER_DIVERGED, "VS3008", ERROR, "cluster")      \
	X(CLUSTER_PEER, "VS3009", INFO, "cluster")           \
	X(CLUSTER_CERTIFICATE, "VS3010", WARNING, "cluster") \
	X(CLUSTER_SESSION_LOST, "VS3011", ERROR, "cluster")  \
	X(ADMIN_LISTEN, "VS4001", DEBUG, "admin")            \
	X(ADMIN_REFUSED, "VS4002", WARNING, "admin")         \
	X(ADMIN_REQUEST, "VS4003", INFO, "admin")            \
	X(ADMIN_BAD_FRAME, "VS4004", WARNING, "admin")       \
	X(ADMIN_UNAVAILABLE, "VS4005", WARNING, "admin")     \
	X(ADMIN_REMOTE, "VS4006", INFO, "admin")             \
	X(TIER, "VS5001", INFO, "tier")                      \
	X(TIER_FAILED, "VS5002", ERROR, "tier")              \
	X(TIER_DAMAGE, "VS5003", ERROR, "tier")              \
	X(S3_LISTEN, "VS6001", INFO, "s3")                   \
	X(S3_FAILED, "VS6002", WARNING, "s3")                \
	X(S3_DENIED, "VS6003", INFO, "s3")                   \
	X(S3_REQUEST, "VS6004", DEBUG, "s3")                 \
	X(S3_BUSY, "VS6005", WARNING, "s3")                  \
	X(S3_EXPIRED, "VS6006", INFO, "s3")                  \
	X(S3_RELOADED, "VS6007", INFO, "s3")                 \
	X(S3_NOT_RELOADED, "VS6008", WARNING, "s3")          \
	X(CLIENT_CONNECTED, "VS7001", INFO, "client")        \
	X(CLIENT_DISCONNECTED, "VS7002", WARNING, "client")  \
	X(CLIENT_SESSION_LOST, "VS7003", ERROR, "client")    \
	X(CLIENT_RELOADED, "VS7004", INFO, "client")         \
	X(CLIENT_CERTIFICATE, "VS7005", WARNING, "client")   \
	X(CLIENT_DAMAGE, "VS7006", ERROR, "client")          \
	X(CLIENT_DIRECTORY, "VS7007", ERROR, "client")       \
	X(CLIENT_READ_ONLY, "VS7008", WARNING, "client")     \
	X(CLIENT_PREDECESSOR, "VS7009", WARNING, "client")

enum logfile_id {
#define X(name, id, level, component) LOG_ID_##name,
	LOGFILE_TABLE(X)
#undef X
		LOG_ID_COUNT
};

/*
 * Open the log.  kind is FILE (path is absolute or relative to the present
 * directory), SYSLOG or STDERR.  Before it and after logfile_close lines go
 * nowhere.  VS_ERR_*: the file cannot be opened (for FILE only).
 */
enum vs_err VS_MUST_USE logfile_open(enum log_target kind, const char *path, enum log_level level);
void logfile_close(void);

/* The descriptor of the log, -1 when it is syslog or not open.  Not the caller's to close. */
int logfile_fd(void);

/* Allow a new burst of this id, before a line that an operator waits for. */
void logfile_reset_rate(enum logfile_id id);
/* One line, if the level asks for it and the rate allows. */
void logfile(enum logfile_id id, const char *format, ...) __attribute__((format(printf, 2, 3)));

/*
 * One CRASHED line from a process that is about to die: no lock, allocation or rate
 * limit.  Goes to stderr if the log is not open.
 */
void logfile_fatal(const char *format, ...) __attribute__((format(printf, 1, 2)));

/*
 * The same line as text: what logfile would write at real time real_ns
 * (nanoseconds since 1970 UTC), with the newline.  Returns its length; cut to
 * cap - 1.  Pure.
 */
size_t logfile_line(enum logfile_id id, uint64_t real_ns, const char *text, char *buf, size_t cap);

#endif
