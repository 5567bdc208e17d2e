/* Applying effects to lists. */
#include "apply-local.h"
#include "bulkhead/base/panic.h"
#include "types/list/store/mutate_list.h"

static bool fits(const struct effect *e, uint64_t count)
{
	switch (e->kind) {
	case EFFECT_LIST_INSERT:
		return e->offset <= count;
	case EFFECT_LIST_SET:
		return e->offset < count;
	case EFFECT_LIST_REMOVE:
		return e->count > 0 && e->count <= count && e->offset <= count - e->count;
	default:
		BH_NEVER("no effect on a list");
	}
}

static void insert(struct list_edit *ed, const struct effect *e, struct entry *old)
{
	struct list_place place;
	if (e->offset == ed->count || e->offset == 0) {
		mut_list_push(ed, e->offset != ed->count, e->value, e->value_len);
	} else {
		place = list_place_at(ed->sh, old, e->offset);
		mut_list_insert(ed, &place, false, e->value, e->value_len);
	}
}

bool apply_list(struct shard *sh, const struct effect *e, const struct key *k, struct entry *old)
{
	struct list_edit ed;
	struct list_place place;
	if (!fits(e, old != NULL ? list_count(old) : 0))
		return false;
	mut_list_open(&ed, sh, e->db, k, old);
	enum list_fit fit = LIST_FIT_NOT;
	if (e->kind == EFFECT_LIST_INSERT) {
		insert(&ed, e, old);
	} else if (e->kind == EFFECT_LIST_SET) {
		place = list_place_at(sh, old, e->offset);
		mut_list_set(&ed, &place, e->value, e->value_len);
		fit = LIST_FIT_EXACTLY;
	} else {
		mut_list_remove(&ed, e->offset, e->count);
		fit = LIST_FIT_HALF;
	}
	return apply_stamp(sh, mut_list_close(&ed, fit), e);
}
