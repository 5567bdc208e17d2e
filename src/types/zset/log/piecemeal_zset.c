/* A sorted set written in pieces, by bucket. */
#include "checkpoint-local.h"

static bool write_zset(struct checkpoint *c, const struct effect *base, const struct entry *e)
{
	return piecemeal_write_elements(c, base, e, EFFECT_ZSET_SET);
}

const struct piece_ops zset_pieces = {
	PIECE_METHODS(write_zset, piecemeal_has_element),
};
