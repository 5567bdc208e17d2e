/* A filter written in pieces, page by page. */
#include "checkpoint-local.h"
#include "types/filter/store/mutate_filter.h"

static bool write_filter(struct checkpoint *c, const struct effect *base, const struct entry *e)
{
	struct filter_edits *edits = (void *)c->value.state.data;
	struct filter_batch batch;
	bool has_more;
	edits->value = filter_of(e);
	do {
		const enum filter_operation operation =
			c->value.at++ == 0 ? FILTER_OP_CREATE : FILTER_OP_EDIT;
		has_more = filter_batch_fill(&batch, edits, FILTER_PUT);
		const struct effect effect = filter_effect(base, edits->value, operation, &batch);
		checkpoint_tell(c, &effect);
	} while (has_more && !checkpoint_has_enough(c));
	return !has_more;
}

/* An edit of a page that has not been written does no harm, because that page overwrites it. */
static bool has_effect(struct piecemeal *v, struct effect *e)
{
	(void)v;
	(void)e;
	return true;
}

#define FILTER_PIECES \
	PIECE_METHODS(write_filter, has_effect), .state_bytes = sizeof(struct filter_edits)

const struct piece_ops bloom_pieces = { FILTER_PIECES };
const struct piece_ops cuckoo_pieces = { FILTER_PIECES };
const struct piece_ops cms_pieces = { FILTER_PIECES };
const struct piece_ops topk_pieces = { FILTER_PIECES };
