/* Replays the effects of the four filter types. */
#include "apply-local.h"
#include "types/filter/store/mutate_filter.h"

static bool apply_filter(struct shard *sh, const struct effect *e, const struct key *k,
			 struct entry *old)
{
	const struct filter_edits edits = filter_edits_in(e->value, e->value_len);
	struct filter_editor ed;
	if (e->operation > FILTER_OP_EDIT || (e->operation == FILTER_OP_EDIT && old == NULL) ||
	    !filter_edits_are_valid(edits))
		return false;
	filter_begin(&ed, sh, e->db, k, old);
	if (e->operation == FILTER_OP_CREATE)
		filter_clear(&ed, e->type);
	filter_edit_all(&ed, edits, FILTER_ANY_RULE);
	(void)filter_end(&ed);
	return apply_stamp(sh, ed.entry, e);
}

#define APPLY_FILTER(folder) \
	bool apply_##folder(struct shard *sh, const struct effect *e, const struct key *k, \
			    struct entry *old) \
	{ \
		return apply_filter(sh, e, k, old); \
	}

APPLY_FILTER(bloom)
APPLY_FILTER(cuckoo)
APPLY_FILTER(cms)
APPLY_FILTER(topk)
