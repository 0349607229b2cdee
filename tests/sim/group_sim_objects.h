/* group_sim_objects: the activity GROUP_OBJECTS.  Private to tests/sim/group_sim*.c. */
#ifndef VS_TESTS_GROUP_SIM_OBJECTS_H
#define VS_TESTS_GROUP_SIM_OBJECTS_H

#include "engine/base/err.h"

#include <stdint.h>

enum { GROUP_KEYS = 3, GROUP_MARKS = 128 };

/* What is known of the bucket of this round. */
struct group_objects {
	uint64_t bucket;
	char bucket_name[32];
	struct {
		uint32_t creates; /* acknowledged */
		uint32_t deletes; /* begun, and not refused */
	} key[GROUP_KEYS];
	struct {
		bool refused;
		uint64_t replaced; /* the moment at which that was acknowledged, or 0 */
	} version[GROUP_MARKS];
};

struct call;

enum vs_err VS_MUST_USE group_objects_begin(struct call *u);
void group_op_object(struct call *u);
/* Between rounds: read every key. */
enum vs_err VS_MUST_USE group_objects_check(struct call *u);

#endif
