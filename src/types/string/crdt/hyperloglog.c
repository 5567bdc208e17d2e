/* Reads and merges the registers of HyperLogLogs.
 *
 * Invariant: a merge never lowers a register.
 */
#include "types/string/crdt/hyperloglog.h"

#include "cell/cell.h"
#include "object/object-local.h"
#include "types/string/command/hll.h"
#include "types/string/crdt/patch.h"

enum { REGISTER_BITS = 6, REGISTER_BYTES = 3 };
/* Up to these lengths, a list raises a dense value without a copy; without unpacking it. */
enum { IN_PLACE_MAX = 16 * REGISTER_BYTES, ONE_BY_ONE_MAX = 512 * REGISTER_BYTES };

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

static void encode_register(uint8_t *out, uint64_t index, uint8_t value)
{
	out[0] = (uint8_t)index;
	out[1] = (uint8_t)(index >> 8);
	out[2] = value;
}

static void put_register(struct buf *out, uint64_t index, uint8_t value)
{
	uint8_t bytes[REGISTER_BYTES];
	encode_register(bytes, index, value);
	buf_append(out, bytes, sizeof(bytes));
}

static struct hll_register register_at(struct slice registers, uint64_t at)
{
	const uint8_t *p = registers.ptr + at;
	return (struct hll_register){ p[0] | (unsigned)p[1] << 8, p[2] };
}

bool hyperloglog_registers_are_valid(struct slice registers)
{
	if (registers.len % REGISTER_BYTES != 0)
		return false;
	for (uint64_t at = 0, next = 0; at < registers.len; at += REGISTER_BYTES) {
		const struct hll_register reg = register_at(registers, at);
		if (reg.index < next || reg.index >= HLL_REGISTERS ||
		    reg.value >= 1 << REGISTER_BITS)
			return false;
		next = reg.index + 1;
	}
	return true;
}

static bool put_differences(const uint8_t old[HLL_REGISTERS], struct slice value, struct buf *out)
{
	enum { STRIDE = 64 };
	uint8_t now[HLL_REGISTERS] = { 0 };
	if (hyperloglog_use_of(value) != STRING_HLL || !hll_merge(now, value.ptr, value.len))
		return false;
	for (unsigned first = 0; first < HLL_REGISTERS; first += STRIDE) {
		uint8_t raised[STRIDE * REGISTER_BYTES];
		size_t len = 0;
		if (memcmp(old + first, now + first, STRIDE) == 0)
			continue;
		/* Without a branch, which the processor could not predict. */
		for (unsigned i = first; i < first + STRIDE; i++) {
			encode_register(raised + len, i, now[i]);
			len += (size_t)(now[i] > old[i]) * REGISTER_BYTES;
		}
		buf_append(out, raised, len);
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

static bool raise_each(const struct object *o, struct hll *h, struct slice registers)
{
	uint32_t sparse_max = o->sh->limits.hll_sparse_bytes;
	struct hll_cursor cursor = HLL_CURSOR_START;
	bool is_raised = false;
	for (uint64_t at = 0; at < registers.len; at += REGISTER_BYTES) {
		const struct hll_register reg = register_at(registers, at);
		enum hll_result result = hll_raise(h, reg.index, reg.value, sparse_max, &cursor);
		if (result == HLL_FULL && hll_make_dense(h))
			result = hll_raise(h, reg.index, reg.value, sparse_max, &cursor);
		is_raised |= result == HLL_CHANGED;
	}
	return is_raised;
}

/* The value is dense. */
static bool raise_unpacked(struct hll *h, struct slice registers)
{
	uint8_t all[HLL_REGISTERS] = { 0 };
	bool is_raised = false;
	(void)hll_merge(all, h->bytes, h->len);
	for (uint64_t at = 0; at < registers.len; at += REGISTER_BYTES) {
		const struct hll_register reg = register_at(registers, at);
		is_raised |= reg.value > all[reg.index];
		all[reg.index] = reg.value > all[reg.index] ? reg.value : all[reg.index];
	}
	hll_pack(h, all);
	return is_raised;
}

static bool raise_in_copy(const struct object *o, struct hll *h, struct slice registers)
{
	const bool is_raised = hll_is_dense(h->bytes) && registers.len > ONE_BY_ONE_MAX
				       ? raise_unpacked(h, registers)
				       : raise_each(o, h, registers);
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
		for (uint64_t at = 0; at < registers.len; at += REGISTER_BYTES)
			is_raised |= raise_dense(o, place, register_at(registers, at));
		return is_raised;
	}
	struct hll *h = copy_of(o, value);
	if (!raise_in_copy(o, h, registers))
		return false;
	struct entry *e = keyspace_find(o->sh, place->db, &place->key);
	(void)mut_string_update(o->sh, place->db, &place->key, e, h->bytes, h->len);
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
