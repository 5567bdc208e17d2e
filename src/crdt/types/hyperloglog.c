/* Reads and merges the registers of HyperLogLogs.
 *
 * Invariant: a merge never lowers a register.
 */
#include "types/hyperloglog.h"

#include "bulkhead/command/hll.h"
#include "cell/cell.h"
#include "object/scratch.h"
#include "types/patch.h"
#include "types/string_cell.h"

enum { REGISTER_BITS = 6, REGISTER_BYTES = 3, IN_PLACE_MAX = 16 * REGISTER_BYTES };

struct hll_register {
	unsigned index;
	uint8_t value;
};

enum string_use hyperloglog_use_of(struct slice value)
{
	return hll_is_one(value.ptr, value.len) && value.len <= HLL_SPARSE_BYTES_MAX ? STRING_HLL
										     : STRING_PLAIN;
}

static bool is_intact(struct slice value)
{
	uint64_t count;
	return hyperloglog_use_of(value) == STRING_HLL &&
	       (hll_is_dense(value.ptr) || hll_count(value.ptr, value.len, &count));
}

/* ---- lists of registers ---- */

static void put_register(struct buf *out, uint64_t index, uint8_t value)
{
	const uint8_t bytes[REGISTER_BYTES] = { (uint8_t)index, (uint8_t)(index >> 8), value };
	buf_append(out, bytes, sizeof(bytes));
}

static struct hll_register get_register(struct wire *in)
{
	uint64_t word = wire_word(in, REGISTER_BYTES);
	return (struct hll_register){ word & 0xffff, (uint8_t)(word >> 16) };
}

bool hyperloglog_registers_are_valid(struct slice registers)
{
	struct wire in = wire_of(registers);
	for (unsigned next = 0; in.left > 0;) {
		struct hll_register reg = get_register(&in);
		(void)wire_require(&in, reg.index >= next && reg.index < HLL_REGISTERS &&
						reg.value < 1 << REGISTER_BITS);
		next = reg.index + 1;
	}
	return !in.is_bad;
}

static bool put_differences(const uint8_t old[HLL_REGISTERS], struct slice value, struct buf *out)
{
	enum { STRIDE = 64 };
	uint8_t now[HLL_REGISTERS] = { 0 };
	if (hyperloglog_use_of(value) != STRING_HLL || !hll_merge(now, value.ptr, value.len))
		return false;
	for (unsigned first = 0; first < HLL_REGISTERS; first += STRIDE) {
		if (memcmp(old + first, now + first, STRIDE) == 0)
			continue;
		for (unsigned i = first; i < first + STRIDE; i++) {
			if (now[i] > old[i])
				put_register(out, i, now[i]);
		}
	}
	return true;
}

void hyperloglog_registers(struct slice value, struct buf *out)
{
	static const uint8_t none[HLL_REGISTERS];
	(void)put_differences(none, value, out);
}

/* A short write to a dense value sends the registers that it touches. Most of those under a long
 * one have not changed. */
bool hyperloglog_needs_before(struct slice value, const struct string_intent *intent)
{
	enum { SHORT_BITS = 64 * REGISTER_BITS };
	return hyperloglog_use_of(value) == STRING_HLL &&
	       (!hll_is_dense(value.ptr) ||
		(intent->use == STRING_HLL && intent->bits > SHORT_BITS));
}

bool hyperloglog_diff(struct slice before, struct slice after, const struct effect *e,
		      struct buf *out)
{
	uint64_t begin = e->offset, end = begin + e->value_len;
	if (end <= HLL_HEADER_BYTES || begin == end)
		return true;
	if (before.len > 0) {
		uint8_t old[HLL_REGISTERS] = { 0 };
		return hll_merge(old, before.ptr, before.len) && put_differences(old, after, out);
	}
	uint64_t i = begin > HLL_HEADER_BYTES ? (begin - HLL_HEADER_BYTES) * 8 / REGISTER_BITS : 0;
	for (; i * REGISTER_BITS < (end - HLL_HEADER_BYTES) * 8; i++) {
		uint8_t value = hll_dense_get(after.ptr, (unsigned)i);
		if (value > 0)
			put_register(out, i, value);
	}
	return true;
}

/* ---- raising ---- */

static struct hll *copy_of(const struct object *o, struct slice value)
{
	struct buf *memory = replica_buffer(o->r);
	buf_reserve(memory, sizeof(struct hll));
	struct hll *h = (void *)memory->data;
	h->len = (uint32_t)value.len;
	memcpy(h->bytes, value.ptr, value.len);
	return h;
}

static bool raise_in_copy(const struct object *o, struct hll *h, struct slice registers)
{
	uint32_t sparse_max = o->sh->limits.hll_sparse_bytes;
	struct hll_cursor cursor = HLL_CURSOR_START;
	bool is_raised = false;
	for (struct wire in = wire_of(registers); in.left > 0;) {
		struct hll_register reg = get_register(&in);
		enum hll_result result = hll_raise(h, reg.index, reg.value, sparse_max, &cursor);
		if (result == HLL_FULL && hll_make_dense(h))
			result = hll_raise(h, reg.index, reg.value, sparse_max, &cursor);
		is_raised |= result == HLL_CHANGED;
	}
	if (is_raised)
		hll_outdate(h->bytes);
	return is_raised;
}

static bool raise_dense(const struct object *o, const struct place *place, struct hll_register reg)
{
	const uint8_t *bytes = string_read(o, place).ptr;
	uint8_t header[HLL_HEADER_BYTES];
	if (hll_dense_get(bytes, reg.index) >= reg.value)
		return false;
	const struct hll_patch patch = hll_dense_patch(bytes, reg.index, reg.value);
	memcpy(header, bytes, sizeof(header));
	hll_outdate(header);
	patch_write_bytes(o, place, 0, (struct slice){ header, sizeof(header) });
	patch_write_bytes(o, place, patch.at, (struct slice){ patch.bytes, patch.len });
	return true;
}

bool hyperloglog_raise(const struct object *o, const struct place *place, struct slice registers)
{
	struct slice value = string_read(o, place);
	bool is_raised = false;
	if (registers.len == 0 || !is_intact(value))
		return false;
	if (hll_is_dense(value.ptr) && registers.len <= IN_PLACE_MAX) {
		for (struct wire in = wire_of(registers); in.left > 0;)
			is_raised |= raise_dense(o, place, get_register(&in));
		return is_raised;
	}
	struct hll *h = copy_of(o, value);
	if (!raise_in_copy(o, h, registers))
		return false;
	struct entry *e = keyspace_find(o->sh, place->db, &place->key);
	(void)mut_string_set(o->sh, place->db, &place->key, e, h->bytes, h->len, TTL_KEEP);
	return true;
}

void hyperloglog_union(const struct object *o, const struct cell *c, struct buf *out)
{
	const struct item *winner = cell_winner(c);
	if (!is_intact(winner->value)) {
		buf_append(out, winner->value.ptr, winner->value.len);
		return;
	}
	struct hll *h = copy_of(o, winner->value);
	struct buf *registers = replica_buffer(o->r);
	CELL_EACH (item, c) {
		if (item == winner || item->kind != ITEM_VALUE || item->use != STRING_HLL)
			continue;
		buf_clear(registers);
		hyperloglog_registers(item->value, registers);
		(void)raise_in_copy(o, h, slice_of_buf(registers));
	}
	buf_append(out, h->bytes, h->len);
}
