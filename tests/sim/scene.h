/* scene: the state of a running script of tests/scenario, and its commands for mounted nodes. */
#ifndef VS_TESTS_SCENE_H
#define VS_TESTS_SCENE_H

#include "tests/sim/kernel_model.h"

enum { NODES = 3, WORDS = 5, LINE_MAX_LEN = 200, FILE_MAX = 16 << 20, SCHEDULES = 8 };

/* An open file; the script calls it by a letter. */
struct file {
	struct fs *fs;
	struct vfs_handle *h;
	uint64_t off;
	uint32_t node;
};

struct scene {
	struct mesh *m;
	struct fs *fs[NODES + 1];
	bool mounted; /* with leases and kernels */
	struct km *kernel[NODES + 1], *old_kernel[NODES + 1];
	struct km_stats stats;
	struct node_counts counted[NODES + 1]; /* at the last `count` */
	uint64_t counted_ns;
	uint32_t delay_us, round_trip_ms, pid;
	struct file file[26];
	struct vfs_call c;
	uint8_t *buf; /* FILE_MAX */
	/* Of the line at hand: its words, the node or file that the second names, its result. */
	const char *word[WORDS];
	uint32_t id;
	struct file *f;
	char result[LINE_MAX_LEN];
};

/* For mesh_config. */
void scene_up(void *scene, uint32_t id);
void scene_down(void *scene, uint32_t id);
void scene_free_kernels(struct scene *s);

/* Walk the path in the third word through the node's kernel. */
enum vs_err VS_MUST_USE scene_walk(struct scene *s, struct vfs_attr *out);
/* The same up to its last component. */
enum vs_err VS_MUST_USE scene_parent(struct scene *s, uint64_t *dir, struct bytes *name);

enum vs_err scene_mount(struct scene *s);
enum vs_err scene_settle(struct scene *s);
enum vs_err scene_epoch(struct scene *s);
enum vs_err scene_delay(struct scene *s);
enum vs_err scene_stat(struct scene *s);
enum vs_err scene_list(struct scene *s);
enum vs_err scene_noacl(struct scene *s);
enum vs_err scene_xattr(struct scene *s);
enum vs_err scene_cached(struct scene *s);
enum vs_err scene_pause(struct scene *s);
enum vs_err scene_mkdir(struct scene *s);
enum vs_err scene_burst(struct scene *s);
enum vs_err scene_chmod(struct scene *s);
enum vs_err scene_remove(struct scene *s);
enum vs_err scene_flock(struct scene *s);
enum vs_err scene_exit(struct scene *s);

#endif
