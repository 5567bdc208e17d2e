/* A hash written in pieces, by bucket. */
#include "checkpoint-local.h"

static bool write_hash(struct checkpoint *c, const struct effect *base, const struct entry *e)
{
	return piecemeal_write_elements(c, base, e, EFFECT_HASH_SET);
}

const struct piece_ops hash_pieces = {
	PIECE_METHODS(write_hash, piecemeal_has_element),
};
