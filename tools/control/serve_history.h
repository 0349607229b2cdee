/*
 * serve_history: who has run which command (command_history.h), and with which keys.
 *
 * history   "count": a row for each of so many last commands, oldest first
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_HISTORY_H
#define VS_TOOLS_SERVE_HISTORY_H

#include "tools/control/admin_commands.h"

enum vs_err serve_history(void *arg, struct bytes request, struct admin_stream *s, struct writer *w,
			  char *why);

/* The callbacks of a server with vs_admin_commands. */
enum vs_err serve_record(void *arg, struct command_record *r, bool waits);
void serve_note_caller(void *arg, const struct tls_identity *certificate);

#endif
