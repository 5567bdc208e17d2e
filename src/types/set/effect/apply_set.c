/* Applying effects to sets. */
#include "apply-local.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/replicated.h"
#include "types/set/store/mutate_set.h"

bool apply_set(struct shard *sh, const struct effect *e, const struct key *k, struct entry *old)
{
	struct set_edit ed;
	struct set_member m = set_member_of(e->member, e->member_len);
	bool fits;
	mut_set_open(&ed, sh, e->db, k, old);
	switch (e->kind) {
	case EFFECT_SET_ADD:
		/* With dots, adding a present member would change it. */
		fits = !(replicated_keeps_metadata(sh) && old != NULL && set_holds(old, &m)) &&
		       mut_set_add(&ed, &m);
		break;
	case EFFECT_SET_REFRESH:
		fits = old != NULL && set_holds(old, &m);
		if (fits)
			(void)mut_set_add(&ed, &m);
		break;
	case EFFECT_SET_REMOVE:
		fits = mut_set_remove(&ed, &m);
		break;
	default:
		BH_NEVER("no effect on a set");
	}
	old = mut_set_close(&ed);
	return fits && apply_stamp(sh, old, e);
}
