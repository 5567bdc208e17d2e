/* The folded form of a key's cell (crdt/cell/cell.h), which has its TTL and its counter parts.
 *
 * It has the same items in the same order, without what the usual ones need not say:
 *
 *   dot        the first as it is; others as a varint of the distance from the one before
 *   distance   rotated, so that the node's bits, which are mostly 0, are the high ones
 *   expiry     XOR that of the key, which is mostly the same
 *   zeros      left out: a value's floor and length, and the high half of a total
 *
 * A counter with a TTL shrinks from 27 bytes to 15. A cell with anything else is not folded. So a
 * part that was reset stays where the removal of garbage finds it.
 *
 * Invariant: only a cell that comes back byte for byte is folded.
 */
#include "types/string/store/fold_cell.h"

#include "bulkhead/base/bytes.h"

enum {
	HEAD_VALUE = 0,
	HEAD_TTL = 1,
	HEAD_PART = 2,
	HEAD_HAS_TTL = 1 << 2, /* of a part */
	HEAD_SAME_DOT = 1 << 4,
	HEAD_IS_WEAK = 1 << 5, /* of a TTL */
	NODE_BITS = 12,
	ITEM_BYTES_MAX = 2 + 4 * VARINT_BYTES_MAX,
};

/* Turns one form into the other. */
struct coder {
	const uint8_t *in, *in_end;
	uint8_t *out;
	uint64_t dot, expire_ms;
	bool is_folding, is_bad;
};

static uint8_t get_byte(struct coder *c)
{
	c->is_bad |= c->in == c->in_end;
	return c->is_bad ? 0 : *c->in++;
}

static uint64_t get_varint(struct coder *c)
{
	uint64_t value = 0;
	for (unsigned shift = 0, byte = 128; byte >= 128 && shift < 64; shift += 7) {
		byte = get_byte(c);
		value |= (uint64_t)(byte & 127) << shift;
	}
	return value;
}

static void put_varint(struct coder *c, uint64_t value)
{
	c->out += varint_encode(c->out, value);
}

static uint64_t get_word(struct coder *c)
{
	uint64_t word = 0;
	c->is_bad |= c->in_end - c->in < (ptrdiff_t)sizeof(word);
	if (!c->is_bad) {
		memcpy(&word, c->in, sizeof(word));
		c->in += sizeof(word);
	}
	return word;
}

static void put_word(struct coder *c, uint64_t word)
{
	memcpy(c->out, &word, sizeof(word));
	c->out += sizeof(word);
}

static uint64_t rotate(const struct coder *c, uint64_t distance)
{
	const unsigned right = c->is_folding ? NODE_BITS : 64 - NODE_BITS;
	return distance >> right | distance << (64 - right);
}

static void code_dot(struct coder *c)
{
	const uint64_t before = c->dot;
	c->dot = before == 0 || c->is_folding ? get_word(c) : before + rotate(c, get_varint(c));
	if (before != 0 && c->is_folding)
		put_varint(c, rotate(c, c->dot - before));
	else
		put_word(c, c->dot);
}

static void code_zero(struct coder *c)
{
	if (c->is_folding)
		c->is_bad |= get_byte(c) != 0;
	else
		*c->out++ = 0;
}

static void code_item(struct coder *c)
{
	const unsigned head = *c->out++ = get_byte(c), kind = head & ~(unsigned)HEAD_SAME_DOT;
	if (!(head & HEAD_SAME_DOT))
		code_dot(c);
	if (kind == HEAD_VALUE) {
		code_zero(c);
		code_zero(c);
		return;
	}
	if (kind == HEAD_PART || kind == (HEAD_PART | HEAD_HAS_TTL)) {
		put_varint(c, rotate(c, get_varint(c)));
		put_varint(c, get_varint(c));
		code_zero(c);
	} else {
		c->is_bad |= kind != HEAD_TTL && kind != (HEAD_TTL | HEAD_IS_WEAK);
	}
	if (kind != HEAD_PART)
		put_varint(c, get_varint(c) ^ c->expire_ms);
}

/* `out` has UNFOLDED_BYTES_MAX. Returns the length of the result, or 0 if there is none. */
static uint32_t code(const uint8_t *in, uint32_t len, uint64_t expire_ms, bool is_folding,
		     uint8_t *out)
{
	struct coder c = { in, in + len, out, 0, expire_ms, is_folding, false };
	while (c.in < c.in_end && !c.is_bad && c.out - out <= UNFOLDED_BYTES_MAX - ITEM_BYTES_MAX)
		code_item(&c);
	return c.is_bad || c.in < c.in_end ? 0 : (uint32_t)(c.out - out);
}

static bool fold(const struct entry *meta, uint64_t expire_ms, struct folded *ret)
{
	uint8_t folded[UNFOLDED_BYTES_MAX], again[UNFOLDED_BYTES_MAX];
	if (entry_type(meta) != TYPE_STRING || entry_encoding(meta) == ENCODING_INT)
		return false;
	const uint8_t *cell = entry_embedded(meta);
	const uint32_t len = code(cell, meta->value_len, expire_ms, true, folded);
	if (len <= sizeof(uint64_t) || len > FOLDED_BYTES_MAX ||
	    code(folded, len, expire_ms, false, again) != meta->value_len ||
	    memcmp(again, cell, meta->value_len) != 0)
		return false;
	memcpy(ret->bytes, folded, len);
	memcpy(&ret->oldest_dot, cell + 1, sizeof(ret->oldest_dot));
	ret->len = len;
	return true;
}

static bool unfold(const uint8_t *bytes, uint32_t len, uint64_t expire_ms, void *room,
		   struct entry_plan *ret)
{
	const uint32_t cell_len = code(bytes, len, expire_ms, false, room);
	*ret = (struct entry_plan){
		.type = TYPE_STRING,
		.encoding = cell_len <= ENTRY_EMBSTR_MAX ? ENCODING_EMBSTR : ENCODING_RAW,
		.bytes = room,
		.len = cell_len,
	};
	return cell_len > 0;
}

const struct fold_ops cell_fold = { fold, unfold };
