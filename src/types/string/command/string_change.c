/* Commands that change a string in place: counters, APPEND, SETRANGE. */
#include <math.h>
#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/string/command/string_options.h"
#include "types/string/store/string_room.h"

/* ---- integers ---- */

bool string_stored_i64(const struct entry *e, int64_t *ret)
{
	char digits[NUM_I64_MAX];
	uint64_t len;
	if (entry_int(e, ret))
		return true;
	const uint8_t *bytes = entry_string(e, digits, &len);
	return num_parse_i64((const char *)bytes, len, ret);
}

static void add(struct exec *x, int64_t delta)
{
	struct key k;
	struct entry *e;
	int64_t value = 0, result;
	if (!lookup_write(x, 1, TYPE_STRING, &k, &e))
		return;
	if (e && !string_stored_i64(e, &value)) {
		exec_error(x, ERR_NOT_INT);
		return;
	}
	if (__builtin_add_overflow(value, delta, &result)) {
		exec_error(x, "ERR increment or decrement would overflow");
		return;
	}
	mut_counter_add(x->sh, x->db, &k, e, delta, result);
	exec_notify(x, &k, NOTIFY_STRING, "incrby");
	resp_write_int(x->reply, result);
}

void run_incr(struct exec *x)
{
	add(x, 1);
}

void run_decr(struct exec *x)
{
	add(x, -1);
}

void run_incrby(struct exec *x)
{
	int64_t delta;
	if (exec_i64(x, 2, NULL, &delta))
		add(x, delta);
}

void run_decrby(struct exec *x)
{
	int64_t delta;
	if (read_at_least(x, 2, -INT64_MAX, "ERR decrement would overflow", &delta))
		add(x, -delta);
}

/* ---- decimals ---- */

bool string_stored_ld(const struct entry *e, long double *ret)
{
	char digits[NUM_I64_MAX];
	uint64_t len;
	const uint8_t *bytes = entry_string(e, digits, &len);
	return num_parse_ld((const char *)bytes, len, ret);
}

void run_incrbyfloat(struct exec *x)
{
	struct key k;
	struct entry *e;
	long double value = 0, delta;
	char given[NUM_LD_MAX], result[NUM_LD_MAX];
	if (!lookup_write(x, 1, TYPE_STRING, &k, &e))
		return;
	const struct arg *a = &x->argv[2];
	size_t given_len = a->len < sizeof(given) ? a->len : 0;
	memcpy(given, a->ptr, given_len);
	if ((e && !string_stored_ld(e, &value)) || !num_parse_ld(given, given_len, &delta)) {
		exec_error(x, ERR_NOT_FLOAT);
		return;
	}
	value += delta;
	if (!isfinite(value)) {
		exec_error(x, "ERR increment would produce NaN or Infinity");
		return;
	}
	size_t len = num_format_ld_human(result, value);
	mut_counter_add_float(x->sh, x->db, &k, e, given, given_len, result, len);
	exec_notify(x, &k, NOTIFY_STRING, "incrbyfloat");
	resp_write_bulk(x->reply, result, len);
}

/* ---- bytes ---- */

static bool length_is_allowed(struct exec *x, const struct entry *e, uint64_t before, uint64_t more)
{
	uint64_t max = exec_string_max(x);
	if (before > max || more > max - before)
		return refuse(x, "ERR string exceeds maximum allowed size (proto-max-bulk-len)");
	return mut_string_extend_block(x->sh, e, before + more) ||
	       exec_may_hold_string(x, before + more);
}

void run_append(struct exec *x)
{
	struct key k;
	struct entry *e;
	const struct arg *a = &x->argv[2];
	if (!lookup_write(x, 1, TYPE_STRING, &k, &e))
		return;
	uint64_t len = string_length(e);
	if (e && !length_is_allowed(x, e, len, a->len))
		return;
	if (!e)
		mut_string_set(x->sh, x->db, &k, NULL, a->ptr, a->len, TTL_NONE);
	else /* also nothing: it makes the value "raw", as in Redis */
		mut_string_patch(x->sh, x->db, &k, e, len, a->ptr, a->len);
	exec_notify(x, &k, NOTIFY_STRING, "append");
	resp_write_int(x->reply, (int64_t)(len + a->len));
}

void run_setrange(struct exec *x)
{
	struct key k;
	struct entry *e;
	int64_t offset;
	const struct arg *a = &x->argv[3];
	if (!read_at_least(x, 2, 0, "ERR offset is out of range", &offset))
		return;
	if (!lookup_write(x, 1, TYPE_STRING, &k, &e))
		return;
	uint64_t len = string_length(e), end = (uint64_t)offset + a->len;
	if (a->len == 0) {
		resp_write_int(x->reply, (int64_t)len);
		return;
	}
	if (!length_is_allowed(x, e, (uint64_t)offset, a->len))
		return;
	mut_string_patch(x->sh, x->db, &k, e, (uint64_t)offset, a->ptr, a->len);
	exec_notify(x, &k, NOTIFY_STRING, "setrange");
	resp_write_int(x->reply, (int64_t)(end > len ? end : len));
}
