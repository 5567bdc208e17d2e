/* Cells as bytes, for metadata, deltas and states; the format is in cell.h. */
#include "bulkhead/effect/effect.h"
#include "cell/cell.h"

enum {
	HEAD_KIND = 3,
	HEAD_USE_SHIFT = 2,
	HEAD_HAS_TTL = 1 << HEAD_USE_SHIFT, /* of a part, which has no use */
	HEAD_SAME_DOT = 1 << 4,
	HEAD_HAS_REAL = 1 << 5,
	HEAD_HAS_WITNESSES = HEAD_HAS_REAL, /* of a value */
	HEAD_IS_WEAK = HEAD_HAS_REAL,       /* of a TTL */
	HEAD_HAS_RESET = 1 << 6,
	HEAD_HAS_RESULT = 1 << 7,
	/* A counter gains a part with each epoch of each node that increments it. */
	ITEMS_MAX = 1 << 16,
};

static void put_tally(struct buf *out, const struct tally *t, uint64_t dot, unsigned head)
{
	unsigned __int128 zigzag = t->whole << 1 ^ -(t->whole >> 127);
	wire_put_varint(out, t->stamp - dot);
	wire_put_varint(out, (uint64_t)zigzag);
	wire_put_varint(out, (uint64_t)(zigzag >> 64));
	if (head & HEAD_HAS_REAL)
		buf_append(out, &t->real, sizeof(t->real));
}

static struct tally get_tally(struct wire *in, uint64_t dot, unsigned head)
{
	struct tally t = { .stamp = dot + wire_varint(in) };
	unsigned __int128 zigzag = wire_varint(in);
	zigzag |= (unsigned __int128)wire_varint(in) << 64;
	t.whole = zigzag >> 1 ^ -(zigzag & 1);
	uint64_t bits = head & HEAD_HAS_REAL ? wire_u64(in) : 0;
	memcpy(&t.real, &bits, sizeof(bits));
	return t;
}

static unsigned head_of(const struct item *item, uint64_t last_dot)
{
	unsigned head = item->kind | item->use << HEAD_USE_SHIFT;
	head |= item->dot == last_dot ? HEAD_SAME_DOT : 0;
	head |= item->is_weak ? HEAD_IS_WEAK : 0;
	if (item->kind != ITEM_PART)
		return head | (item->witnesses.len > 0 ? HEAD_HAS_WITNESSES : 0);
	head |= item->added.real != 0 || item->reset.real != 0 ? HEAD_HAS_REAL : 0;
	head |= item->seen_expire_ms != 0 ? HEAD_HAS_TTL : 0;
	head |= item->reset.stamp != 0 ? HEAD_HAS_RESET : 0;
	return head | (item->value.len > 0 ? HEAD_HAS_RESULT : 0);
}

void cell_encode(const struct cell *c, uint64_t dot, bool with_values, struct buf *out)
{
	CELL_EACH (item, c) {
		unsigned head = head_of(item, dot);
		dot = item->dot;
		wire_put_u8(out, head);
		if (!(head & HEAD_SAME_DOT))
			wire_put_u64(out, dot);
		if (item->kind == ITEM_VALUE) {
			wire_put_varint(out, item->floor);
			if (head & HEAD_HAS_WITNESSES)
				wire_put_bytes(out, item->witnesses);
			wire_put_bytes(out, with_values ? item->value : (struct slice){ 0 });
		} else if (item->kind == ITEM_TTL) {
			wire_put_varint(out, item->expire_ms);
		} else if (item->kind == ITEM_PART) {
			put_tally(out, &item->added, dot, head);
			if (head & HEAD_HAS_TTL)
				wire_put_varint(out, item->seen_expire_ms);
		}
		if (head & HEAD_HAS_RESET)
			put_tally(out, &item->reset, dot, head);
		if (head & HEAD_HAS_RESULT) {
			wire_put_u64(out, item->fingerprint);
			wire_put_bytes(out, item->value);
		}
	}
}

void cell_encode_write(struct slice value, enum string_use use, uint64_t expire_ms, struct buf *out)
{
	wire_put_u8(out, ITEM_VALUE | use << HEAD_USE_SHIFT | HEAD_SAME_DOT);
	wire_put_varint(out, 0);
	wire_put_bytes(out, value);
	wire_put_u8(out, ITEM_TTL | HEAD_SAME_DOT);
	wire_put_varint(out, expire_ms);
}

static void get_part(struct wire *in, unsigned head, struct item *item)
{
	item->use = STRING_PLAIN;
	item->added = get_tally(in, item->dot, head);
	if (head & HEAD_HAS_TTL)
		item->seen_expire_ms = wire_varint(in);
	(void)wire_require(in, item->seen_expire_ms <= INT64_MAX);
	if (head & HEAD_HAS_RESET)
		item->reset = get_tally(in, item->dot, head);
	if (head & HEAD_HAS_RESULT) {
		item->fingerprint = wire_u64(in);
		item->value = wire_bytes(in);
	}
}

bool cell_decode(struct cell *c, uint64_t dot, struct slice bytes)
{
	struct wire in = wire_of(bytes);
	while (in.left > 0) {
		unsigned head = wire_u8(&in);
		dot = head & HEAD_SAME_DOT ? dot : wire_u64(&in);
		struct item item = { .kind = head & HEAD_KIND,
				     .use = head >> HEAD_USE_SHIFT & 3,
				     .dot = dot };
		if (item.kind == ITEM_VALUE) {
			item.floor = wire_varint(&in);
			if (head & HEAD_HAS_WITNESSES)
				item.witnesses = wire_bytes(&in);
			(void)wire_require(&in, item.witnesses.len % sizeof(uint64_t) == 0);
			item.value = wire_bytes(&in);
		} else if (item.kind == ITEM_TTL) {
			item.is_weak = (head & HEAD_IS_WEAK) != 0;
			item.expire_ms = wire_varint(&in);
			(void)wire_require(&in, item.expire_ms <= INT64_MAX);
		} else if (item.kind == ITEM_PART) {
			get_part(&in, head, &item);
		}
		if (wire_require(&in, dot != 0 && item.use < STRING_USE__COUNT &&
					      item.value.len <= EFFECT_BYTES_MAX &&
					      c->count < ITEMS_MAX))
			cell_put(c, &item);
	}
	return !in.is_bad;
}
