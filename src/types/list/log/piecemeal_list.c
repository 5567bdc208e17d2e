/* A list written in pieces, by index. */
#include "checkpoint-local.h"
#include "types/list/store/list.h"

enum { BYTES_PER_SEEK = 32, SEEK_BYTES_MAX = 4 << 20 };

/* The mark is at or before the next element. */
static struct list_mark *mark_of(const struct piecemeal *v)
{
	return (void *)v->state.data;
}

/* A step whose mark is void seeks pack by pack from the nearer end. A copy has no pauses between
 * its steps, so it makes this one longer, and its time stays linear even if that happens often. */
static void repay_seek(struct checkpoint *c, const struct entry *e, const struct list_place *place)
{
	uint64_t rest = list_count(e) - place->index;
	uint64_t packs = (rest < place->index ? rest : place->index) / place->pack->count;
	uint64_t bytes = packs * BYTES_PER_SEEK;
	c->budget += bytes < SEEK_BYTES_MAX ? bytes : SEEK_BYTES_MAX;
}

static bool write_list(struct checkpoint *c, const struct effect *base, const struct entry *e)
{
	struct effect effect = *base;
	effect.kind = EFFECT_LIST_INSERT;
	struct piecemeal *v = &c->value;
	struct list_mark *mark = mark_of(v);
	char digits[PACK_DIGITS_MAX];
	struct list_place place;
	bool is_marked = list_seek_from(e, mark, v->at, &place);
	bool more = is_marked || list_seek(e, (int64_t)v->at, &place);
	if (more && !is_marked && c->is_partition)
		repay_seek(c, e, &place);
	while (more && !checkpoint_has_enough(c)) {
		effect.value = list_text(&place, digits, &effect.value_len);
		effect.offset = v->at++;
		checkpoint_tell(c, &effect);
		more = list_next(&place);
	}
	if (more)
		*mark = list_mark_at(e, &place);
	return !more;
}

/* Changes the effect to what it means for the elements that have been written; false: nothing. */
static bool list_has(struct piecemeal *v, struct effect *e)
{
	if (e->kind == EFFECT_LIST_REMOVE)
		list_mark_follow(mark_of(v), e->offset, e->count, 0);
	else
		list_mark_follow(mark_of(v), e->offset, e->kind == EFFECT_LIST_SET, 1);
	if (e->offset >= v->at)
		return false;
	if (e->kind == EFFECT_LIST_INSERT) {
		v->at++;
	} else if (e->kind == EFFECT_LIST_REMOVE) {
		if (e->count > v->at - e->offset)
			e->count = v->at - e->offset;
		v->at -= e->count;
	}
	return true;
}

const struct piece_ops list_pieces = {
	PIECE_METHODS(write_list, list_has),
	.state_bytes = sizeof(struct list_mark),
};
