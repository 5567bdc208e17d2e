#include "overlays.h"

#include "bulkhead/base/clock.h"
#include "activity.h"
#include "heap.h"
#include "writer.h"

bool overlays_apply(struct applied_overlay *a, struct search_index *index, const struct overlay *o)
{
	uint64_t added_bytes = 0;
	for (const struct overlay_key *k = o->keys; k < o->keys + o->count; k++) {
		added_bytes += k->name.len + k->document.len;
		a->bytes += search_index_document_bytes(index, k->name);
	}
	a->bytes += added_bytes;
	if (added_bytes > EXEMPT_BYTES) {
		a->reserved_bytes = added_bytes * writer_expansion(search_index_schema(index));
		if (!heap_reserve(NODE_RECOVERY_PERCENT, a->reserved_bytes))
			return false;
	}
	activity_expect_end(clock_mono_ms() + a->bytes / SLOWEST_BYTES_PER_MS);
	for (const struct overlay_key *k = o->keys; k < o->keys + o->count; k++) {
		const bool exists =
			k->kind == OVERLAY_PRESENT && activity_blame_document(k->name, k->document);
		search_index_try(index, k->name, exists ? &k->document : NULL, &a->undo);
	}
	return true;
}

void overlays_revert(struct applied_overlay *a, struct search_index *index)
{
	activity_expect_end(clock_mono_ms() + a->bytes / SLOWEST_BYTES_PER_MS);
	search_index_revert(index, &a->undo);
	heap_release(a->reserved_bytes);
}
