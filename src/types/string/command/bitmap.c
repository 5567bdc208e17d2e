/* Bitmaps: strings of which single bits are read and written. BITFIELD has a file of its own. */
#include <string.h>

#include "bulkhead/base/bits.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/unchanged.h"
#include "bulkhead/store/watch.h"
#include "exec/exec-local.h"
#include "exec/exec.h"
#include "types/string/command/bitmap.h"
#include "types/string/store/string_room.h"
#include "util/util.h"

#define ERR_BIT_OFFSET "ERR bit offset is not an integer or out of range"

enum { BYTE_BITS = 8 };

/* ---- what BITFIELD shares ---- */

bool bitmap_offset(struct exec *x, uint32_t i, unsigned width, bool may_count_fields, uint64_t *ret)
{
	char digits[NUM_I64_MAX] = { 0 };
	const struct arg *a = &x->argv[i];
	int64_t offset;
	size_t skip = may_count_fields && a->len > 0 && a->ptr[0] == '#';
	size_t len = a->len - skip;
	if (len >= sizeof(digits))
		return refuse(x, ERR_BIT_OFFSET);
	memcpy(digits, a->ptr + skip, len);
	if (!num_parse_i64(digits, len, &offset) ||
	    (skip && __builtin_mul_overflow(offset, (int64_t)width, &offset)) || offset < 0 ||
	    (uint64_t)offset / BYTE_BITS >= exec_string_max(x))
		return refuse(x, ERR_BIT_OFFSET);
	*ret = (uint64_t)offset;
	return true;
}

bool bitmap_may_write(struct exec *x, const struct entry *e, uint64_t last_bit, bool *ret_grows)
{
	uint64_t wanted = last_bit / BYTE_BITS + 1;
	if (!exec_is_string(x, e))
		return false;
	if (wanted > exec_string_max(x)) /* a field that begins inside the limit */
		return refuse(x, ERR_BIT_OFFSET);
	*ret_grows = wanted > string_length(e);
	return !*ret_grows || mut_string_extend_block(x->sh, e, wanted) ||
	       exec_may_hold_string(x, wanted);
}

void bitmap_end_write(struct exec *x, const struct key *k, struct entry *e, uint64_t last_bit)
{
	uint64_t len = string_length(e), wanted = last_bit / BYTE_BITS + 1;
	if (wanted > len || entry_encoding(e) < ENCODING_RAW) {
		uint64_t end = wanted > len ? wanted : len;
		replicated_intend_bits(x->sh, end * BYTE_BITS, 0);
		const struct watcher *savepoint = watch_savepoint(x->sh);
		mut_string_patch(x->sh, x->db, k, e, end, NULL, 0);
		if (end == len)
			watch_restore(x->sh, savepoint);
	} else if (!x->no_touch) {
		mut_note_read(x->sh, x->db, k, e);
	}
}

/* ---- single bits ---- */

void run_setbit(struct exec *x)
{
	char digits[NUM_I64_MAX];
	struct key k;
	struct entry *e;
	uint64_t offset, len = 0;
	int64_t bit;
	if (!bitmap_offset(x, 2, 1, false, &offset) ||
	    !exec_i64_within(x, 3, 0, 1, "ERR bit is not an integer or out of range", &bit))
		return;
	if (!lookup_write(x, 1, TYPE_STRING, &k, &e))
		return;
	const uint8_t *bytes = e ? entry_string(e, digits, &len) : NULL;
	uint64_t at = offset / BYTE_BITS;
	uint8_t old = at < len ? bytes[at] : 0, mask = (uint8_t)(0x80u >> offset % BYTE_BITS);
	uint8_t new = bit ? old | mask : old &(uint8_t)~mask;
	if (at < len && new == old) {
		bitmap_end_write(x, &k, mut_unchanged_bits(x->sh, x->db, &k, e, offset, 1), offset);
	} else if (at < len || mut_string_extend_block(x->sh, e, at + 1) ||
		   exec_may_hold_string(x, at + 1)) {
		replicated_intend_bits(x->sh, offset, 1);
		mut_string_patch(x->sh, x->db, &k, e, at, &new, 1);
	} else {
		return;
	}
	if (at >= len || new != old)
		exec_notify(x, &k, NOTIFY_STRING, "setbit");
	resp_write_int(x->reply, (old & mask) != 0);
}

void run_getbit(struct exec *x)
{
	char digits[NUM_I64_MAX];
	struct entry *e;
	uint64_t offset, len = 0;
	if (!bitmap_offset(x, 2, 1, false, &offset))
		return;
	if (!lookup_read(x, 1, TYPE_STRING, &e))
		return;
	const uint8_t *bytes = e ? entry_string(e, digits, &len) : NULL;
	resp_write_int(x->reply, (int64_t)bits_load(bytes, len, offset, 1));
}

/* ---- ranges ---- */

/* What BITCOUNT and BITPOS were asked to look at. Positions count from 0, negative ones from the
 * end; both ends are included. */
struct bit_range {
	int64_t start, end;
	bool in_bits, has_end;
};

/* Argument `i`: BYTE or BIT. */
static bool range_unit(struct exec *x, uint32_t i, bool *ret_in_bits)
{
	const struct arg *a = &x->argv[i];
	if (exec_arg_is(a, "bit"))
		*ret_in_bits = true;
	else if (!exec_arg_is(a, "byte"))
		exec_error(x, ERR_SYNTAX);
	return !x->is_error;
}

/* The bits that the range covers of a string of `len` bytes; *ret_count is 0 if it is empty. */
static void range_bits(const struct bit_range *r, uint64_t len, uint64_t *ret_first,
		       uint64_t *ret_count)
{
	int64_t unit = r->in_bits ? 1 : BYTE_BITS;
	int64_t total = (int64_t)len * BYTE_BITS / unit;
	int64_t start = r->start, end = r->has_end ? r->end : total - 1;
	/* A position in front of the first means the first. */
	if (start < 0)
		start = start < -total ? 0 : start + total;
	if (end < 0)
		end = end < -total ? 0 : end + total;
	if (end >= total)
		end = total - 1;
	bool is_empty = start > end;
	*ret_first = is_empty ? 0 : (uint64_t)(start * unit);
	*ret_count = is_empty ? 0 : (uint64_t)((end - start + 1) * unit);
}

void run_bitcount(struct exec *x)
{
	char digits[NUM_I64_MAX];
	struct bit_range r = { .start = 0 };
	struct entry *e;
	uint64_t len = 0, first, count;
	if (x->argc == 3 || x->argc > 5) {
		exec_error(x, ERR_SYNTAX);
		return;
	}
	if (x->argc > 3) {
		r.has_end = true;
		if (!exec_i64(x, 2, NULL, &r.start) || !exec_i64(x, 3, NULL, &r.end) ||
		    (x->argc == 5 && !range_unit(x, 4, &r.in_bits)))
			return;
	}
	if (!lookup_read(x, 1, TYPE_STRING, &e))
		return;
	const uint8_t *bytes = e ? entry_string(e, digits, &len) : NULL;
	range_bits(&r, len, &first, &count);
	/* Also when both lie in front of the string and so would mean its first byte. */
	if (r.has_end && r.start < 0 && r.end < 0 && r.start > r.end)
		count = 0;
	resp_write_int(x->reply, (int64_t)bits_count(bytes, first, count));
}

static bool bitpos_range(struct exec *x, struct bit_range *r)
{
	if (x->argc > 6)
		return refuse(x, ERR_SYNTAX);
	r->has_end = x->argc > 4;
	return (x->argc <= 3 || exec_i64(x, 3, NULL, &r->start)) &&
	       (x->argc <= 5 || range_unit(x, 5, &r->in_bits)) &&
	       (x->argc <= 4 || exec_i64(x, 4, NULL, &r->end));
}

void run_bitpos(struct exec *x)
{
	char digits[NUM_I64_MAX];
	struct bit_range r = { .start = 0 };
	struct entry *e;
	int64_t bit;
	uint64_t len, first, count;
	if (!exec_i64(x, 2, NULL, &bit))
		return;
	if (bit != 0 && bit != 1) {
		exec_error(x, "ERR The bit argument must be 1 or 0.");
		return;
	}
	if (!bitpos_range(x, &r))
		return;
	if (!lookup_read(x, 1, TYPE_STRING, &e))
		return;
	if (!e) { /* no end of zeros, whatever the range is */
		resp_write_int(x->reply, bit ? -1 : 0);
		return;
	}
	const uint8_t *bytes = entry_string(e, digits, &len);
	range_bits(&r, len, &first, &count);
	uint64_t at = bits_find(bytes, first, count, bit);
	/* Behind a string without a given end are zeros. */
	bool is_found = at < first + count || (count > 0 && !bit && !r.has_end);
	resp_write_int(x->reply, is_found ? (int64_t)at : -1);
}

/* ---- BITOP ---- */

/* Pieces of the result that stay in the processor's cache while all sources are put into it. */
enum { PIECE_BYTES = 8192 };

struct source {
	const uint8_t *bytes;
	uint64_t len;
	char digits[NUM_I64_MAX];
};

/* DIFF, DIFF1 and ANDOR combine the first source with the union of the others. */
enum bitop_kind { OP_AND, OP_OR, OP_XOR, OP_NOT, OP_ONE, OP_DIFF, OP_DIFF1, OP_ANDOR, OP_KINDS };

struct bitop {
	enum bitop_kind kind;
	enum bits_op op; /* of bitop_piece() */
	struct source *sources;
	uint32_t count;
	struct kept_texts copies; /* of the compressed sources */
};

static bool bitop_parse(struct exec *x, struct bitop *ret)
{
	static const char *const words[OP_KINDS] = { "and", "or",   "xor",   "not",
						     "one", "diff", "diff1", "andor" };
	static const char *const with_two[] = { "DIFF", "DIFF1", "ANDOR" };
	while (ret->kind < OP_KINDS && !exec_arg_is(&x->argv[1], words[ret->kind]))
		ret->kind++;
	if (ret->kind == OP_KINDS)
		exec_error(x, ERR_SYNTAX);
	else if (ret->kind == OP_NOT && ret->count != 1)
		exec_error(x, "ERR BITOP NOT must be called with a single source key.");
	else if (ret->kind >= OP_DIFF && ret->count < 2)
		exec_errorf(x, "ERR BITOP %s must be called with at least two source keys.",
			    with_two[ret->kind - OP_DIFF]);
	ret->op = ret->kind == OP_AND ? BITS_AND : ret->kind == OP_XOR ? BITS_XOR : BITS_OR;
	return !x->is_error;
}

/* How many of the bytes [at, at + n) the source has. */
static size_t bytes_within(const struct source *s, uint64_t at, size_t n)
{
	uint64_t rest = s->len > at ? s->len - at : 0;
	return rest < n ? (size_t)rest : n;
}

/* Bytes [at, at + n) of the result. Sources that end in front of `at` are taken from the list, so
 * that many short ones beside a long one cost nothing. */
static void bitop_piece(struct bitop *b, uint8_t *out, uint64_t at, size_t n)
{
	bool is_first = true;
	memset(out, 0, n);
	for (uint32_t i = 0; i < b->count;) {
		const struct source *s = &b->sources[i];
		if (s->len <= at && b->op != BITS_AND) {
			b->sources[i] = b->sources[--b->count];
			continue;
		}
		size_t here = bytes_within(s, at, n);
		if (is_first && here > 0)
			memcpy(out, s->bytes + at, here);
		else if (here > 0)
			bits_combine(b->op, out, s->bytes + at, here);
		if (b->op == BITS_AND && here < n)
			memset(out + here, 0, n - here);
		if (b->op == BITS_AND && here == 0)
			return;
		is_first = false;
		i++;
	}
}

/* The same for ONE: the bits of the union that no two sources have. */
static void bitop_piece_once(struct bitop *b, uint8_t *out, uint64_t at, size_t n)
{
	uint8_t twice[PIECE_BYTES] = { 0 };
	memset(out, 0, n);
	for (uint32_t i = 0; i < b->count;) {
		const struct source *s = &b->sources[i];
		size_t here = bytes_within(s, at, n);
		for (size_t j = 0; j < here; j++) {
			twice[j] |= out[j] & s->bytes[at + j];
			out[j] |= s->bytes[at + j];
		}
		if (here == 0)
			b->sources[i] = b->sources[--b->count];
		else
			i++;
	}
	bits_combine(BITS_XOR, out, twice, n);
}

/* `out` has the union of the other sources. */
static void bitop_join_first(enum bitop_kind kind, const struct source *first, uint8_t *out,
			     uint64_t at, size_t n)
{
	size_t here = bytes_within(first, at, n);
	if (kind != OP_DIFF1)
		memset(out + here, 0, n - here);
	if (here == 0)
		return;
	if (kind == OP_DIFF)
		bits_invert(out, here);
	bits_combine(kind == OP_DIFF1 ? BITS_OR : BITS_AND, out, first->bytes + at, here);
	if (kind == OP_DIFF1)
		bits_combine(BITS_XOR, out, first->bytes + at, here);
}

static void bitop_fill(uint8_t *bytes, uint64_t len, void *arg)
{
	struct bitop b = *(struct bitop *)arg;
	const struct source *first = b.sources;
	if (b.kind == OP_NOT) {
		memcpy(bytes, first->bytes, len);
		bits_invert(bytes, len);
		return;
	}
	if (b.kind >= OP_DIFF) {
		b.sources++;
		b.count--;
	}
	for (uint64_t at = 0; at < len; at += PIECE_BYTES) {
		size_t n = len - at < PIECE_BYTES ? (size_t)(len - at) : PIECE_BYTES;
		if (b.kind == OP_ONE)
			bitop_piece_once(&b, bytes + at, at, n);
		else
			bitop_piece(&b, bytes + at, at, n);
		if (b.kind >= OP_DIFF)
			bitop_join_first(b.kind, first, bytes + at, at, n);
	}
}

/* Finds all sources; false if one is no string. */
static bool bitop_sources(struct exec *x, struct bitop *b, uint64_t *ret_len)
{
	*ret_len = 0;
	for (uint32_t i = 0; i < b->count; i++) {
		struct source *s = &b->sources[i];
		struct key k;
		exec_key(x, i + 3, &k);
		struct entry *e = exec_lookup(x, &k);
		if (!exec_is_string(x, e))
			return false;
		if (e)
			s->bytes = entry_string(e, s->digits, &s->len);
		if (e && entry_is_compressed(e) && !kept_copy(x, &b->copies, &s->bytes, s->len))
			return false;
		if (s->len > *ret_len)
			*ret_len = s->len;
	}
	return true;
}

static void bitop_store(struct exec *x, struct bitop *b)
{
	struct key k;
	uint64_t len;
	if (!bitop_sources(x, b, &len) || (len > 0 && !exec_may_hold_string(x, len)))
		return;
	exec_key(x, 2, &k);
	struct entry *old = exec_lookup_write(x, &k);
	if (len > 0) {
		notify_overwritten(x->sh, x->db, &k, notify_type_of(old), TYPE_STRING);
		mut_string_fill(x->sh, x->db, &k, old, len, TTL_NONE, bitop_fill, b);
		exec_notify(x, &k, NOTIFY_STRING, "set");
	} else if (old) {
		mut_key_remove(x->sh, x->db, &k, old, REMOVE_DELETED);
	}
	resp_write_int(x->reply, (int64_t)len);
}

void run_bitop(struct exec *x)
{
	struct bitop b = { .count = x->argc - 3 };
	if (!bitop_parse(x, &b))
		return;
	b.sources = mem_calloc(b.count, sizeof(*b.sources));
	bitop_store(x, &b);
	mem_free(b.sources);
	kept_text_fini(&b.copies);
}
