#include "tools/bench/bench_libraft.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DRIVER "libraft_bench"
#define LIMIT_MS 120000u
#define LOAD_SECONDS "2"

bool libraft_installed(void)
{
	const char *argv[] = {"sh", "-c", "command -v " DRIVER, NULL};

	return proc_run(argv, NULL, LIMIT_MS);
}

/* Run it, and take the values of its first count lines. */
static bool drive(const char *work, const char *mode, const char *first, const char *second,
		  double *value, unsigned count)
{
	char home[PROC_PATH_MAX], log[PROC_PATH_MAX], port[16], line[200];
	const char *argv[] = {DRIVER, mode, home, port, first, second, NULL};
	unsigned got = 0;
	FILE *f;

	if (!proc_format(home, sizeof home, "%s/libraft", work) ||
	    !proc_format(log, sizeof log, "%s/said", home) || mkdir(home, 0700))
		return false;
	snprintf(port, sizeof port, "%d", 20000 + getpid() % 2000 * 4);
	f = proc_run(argv, log, LIMIT_MS) ? fopen(log, "re") : NULL;
	while (f && got < count && fgets(line, sizeof line, f))
		value[got++] = strtod(line + strcspn(line, " "), NULL);
	if (f)
		fclose(f);
	proc_remove_tree(home);
	return got == count;
}

bool libraft_puts(const char *work, unsigned clients, struct puts_result *out)
{
	double v[3] = {0};
	char text[16];

	snprintf(text, sizeof text, "%u", clients);
	if (!drive(work, "load", text, LOAD_SECONDS, v, 3))
		return false;
	*out = (struct puts_result){.per_second = v[0],
				    .p50_ms = v[1],
				    .p99_ms = v[2],
				    .cpu_s = -1};
	return true;
}

bool libraft_failover(const char *work, double *ms)
{
	return drive(work, "failover", "1", NULL, ms, 1);
}
