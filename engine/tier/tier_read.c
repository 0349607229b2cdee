/* Reading the data of a pack, however it is stored. */
#include "engine/tier/pack_trailer.h"
#include "engine/tier/tier_int.h"

#include <stdlib.h>

enum vs_err tier_read_pack(struct tier *t, const struct pack_id *id, const struct pack_layout *l,
			   uint32_t off, void *buf, uint32_t len)
{
	struct cipher *opener;
	struct pack_span span;
	struct tier_state st;
	uint8_t *frames;
	enum vs_err err;

	if (l->form == PACK_PLAIN)
		return bucket_get(t, id, off, buf, len);
	err = tier_state_get(t->store, NULL, &st);
	if (!err)
		err = pack_opener(st.id, id, t->config.keys, l, &opener);
	if (err)
		return err;
	span = pack_frames_span(l, off, len);
	frames = malloc(span.len);
	err = frames ? bucket_get(t, id, span.off, frames, span.len) : VS_ERR_NOMEM;
	if (!err)
		err = pack_frames_decode(l, opener, frames, off, buf, len);
	free(frames);
	cipher_free(opener);
	return err;
}
