#include "tools/admin/lineedit.h"

#include <stdio.h>
#include <stdlib.h>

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
