/* Error messages and the comparison of names, for all parts of the parser. */
#include "tools/config/config_int.h"

#include <ctype.h>
#include <stdarg.h>

enum vs_err config_error(char *why, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	vsnprintf(why, CONFIG_WHY_MAX, format, ap);
	va_end(ap);
	for (char *p = why; *p; p++)
		if (iscntrl((unsigned char)*p))
			*p = '?';
	return VS_ERR_CONFIG;
}

static int fold(char c)
{
	return c == '_' ? '-' : tolower((unsigned char)c);
}

bool config_same_name(const char *a, const char *b)
{
	for (; *a && fold(*a) == fold(*b); a++)
		b++;
	return !*a && !*b;
}
