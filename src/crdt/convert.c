/* Gives dots to the data of a standalone node. A small value is written again as a client would
 * write it. A large one stays where it is, and gets its dots and metadata in pieces.
 *
 * Invariant: converting a value twice does no harm, so a conversion that was interrupted starts
 * over. Peers never get its deltas, only the result, by state sync.
 */
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/dots.h"
#include "collection.h"
#include "merge/transact.h"
#include "object/key.h"
#include "object/op.h"
#include "object/scratch.h"
#include "object/size.h"
#include "object/walk.h"
#include "registry.h"
#include "replica-local.h"
#include "types/list/store/list.h"
#include "types/stream/store/stream_idmp.h"

enum { ELEMENT_BYTES = 32 }; /* of metadata, roughly */

static struct effect effect_on(const struct object *o, enum effect_kind kind)
{
	return (struct effect){ .kind = kind,
				.partition = o->key->partition,
				.db = (uint16_t)o->db,
				.stamp = o->sh->tx.fixed_stamp,
				.key = o->key->ptr,
				.key_len = o->key->len };
}

static bool convert_list(struct object *o, struct conversion *c, uint64_t count)
{
	struct effect insert = effect_on(o, EFFECT_LIST_INSERT);
	const uint64_t length = list_count(object_data(o));
	const unsigned mark = replica_mark(o->r);
	for (; count > 0 && c->cursor < length; count--) {
		insert.offset = c->cursor++;
		list_object.record(o, &insert);
		replica_release(o->r, mark);
	}
	return c->cursor == length;
}

static bool convert_entries(struct object *o, struct conversion *c, uint64_t count)
{
	struct effect add = effect_on(o, EFFECT_STREAM_ADD);
	const unsigned mark = replica_mark(o->r);
	struct stream_walk w;
	struct stream_entry e;
	if (!stream_id_increment(&c->last))
		return true;
	stream_walk_init(&w, stream_of(object_data(o)), c->last, STREAM_ID_MAX, false);
	for (; count > 0; count--) {
		if (!stream_walk_next(&w, &e))
			return true;
		add.id = c->last = e.id;
		stream_object.record(o, &add);
		replica_release(o->r, mark);
	}
	return false;
}

/* Writes what the value has besides its elements, as a client would. */
static void finish_value(const struct object *o)
{
	struct shard *sh = o->sh;
	struct entry *e = object_data(o);
	sh->tx.fixed_stamp = 0;
	if (o->type == TYPE_STREAM) {
		const struct stream *s = stream_of(e);
		struct effect base = effect_on(o, EFFECT__NONE);
		base.stamp = tx_stamp(sh);
		stream_tell_ids(sh->sink, &base, s);
		stream_tell_idmp(sh->sink, &base, s);
		for (struct otree_pos pos = otree_first(&s->groups); !otree_is_end(pos);
		     pos = otree_next(&stream_group_type, pos))
			stream_tell_group(sh->sink, &base,
					  *(struct stream_group **)otree_item(&stream_group_type,
									      pos));
	}
	if (o->type != TYPE_STRING && entry_expire(e) != 0)
		(void)mut_ttl_set(sh, o->db, o->key, e, entry_expire(e));
}

/* Returns true after the last piece. */
static bool convert_piece(struct object *o, struct conversion *c)
{
	const uint64_t bytes = o->r->config.piece_bytes;
	struct entry *e = object_data(o);
	switch (o->type) {
	case TYPE_STRING:
		(void)mut_ttl_set(o->sh, o->db, o->key, e, entry_expire(e)); /* for its stamp */
		return true;
	case TYPE_LIST:
		return convert_list(o, c, bytes / ELEMENT_BYTES + 1);
	case TYPE_STREAM:
		return convert_entries(o, c, bytes / ELEMENT_BYTES + 1);
	default:
		c->cursor = collection_restamp(o, c->cursor, bytes);
		return c->cursor == 0;
	}
}

static enum refusal convert_large(struct replica *r, void *arg)
{
	struct conversion *c = arg;
	struct wire names = wire_of(slice_of_buf(&c->large));
	const struct key k = key_in_partition(c->partition, wire_bytes(&names));
	struct object o = key_object(r, c->db, &k, entry_type(keyspace_find(r->sh, c->db, &k)));
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	if (!c->has_begun && (o.type == TYPE_LIST || o.type == TYPE_STREAM))
		object_types[o.type]->record_removal(&o); /* the metadata of an earlier attempt */
	(void)object_op_begin(&o);                        /* puts the stamp into the vector */
	object_op_end(&o);
	c->has_begun = !convert_piece(&o, c);
	if (c->has_begun)
		return REFUSAL_NONE;
	finish_value(&o);
	buf_consume(&c->large, c->large.len - names.left);
	c->cursor = 0;
	c->last = STREAM_ID_MIN;
	return REFUSAL_NONE;
}

static enum refusal convert_bucket(struct replica *r, void *arg)
{
	struct conversion *c = arg;
	struct shard *sh = r->sh;
	struct bucket b = { .names = replica_buffer(r) };
	if (!walk_next(r, &c->walk, WALK_VISIBLE, &b)) {
		unsigned membership = replicated_membership(sh) | MEMBERSHIP_CONVERTED;
		for (unsigned db = 0; db < BH_MEMBER_DBS; db++)
			membership |= keyspace_count(sh, db) > 0 ? MEMBERSHIP_HAD_DATA : 0;
		mut_membership(sh, membership, r->config.node_id);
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
