#include "tests/torture/ballast.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define BALLAST "/../ballast"

enum { BLOCK = 4096, FILES_MAX = 512, BLOCKS_MAX = FILE_MAX / BLOCK };

struct tree {
	size_t count;
	struct file {
		ino_t ino;
		blkcnt_t blocks;
		bool has_data[BLOCKS_MAX]; /* a byte of that block is not zero */
	} file[FILES_MAX];
};

static struct tree on_ext4;

static const struct file *find(const struct tree *t, ino_t ino)
{
	for (const struct file *f = t->file; f < t->file + t->count; f++)
		if (f->ino == ino)
			return f;
	return NULL;
}

static void find_data(const char *path, struct file *f)
{
	static const uint8_t zeros[BLOCK];
	const int fd = open(path, O_RDONLY | O_NOATIME | O_CLOEXEC);
	uint8_t block[BLOCK];
	ssize_t len;

	if (fd < 0)
		err(2, "%s", path);
	for (size_t n = 0; n < BLOCKS_MAX && (len = read(fd, block, sizeof block)) > 0; n++)
		f->has_data[n] = memcmp(block, zeros, (size_t)len) != 0;
	close(fd);
}

static void load(const char *root, bool with_data, struct tree *t)
{
	char top[PATH_CAP];
	FTS *walk;

	snprintf(top, sizeof top, "%s", root);
	if (!(walk = fts_open((char *[]){top, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL)))
		err(2, "%s", root);
	t->count = 0;
	for (const FTSENT *e; (e = fts_read(walk));) {
		const struct stat *st = e->fts_statp;

		if (e->fts_info == FTS_NS || e->fts_info == FTS_DNR || t->count == FILES_MAX)
			errx(2, "cannot count %s", e->fts_path);
		if (e->fts_info == FTS_DP || find(t, st->st_ino))
			continue;
		t->file[t->count] = (struct file){.ino = st->st_ino};
		if (S_ISREG(st->st_mode))
			t->file[t->count].blocks = (st->st_blocks * 512 + BLOCK - 1) / BLOCK;
		if (S_ISREG(st->st_mode) && with_data)
			find_data(e->fts_path, &t->file[t->count]);
		t->count++;
	}
	fts_close(walk);
}

static void check_usage(struct play *p, const char *volume, const struct statvfs *fs)
{
	static struct tree visible;
	const uint64_t used = (fs->f_blocks - fs->f_bfree) * fs->f_frsize / BLOCK;
	uint64_t counted = 0;

	load(volume, false, &visible);
	for (const struct file *f = visible.file; f < visible.file + visible.count; f++)
		counted += f->blocks ? (uint64_t)f->blocks : 1;
	if (used == counted)
		return;
	play_note(p, "     but %llu blocks are used, and the files have %llu\n",
		  (unsigned long long)used, (unsigned long long)counted);
	play_fail(p, "the usage differs from a recount");
}

void ballast_add(struct play *p, int mount)
{
	char volume[PATH_CAP], path[2 * PATH_CAP];
	struct statvfs fs;
	struct stat st;
	int fd;

	if (*p->finding)
		return;
	play_note(p, "  -- %c fills the volume\n", "ABM"[mount]);
	rig_top_of(p->rig, mount, volume);
	snprintf(path, sizeof path, "%s" BALLAST, p->mount[mount].root);
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0 || fallocate(fd, 0, 0, BLOCK) || fsync(fd) || fstat(fd, &st) ||
	    statvfs(volume, &fs) ||
	    (fs.f_bfree && fallocate(fd, 0, st.st_size, (off_t)(fs.f_bfree * fs.f_frsize))) ||
	    fsync(fd))
		play_fail(p, "cannot take the free space: %s", strerrorname_np(errno));
	else if (statvfs(volume, &fs) || fs.f_bfree)
		play_fail(p, "the volume is not full");
	else
		check_usage(p, volume, &fs);
	if (fd >= 0)
		close(fd);
	load(p->oracle->root, true, &on_ext4);
	p->is_full = true;
}

bool ballast_is_in_way(struct play *p, const struct step *s)
{
	static struct tree now;
	bool has_grown = s->action == C_FALLOCATE && !(s->flags & FALLOC_FL_PUNCH_HOLE);

	load(p->oracle->root, true, &now);
	for (const struct file *f = now.file; f < now.file + now.count && !has_grown; f++) {
		const struct file *before = find(&on_ext4, f->ino);

		has_grown = !before || f->blocks > before->blocks;
		for (size_t n = 0; n < BLOCKS_MAX && !has_grown; n++)
			has_grown = f->has_data[n] && !before->has_data[n];
	}
	on_ext4.count = now.count;
	memcpy(on_ext4.file, now.file, now.count * sizeof *now.file);
	return has_grown;
}

void ballast_remove(struct play *p, int process)
{
	if (!p->is_full)
		return;
	p->is_full = false;
	if (play_mount(p, &(struct step){C_UNLINK, process, .path = BALLAST}).err ||
	    ((p->rig->settings & SET_RELAXED) &&
	     play_mount(p, &(struct step){A_SYNC_DIRECTORY, process, .path = "/"}).err))
		play_fail(p, "cannot remove a file from a full volume");
}
