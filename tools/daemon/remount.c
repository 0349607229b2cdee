#include "tools/daemon/remount.h"

#include "tools/common/mountinfo.h"
#include "tools/common/probe.h"
#include "tools/common/words.h"
#include "tools/control/wire/admin_io.h"

#include <unistd.h>

#define TIMEOUT_MS 30000u

static bool failed(const struct config *c, const char *reason)
{
	words_line(stderr, "veristore: cannot remount %s: %s", c->mountpoint, reason);
	return false;
}

/* w has the request, in the buffer of the frame that gets the reply. */
static enum vs_err call_daemon(const struct mountinfo *m, struct writer w,
			       struct admin_frame *frame)
{
	int fd;
	enum vs_err err = admin_connect_mount(m, TIMEOUT_MS, &fd);

	if (err)
		return err;
	admin_put_number(&w, ADMIN_MOUNT, m->minor);
	err = admin_send(fd, ADMIN_REQUEST, bytes_of(frame->buf, w.len), TIMEOUT_MS);
	for (frame->type = ADMIN_PROGRESS; !err && frame->type == ADMIN_PROGRESS;)
		err = admin_receive(fd, TIMEOUT_MS, NULL, frame);
	close(fd);
	return err;
}

static const char *reason_in(const struct admin_frame *refusal, struct admin_field *text)
{
	return admin_find(bytes_of(refusal->buf, refusal->len), "text", ADMIN_TEXT, text)
		       ? vs_err_text(VS_ERR_BAD_FRAME)
		       : text->text;
}

bool remount_request(const struct config *c)
{
	static struct admin_frame reply;
	struct writer w = writer_of(reply.buf, sizeof reply.buf);
	char path[PROBE_PATH_MAX];
	struct admin_field text;
	struct mountinfo m;
	enum vs_err err = probe_realpath(c->mountpoint, TIMEOUT_MS, path);

	if (err)
		return failed(c, vs_err_text(err));
	if (!mountinfo_veristore(path, &m))
		return failed(c, "no VeriStore file system is mounted there");
	admin_put_text(&w, "command", "remount");
	admin_put_text(&w, "options", c->given);
	err = call_daemon(&m, w, &reply);
	if (err)
		return failed(c,
			      err == VS_ERR_NOENT ? "its daemon is not running" : vs_err_text(err));
	if (reply.type == ADMIN_RESULT)
		return true;
	return failed(c, reason_in(&reply, &text));
}

bool remount_request_restart(const struct mountinfo *m)
{
	static struct admin_frame reply;
	struct writer w = writer_of(reply.buf, sizeof reply.buf);
	struct admin_field text;
	enum vs_err err;

	admin_put_text(&w, "command", "restart");
	admin_put_number(&w, "force", 1); /* its checks concern the program that is replaced */
	err = call_daemon(m, w, &reply);
	if (err == VS_ERR_END) /* a worker that restarts does not reply */
		return true;
	words_line(stderr, "veristore: cannot restart %s: %s", m->point,
		   err ? vs_err_text(err) : reason_in(&reply, &text));
	return false;
}
