#include "engine/store/manage/recover.h"
#include "engine/store/store_files.h"
#include "engine/store/store_int.h"
#include "engine/store/superblock.h"

#include <stdio.h>
#include <stdlib.h>

#define END_SEGMENTS 512u

bool store_lacks_file(struct store *s, const char *dir,
		      bool (*is_missing)(const char *dir, const char *name))
{
	uint32_t count;
	struct log_segment now, *all = store_segments(s, &count);
	bool lacks = is_missing(dir, SUPERBLOCK_FILE) || is_missing(dir, TREE_FILE);

	for (uint32_t i = 0; i < count && !lacks; i++) {
		char name[16];

		if (i >= END_SEGMENTS && count - i > END_SEGMENTS)
			continue;
		snprintf(name, sizeof name, "log/%08x", all[i].slot);
		/* It may have been freed and deleted meanwhile. */
		lacks = is_missing(dir, name) && !log_segment_get(s->log, all[i].id, &now);
	}
	free(all);
	return lacks;
}
