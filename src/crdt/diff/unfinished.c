/* The mark is a key in a staged database, so the WAL, checkpoints and resharding keep it with the
 * partition. The shard also counts as partial, which makes exports and restores fail.
 *
 * Invariant: between requests, the gate has GATE_MERGING exactly while a partition has a mark.
 */
#include "diff/diff.h"

#include "bulkhead/store/gate.h"
#include "object/object-local.h"

#define MARK_DB hidden_db(STAGED_DB, HIDDEN_DERIVED)

/* Derived names are longer, so no staged copy has this one. */
static struct key mark_key(unsigned partition)
{
	return key_in_partition(partition, (struct slice){ (const uint8_t *)"diff", 4 });
}

static struct entry *find_mark(const struct replica *r, unsigned partition)
{
	const struct key k = mark_key(partition);
	struct entry *e = r->config.is_strong ? NULL : keyspace_find(r->sh, MARK_DB, &k);
	return e != NULL && entry_type(e) == TYPE_STRING ? e : NULL;
}

bool unfinished_read(const struct replica *r, unsigned partition, struct unfinished *ret)
{
	const struct entry *e = find_mark(r, partition);
	struct wire in = { 0 };
	char digits[24];
	if (e == NULL)
		return false;
	in.at = entry_string(e, digits, &in.left);
	ret->id = wire_u64(&in);
	return wire_vector(&in, &ret->goal);
}

static bool has_marks(const struct replica *r)
{
	for (unsigned p = r->first; p < r->end; p++) {
		if (find_mark(r, p) != NULL)
			return true;
	}
	return false;
}

void unfinished_write(struct replica *r, unsigned partition, const struct unfinished *mark)
{
	const struct key k = mark_key(partition);
	struct entry *old = keyspace_find(r->sh, MARK_DB, &k);
	if (mark != NULL) {
		struct buf *bytes = replica_buffer(r);
		wire_put_u64(bytes, mark->id);
		wire_put_vector(bytes, &mark->goal);
		(void)mut_string_set(r->sh, MARK_DB, &k, old, bytes->data, bytes->len, TTL_NONE);
	} else {
		mut_key_remove(r->sh, MARK_DB, &k, old, REMOVE_DELETED);
		r->has_leftovers = true;
	}
	mut_cut(r->sh, (struct cut_id){ 0 }, mark != NULL || has_marks(r));
}

void unfinished_refresh(struct replica *r)
{
	for (unsigned p = r->first; p < r->end; p++)
		r->is_unfinished[p] = find_mark(r, p) != NULL;
	gate_set(r->sh->page, GATE_MERGING, has_marks(r));
}

void unfinished_report(struct replica *r, struct buf *out)
{
	const bool has_some = gate_has(r->sh->page, GATE_MERGING);
	if (!has_some && !r->has_reported_unfinished)
		return;
	r->has_reported_unfinished = has_some;
	const size_t section = worker_message_begin(out, WORKER_UNFINISHED);
	for (unsigned p = r->first; p < r->end; p++) {
		if (r->is_unfinished[p])
			wire_put_u8(out, p);
	}
	wire_end_section(out, section);
}
