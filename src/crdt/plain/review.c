/* Keeps a shard's MEMBERSHIP_PLAIN in line with its partitions, and with the copies that arrive. */
#include "copy/copy.h"
#include "merge/merge.h"
#include "plain/plain.h"

static enum refusal toggle(struct replica *r, void *arg)
{
	(void)arg;
	form_set_plain(r, replicated_keeps_metadata(r->sh));
	return REFUSAL_NONE;
}

void form_review(struct replica *r)
{
	const bool was_plain = !replicated_keeps_metadata(r->sh);
	bool has_plain = false, has_mergeable = false;
	for (unsigned p = r->first; p < r->end; p++) {
		const struct vector *v = replicated_vector(r->sh, p);
		bool is_copy_plain;
		if (r->is_unfinished[p])
			return; /* its form was dealt with when the merge began */
		if (v->count > 0)
			*(vector_is_plain(v) ? &has_plain : &has_mergeable) = true;
		if (receiver_has_copy(r, p, &is_copy_plain))
			*(is_copy_plain ? &has_plain : &has_mergeable) = true;
	}
	if (was_plain != (has_plain && !has_mergeable))
		(void)replica_transact(r, toggle, NULL);
}
