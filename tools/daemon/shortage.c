#include "tools/daemon/shortage.h"

#include "engine/base/lack.h"
#include "tools/common/logfile.h"
#include "tools/common/words.h"
#include "tools/daemon/background.h"
#include "tools/daemon/early_admin.h"

#include <malloc.h>
#include <stdio.h>
#include <unistd.h>

#define PAUSE_US 100000u
#define PAUSES_PER_MESSAGE 600u
#define PAUSES_BEFORE_HEALTH 10u
#define PAUSES_BEFORE_EXIT 30u
#define UNSYNCED_SHARE 4u /* of dirty= */

static void tell_health(const struct process *p, enum vs_err cause)
{
	if (vs_err_class(cause) != VS_CLASS_SPACE) {
		lack_note(LACK_HOLDS_STORE |
			  (cause == VS_ERR_MFILE ? LACK_DESCRIPTORS : LACK_MEMORY));
		return;
	}
	lack_note(LACK_SPACE);
	/* Only a write waits for space, so the store is locked. */
	early_admin_start(p->place.source);
}

static void pause_store(void *arg, enum vs_err cause, uint32_t count)
{
	struct process *p = arg;

	if (count % PAUSES_PER_MESSAGE == 0)
		logfile(LOG_ID_SHORTAGE, "%s: %s; the store waits, and continues by itself",
			p->place.source, vs_err_text(cause));
	if (count >= PAUSES_BEFORE_HEALTH)
		tell_health(p, cause);
	/* Whoever starts the daemon is waiting too, and the log may be on the full disk. */
	if (count == PAUSES_BEFORE_EXIT)
		words_line(stderr, "veristore: %s: %s; waiting", p->place.source,
			   vs_err_text(cause));
	if (count >= PAUSES_BEFORE_EXIT && process_is_to_end(p))
		shortage_exit(p, cause);
	usleep(PAUSE_US);
}

void shortage_keep_freed_memory(const struct config *config)
{
#ifdef M_TRIM_THRESHOLD
	enum { KEPT_MIN = 16 << 20, KEPT_MAX = 64 << 20 };
	const uint64_t bytes = config->dirty_bytes / UNSYNCED_SHARE;
	const int kept = bytes < KEPT_MAX ? (int)bytes : KEPT_MAX;

	if (kept >= KEPT_MIN) {
		mallopt(M_TRIM_THRESHOLD, kept);
		mallopt(M_MMAP_THRESHOLD, kept / 4);
	}
#endif
	(void)config;
}

enum vs_err shortage_open_env(struct process *p, struct env *disk, struct env **out)
{
	const struct env_retry_config config = {.below = disk,
						.unsynced_bytes =
							p->config.dirty_bytes / UNSYNCED_SHARE,
						.pause = pause_store,
						.arg = p};

	return env_retry_open(&config, out);
}

void shortage_exit(struct process *p, enum vs_err cause)
{
	char text[160];

	snprintf(text, sizeof text, "%s: the daemon exits, and its next start recovers the store",
		 cause == VS_ERR_NOMEM ? "out of memory or threads" : vs_err_text(cause));
	logfile(LOG_ID_STOP_FAILED, "%s: %s", p->place.source, text);
	background_failed(text);
	if (p->mount && process_is_to_end(p) && !atomic_load(&p->ending))
		(void)mountpoint_detach(p->place.path);
	_exit(DAEMON_CANNOT_STOP);
}
