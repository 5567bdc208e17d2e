/* A walk over each partition: first its visible keys, which lose their dots and give up what is
 * folded into them, and then its hidden tables. Peers hear nothing of it.
 *
 * Invariant: with MEMBERSHIP_SHED the shard has no hidden key. A value may still have dots, until
 * it is loaded from a checkpoint that followed the walk: a large table keeps them, and the WAL
 * does not record their removal.
 */
#include "plain/plain.h"

#include "bulkhead/store/dots.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/value.h"
#include "crdt-local.h"
#include "merge/merge.h"
#include "object/stamps.h"

enum { STEP_WORK = 256, SAMPLES = 8 };
enum { COPIED_PIECES_MAX = 8 }; /* clients wait while a table is copied without its dots */

static bool has_tables(const struct shard *sh, unsigned partition)
{
	for (unsigned db = BH_DBS; db < ALL_DBS; db++) {
		if (fold_table_has_keys(keyspace_at(sh, db, partition)))
			return true;
	}
	return false;
}

struct listing {
	struct buf *names;
	bool is_hidden;
	uint64_t work;
};

static void list_name(void *item, void *arg)
{
	struct listing *l = arg;
	l->work++;
	if (l->is_hidden || value_has_metadata(item))
		wire_put_bytes(l->names, slice_of_entry_key(item));
}

/* Returns the work that it took. */
static uint64_t shed_key(struct replica *r, unsigned db, const struct key *k)
{
	enum { BYTES_PER_WORK = 128 };
	struct shard *sh = r->sh;
	struct entry *e = keyspace_find(sh, db, k);
	if (db >= BH_DBS) {
		mut_key_remove(sh, db, k, e, REMOVE_DELETED);
		return 1;
	}
	const uint64_t bytes = value_bytes(sh, e, SAMPLES);
	if (bytes <= COPIED_PIECES_MAX * r->config.piece_bytes && memory_allows(sh, bytes)) {
		mut_value_shed(sh, db, k, e);
		return bytes / BYTES_PER_WORK;
	}
	tx_lock_partition(sh, k->partition);
	fold_undo(sh, db, k, e);
	return 1;
}

static bool is_at_end(const struct shedding *s)
{
	return s->db >= ALL_DBS;
}

static enum refusal shed_some(struct replica *r, void *arg)
{
	struct shedding *s = arg;
	struct listing l = { .names = replica_buffer(r) };
	r->sh->tx.fixed_stamp = tx_stamp_unchanged(r->sh);
	while (l.work < STEP_WORK && !is_at_end(s)) {
		const struct keyspace *ks = keyspace_at(r->sh, s->db, s->partition);
		l.is_hidden = s->db >= BH_DBS;
		l.work += ks != NULL;
		buf_clear(l.names);
		s->cursor = ks != NULL ? dict_scan(&ks->keys, s->cursor, list_name, &l) : 0;
		for (struct wire in = wire_of(slice_of_buf(l.names)); in.left > 0;) {
			const struct key k = key_in_partition(s->partition, wire_bytes(&in));
			l.work += shed_key(r, s->db, &k);
		}
		if (s->cursor == 0)
			s->db = next_member_db(s->db);
	}
	return REFUSAL_NONE;
}

/* A step that is rolled back leaves the place as it was. */
static enum refusal step(struct replica *r, struct shedding *s)
{
	struct shedding next = *s;
	const enum refusal refusal = replica_transact(r, shed_some, &next);
	if (refusal == REFUSAL_NONE)
		*s = next;
	return refusal;
}

enum refusal shed_partition(struct replica *r, unsigned partition)
{
	struct shedding s = { .partition = partition };
	enum refusal refusal = REFUSAL_NONE;
	if (!has_tables(r->sh, partition))
		return REFUSAL_NONE;
	while (refusal == REFUSAL_NONE && !is_at_end(&s)) {
		refusal = step(r, &s);
		if (refusal == REFUSAL_NONE)
			refusal = convert_pause(r);
	}
	return refusal;
}

static enum refusal finish(struct replica *r, void *arg)
{
	(void)arg;
	replica_mut_membership(r, replicated_membership(r->sh) | MEMBERSHIP_SHED);
	return REFUSAL_NONE;
}

static bool is_empty(const struct shard *sh, unsigned partition)
{
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++) {
		if (fold_table_has_keys(keyspace_at(sh, db, partition)))
			return false;
	}
	return !has_tables(sh, partition);
}

bool shed_step(struct replica *r)
{
	struct shedding *s = &r->shedding;
	if (replicated_membership(r->sh) & MEMBERSHIP_SHED)
		return false;
	while (s->partition < r->end && (is_at_end(s) || is_empty(r->sh, s->partition)))
		*s = (struct shedding){ .partition = s->partition + 1 };
	if (s->partition < r->end)
		return step(r, s) == REFUSAL_NONE;
	(void)replica_transact(r, finish, NULL);
	return false;
}
