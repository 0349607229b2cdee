/* Replacing a member's store with an empty one that keeps its hard state. */
#include "engine/store/install.h"
#include "engine/store/replog.h"

#define EMPTY_CACHE_BYTES (8u << 20)

enum vs_err install_empty(struct env *top, const struct store_config *sizes,
			  const struct replog_hard *hard)
{
	struct store_config sc = {.cache_bytes = EMPTY_CACHE_BYTES,
				  .chunk_bytes = sizes->chunk_bytes,
				  .segment_bytes = sizes->segment_bytes,
				  .member = true,
				  .create = true};
	struct replog_write w = {.hard_set = true, .hard = *hard};
	struct store_report report;
	struct store *s = NULL;
	enum vs_err err = install_discard(top);

	if (!err)
		err = install_begin(top, &sc.env);
	if (!err)
		err = store_open(&sc, &report, &s);
	if (!err)
		err = replog_write(s, &w);
	if (!err)
		err = replog_sync(s);
	if (s) {
		enum vs_err closed = store_close(s);

		err = err ? err : closed;
	}
	if (!err)
		err = install_complete(sc.env);
	install_close(sc.env);
	return err;
}

enum vs_err install_empty_closed(struct env *top, const struct store_config *sizes,
				 const struct replog_hard *hard)
{
	enum vs_err err = install_empty(top, sizes, hard);

	if (err != VS_ERR_NOSPC)
		return err;
	err = install_delete_old(top);
	return err ? err : install_empty(top, sizes, hard);
}
