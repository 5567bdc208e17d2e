/* A partition becomes plain at one point of its history, on every node: from its term on, the
 * metadata is ignored, and later removed (shed.c). The way back needs dots that all nodes agree on.
 * So the primary alone converts the values, and the replicas take its copy.
 */
#include "bulkhead/base/panic.h"
#include "crdt-local.h"
#include "merge/merge.h"
#include "object/stamps.h"
#include "plain/plain.h"

/* Clients wait while a partition changes its form, so they get a turn after so many keys. */
enum { KEYS_PER_POLL = 8192 };

static uint64_t count_keys(const struct shard *sh, unsigned partition)
{
	uint64_t keys = 0;
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++) {
		const struct keyspace *ks = keyspace_at(sh, db, partition);
		keys += ks != NULL ? ks->keys.count : 0;
	}
	return keys;
}

struct change {
	unsigned partition;
	struct span term;
};

struct selection {
	const struct replica *r;
	struct buf *names;
};

static void select_if_may_differ(void *item, void *arg)
{
	const struct selection *s = arg;
	const struct object_type *type = s->r->types[entry_type(item)];
	if (type->may_differ != NULL && type->may_differ(item))
		wire_put_bytes(s->names, slice_of_entry_key(item));
}

static void restate_values(struct replica *r, unsigned db, unsigned partition)
{
	const struct keyspace *ks = keyspace_at(r->sh, db, partition);
	struct selection s = { r, replica_buffer(r) };
	const unsigned mark = replica_mark(r);
	uint64_t cursor = 0;
	if (ks == NULL)
		return;
	do
		cursor = dict_scan(&ks->keys, cursor, select_if_may_differ, &s);
	while (cursor != 0);
	for (struct wire in = wire_of(slice_of_buf(s.names)); in.left > 0;) {
		const struct key k = key_in_partition(partition, wire_bytes(&in));
		struct object o = key_object(r, db, &k, entry_type(keyspace_find(r->sh, db, &k)));
		object_methods(&o)->restate(&o);
		replica_release(r, mark);
	}
}

static enum refusal mark_plain(struct replica *r, void *arg)
{
	const struct change *c = arg;
	record_span(r, c->partition, &c->term);
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++)
		restate_values(r, db, c->partition);
	return REFUSAL_NONE;
}

/* The second delta puts the conversion's dots into the vector. */
static enum refusal mark_mergeable(struct replica *r, void *arg)
{
	const struct change *c = arg;
	record_span(r, c->partition, &c->term);
	record_merge_epochs(r, c->partition, replica_own_span(r, c->partition).first_ms);
	return REFUSAL_NONE;
}

static enum refusal begin_conversion(struct replica *r, void *arg)
{
	(void)arg;
	form_keep_metadata(r);
	return REFUSAL_NONE;
}

/* Until the last step the partition stays plain, so a conversion can fail at any point. */
static enum refusal make_mergeable(struct replica *r, struct change *c)
{
	enum refusal refusal = shed_partition(r, c->partition);
	if (refusal == REFUSAL_NONE)
		refusal = replica_transact(r, begin_conversion, NULL);
	if (refusal == REFUSAL_NONE)
		refusal = convert_partition(r, c->partition);
	return refusal == REFUSAL_NONE ? replica_transact(r, mark_mergeable, c) : refusal;
}

enum refusal form_change(struct replica *r, unsigned partition, uint64_t term)
{
	struct change c = { partition, term_span(term) };
	BH_ASSERT(term_is_plain(term) != replica_is_plain(r, partition));
	if (r->reformed_keys >= KEYS_PER_POLL || r->is_unfinished[partition] ||
	    !replica_may_write(r, partition))
		return REFUSAL_NONE;
	r->reformed_keys += count_keys(r->sh, partition);
	audit_cancel(r, partition);
	return term_is_plain(term) ? replica_transact(r, mark_plain, &c) : make_mergeable(r, &c);
}
