/* Appends operations to sh->recording.ops; the format is in op.c.
 *
 * Invariant: a partition with an operation has room for this node's span, since a commit must not
 * allocate.
 */
#include "object/object-local.h"

#include "bulkhead/store/memory.h"
#include "bulkhead/store/value.h"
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

/* A reference that fails costs a state sync, so it has to save more than a few pieces. */
bool op_may_refer_to(const struct replica *r, const struct entry *value)
{
	enum { PIECES_MIN = 8, SAMPLES = 8 };
	return value_bytes(r->sh, value, SAMPLES) > PIECES_MIN * r->config.piece_bytes;
}

void op_put_renewal(const struct object *o)
{
	struct buf *out = op_begin(o, OP_REFERENCE, 0);
	wire_put_u8(out, OP_REFERENCE_RENEWAL);
	wire_put_u8(out, o->db);
	wire_put_bytes(out, (struct slice){ o->key->ptr, o->key->len });
	object_op_end(o);
}

static bool has_room(struct replica *r, uint64_t bytes)
{
	return bytes <= r->config.backlog_bytes / 2 ||
	       (bytes <= DELTA_BYTES_MAX && memory_allows_heap(r->sh, 2 * bytes));
}

bool op_reserve(struct replica *r, uint64_t bytes)
{
	if (has_room(r, bytes))
		return true;
	r->omitted_tx = r->sh->tx.begun_id;
	return false;
}

const struct prior *op_prior(const struct replica *r)
{
	return r->prior.tx == r->sh->tx.id ? &r->prior : NULL;
}
