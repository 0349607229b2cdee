/*
 * lineedit: a line from a terminal, with editing and history where libedit is.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_LINEEDIT_H
#define VS_TOOLS_LINEEDIT_H

/* The next line, the caller's to free; NULL at the end of the input. */
char *lineedit(const char *prompt);

#endif
