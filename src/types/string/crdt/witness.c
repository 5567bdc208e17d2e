#include "types/string/crdt/witness.h"

#include "bulkhead/store/tx.h"

bool witnesses_are_covered(struct slice witnesses, const struct vector *v)
{
	for (struct wire in = wire_of(witnesses); in.left > 0;) {
		if (!vector_covers(v, wire_u64(&in)))
			return false;
	}
	return true;
}

static const struct span *span_of(const struct vector *v, uint64_t stamp)
{
	for (uint64_t i = 0; i < v->count; i++) {
		if (span_covers(&v->span[i], stamp))
			return &v->span[i];
	}
	return NULL;
}

/* Within an epoch the later write stands for the earlier. Across merged epochs only a write after
 * the merge does. */
static uint64_t stand_in(const struct span *s, uint64_t a, uint64_t b)
{
	if (a != b && tx_stamp_ms(a < b ? a : b) < s->epoch_start_ms)
		return s->last;
	return a > b ? a : b;
}

void witnesses_add(const struct object *o, struct buf *set, uint64_t stamp)
{
	const struct span *s = span_of(replicated_vector(o->sh, o->key->partition), stamp);
	size_t kept = 0;
	for (struct wire in = wire_of(slice_of_buf(set)); in.left > 0;) {
		uint64_t witness = wire_u64(&in);
		if (s != NULL && span_covers(s, witness)) {
			stamp = stand_in(s, stamp, witness);
		} else if (witness != stamp) {
			memcpy(set->data + kept, &witness, sizeof(witness));
			kept += sizeof(witness);
		}
	}
	set->len = kept;
	wire_put_u64(set, stamp);
}

void witnesses_join(const struct object *o, struct buf *set, struct slice witnesses)
{
	for (struct wire in = wire_of(witnesses); in.left > 0;)
		witnesses_add(o, set, wire_u64(&in));
}
