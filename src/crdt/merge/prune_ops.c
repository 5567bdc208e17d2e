/* Describes the open transaction's operations to store/prune.h.
 *
 * An operation can do more than change the value: it may reset another node's part of a counter,
 * for example, which a later SET or DEL does not repeat. All such state is metadata. So a history
 * begins only where the key had none (OP_TAG_BARE). Whatever metadata it gets from there on is the
 * transaction's own, and the SET or DEL removes it.
 *
 * Invariant: peers get the operations that the transaction would have recorded without the writes
 * that are dropped, and this node is in the state that it would have reached.
 */
#include "merge/merge.h"

#include "bulkhead/base/list.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/prune.h"
#include "cell/cell-local.h"

enum { OTHER_CORE_TYPES = ((1 << CORE_TYPES) - 1) & ~(1 << TYPE_STRING) };

/* What DEL records for a key without metadata. */
static void put_removal(const struct prune_key *key, uint64_t stamp, struct buf *out)
{
	const uint16_t tag = key->partition | OP_TAG_BARE;
	buf_append(out, &tag, sizeof(tag));
	const size_t begin = wire_begin_section(out);
	wire_put_u8(out, (unsigned)key->db << OP_DB_SHIFT | TYPE_STRING);
	wire_put_u8(out, REMOVE_DELETED << OP_REASON_SHIFT | OTHER_CORE_TYPES);
	wire_put_u64(out, stamp);
	wire_put_bytes(out, (struct slice){ key->name, key->len });
	change_encode_key_removal(out);
	wire_end_section(out, begin);
}

static bool is_absent(const struct shard *sh, unsigned db, const struct key *k)
{
	return key_types(sh, db, k) == 0;
}

/* Messages and flushes stay, and depend on no key. A reference depends on the writes before it. */
static void add_operation(struct prune *p, unsigned tag, struct wire op, struct prune_record *r)
{
	const uint16_t partition = (uint16_t)(tag & ~(unsigned)OP_TAG_FLAGS);
	const unsigned head = wire_u8(&op), removal = wire_u8(&op), target = head % BH_MEMBER_DBS;
	if (partition >= BH_PARTITIONS || target == OP_FLUSH || (tag & OP_TAG_EFFECT))
		return;
	if (target == OP_REFERENCE) {
		prune_barrier(p);
		return;
	}
	r->stamp = wire_u64(&op);
	const struct slice name = wire_bytes(&op);
	r->key = (struct prune_key){ name.ptr, (uint32_t)name.len, (uint16_t)(head >> OP_DB_SHIFT),
				     partition };
	r->is_dependent = !(tag & OP_TAG_BARE);
	/* Expiry may leave the TTL. */
	if (target == TYPE_STRING && (removal & OTHER_CORE_TYPES) == OTHER_CORE_TYPES &&
	    removal >> OP_REASON_SHIFT != REMOVE_EXPIRED)
		r->action = PRUNE_REPLACES;
	prune_add(p, r);
}

/* ---- plain partitions ---- */

static void put_effect(const struct effect *e, struct buf *out)
{
	const uint16_t tag = e->partition | OP_TAG_EFFECT;
	buf_append(out, &tag, sizeof(tag));
	const size_t begin = wire_begin_section(out);
	effect_encode(e, out);
	wire_end_section(out, begin);
}

static void put_removing_effects(const struct prune_key *key, uint64_t stamp, struct buf *out)
{
	prune_put_removing_effects(key, stamp, out, put_effect);
}

static void add_effect(struct prune *p, unsigned tag, struct wire op, struct prune_record *r)
{
	struct effect e;
	if (!(tag & OP_TAG_EFFECT) || effect_decode(op.at, op.left, &e) == 0 || e.key == NULL)
		return;
	struct prune_record record = prune_record_of(&e);
	record.begin = r->begin;
	record.end = r->end;
	prune_add(p, &record);
}

/* ---- both ---- */

static void prune_kind(struct prune *p, const struct tx_savepoint *since,
		       void (*add)(struct prune *p, unsigned tag, struct wire op,
				   struct prune_record *r))
{
	struct buf *ops = &p->sh->recording.ops;
	struct wire in = wire_of(slice_of_buf(ops));
	p->value_bytes_min = prune_announced_bytes(p->sh, ops->len);
	(void)wire_take(&in, since->ops_len);
	while (in.left > 0) {
		struct prune_record r = { .begin = ops->len - in.left };
		const unsigned tag = (unsigned)wire_word(&in, sizeof(uint16_t));
		const struct slice op = wire_section(&in);
		r.end = ops->len - in.left;
		add(p, tag, wire_of(op), &r);
	}
	prune_apply(p, ops);
}

uint64_t prune_ops(struct tx_log *log, const struct tx_savepoint *since)
{
	struct shard *sh = list_container(log, struct replica, log)->sh;
	if (sh->recording.ops.len < since->ops_len + PRUNE_BYTES_MIN)
		return 0;
	prune_kind(&(struct prune){ .sh = sh, .put_removal = put_removing_effects }, since,
		   add_effect);
	if (replicated_keeps_metadata(sh))
		prune_kind(&(struct prune){ .sh = sh,
					    .put_removal = put_removal,
					    .is_absent = is_absent },
			   since, add_operation);
	return sh->recording.ops.len - since->ops_len;
}
