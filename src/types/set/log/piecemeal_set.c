/* A set written in pieces, by bucket. */
#include "checkpoint-local.h"

static bool write_set(struct checkpoint *c, const struct effect *base, const struct entry *e)
{
	return piecemeal_write_elements(c, base, e, EFFECT_SET_ADD);
}

const struct piece_ops set_pieces = {
	PIECE_METHODS(write_set, piecemeal_has_element),
};
