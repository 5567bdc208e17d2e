/* A dot has a meaning only beside the vector of its partition, so a member's key cannot take its
 * dots to another one. It leaves without them, which peers see as a removal, and is written again.
 *
 * Every member does that alone, yet their copies must not add up. So all write under one origin,
 * with a single dot that they compute from their vectors. Members with the same writes get the same
 * result. Otherwise the higher dot covers the lower, and a merge keeps only that member's copy.
 *
 * Invariant: no span of a real node changes, so the keys that stay merge exactly as before.
 */
#include "bulkhead/crdt/relocate.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/catalog.h"
#include "merge/merge.h"
#include "object/object-local.h"
#include "replica-local.h"

#define TICK (NODE_ID_MAX + 1ull) /* between consecutive stamps of a node */

struct relocation {
	struct effect_tap tap; /* in front of the recorder */
	struct shard *sh;
	struct replica *r; /* NULL: the data is a standalone node's */
	uint64_t dot, moved;
	unsigned db, partition;
	struct buf names; /* of the misplaced keys there */
	struct key key;   /* one of them */
};

/* ---- the dot ---- */

/* Returns half the mean of the partitions' newest stamps, or 0 if nothing was ever written. That
 * grows with the writes that the node has, and is older than any write after the change. */
static uint64_t rank_of(const struct shard *sh, unsigned origin)
{
	uint64_t sum = 0, least = 0;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct vector *v = replicated_vector(sh, p);
		uint64_t newest = 0;
		for (const struct span *s = v->span; s < v->span + v->count; s++) {
			const uint64_t time = s->last / TICK;
			newest = time > newest ? time : newest;
			if (stamp_node(s->last) == origin && time >= least)
				least = time + 1; /* the same change was made before */
		}
		sum += newest;
	}
	const uint64_t rank = sum / (2ull * BH_PARTITIONS);
	return rank > least ? rank : least;
}

/* All partitions get it: a peer may have moved keys that this node has removed. */
static enum refusal add_dot(struct shard *sh, uint64_t dot)
{
	const struct span span = { TX_STAMP_EPOCH_MS, TX_STAMP_EPOCH_MS, dot };
	bool fits = true;
	tx_begin(sh);
	for (unsigned p = 0; p < BH_PARTITIONS && fits; p++)
		fits = mut_vector_add(sh, p, &span) &&
		       replicated_vector(sh, p)->count < VECTOR_SPANS_MAX;
	tx_commit(sh);
	return fits ? REFUSAL_NONE : REFUSAL_EPOCHS;
}

/* ---- keys ---- */

static void note_if_misplaced(void *item, void *arg)
{
	struct relocation *m = arg;
	struct key k = { 0 };
	uint64_t number;
	k.ptr = entry_key(item, &k.len);
	const bool is_derived = m->db >= hidden_db(visible_db(m->db), HIDDEN_DERIVED);
	const struct key owner = is_derived ? key_of_derived(&k, &number) : k;
	if (key_partition(owner.ptr, owner.len) != m->partition)
		wire_put_bytes(&m->names, (struct slice){ k.ptr, k.len });
}

static enum refusal each_misplaced(struct relocation *m, enum refusal (*fn)(struct relocation *m))
{
	enum refusal refusal = REFUSAL_NONE;
	for (m->partition = 0; m->partition < BH_PARTITIONS; m->partition++) {
		const struct keyspace *ks = keyspace_at(m->sh, m->db, m->partition);
		uint64_t cursor = 0;
		if (ks == NULL || ks->keys.count == 0)
			continue;
		buf_clear(&m->names);
		do
			cursor = dict_scan(&ks->keys, cursor, note_if_misplaced, m);
		while (cursor != 0);
		for (struct wire in = wire_of(slice_of_buf(&m->names));
		     in.left > 0 && refusal == REFUSAL_NONE;) {
			m->key = key_in_partition(m->partition, wire_bytes(&in));
			refusal = fn(m);
		}
	}
	return refusal;
}

static struct entry *move_value(const struct relocation *m)
{
	struct entry *e = keyspace_find(m->sh, m->db, &m->key);
	uint8_t lru[sizeof(e->lru)];
	struct key to;
	key_init(&to, m->key.ptr, m->key.len);
	memcpy(lru, e->lru, sizeof(lru));
	e = mut_value_move(m->sh, m->db, &m->key, e, m->db, &to, NULL);
	memcpy(e->lru, lru, sizeof(lru));
	return e;
}

/* The recorder builds the metadata. Its operations would be a second copy of the value, and peers
 * get only states. */
static void drop_operations(struct effect_sink *sink, const struct effect *e)
{
	const struct relocation *m = (struct relocation *)(void *)sink;
	effect_tap_pass(&m->tap, e);
	buf_clear(&m->sh->recording.ops);
}

static enum refusal move_recorded(struct replica *r, void *arg)
{
	const struct relocation *m = arg;
	struct shard *sh = r->sh;
	const uint64_t hlc = sh->page->hlc;
	tx_touch(sh, &sh->page->hlc, sizeof(hlc));
	sh->page->hlc = m->dot - TICK;
	const struct entry *e = move_value(m);
	BH_ASSERT(e->stamp == m->dot);
	sh->page->hlc = hlc;
	buf_clear(&sh->recording.ops); /* those that no effect has caused */
	return REFUSAL_NONE;
}

static enum refusal move_key(struct relocation *m)
{
	m->moved++;
	if (m->r != NULL)
		return replica_transact(m->r, move_recorded, m);
	tx_begin(m->sh);
	(void)move_value(m);
	tx_commit(m->sh);
	return REFUSAL_NONE;
}

static enum refusal move_keys(struct relocation *m)
{
	enum refusal refusal = REFUSAL_NONE;
	for (m->db = 0; m->db < shardpage_dbs(m->sh->page) && refusal == REFUSAL_NONE; m->db++)
		refusal = each_misplaced(m, move_key);
	return refusal;
}

/* ---- a member's data ---- */

static enum refusal remove_key(struct relocation *m)
{
	tx_begin(m->sh);
	mut_key_remove(m->sh, m->db, &m->key, keyspace_find(m->sh, m->db, &m->key), REMOVE_DELETED);
	tx_commit(m->sh);
	return REFUSAL_NONE;
}

/* No walk over a hidden table finds folded metadata. */
static enum refusal remove_meta(struct relocation *m)
{
	tx_begin(m->sh);
	for (unsigned type = 0; type < TYPE__COUNT; type++) {
		const unsigned db = hidden_db(m->db, HIDDEN_META + type);
		struct entry *meta = fold_open(m->sh, db, &m->key);
		if (meta != NULL)
			mut_key_remove(m->sh, db, &m->key, meta, REMOVE_DELETED);
	}
	tx_commit(m->sh);
	return REFUSAL_NONE;
}

/* Removes the metadata of the keys that move, and the unfinished copies of a state sync. */
static void remove_hidden(struct relocation *m)
{
	for (m->db = 0; m->db < BH_MEMBER_DBS; m->db++)
		(void)each_misplaced(m, remove_meta);
	for (m->db = BH_DBS; m->db < ALL_DBS; m->db++)
		(void)each_misplaced(m, remove_key);
	tx_begin(m->sh);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		for (unsigned db = 0; db < BH_MEMBER_DBS && replicated_has_staged(m->sh, p); db++)
			mut_flush_partition(m->sh, STAGED_DB + db, p);
	}
	tx_commit(m->sh);
}

static void set_member(struct shard *sh, struct cluster_member member)
{
	tx_begin(sh);
	tx_touch(sh, &sh->arena->root->member, sizeof(member));
	sh->arena->root->member = member;
	tx_commit(sh);
}

/* Moved keys get an old stamp, so an index with SKIPINITIALSCAN would lose them. It takes all keys
 * instead, as after a plain FT.ALTER. */
static void stop_skipping(struct shard *sh)
{
	struct buf data = { 0 };
	struct catalog_entry e;
	for (const struct library *lib = scripts_of(sh)->libraries, *next; lib; lib = next) {
		next = lib->next;
		if (!catalog_read(lib, &e) || catalog_skip_stamp(&e) == 0)
			continue;
		e.head.first_stamp = e.head.stamp_count = 0;
		buf_clear(&data);
		const uint32_t len = catalog_encode(&e, &data);
		const struct library_version *v = library_version_find(sh, data.data, len);
		const uint64_t version = v != NULL && v->version < INT64_MAX ? v->version + 1 : 0;
		tx_begin(sh);
		libraries_put(sh, len, (uint32_t)data.len - len, 0, data.data, data.len);
		if (version != 0)
			library_version_set(sh, data.data, len, version, 0);
		tx_commit(sh);
	}
	buf_free(&data);
}

/* The shard acts as the origin meanwhile, with a clock that is the same on all nodes. */
static enum refusal move_as_origin(struct relocation *m, unsigned origin)
{
	struct shard *sh = m->sh;
	const struct cluster_member member = sh->arena->root->member;
	const uint64_t now_ms = sh->now_ms, rank = rank_of(sh, origin);
	m->dot = ((rank + 2) | 1) * TICK + origin; /* odd, for relocation_has_keys() */
	sh->now_ms = TX_STAMP_EPOCH_MS;
	remove_hidden(m);
	stop_skipping(sh);
	set_member(sh, (struct cluster_member){ .membership = member.membership,
						.node_id = origin,
						.epoch_start_ms = TX_STAMP_EPOCH_MS });
	m->r = replica_create(sh, &(struct replica_config){ .node_id = origin,
							    .shards = 1,
							    .backlog_bytes = BACKLOG_BYTES_MIN });
	m->tap.sink.emit = drop_operations;
	effect_tap_attach(&sh->sink, &m->tap);
	const enum refusal refusal = move_keys(m);
	effect_tap_detach(&sh->sink, &m->tap);
	replica_destroy(m->r);
	set_member(sh, member);
	sh->now_ms = now_ms;
	if (refusal != REFUSAL_NONE || (rank == 0 && m->moved == 0))
		return refusal;
	return add_dot(sh, m->moved > 0 ? m->dot : m->dot - TICK);
}

enum refusal relocate_keys(struct shard *sh, unsigned origin, uint64_t *ret_moved)
{
	struct relocation m = { .sh = sh };
	const enum refusal refusal =
		replicated_membership(sh) != 0 ? move_as_origin(&m, origin) : move_keys(&m);
	buf_free(&m.names);
	if (refusal == REFUSAL_NONE)
		*ret_moved = m.moved;
	return refusal;
}
