/* Resolves type conflicts after a merge.
 *
 * Invariant: of a key's values, the one latest in enum value_type is visible and has the key's TTL.
 */
#include "merge/merge.h"

#include "bulkhead/store/notify.h"
#include "cell/cell-local.h"
#include "crdt-local.h"
#include "types/string/crdt/string_cell.h"

/* Moves a value between its visible and its shadow database; its dots stay. */
static void move(struct replica *r, unsigned from, unsigned to, const struct key *k)
{
	struct shard *sh = r->sh;
	struct entry *e = keyspace_find(sh, from, k);
	struct object o = key_object(r, visible_db(to), k, entry_type(e));
	uint64_t stamp = sh->tx.fixed_stamp;
	if (object_types[o.type]->collection != NULL) {
		o.data_db = to;
		o.reason = REMOVE_OVERWRITTEN;
		collection_copy(&o, e);
		object_drop(&o, from, k);
	} else {
		sh->tx.fixed_stamp = e->stamp;
		(void)mut_value_move(sh, from, k, e, to, k, NULL);
	}
	sh->tx.fixed_stamp = stamp;
}

void key_settle(struct replica *r, unsigned db, const struct key *k)
{
	struct shard *sh = r->sh;
	unsigned tables = key_hidden_tables(sh, db, k->partition);
	unsigned shadows =
		key_tables_with(sh, db, k, tables & ALL_TYPES << HIDDEN_SHADOW) >> HIDDEN_SHADOW;
	struct entry *e = keyspace_find(sh, db, k);
	if (shadows != 0) {
		unsigned best = 31 - (unsigned)__builtin_clz(shadows);
		if (e != NULL)
			conflict_note_types(r, db, k, e,
					    keyspace_find(sh, hidden_db(db, HIDDEN_SHADOW + best),
							  k));
		if (e != NULL && entry_type(e) < best) {
			move(r, db, hidden_db(db, HIDDEN_SHADOW + entry_type(e)), k);
			e = NULL;
		}
		if (e == NULL) {
			move(r, hidden_db(db, HIDDEN_SHADOW + best), db, k);
			notify(sh, db, k, NOTIFY_GENERIC, "restore");
			e = keyspace_find(sh, db, k);
		}
	}
	if (e == NULL || entry_type(e) == TYPE_STRING)
		return;
	struct object string = key_object(r, db, k, TYPE_STRING);
	string.data_db = hidden_db(db, HIDDEN_SHADOW + TYPE_STRING);
	uint64_t expire_ms = tables != 0 ? string_key_ttl(&string) : 0;
	if (expire_ms != entry_expire(e)) {
		(void)mut_ttl_set(sh, db, k, e, expire_ms);
		notify(sh, db, k, NOTIFY_GENERIC, expire_ms != 0 ? "expire" : "persist");
	}
}
