#include "object/walk.h"

#include "bulkhead/store/arena.h"
#include "object/object-local.h"

static void list_entry(void *item, void *arg)
{
	wire_put_bytes(arg, slice_of_entry_key(item));
}

/* Without it, the partition has none for the later databases either. */
static bool has_slot(const struct replica *r, unsigned partition, unsigned db)
{
	return hidden_slot(db) < hidden_slot_count(&r->sh->arena->root->replicated[partition]);
}

bool walk_next(const struct replica *r, struct walk *walk, unsigned hidden, struct bucket *b)
{
	buf_clear(b->names);
	for (; walk->table < (r->end - r->first) * BH_MEMBER_DBS; walk->table++, walk->cursor = 0) {
		b->db = walk->table % BH_MEMBER_DBS;
		b->partition = r->first + walk->table / BH_MEMBER_DBS;
		if (hidden != WALK_VISIBLE &&
		    !has_slot(r, b->partition, hidden_db(b->db, hidden))) {
			walk->table |= BH_MEMBER_DBS - 1;
			continue;
		}
		const struct keyspace *ks =
			keyspace_at(r->sh,
				    hidden == WALK_VISIBLE ? b->db : hidden_db(b->db, hidden),
				    b->partition);
		if (ks == NULL || ks->keys.count == 0)
			continue;
		walk->cursor = dict_scan(&ks->keys, walk->cursor, list_entry, b->names);
		walk->table += walk->cursor == 0;
		return true;
	}
	walk->table = 0;
	return false;
}
