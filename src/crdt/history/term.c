/* Terms in vectors, and unsent writes as bytes; see crdt/history.h. */
#include "bulkhead/crdt/history.h"

#include "bulkhead/ipc/limits.h"
#include "bulkhead/store/tx.h"

/* No node's epoch starts that early, and a relocation's starts before it. A term is the time of
 * its span's last stamp, counted from there. The highest one is still in the past. */
#define TERM_EPOCH_MS (TX_STAMP_EPOCH_MS + 1)
#define STAMPS_PER_TERM (NODE_ID_MAX + 1ull)

struct span term_span(uint64_t term)
{
	return (struct span){ TERM_EPOCH_MS, TERM_EPOCH_MS,
			      tx_stamp_at(TERM_EPOCH_MS) + term * STAMPS_PER_TERM + TERM_NODE_ID };
}

uint64_t span_term(const struct span *s)
{
	if (s->epoch_start_ms != TERM_EPOCH_MS || stamp_node(s->last) != TERM_NODE_ID)
		return 0;
	return (s->last - tx_stamp_at(TERM_EPOCH_MS)) / STAMPS_PER_TERM;
}

uint64_t vector_term(const struct vector *v)
{
	for (uint64_t i = v->count; i-- > 0 && stamp_node(v->span[i].last) >= TERM_NODE_ID;) {
		if (span_term(&v->span[i]) != 0)
			return span_term(&v->span[i]);
	}
	return 0;
}

static bool shares_a_write(const struct vector *a, const struct vector *b)
{
	for (const struct span *s = a->span; s < a->span + a->count; s++) {
		for (const struct span *t = b->span; t < b->span + b->count; t++) {
			if (span_term(s) == 0 &&
			    (span_covers(s, t->last) || span_covers(t, s->last)))
				return true;
		}
	}
	return false;
}

bool vector_is_late(const struct vector *v, const struct vector *history)
{
	return vector_term(v) < vector_term(history) && !vector_includes(history, v) &&
	       shares_a_write(v, history);
}

void unsent_write_put(struct buf *out, const struct unsent_write *w)
{
	wire_put_varint(out, w->order);
	wire_put_varint(out, w->sequence);
	wire_put_u8(out, w->partition);
	wire_put_u8(out, w->db);
	wire_put_u8(out, w->type);
	wire_put_u8(out, w->action);
	wire_put_varint(out, w->flags);
	wire_put_u64(out, w->member);
	wire_put_u64(out, w->identity);
	wire_put_bytes(out, w->key);
	wire_put_bytes(out, w->detail);
	wire_put_bytes(out, w->commands);
}

bool unsent_write_next(struct wire *in, struct unsent_write *ret)
{
	if (in->left == 0)
		return false;
	ret->order = wire_varint(in);
	ret->sequence = wire_varint(in);
	ret->partition = wire_u8(in);
	ret->db = wire_u8(in);
	ret->type = wire_u8(in);
	ret->action = wire_u8(in);
	ret->flags = (unsigned)wire_varint(in);
	ret->member = wire_u64(in);
	ret->identity = wire_u64(in);
	ret->key = wire_bytes(in);
	ret->detail = wire_bytes(in);
	ret->commands = wire_bytes(in);
	return wire_require(in, ret->db < BH_MEMBER_DBS && ret->action < ACTION__COUNT);
}
