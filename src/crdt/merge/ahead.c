/* A replica's lookups mostly miss the cache, because no client has used their keys. Looking up the
 * keys of many deltas together lets those misses overlap. Nothing is kept or changed. */
#include "merge/merge.h"

enum { KEYS_MAX = PREFETCH_MAX / 2, ITEMS_MAX = KEYS_MAX };

struct window {
	struct key keys[KEYS_MAX];
	struct prefetch wanted[KEYS_MAX];
	unsigned count;
};

static void add_keys(struct window *w, const struct replica *r, struct slice delta)
{
	struct delta d;
	if (!delta_decode(delta, &d) || d.form != DELTA_WHOLE || !replica_owns(r, d.partition))
		return;
	const bool is_plain = vector_is_plain(&d.context);
	for (struct wire ops = wire_of(d.ops); ops.left > 0 && w->count < KEYS_MAX;) {
		struct wire op = wire_of(wire_bytes(&ops));
		const unsigned head = wire_u8(&op);
		const unsigned db = is_plain ? wire_u8(&op) : head >> OP_DB_SHIFT;
		(void)wire_take(&op,
				sizeof(uint8_t) + sizeof(uint64_t)); /* what precedes the key */
		const struct slice name = wire_bytes(&op);
		if (op.is_bad || db >= BH_MEMBER_DBS ||
		    (!is_plain && (head & (BH_MEMBER_DBS - 1)) == OP_FLUSH))
			return;
		w->keys[w->count] = key_in_partition(d.partition, name);
		w->wanted[w->count] = (struct prefetch){ .key = &w->keys[w->count], .db = db };
		w->count++;
	}
}

void merge_look_ahead(struct merge_ahead *a, const struct replica *r, struct wire items)
{
	if (a->covered > 0) {
		a->covered--;
		return;
	}
	struct window w;
	w.count = 0;
	for (unsigned n = 0; n < ITEMS_MAX && items.left > 0 && w.count < KEYS_MAX; n++) {
		const bool is_delta = !a->has_types || wire_u8(&items) == WORKER_DELTAS;
		const struct slice item = wire_bytes(&items);
		if (n == 0 && items.left == 0)
			return;
		if (is_delta)
			add_keys(&w, r, item);
		a->covered = n;
	}
	(void)keyspace_prefetch(r->sh, w.wanted, w.count);
}
