#include "tools/common/lineedit.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define LINE_BYTES (1u << 20) /* holds the largest value with every byte escaped */

#if __has_include(<editline/readline.h>)
#include <editline/readline.h>

char *lineedit(const char *prompt)
{
	char *line = readline(prompt);

	if (line && *line)
		add_history(line);
	return line;
}
#else
char *lineedit(const char *prompt)
{
	char *line = NULL;
	size_t cap = 0;

	fputs(prompt, stdout);
	fflush(stdout);
	if (getline(&line, &cap, stdin) > 0)
		return line;
	free(line);
	return NULL;
}
#endif

static bool fail(struct line_reader *in, const char *error)
{
	in->error = error;
	return false;
}

bool line_read(struct line_reader *in)
{
	size_t len = 0;
	int c = getc(in->file);

	in->number++;
	if (!in->text && !(in->text = malloc(LINE_BYTES + 1)))
		return fail(in, strerror(ENOMEM));
	if (c == '\n' && in->after_cr)
		c = getc(in->file);
	for (; c != EOF && c != '\n' && c != '\r'; c = getc(in->file)) {
		if (!c)
			return fail(in, "NUL byte in the input; write it as \\x00, or convert "
					"UTF-16 to UTF-8");
		if (len == LINE_BYTES)
			return fail(in, "the line is longer than 1 MiB");
		in->text[len++] = (char)c;
	}
	if (ferror(in->file))
		return fail(in, strerror(errno));
	in->text[len] = 0;
	in->after_cr = c == '\r';
	return c != EOF || len;
}
