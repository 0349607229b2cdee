#include "tools/common/progress_bar.h"

#include "engine/base/clock.h"
#include "tools/common/human.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

#define WIDTH 24u
#define DELAY_MS 1000u

void bar_init(struct bar *b, const char *name)
{
	b->name = name;
	b->terminal = isatty(STDERR_FILENO);
	b->shown = b->bytes = false;
	b->started_ms = clock_mono_ms();
}

void bar_update(struct bar *b, uint64_t done, uint64_t total)
{
	uint64_t spent = clock_mono_ms() - b->started_ms;
	char left[HUMAN_MAX], track[WIDTH + 1], rate[HUMAN_MAX + 8] = "";
	unsigned full;
	double part;

	if (!b->terminal || spent < DELAY_MS)
		return;
	b->shown = true;
	if (b->bytes)
		snprintf(rate, sizeof rate, "  %s/s", human_bytes(done * 1000 / spent, left));
	if (!total) {
		fprintf(stderr, "\r%s  %s%s\033[K", b->name, human_seconds(spent / 1000, left),
			rate);
		return;
	}
	part = done < total ? (double)done / (double)total : 1;
	full = (unsigned)(part * WIDTH);
	for (unsigned i = 0; i < WIDTH; i++)
		track[i] = i < full ? '#' : '.';
	track[WIDTH] = 0;
	fprintf(stderr, "\r%s  [%s]  %3.0f %%", b->name, track, part * 100);
	if (part > 0.01)
		fprintf(stderr, "  %s left",
			human_seconds((uint64_t)((double)spent * (1 - part) / part / 1000), left));
	fprintf(stderr, "%s\033[K", rate);
}

void bar_fini(struct bar *b)
{
	if (b->shown)
		fputs("\r\033[K", stderr);
	b->shown = false;
}
