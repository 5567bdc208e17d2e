/* The walk of a defragmentation pass: by partition, database (hidden ones too), table and bucket.
 *
 * An entry moves together with its value's root and dots. Collections with more blocks are finished
 * before the next bucket. Requests run between steps, so each step looks its collection up again.
 */
#include "reclaim/defrag-local.h"

#include "arena/arena-local.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "keyspace/entry-local.h"
#include "keyspace/keyspace-local.h"
#include "keyspace/value-local.h"

/* Moves take no new chunks, but reindexing a hash field may split tree nodes. */
enum { STEP_ROOM_BYTES = 64 << 10, STEP_ROOM_BLOCKS = 4 };

/* A collision of hashes only skips a value. */
struct pending_key {
	uint64_t hash;
	bool has_moved;
};

void defrag_init(struct defrag *d, struct shard *sh)
{
	*d = (struct defrag){ .sh = sh };
	buf_init(&d->pending);
	tx_begin(sh);
	small_begin_pass(sh);
	tx_commit(sh);
}

void defrag_fini(struct defrag *d)
{
	buf_free(&d->pending);
}

static void count_key(struct defrag *d, bool has_moved)
{
	if (d->db >= BH_DBS)
		return;
	if (has_moved)
		d->sh->page->stats.defrag_key_hits++;
	else
		d->sh->page->stats.defrag_key_misses++;
}

static void *move_entry(struct defrag *d, void *old, void *arg)
{
	struct keyspace *ks = arg;
	uint64_t before = d->moved_bytes;
	struct entry *e = defrag_block(d, old);
	if (old != e && (e->flags & ENTRY_TTL))
		dict_replace(d->sh, &ks->expires, entry_dict_type.hash(e), old, e);
	if (old != e && (e->flags & ENTRY_FIELD_TTL))
		dict_replace(d->sh, &ks->subexpires, entry_dict_type.hash(e), old, e);
	if (e->flags & ENTRY_DOTS)
		(void)defrag_move(d, e->rest + entry_dots_offset(e->flags));
	if (e->flags & ENTRY_POINTER)
		(void)defrag_move(d, e->rest + entry_pointer_offset(e->flags));
	if ((e->flags & ENTRY_POINTER) && value_ops_of(e->type_enc)->blocks != NULL) {
		struct pending_key key = { entry_dict_type.hash(e), d->moved_bytes != before };
		buf_append(&d->pending, &key, sizeof(key));
	} else {
		count_key(d, d->moved_bytes != before);
	}
	return e;
}

/* The key may have got another value since it was noted. Returns true at the end. */
static bool defrag_value(struct defrag *d, const struct entry *e)
{
	const struct value_ops *ops = value_ops_of(e->type_enc);
	return ops == NULL || ops->blocks == NULL || ops->defrag(d, entry_value(e));
}

static void step_pending(struct defrag *d, struct keyspace *ks)
{
	struct pending_key *key = (void *)(d->pending.data + d->pending.len - sizeof(*key));
	const struct entry *e = keyspace_find_by_hash(ks, key->hash);
	uint64_t before = d->moved_bytes;
	bool is_done = e == NULL || defrag_value(d, e);
	key->has_moved |= d->moved_bytes != before;
	if (!is_done)
		return;
	count_key(d, key->has_moved);
	d->pending.len -= sizeof(*key);
	d->value = (struct defrag_cursor){ 0 };
}

static void step_table(struct defrag *d, struct keyspace *ks)
{
	defrag_item_fn visit = d->table == KEYSPACE_KEYS ? move_entry : NULL;
	if (defrag_dict(d, keyspace_dict(ks, d->table), &d->bucket, visit, ks))
		d->table++;
}

static void finish_partition(struct defrag *d)
{
	struct replicated_partition *p = &keyspace_root_of(d->sh)->replicated[d->partition];
	if (p->hidden != NULL)
		(void)defrag_move(d, &p->hidden);
	if (p->vector != NULL)
		(void)defrag_move(d, &p->vector);
	d->db = 0;
	d->partition++;
}

/* Skips to the next keyspace that exists, but at most to the start of the next partition. */
static void next_keyspace(struct defrag *d)
{
	d->table = KEYSPACE_KEYS;
	d->bucket = 0;
	d->value = (struct defrag_cursor){ 0 };
	buf_clear(&d->pending);
	while ((d->db = next_db(d->sh, d->db)) < STAGED_DBS_END) {
		if (keyspace_at(d->sh, d->db, d->partition) != NULL)
			return;
	}
	finish_partition(d);
}

bool defrag_step(struct defrag *d)
{
	struct shard *sh = d->sh;
	if (d->partition == BH_PARTITIONS ||
	    !arena_has_room_for_blocks(sh, STEP_ROOM_BYTES, STEP_ROOM_BLOCKS))
		return false;
	struct keyspace *ks = keyspace_at(sh, d->db, d->partition);
	tx_begin(sh);
	tx_lock_partition(sh, d->partition);
	if (ks == NULL) {
		next_keyspace(d);
	} else if (d->pending.len > 0) {
		step_pending(d, ks);
	} else if (d->table <= KEYSPACE_SUBEXPIRES) {
		step_table(d, ks);
	} else {
		(void)defrag_move(d, keyspace_slot(sh, d->db, d->partition));
		next_keyspace(d);
	}
	tx_commit(sh);
	return true;
}
