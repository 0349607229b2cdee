/*
 * lineedit: lines of input, from a terminal or from a script.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_LINEEDIT_H
#define VS_TOOLS_LINEEDIT_H

#include <stdbool.h>
#include <stdio.h>

/* A line from the terminal, with editing and history.  The caller frees it.  NULL: end of input. */
char *lineedit(const char *prompt);

/* Set file and zero the rest; free text at the end. */
struct line_reader {
	FILE *file;
	char *text;           /* the last line, without its ending */
	unsigned long number; /* of that line, from 1 */
	const char *error;    /* why line_read failed; NULL at the end of the input */
	bool after_cr;
};

/* Read up to LF, CR LF, CR or the end of the input.  Never waits for input after the ending. */
bool line_read(struct line_reader *in);

#endif
