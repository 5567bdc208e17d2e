/* BITFIELD and BITFIELD_RO: integers of 1 to 64 bits anywhere in a string, the most significant bit
 * first.
 *
 * All operations are read twice: first to find errors and how long the string has to be, then to
 * run them one after the other. Sums are made in 128 bits, where nothing overflows. */
#include <string.h>

#include "bulkhead/base/bits.h"
#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/unchanged.h"
#include "exec/exec-local.h"
#include "exec/exec.h"
#include "types/string/command/bitmap.h"

enum {
	BYTE_BITS = 8,
	FIELD_BYTES_MAX = 9,  /* that 64 bits can lie in */
	REPLY_BYTES_MAX = 24, /* of one operation */
};

enum overflow { OVERFLOW_WRAP, OVERFLOW_SAT, OVERFLOW_FAIL };

struct field_op {
	enum { FIELD_GET, FIELD_SET, FIELD_INCRBY } kind;
	enum overflow overflow;
	bool is_signed;
	unsigned width;
	uint64_t first; /* bit */
	int64_t value;  /* SET, INCRBY */
};

/* ---- reading operations ---- */

static bool read_type(struct exec *x, uint32_t i, struct field_op *op)
{
	const struct arg *a = &x->argv[i];
	int64_t width;
	bool is_signed = a->len > 0 && a->ptr[0] == 'i';
	if (a->len > 0 && (is_signed || a->ptr[0] == 'u') &&
	    num_parse_i64((const char *)a->ptr + 1, a->len - 1, &width) && width >= 1 &&
	    width <= (is_signed ? 64 : 63)) {
		op->is_signed = is_signed;
		op->width = (unsigned)width;
		return true;
	}
	return refuse(x,
		      "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not "
		      "supported but i64 is.");
}

static bool read_overflow(struct exec *x, uint32_t i, enum overflow *ret)
{
	const struct arg *a = &x->argv[i];
	if (exec_arg_is(a, "wrap"))
		*ret = OVERFLOW_WRAP;
	else if (exec_arg_is(a, "sat"))
		*ret = OVERFLOW_SAT;
	else if (exec_arg_is(a, "fail"))
		*ret = OVERFLOW_FAIL;
	else
		exec_error(x, "ERR Invalid OVERFLOW type specified");
	return !x->is_error;
}

/* The next operation at argument *i, which moves behind it; op->overflow stays from the one before.
 * False: no more, or an error was answered. */
static bool read_op(struct exec *x, uint32_t *i, struct field_op *op)
{
	while (*i < x->argc) {
		const struct arg *a = &x->argv[*i];
		uint32_t rest = x->argc - *i - 1;
		if (exec_arg_is(a, "overflow") && rest >= 1) {
			if (!read_overflow(x, *i + 1, &op->overflow))
				return false;
			*i += 2;
			continue;
		}
		if (exec_arg_is(a, "get") && rest >= 2) {
			op->kind = FIELD_GET;
		} else if (exec_arg_is(a, "set") && rest >= 3) {
			op->kind = FIELD_SET;
		} else if (exec_arg_is(a, "incrby") && rest >= 3) {
			op->kind = FIELD_INCRBY;
		} else {
			return refuse(x, ERR_SYNTAX);
		}
		if (!read_type(x, *i + 1, op) ||
		    !bitmap_offset(x, *i + 2, op->width, true, &op->first) ||
		    (op->kind != FIELD_GET && !exec_i64(x, *i + 3, NULL, &op->value)))
			return false;
		*i += op->kind == FIELD_GET ? 3 : 4;
		return true;
	}
	return false;
}

struct field_plan {
	uint32_t count;
	bool writes;
	uint64_t last_bit; /* of all that is written */
};

static bool read_all(struct exec *x, struct field_plan *ret)
{
	struct field_op op = { .overflow = OVERFLOW_WRAP };
	*ret = (struct field_plan){ .count = 0 };
	for (uint32_t i = 2; read_op(x, &i, &op); ret->count++) {
		uint64_t last = op.first + op.width - 1;
		if (op.kind == FIELD_GET)
			continue;
		ret->writes = true;
		if (last > ret->last_bit)
			ret->last_bit = last;
	}
	return !x->is_error;
}

/* ---- numbers ---- */

/* The field's bits as a number. */
static int64_t field_value(const struct field_op *op, uint64_t bits)
{
	if (op->is_signed && op->width < 64 && bits >> (op->width - 1) & 1)
		bits |= UINT64_MAX << op->width;
	return (int64_t)bits;
}

/* What the field shall hold. False: it does not fit and the operation fails. */
static bool new_value(const struct field_op *op, int64_t old, int64_t *ret)
{
	__int128 min = op->is_signed ? -((__int128)1 << (op->width - 1)) : 0;
	__int128 max = ((__int128)1 << (op->width - op->is_signed)) - 1;
	__int128 wanted = op->value;
	if (op->kind == FIELD_INCRBY)
		wanted += old;
	else if (!op->is_signed) /* a negative number is a large one */
		wanted = (uint64_t)op->value;
	bool fits = wanted >= min && wanted <= max;
	if (!fits && op->overflow == OVERFLOW_SAT)
		wanted = wanted < min ? min : max;
	uint64_t bits = (uint64_t)(unsigned __int128)wanted & UINT64_MAX >> (64 - op->width);
	*ret = field_value(op, bits);
	return fits || op->overflow != OVERFLOW_FAIL;
}

/* ---- running operations ---- */

/* The bytes that hold the field are read, changed and written back. */
static struct entry *write_field(struct exec *x, const struct key *k, struct entry *e,
				 const struct field_op *op, int64_t value)
{
	char digits[NUM_I64_MAX];
	uint8_t window[FIELD_BYTES_MAX] = { 0 }; /* as it is behind the string's end */
	uint64_t len = 0;
	uint64_t begin = op->first / BYTE_BITS, end = (op->first + op->width - 1) / BYTE_BITS + 1;
	const uint8_t *bytes = e ? entry_string(e, digits, &len) : NULL;
	if (begin < len)
		memcpy(window, bytes + begin, (end < len ? end : len) - begin);
	bits_store(window, op->first % BYTE_BITS, op->width, (uint64_t)value);
	replicated_intend_bits(x->sh, op->first, op->width);
	return mut_string_patch(x->sh, x->db, k, e, begin, window, end - begin);
}

/* Runs the operation on the key's string, `e` or NULL; returns where it is then. */
static struct entry *run_op(struct exec *x, const struct key *k, struct entry *e,
			    const struct field_op *op, bool *has_changed)
{
	char digits[NUM_I64_MAX];
	uint64_t len = 0;
	int64_t value;
	const uint8_t *bytes = e ? entry_string(e, digits, &len) : NULL;
	int64_t old = field_value(op, bits_load(bytes, len, op->first, op->width));
	if (op->kind == FIELD_GET) {
		resp_write_int(x->reply, old);
	} else if (!new_value(op, old, &value)) {
		resp_write_nil(x->reply, x->resp);
	} else {
		bool is_inside = op->first + op->width <= len * BYTE_BITS;
		if (value != old || (!is_inside && replicated_records_merges(x->sh)))
			e = write_field(x, k, e, op, value);
		else if (is_inside)
			e = mut_unchanged_bits(x->sh, x->db, k, e, op->first, op->width);
		*has_changed |= value != old;
		resp_write_int(x->reply, op->kind == FIELD_SET ? old : value);
	}
	return e;
}

static void bitfield(struct exec *x, bool may_write)
{
	struct field_plan plan;
	struct field_op op = { .overflow = OVERFLOW_WRAP };
	struct key k;
	if (!read_all(x, &plan))
		return;
	if (plan.writes && !may_write) {
		exec_error(x, "ERR BITFIELD_RO only supports the GET subcommand");
		return;
	}
	if (!exec_may_reply(x, (uint64_t)plan.count * REPLY_BYTES_MAX))
		return;
	exec_key(x, 1, &k);
	struct entry *e = plan.writes ? exec_lookup_write(x, &k) : exec_lookup(x, &k);
	bool has_changed = false;
	if (plan.writes ? !bitmap_may_write(x, e, plan.last_bit, &has_changed)
			: !exec_is_string(x, e))
		return;
	resp_write_array_head(x->reply, plan.count);
	for (uint32_t i = 2; read_op(x, &i, &op);)
		e = run_op(x, &k, e, &op, &has_changed);
	if (plan.writes)
		bitmap_end_write(x, &k, e, plan.last_bit);
	if (has_changed)
		exec_notify(x, &k, NOTIFY_STRING, "setbit");
}

void run_bitfield(struct exec *x)
{
	bitfield(x, true);
}

void run_bitfield_ro(struct exec *x)
{
	bitfield(x, false);
}
