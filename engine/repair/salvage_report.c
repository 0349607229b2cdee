/* Losses and progress, for the caller of salvage. */
#include "engine/repair/salvage_int.h"

#include <stdarg.h>
#include <stdio.h>

void salvage_report(struct salvage *s, const char *format, ...)
{
	char text[512];
	va_list ap;

	if (s->shortage || s->is_quiet)
		return;
	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	s->config->say(s->config->arg, text);
}

enum vs_err salvage_step(struct salvage *s, uint64_t bytes)
{
	const struct vs_progress *p = s->config->progress;

	for (uint32_t i = 0; i < s->copy_count && !s->shortage; i++)
		s->shortage = s->copy[i]->shortage;
	if (s->shortage)
		return s->shortage;
	s->done += bytes;
	if (s->done > s->total)
		s->total = s->done;
	return p && !p->step(p->arg, s->done, s->total) ? VS_ERR_INTR : VS_OK;
}
