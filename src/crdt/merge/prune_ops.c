/* Describes the open transaction's operations to store/prune.h.
 *
 * An operation can do more than change the value: it may reset another node's part of a counter,
 * for example, which a later SET or DEL does not repeat. All such state is metadata. So a history
 * begins only where the key had none (OP_TAG_PLAIN). Whatever metadata it gets from there on is the
 * transaction's own, and the SET or DEL removes it.
 *
 * Invariant: peers get the operations that the transaction would have recorded without the writes
 * that are dropped, and this node is in the state that it would have reached.
 */
#include "merge/prune_ops.h"

#include "bulkhead/base/list.h"
#include "bulkhead/store/prune.h"
#include "cell/change.h"
#include "object/key.h"
#include "object/op.h"
#include "replica-local.h"

enum { OTHER_CORE_TYPES = ((1 << CORE_TYPES) - 1) & ~(1 << TYPE_STRING) };

/* What DEL records for a key without metadata. */
static void put_removal(const struct prune_key *key, uint64_t stamp, struct buf *out)
{
	const uint16_t tag = key->partition | OP_TAG_PLAIN;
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

/* Messages and flushes stay, and depend on no key. A reference depends on another one. */
static void add(struct prune *p, unsigned tag, struct wire op, struct prune_record *r)
{
	const uint16_t partition = (uint16_t)(tag & ~(unsigned)OP_TAG_PLAIN);
	const unsigned head = wire_u8(&op), removal = wire_u8(&op), target = head % BH_MEMBER_DBS;
	if (partition >= BH_PARTITIONS || target == OP_FLUSH)
		return;
	if (target == OP_REFERENCE) {
		prune_barrier(p);
		return;
	}
	r->stamp = wire_u64(&op);
	const struct slice name = wire_bytes(&op);
	r->key = (struct prune_key){ name.ptr, (uint32_t)name.len, (uint16_t)(head >> OP_DB_SHIFT),
				     partition };
	r->is_dependent = !(tag & OP_TAG_PLAIN);
	/* Expiry may leave the TTL. */
	if (target == TYPE_STRING && (removal & OTHER_CORE_TYPES) == OTHER_CORE_TYPES &&
	    removal >> OP_REASON_SHIFT != REMOVE_EXPIRED)
		r->action = PRUNE_REPLACES;
	prune_add(p, r);
}

uint64_t prune_ops(struct tx_log *log, const struct tx_savepoint *since)
{
	struct shard *sh = list_container(log, struct replica, log)->sh;
	struct buf *ops = &sh->recording.ops;
	struct prune p = { .sh = sh, .put_removal = put_removal, .is_absent = is_absent };
	if (ops->len < since->ops_len + PRUNE_BYTES_MIN)
		return 0;
	p.value_bytes_min = prune_announced_bytes(sh, ops->len);
	struct wire in = wire_of(slice_of_buf(ops));
	(void)wire_take(&in, since->ops_len);
	while (in.left > 0) {
		struct prune_record r = { .begin = ops->len - in.left };
		const unsigned tag = (unsigned)wire_word(&in, sizeof(uint16_t));
		const struct slice op = wire_section(&in);
		r.end = ops->len - in.left;
		add(&p, tag, wire_of(op), &r);
	}
	prune_apply(&p, ops);
	return ops->len - since->ops_len;
}
