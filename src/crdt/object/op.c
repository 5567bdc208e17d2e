/* Appends operations to sh->recording.ops; the format is in op.h.
 *
 * Invariant: a partition with an operation has room for this node's span, since a commit must not
 * allocate.
 */
#include "object/op.h"

#include "object/dirty.h"
#include "replica-local.h"

enum { CORE_BITS = (1 << CORE_TYPES) - 1 };

struct buf *op_begin_tagged(struct replica *r, uint16_t tag)
{
	struct buf *out = &r->sh->recording.ops;
	buf_append(out, &tag, sizeof(tag));
	r->op_begin = wire_begin_section(out);
	return out;
}

struct buf *op_begin(const struct object *o, unsigned target, unsigned removes)
{
	replicated_reserve_span(o->sh, o->key->partition); /* a commit must not allocate */
	if ((unsigned)o->type >= CORE_TYPES)
		replicated_begin_version_4(o->sh); /* gossip then refuses older nodes */
	audit_note_write(o->r, o->db, o->key);
	struct buf *out = op_begin_tagged(o->r, o->key->partition);
	wire_put_u8(out, o->db << OP_DB_SHIFT | target);
	wire_put_u8(out, (unsigned)o->reason << OP_REASON_SHIFT | (removes & CORE_BITS));
	wire_put_u64(out, o->sh->tx.fixed_stamp);
	wire_put_bytes(out, (struct slice){ o->key->ptr, o->key->len });
	if (target == OP_REMOVES_ONLY && removes > CORE_BITS)
		wire_put_varint(out, removes >> CORE_TYPES);
	return out;
}

unsigned op_removed_types(unsigned target, unsigned removal, struct wire *payload)
{
	const unsigned core = removal & CORE_BITS, others = ALL_TYPES & ~(1u << target);
	if (target != OP_REMOVES_ONLY || payload->left == 0)
		return core == (others & CORE_BITS) ? others : core;
	const uint64_t later = wire_varint(payload);
	if (!wire_require(payload, later <= ALL_TYPES >> CORE_TYPES))
		return 0;
	return core | (unsigned)later << CORE_TYPES;
}

struct buf *object_op_begin(const struct object *o)
{
	return op_begin(o, o->type, 0);
}

struct buf *object_op_begin_overwrite(const struct object *o)
{
	return op_begin(o, o->type, ALL_TYPES & ~(1u << o->type));
}

void object_op_end(const struct object *o)
{
	wire_end_section(&o->sh->recording.ops, o->r->op_begin);
}

const struct prior *op_prior(const struct replica *r)
{
	return r->prior.tx == r->sh->tx.id ? &r->prior : NULL;
}
