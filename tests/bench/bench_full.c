#include "tests/bench/bench_full.h"

#include "tests/bench/bench_machine.h"
#include "tests/bench/bench_table.h"
#include "tests/bench/bench_target.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define PAGE 4096u
#define PAGES_PER_SYNC 64u
#define FILL_BYTES (1u << 20)
#define DISK_MIN (UINT64_C(256) << 20)
#define COMMAND_MS 60000u
#define COLUMNS 2u

static const unsigned percents[COLUMNS] = {50, 80};
static const char *const labels[COLUMNS] = {"50 % full", "80 % full"};
static const struct table_row rate_row = {"random 4 KiB overwrites", "1/s", TABLE_MORE, NULL};
static const struct table_row amplification_row = {"write amplification", "x", TABLE_LESS, NULL};
static const struct table_row stall_row = {"longest stall", "ms", TABLE_LESS, NULL};

struct full {
	const struct bench_settings *s;
	struct table *table;
	char work[PROC_PATH_MAX], daemon[PROC_PATH_MAX], image[PROC_PATH_MAX];
	struct target node;
	uint64_t pages, longest_ns;
	unsigned short seed[3];
	uint8_t data[FILL_BYTES];
};

const char *bench_full_group(size_t i, const char **what)
{
	*what = "random 4 KiB writes with an fsync after 64, on a disk of --size";
	return i ? NULL : "overwrites";
}

static bool mount_disk(struct full *f)
{
	const uint64_t bytes = f->s->big_bytes > DISK_MIN ? f->s->big_bytes : DISK_MIN;
	char size[32];

	snprintf(size, sizeof size, "%" PRIu64 "k", bytes >> 10);
	return proc_run((const char *const[]){"mkfs.ext4", "-qF", "-m0", f->image, size, NULL},
			f->node.log, COMMAND_MS) &&
	       proc_run((const char *const[]){"mount", "-o", "loop", f->image, f->node.store, NULL},
			f->node.log, COMMAND_MS);
}

static bool fill(struct full *f, int fd, unsigned percent)
{
	struct statvfs fs;
	uint64_t pieces;

	if (fstatvfs(fd, &fs))
		return false;
	pieces = (uint64_t)fs.f_blocks * fs.f_frsize / 100 * percent / FILL_BYTES;
	f->pages = pieces * (FILL_BYTES / PAGE);
	for (uint64_t n = 0; n < pieces; n++)
		if (proc_interrupted() || write(fd, f->data, FILL_BYTES) != FILL_BYTES)
			return false;
	return f->pages && !fsync(fd);
}

/* Write as many pages as the file has.  A stall is one write, with the fsync that may follow it. */
static bool overwrite(struct full *f, int fd)
{
	for (uint64_t n = 1; n <= f->pages; n++) {
		const off_t off = (off_t)(erand48(f->seed) * (double)f->pages) * PAGE;
		const uint64_t began_ns = proc_now_ns();
		uint64_t took_ns;

		if (proc_interrupted() || pwrite(fd, f->data, PAGE, off) != PAGE ||
		    (n % PAGES_PER_SYNC == 0 && fsync(fd)))
			return false;
		took_ns = proc_now_ns() - began_ns;
		f->longest_ns = took_ns > f->longest_ns ? took_ns : f->longest_ns;
	}
	return true;
}

/* The first round uses up the free space, and counts only for the stall. */
static bool measure(struct full *f, int fd, unsigned column)
{
	uint64_t began_ns, written;

	f->longest_ns = 0;
	if (!fill(f, fd, percents[column]) || !overwrite(f, fd))
		return false;
	written = proc_figure(f->node.daemon, "io", "wchar");
	began_ns = proc_now_ns();
	if (!overwrite(f, fd))
		return false;
	table_add(f->table, &rate_row, column,
		  (double)f->pages * 1e9 / (double)(proc_now_ns() - began_ns), -1);
	written = proc_figure(f->node.daemon, "io", "wchar") - written;
	table_add(f->table, &amplification_row, column, (double)written / (double)(f->pages * PAGE),
		  -1);
	table_add(f->table, &stall_row, column, (double)f->longest_ns / 1e6, -1);
	return true;
}

static bool run_column(struct full *f, unsigned column)
{
	char path[PROC_PATH_MAX];
	const bool has_disk = target_make(&f->node) && mount_disk(f);
	bool ok = has_disk && target_start(&f->node) &&
		  proc_format(path, sizeof path, "%s/image", f->node.dir);
	const int fd = ok ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644) : -1;

	if (!f->s->quiet)
		fprintf(stderr, "full: %s\n", labels[column]);
	ok = fd >= 0 && measure(f, fd, column);
	if (!ok)
		fprintf(stderr, "veristore-bench: %s: %s\n", labels[column],
			*f->node.why ? f->node.why
			: has_disk   ? strerror(errno)
				     : "cannot make and mount an ext4 image");
	if (fd >= 0)
		close(fd);
	target_stop(&f->node);
	/* Not proc_run, which an interruption ends at once. */
	if (has_disk)
		umount2(f->node.store, MNT_DETACH);
	target_down(&f->node);
	unlink(f->image);
	return ok;
}

bool bench_full(const struct bench_settings *s)
{
	static struct full f;
	char own[PROC_PATH_MAX];
	bool ok = true;

	if (geteuid()) {
		fputs("veristore-bench: full: skipped, because only root can mount a small disk\n",
		      stderr);
		return true;
	}
	f.s = s;
	if (!proc_own_dir(own) ||
	    !proc_format(f.daemon, sizeof f.daemon, "%s/veristore",
			 s->programs ? s->programs : own) ||
	    !bench_work_dir(s->dir, f.work) ||
	    !proc_format(f.image, sizeof f.image, "%s/disk.img", f.work) ||
	    !target_init(&f.node, TARGET_VERISTORE, f.work, f.daemon, s->options) ||
	    !(f.table = table_new(labels, COLUMNS))) {
		fprintf(stderr, "veristore-bench: %s: %s\n", s->dir, strerror(errno));
		return false;
	}
	memset(f.data, 'x', sizeof f.data);
	machine_print(s->dir, stdout);
	for (unsigned turn = 0; ok && turn < COLUMNS * s->rounds; turn++)
		ok = run_column(&f, turn % COLUMNS);
	putchar('\n');
	table_print(f.table, s->markdown, stdout);
	table_free(f.table);
	proc_remove_tree(f.work);
	return ok;
}
