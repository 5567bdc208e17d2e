/* A string written in pieces, by offset. */
#include "checkpoint-local.h"

enum { STRING_PIECE = 32768 };

static void tell_length(struct checkpoint *c, struct effect length, uint64_t len)
{
	length.scope = EFFECT_LOCAL;
	length.offset = len;
	length.value_len = 0;
	checkpoint_tell(c, &length);
}

/* The last byte comes first: then whoever reads it knows the length at once. A peer must not stop
 * to fill the gap, so it is told the length after the first piece instead. */
static bool write_string(struct checkpoint *c, const struct effect *base, const struct entry *e)
{
	struct effect effect = *base;
	effect.kind = EFFECT_STRING_PATCH;
	struct piecemeal *v = &c->value;
	char digits[24];
	uint64_t len;
	const uint8_t *bytes = entry_string(e, digits, &len);
	if (v->at == 0 && !c->is_partition) {
		effect.offset = len - 1;
		effect.value = bytes + len - 1;
		effect.value_len = 1;
		checkpoint_tell(c, &effect);
	}
	do {
		uint64_t rest = len - v->at;
		effect.offset = v->at;
		effect.value = bytes + v->at;
		effect.value_len = rest < STRING_PIECE ? rest : STRING_PIECE;
		checkpoint_tell(c, &effect);
		if (v->at == 0 && c->is_partition)
			tell_length(c, effect, len);
		v->at += effect.value_len;
	} while (v->at < len && !checkpoint_has_enough(c));
	return v->at == len;
}

static bool string_has(struct piecemeal *v, struct effect *e)
{
	return e->offset < v->at;
}

const struct piece_ops string_pieces = {
	PIECE_METHODS(write_string, string_has),
};
