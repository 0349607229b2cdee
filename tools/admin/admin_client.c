#include "tools/admin/admin_client.h"

#include "tools/admin/admin_direct.h"
#include "tools/admin/admin_options.h"
#include "tools/common/advice.h"
#include "tools/common/mountinfo.h"
#include "tools/common/probe.h"
#include "tools/common/progress_bar.h"
#include "tools/common/words.h"
#include "tools/config/config_client.h"
#include "tools/control/wire/admin_remote.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOCK_STEP_MS 20u

void admin_say(const char *format, ...)
{
	va_list ap;

	(void)fflush(stdout); /* both may go to one file; main reports an error */
	fputs("veristore-admin: ", stderr);
	va_start(ap, format);
	words_vline(stderr, format, ap);
	va_end(ap);
}

/* --- finding the daemon -------------------------------------------------------------- */

/* Whether path (absolute) is in a veristore mount, which is then *m. */
static bool in_mount(const char *path, struct mountinfo *m)
{
	return !mountinfo_find(path, m) && !strcmp(m->type, "fuse.veristore") &&
	       (m->source[0] == '/' || config_is_client_source(m->source));
}

static bool has_entry(const char *dir, const char *name)
{
	char path[MOUNTINFO_PATH_MAX + 16];

	snprintf(path, sizeof path, "%s/%s", dir, name);
	return !access(path, F_OK);
}

/* The mount that c->path is in.  If it is a data directory, only m->source is set. */
bool admin_finds_store(const struct admin_client *c)
{
	char path[MOUNTINFO_PATH_MAX];
	struct mountinfo m;

	return !mountinfo_absolute(c->path, path) &&
	       (in_mount(path, &m) || has_entry(path, "super"));
}

static enum admin_exit locate(const struct admin_client *c, struct mountinfo *m)
{
	char path[MOUNTINFO_PATH_MAX];
	enum vs_err err = mountinfo_absolute(c->path, path);

	if (config_is_client_source(c->path)) {
		admin_say("%s is an address, so it needs --identity FILE; create one with "
			  "veristore-admin cert --admin NAME",
			  c->path);
		return ADMIN_USAGE;
	}
	if (!err && in_mount(path, m))
		return ADMIN_OK;
	if (!err)
		err = probe_realpath(c->path, c->timeout_ms, path);
	if (err == VS_ERR_TIMEOUT) {
		admin_say("%s does not answer within %u s: its file system hangs", c->path,
			  c->timeout_ms / 1000);
		return ADMIN_UNREACHABLE;
	}
	if (err) {
		admin_say("%s: %s%s", c->path, vs_err_text(err), advice(err));
		return ADMIN_UNREACHABLE;
	}
	if (in_mount(path, m))
		return ADMIN_OK;
	if (!has_entry(path, "super") && !admin_is_paused(path) && !has_entry(path, ADMIN_SOCKET)) {
		admin_say("no VeriStore data directory or mount is accessible at %s; name one "
			  "with -s PATH",
			  c->path);
		return ADMIN_UNREACHABLE;
	}
	m->point[0] = 0;
	memcpy(m->source, path, sizeof path);
	return ADMIN_OK;
}

bool admin_refuses_mount(const char *dir)
{
	char path[MOUNTINFO_PATH_MAX];
	struct mountinfo m;

	if (config_is_client_source(dir)) {
		admin_say("%s is an address; this command needs a data directory", dir);
		return true;
	}
	/* A mount may hold a copy of a store, even one that has lost its superblock. */
	if (!realpath(dir, path) || !in_mount(path, &m) || has_entry(path, "super") ||
	    (has_entry(path, "tree") && has_entry(path, "log")))
		return false;
	if (config_is_client_source(m.source))
		admin_say("%s is in a client's mount; this command needs a member's data directory",
			  dir);
	else
		admin_say("%s is in a mount; this command needs its data directory, %s", dir,
			  m.source);
	return true;
}

/* Whoever has a store open holds a lock on its directory (env_posix.c). */
static bool is_open(const char *dir)
{
	const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct flock lock = {.l_type = F_WRLCK};
	const bool locked = fd >= 0 && !fcntl(fd, F_OFD_GETLK, &lock) && lock.l_type != F_UNLCK;

	if (fd >= 0)
		close(fd);
	return locked;
}

static enum admin_exit unreachable(const struct admin_client *c, enum vs_err err)
{
	const char *dir = c->data_dir;

	if (err == VS_ERR_NOENT && config_is_client_source(dir))
		admin_say("the client of %s is not running, or runs in another network namespace, "
			  "or its new worker waits for what its log names",
			  c->path);
	else if (err == VS_ERR_NOENT && is_open(dir))
		admin_say("%s is in use, but no daemon answers; if one is starting, its log says "
			  "what it waits for",
			  dir);
	else if (err == VS_ERR_NOENT)
		admin_say("no daemon runs on %s; start it with: veristore %s MOUNTPOINT", dir, dir);
	else if (err == VS_ERR_ACCES)
		admin_say("%s: permission denied; only the daemon's user and root may connect",
			  dir);
	else if (err == VS_ERR_TIMEOUT)
		admin_say(
			"the daemon of %s does not accept a connection within %u s; it hangs or is "
			"stopped",
			dir, c->timeout_ms / 1000);
	else if (err == VS_ERR_BUSY)
		admin_say("the daemon of %s is replacing its store; if this lasts, read its log",
			  dir);
	else if (err == VS_ERR_LOCKED)
		admin_say("%s is in use by another process; try again when it is done", dir);
	else
		admin_say("%s/" ADMIN_SOCKET ": cannot connect: %s", dir, vs_err_text(err));
	return ADMIN_UNREACHABLE;
}

/* Then whatever is in the place of its data directory must not stand in for it. */
static bool is_served(const struct admin_client *c, const struct mountinfo *m)
{
	struct mountinfo now;
	int is_dir;

	return *m->point && !config_is_client_source(m->source) &&
	       mountinfo_veristore(m->point, &now) && !probe_stat(m->point, c->timeout_ms, &is_dir);
}

/* VS_ERR_BUSY: the daemon is still replacing its store. */
static enum vs_err connect_after_pause(struct admin_client *c, const struct mountinfo *m)
{
	const enum vs_err err = admin_connect_mount(m, c->timeout_ms, &c->fd);

	if (err != VS_ERR_NOENT)
		return err;
	for (uint32_t waited = 0; admin_is_paused(m->source); waited += LOCK_STEP_MS) {
		if (waited >= c->timeout_ms || atomic_load(c->stop))
			return VS_ERR_BUSY;
		usleep(LOCK_STEP_MS * 1000);
	}
	return admin_connect_mount(m, c->timeout_ms, &c->fd);
}

/* The daemon, or else this process.  A store that somebody just lets go of is waited for. */
static enum admin_exit connect_to(struct admin_client *c, const struct mountinfo *m,
				  const struct admin_request *r)
{
	char text[512] = "";
	uint32_t waited = 0;
	enum vs_err err;

	memcpy(c->data_dir, m->source, sizeof c->data_dir);
	for (;;) {
		err = connect_after_pause(c, m);
		if (err == VS_ERR_NOENT && waited < c->restart_ms && !atomic_load(c->stop) &&
		    poll(&(struct pollfd){c->supervisor_fd, POLLIN, 0}, 1, 0) <= 0) {
			usleep(LOCK_STEP_MS * 1000);
			waited += LOCK_STEP_MS;
			continue;
		}
		if (err != VS_ERR_NOENT || !r->direct || config_is_client_source(m->source))
			break;
		err = is_served(c, m) ? VS_ERR_LOCKED
				      : admin_direct_open(c->data_dir, r->reads, c->keys,
							  &c->direct, text, sizeof text);
		if (!err)
			err = admin_direct_connect(c->direct, &c->fd);
		if (err != VS_ERR_LOCKED || waited >= c->timeout_ms || atomic_load(c->stop))
			break;
		usleep(LOCK_STEP_MS * 1000);
		waited += LOCK_STEP_MS;
	}
	if ((err == VS_ERR_NOENT || err == VS_ERR_LOCKED) && is_served(c, m)) {
		admin_say("%s is mounted, but its daemon has no socket in %s; try again if its "
			  "worker is being replaced; if that directory was "
			  "removed or replaced, copy the files out of the mount before it stops",
			  m->point, c->data_dir);
		return ADMIN_UNREACHABLE;
	}
	if (err && err != VS_ERR_LOCKED && text[0]) {
		admin_say("%s: %s", c->data_dir, text);
		return vs_err_class(err) == VS_CLASS_USER ? ADMIN_UNREACHABLE : ADMIN_FAILED;
	}
	return err ? unreachable(c, err) : ADMIN_OK;
}

/* --- the exchange --------------------------------------------------------------------- */

uint64_t admin_number(const struct admin_frame *f, const char *name)
{
	struct bytes payload = bytes_of(f->buf, f->len);
	struct admin_field field;

	if (!admin_find(payload, name, ADMIN_NUMBER, &field) ||
	    !admin_find(payload, name, ADMIN_MILLI, &field))
		return field.number;
	return 0;
}

const char *admin_text(const struct admin_frame *f, const char *name, struct admin_field *field)
{
	if (admin_find(bytes_of(f->buf, f->len), name, ADMIN_TEXT, field))
		field->text[0] = 0;
	return field->text;
}

/* Such a daemon cannot accept the connection on which it would say so. */
static bool lacks_descriptors(int pid)
{
	static const char label[] = "Max open files";
	unsigned long limit = ULONG_MAX;
	char path[64], line[128];
	struct stat st;
	FILE *limits;

	snprintf(path, sizeof path, "/proc/%d/limits", pid);
	limits = fopen(path, "re");
	if (!limits)
		return false;
	while (fgets(line, sizeof line, limits))
		if (!strncmp(line, label, strlen(label)))
			limit = strtoul(line + strlen(label), NULL, 10);
	fclose(limits);
	for (unsigned long fd = 0; fd < limit; fd++) {
		snprintf(path, sizeof path, "/proc/%d/fd/%lu", pid, fd);
		if (lstat(path, &st))
			return false;
	}
	return true;
}

/* No answer; version: of the frame that came instead. */
static enum admin_exit lost(struct admin_client *c, enum vs_err err, unsigned version)
{
	const char *dir = c->data_dir;
	uint32_t uid;
	int pid = 0;

	if (c->link && (err == VS_ERR_TIMEOUT || err == VS_ERR_END)) {
		admin_say("the member at %s %s; the command may or may not have taken effect", dir,
			  err == VS_ERR_END ? "closed the connection" : "does not answer in time");
		return ADMIN_UNREACHABLE;
	}
	switch (err) {
	case VS_ERR_INTR:
		admin_say("interrupted; what the operation has done is not undone, and a restore "
			  "that has begun to replace files finishes");
		return ADMIN_INTERRUPTED;
	case VS_ERR_TIMEOUT:
		if (!admin_peer(c->fd, &uid, &pid))
			pid = 0;
		c->lacks_descriptors = lacks_descriptors(pid);
		if (c->lacks_descriptors)
			admin_say("the daemon of %s (process %d) cannot answer: it lacks file "
				  "descriptors; raise its limit of open files",
				  dir, pid);
		else if (c->lacks_thread)
			admin_say("the daemon of %s (process %d) does not answer within %u s; "
				  "it " ADVICE_NO_THREAD,
				  dir, pid, c->timeout_ms / 1000);
		else
			admin_say("the daemon of %s (process %d) does not answer within %u s; it "
				  "hangs or is stopped, or waits for its disk or a majority",
				  dir, pid, c->timeout_ms / 1000);
		break;
	case VS_ERR_NOTSUP:
		admin_say("the daemon of %s speaks protocol version %u, this program version %u; "
			  "use the matching veristore-admin",
			  dir, version, ADMIN_VERSION);
		break;
	case VS_ERR_END:
		admin_say("the daemon of %s closed the connection; it may have stopped, or be "
			  "replacing its store",
			  dir);
		break;
	default:
		admin_say("the daemon of %s sent an invalid reply", dir);
		break;
	}
	return ADMIN_UNREACHABLE;
}

/* The answer is an error: say it. */
static enum admin_exit refused(const struct admin_client *c, const char *command,
			       const struct admin_frame *f)
{
	const enum vs_err err = admin_error_of(bytes_of(f->buf, f->len));
	const size_t len = strlen(command);
	struct admin_field text;

	admin_text(f, "text", &text);
	/* The daemon names the request that it refuses, which the user has not typed. */
	if (err == VS_ERR_ACCES && !strncmp(text.text, command, len) && text.text[len] == ' ')
		admin_say("this command%s", text.text + len);
	else if (admin_number(f, "sentence"))
		admin_say("%s", text.text);
	else
		admin_say("%s of %s failed: %s%s", command, c->data_dir, text.text, advice(err));
	if (err == VS_ERR_NOENT)
		return ADMIN_NOT_FOUND;
	if (err == VS_ERR_NOTSUP || err == VS_ERR_ACCES)
		return ADMIN_UNREACHABLE;
	return ADMIN_FAILED;
}

void admin_request_init(struct admin_request *r, const char *command, bool direct)
{
	r->command = command;
	r->direct = direct;
	r->reads = r->needs_one_member = false;
	r->w = writer_of(r->buf, sizeof r->buf);
	admin_put_text(&r->w, "command", command);
}

void admin_break(struct admin_client *c)
{
	if (c->link)
		admin_link_close(c->link);
	else
		close(c->fd);
	c->link = NULL;
	c->fd = -1;
	c->lacks_thread = false;
}

static enum admin_exit send_to_member(struct admin_client *c, const struct admin_request *r,
				      uint32_t attempt)
{
	const struct admin_remote_call call = {.request = bytes_of(r->buf, r->w.len),
					       .timeout_ms = c->timeout_ms,
					       .stop = c->stop};
	char why[ADMIN_REMOTE_WHY_MAX];
	enum vs_err err;

	if (!c->remote && admin_remote_new(c->path, c->identity, &c->remote, why)) {
		admin_say("%s", why);
		return ADMIN_USAGE;
	}
	if (r->needs_one_member && admin_remote_member_count(c->remote) > 1) {
		admin_say("%s concerns one member; name only that one with -s " CONFIG_SCHEME
			  "HOST:PORT",
			  r->command);
		return ADMIN_USAGE;
	}
	err = admin_link_open(c->remote, &call, attempt, &c->link, why);
	if (err) {
		admin_say("%s", why);
		return err == VS_ERR_INTR ? ADMIN_INTERRUPTED : ADMIN_UNREACHABLE;
	}
	c->fd = admin_link_fd(c->link);
	snprintf(c->data_dir, sizeof c->data_dir, "%s", admin_link_address(c->link));
	return ADMIN_OK;
}

/* waited_ms: for how long daemons have asked to send it again. */
static enum admin_exit send_request(struct admin_client *c, const struct admin_request *r,
				    uint32_t waited_ms)
{
	uint8_t payload[sizeof r->buf];
	struct writer w = writer_of(payload, sizeof payload);
	enum admin_exit rc = ADMIN_OK;
	enum vs_err err;

	writer_bytes(&w, r->buf, r->w.len);
	if (r->w.bad || w.cap - w.len < sizeof ADMIN_MOUNT + 16) {
		admin_say("argument too long: a request has at most %u bytes", ADMIN_PAYLOAD_MAX);
		return ADMIN_USAGE;
	}
	if (c->identity)
		return send_to_member(c, r, waited_ms / LOCK_STEP_MS);
	/* so far it was only read: open it again */
	if (c->direct && !r->reads && admin_direct_reads(c->direct))
		rc = admin_close(c);
	if (rc)
		return rc;
	if (c->direct) {
		err = admin_direct_connect(c->direct, &c->fd);
		rc = err ? unreachable(c, err) : ADMIN_OK;
	} else {
		struct mountinfo m;

		rc = locate(c, &m);
		if (!rc)
			rc = connect_to(c, &m, r);
		if (!rc && *m.point)
			admin_put_number(&w, ADMIN_MOUNT, m.minor);
	}
	if (rc)
		return rc;
	err = admin_send(c->fd, ADMIN_REQUEST, bytes_of(payload, w.len), c->timeout_ms);
	/* when sending fails the daemon may still have said why */
	if (err && err != VS_ERR_END) {
		rc = lost(c, err, 0);
		admin_break(c);
	}
	return rc;
}

static bool busy(const struct admin_frame *f)
{
	struct admin_field name;

	return f->type == ADMIN_ERROR &&
	       !strcmp(admin_text(f, "name", &name), vs_err_name(VS_ERR_BUSY));
}

/* There is room for so many streams only: others wait here. */
enum admin_exit admin_begin(struct admin_client *c, const struct admin_request *r, uint64_t *total)
{
	struct admin_frame f;
	uint32_t waited = 0;

	for (;;) {
		enum admin_exit rc = send_request(c, r, waited);
		enum vs_err err;

		if (rc)
			return rc;
		err = admin_receive(c->fd, c->timeout_ms, c->stop, &f);
		if (!err && busy(&f) && waited < c->timeout_ms) {
			admin_break(c);
			usleep(LOCK_STEP_MS * 1000);
			waited += LOCK_STEP_MS;
			continue;
		}
		if (!err && f.type == ADMIN_PROGRESS) {
			*total = admin_number(&f, "total");
			c->lacks_thread = admin_number(&f, "lacks_thread");
			return ADMIN_OK;
		}
		rc = !err && f.type == ADMIN_ERROR ? refused(c, r->command, &f)
						   : lost(c, err, f.version);
		admin_break(c);
		return rc;
	}
}

/* The command has not begun, because the daemon is replacing its store. */
static bool is_to_repeat(struct admin_client *c, const struct admin_frame *f)
{
	if (f->type != ADMIN_ERROR || !admin_number(f, "repeat") ||
	    c->repeated_ms >= c->timeout_ms || atomic_load(c->stop))
		return false;
	admin_break(c);
	usleep(LOCK_STEP_MS * 1000);
	c->repeated_ms += LOCK_STEP_MS;
	return true;
}

static enum admin_exit take_frame(struct admin_client *c, const struct admin_request *r,
				  struct admin_frame *out, bool *last)
{
	enum admin_exit rc = ADMIN_OK;
	enum vs_err err = admin_receive(c->fd, c->timeout_ms, c->stop, out);

	while (!err && is_to_repeat(c, out)) {
		rc = send_request(c, r, c->repeated_ms);
		*last = rc != ADMIN_OK;
		if (rc)
			return rc;
		err = admin_receive(c->fd, c->timeout_ms, c->stop, out);
	}
	if (err == VS_ERR_END && c->restart_ms) {
		out->type = ADMIN_RESULT;
		out->len = 0;
		err = VS_OK;
	}
	*last = err || out->type == ADMIN_RESULT || out->type == ADMIN_ERROR;
	if (!err && out->type == ADMIN_REQUEST)
		err = VS_ERR_BAD_FRAME;
	if (err)
		rc = lost(c, err, out->version);
	else if (out->type == ADMIN_ERROR)
		rc = refused(c, r->command, out);
	else if (out->type == ADMIN_RESULT && admin_number(out, ADMIN_STALE))
		admin_say("warning: this node is not following a majority, so its answer may be "
			  "out of date; see veristore-admin health");
	if (*last || rc) {
		admin_break(c);
		c->repeated_ms = 0;
	}
	return rc;
}

enum admin_exit admin_take(struct admin_client *c, const struct admin_request *r,
			   struct admin_frame *out, bool *last)
{
	enum admin_exit rc;

	do
		rc = take_frame(c, r, out, last);
	while (!rc && out->type == ADMIN_PROGRESS);
	return rc;
}

enum admin_exit admin_end(struct admin_client *c, const struct admin_request *r,
			  struct admin_frame *out)
{
	enum admin_exit rc;
	struct bar bar;
	bool last;

	bar_init(&bar, r->command);
	do {
		rc = take_frame(c, r, out, &last);
		if (!rc && out->type == ADMIN_PROGRESS)
			bar_update(&bar, admin_number(out, "done"), admin_number(out, "total"));
	} while (!rc && !last);
	bar_fini(&bar);
	return rc;
}

enum admin_exit admin_call(struct admin_client *c, const struct admin_request *r,
			   struct admin_frame *out)
{
	enum admin_exit rc = send_request(c, r, 0);

	return rc ? rc : admin_end(c, r, out);
}

enum admin_exit admin_plain(struct admin_client *c, int argc, char **argv, struct admin_frame *out)
{
	const char *command = argv[0];
	struct admin_request r;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, NULL, 0, 0, command, &rc))
		return rc;
	admin_request_init(&r, command, false);
	return admin_call(c, &r, out);
}

enum admin_exit admin_close(struct admin_client *c)
{
	enum vs_err err = admin_direct_close(c->direct);

	c->direct = NULL;
	admin_link_close(c->link);
	c->link = NULL;
	admin_remote_free(c->remote);
	c->remote = NULL;
	if (!err)
		return ADMIN_OK;
	admin_say("%s: cannot close the store: %s", c->data_dir, vs_err_text(err));
	return ADMIN_FAILED;
}
