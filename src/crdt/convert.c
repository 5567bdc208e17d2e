/* Gives dots to the data of a standalone node, or of a plain partition. A small value is written
 * again as a client would write it. A large one stays where it is, and gets its dots and metadata
 * in pieces.
 *
 * Invariant: converting a value twice does no harm, so a conversion that was interrupted starts
 * over. Peers never get its deltas, only the result, by state sync.
 */
#include "crdt-local.h"

#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/dots.h"
#include "merge/merge.h"
#include "object/size.h"
#include "object/stamps.h"
#include "object/walk.h"

/* Writes the key's TTL, as a client would. */
static void finish_value(const struct object *o)
{
	struct shard *sh = o->sh;
	struct entry *e = object_data(o);
	sh->tx.fixed_stamp = 0;
	if (o->type != TYPE_STRING && entry_expire(e) != 0)
		(void)mut_ttl_set(sh, o->db, o->key, e, entry_expire(e));
}

static enum refusal convert_large(struct replica *r, void *arg)
{
	struct conversion *c = arg;
	struct wire names = wire_of(slice_of_buf(&c->large));
	const struct key k = key_in_partition(c->partition, wire_bytes(&names));
	struct object o = key_object(r, c->db, &k, entry_type(keyspace_find(r->sh, c->db, &k)));
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	(void)object_op_begin(&o); /* puts the stamp into the vector */
	object_op_end(&o);
	c->has_begun = !object_types[o.type]->convert(&o, c);
	if (c->has_begun)
		return REFUSAL_NONE;
	if (object_types[o.type]->record_local != NULL)
		object_types[o.type]->record_local(&o);
	finish_value(&o);
	buf_consume(&c->large, c->large.len - names.left);
	c->cursor = 0;
	c->last = (struct stream_id){ 0 };
	return REFUSAL_NONE;
}

static void end_conversion(struct replica *r, struct conversion *c)
{
	unsigned membership = replicated_membership(r->sh) | MEMBERSHIP_CONVERTED;
	c->is_done = true;
	if (c->is_of_plain)
		return;
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++)
		membership |= keyspace_count(r->sh, db) > 0 ? MEMBERSHIP_HAD_DATA : 0;
	replica_mut_membership(r, membership);
}

static enum refusal convert_bucket(struct replica *r, void *arg)
{
	struct conversion *c = arg;
	struct shard *sh = r->sh;
	struct bucket b = { .names = replica_buffer(r) };
	if (!walk_next(r, &c->walk, WALK_VISIBLE, &b) ||
	    (c->is_of_plain && b.partition != c->partition)) {
		end_conversion(r, c);
		return REFUSAL_NONE;
	}
	c->db = b.db;
	c->partition = b.partition;
	for (struct wire in = wire_of(slice_of_buf(b.names)); in.left > 0;) {
		const struct slice name = wire_bytes(&in);
		const struct key k = key_in_partition(b.partition, name);
		struct entry *e = keyspace_find(sh, b.db, &k);
		if (size_is_large_value(r, e))
			wire_put_bytes(&c->large, name);
		else
			(void)mut_value_restamp(sh, b.db, &k, e);
	}
	return REFUSAL_NONE;
}

enum refusal replica_convert(struct replica *r, bool *ret_more)
{
	struct conversion *c = &r->conversion;
	const bool is_large = c->large.len > 0;
	*ret_more = !(replicated_membership(r->sh) & MEMBERSHIP_CONVERTED);
	if (!*ret_more)
		return REFUSAL_NONE;
	enum refusal refusal = replica_transact(r, is_large ? convert_large : convert_bucket, c);
	if (is_large || (replicated_membership(r->sh) & MEMBERSHIP_HAD_DATA))
		backlog_reset(r->sh, r->config.backlog_bytes);
	return refusal;
}

/* The partition is still plain for the peers, so no delta may tell them of the conversion. */
static enum refusal convert_silently(struct replica *r, void *arg)
{
	struct conversion *c = arg;
	const enum refusal refusal = c->large.len > 0 ? convert_large(r, c) : convert_bucket(r, c);
	buf_clear(&r->sh->recording.ops);
	return refusal;
}

enum refusal convert_pause(struct replica *r)
{
	return r->config.pause_conversion != NULL ? r->config.pause_conversion(r->config.context)
						  : REFUSAL_NONE;
}

enum refusal convert_partition(struct replica *r, unsigned partition)
{
	struct conversion *c = &r->conversion;
	enum refusal refusal = REFUSAL_NONE;
	buf_free(&c->large);
	*c = (struct conversion){ .is_of_plain = true,
				  .walk.table = (partition - r->first) * BH_MEMBER_DBS,
				  .partition = partition };
	while (refusal == REFUSAL_NONE && !c->is_done) {
		refusal = replica_transact(r, convert_silently, c);
		if (refusal == REFUSAL_NONE)
			refusal = convert_pause(r);
	}
	c->is_of_plain = false;
	return refusal;
}
