/* INCREX: a counter with bounds and an expiry. What it stores is an increment, as INCRBY does, so
 * that the increments of several nodes add up. */
#include <float.h>
#include <math.h>

#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/string/command/string_options.h"

/* A long double holds every int64_t, and every sum of two. */
_Static_assert(LDBL_MANT_DIG >= 64, "integers are computed as long doubles");

struct increx {
	uint32_t step_arg, low_arg, high_arg, expiry_arg; /* 0: not given */
	bool is_float, saturates, keeps_ttl /* ENX */;
	enum expiry_option expiry;
	long double step, low, high;
	uint64_t expire_ms;
};

/* ---- arguments ---- */

static bool read_number(struct exec *x, const struct increx *o, uint32_t i, const char *name,
			long double *ret)
{
	const char *text = (const char *)x->argv[i].ptr;
	int64_t integer;
	if (o->is_float && num_parse_ld(text, x->argv[i].len, ret))
		return true;
	if (!o->is_float && num_parse_i64(text, x->argv[i].len, &integer)) {
		*ret = (long double)integer;
		return true;
	}
	exec_errorf(x, "ERR %s is not %s", name,
		    o->is_float ? "a valid float" : "an integer or out of range");
	return false;
}

static bool read_step(struct exec *x, struct increx *o, uint32_t i)
{
	o->is_float = exec_arg_is(&x->argv[i - 1], "byfloat");
	o->step_arg = i;
	if (!read_number(x, o, i, "Increment", &o->step))
		return false;
	if (isinf(o->step))
		exec_error(x, "ERR BYFLOAT increment cannot be Infinity");
	return !x->is_error;
}

static enum expiry_option time_option(const struct arg *a)
{
	static const char *const words[] = { "ex", "px", "exat", "pxat" };
	for (unsigned i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (exec_arg_is(a, words[i]))
			return EXPIRY_EX + i;
	}
	return EXPIRY_UNSET;
}

/* The option at argument *i, which moves to its last argument. None may be repeated. */
static bool read_option(struct exec *x, uint32_t *i, struct increx *o)
{
	const struct arg *a = &x->argv[*i];
	bool has_more = *i + 1 < x->argc;
	if (has_more && !o->step_arg && (exec_arg_is(a, "byint") || exec_arg_is(a, "byfloat")))
		return read_step(x, o, ++*i);
	if (has_more && !o->low_arg && exec_arg_is(a, "lbound")) {
		o->low_arg = ++*i;
	} else if (has_more && !o->high_arg && exec_arg_is(a, "ubound")) {
		o->high_arg = ++*i;
	} else if (has_more && o->expiry == EXPIRY_UNSET && time_option(a) != EXPIRY_UNSET) {
		o->expiry = time_option(a);
		o->expiry_arg = ++*i;
	} else if (o->expiry == EXPIRY_UNSET && !o->keeps_ttl && exec_arg_is(a, "persist")) {
		o->expiry = EXPIRY_PERSIST;
	} else if (o->expiry != EXPIRY_PERSIST && !o->keeps_ttl && exec_arg_is(a, "enx")) {
		o->keeps_ttl = true;
	} else if (!o->saturates && exec_arg_is(a, "saturate")) {
		o->saturates = true;
	} else {
		exec_error(x, ERR_SYNTAX);
	}
	return !x->is_error;
}

static bool read_options(struct exec *x, struct increx *o)
{
	for (uint32_t i = 2; i < x->argc; i++) {
		if (!read_option(x, &i, o))
			return false;
	}
	o->low = o->is_float ? -LDBL_MAX : (long double)INT64_MIN;
	o->high = o->is_float ? LDBL_MAX : (long double)INT64_MAX;
	if ((o->low_arg && !read_number(x, o, o->low_arg, "LBOUND", &o->low)) ||
	    (o->high_arg && !read_number(x, o, o->high_arg, "UBOUND", &o->high)))
		return false;
	if (o->low > o->high)
		exec_error(x, "ERR LBOUND can't be greater than UBOUND");
	else if (o->keeps_ttl && !o->expiry_arg)
		exec_error(x, "ERR ENX flag requires an expiration");
	else if (o->expiry_arg)
		(void)string_expiry(x, o->expiry, o->expiry_arg, &o->expire_ms);
	return !x->is_error;
}

/* ---- counting ---- */

static bool read_value(struct exec *x, const struct increx *o, const struct entry *e,
		       long double *ret)
{
	int64_t integer;
	if (!o->is_float && string_stored_i64(e, &integer))
		*ret = (long double)integer;
	else if (!o->is_float || !string_stored_ld(e, ret))
		exec_error(x, o->is_float ? ERR_NOT_FLOAT : ERR_NOT_INT);
	else if (isinf(*ret))
		exec_error(x, "ERR value cannot be Infinity");
	return !x->is_error;
}

static void reply(struct exec *x, const struct increx *o, long double value, long double applied)
{
	resp_write_array_head(x->reply, 2);
	if (o->is_float) {
		resp_write_long_double(x->reply, x->resp, value);
		resp_write_long_double(x->reply, x->resp, applied);
	} else {
		resp_write_int(x->reply, (int64_t)value);
		resp_write_int(x->reply, (int64_t)applied);
	}
}

static struct entry *add(struct exec *x, const struct increx *o, const struct key *k,
			 struct entry *e, long double result, long double applied)
{
	char step[NUM_LD_MAX], text[NUM_LD_MAX];
	if (!o->is_float)
		return mut_counter_add(x->sh, x->db, k, e, (int64_t)applied, (int64_t)result);
	size_t step_len = num_format_ld_human(step, applied);
	return mut_counter_add_float(x->sh, x->db, k, e, step, step_len, text,
				     num_format_ld_human(text, result));
}

static void store(struct exec *x, const struct increx *o, const struct key *k, struct entry *e,
		  long double result, long double applied)
{
	bool has_ttl = e && entry_expire(e) != 0;
	bool sets_ttl = o->expiry_arg && !(o->keeps_ttl && has_ttl);
	if (sets_ttl && o->expire_ms <= shard_expiry_ms(x->sh)) {
		if (e)
			mut_key_remove(x->sh, x->db, k, e, REMOVE_DELETED);
		return;
	}
	e = add(x, o, k, e, result, applied);
	exec_notify(x, k, NOTIFY_STRING, o->is_float ? "incrbyfloat" : "incrby");
	if (sets_ttl || (has_ttl && o->expiry == EXPIRY_PERSIST)) {
		(void)mut_ttl_set(x->sh, x->db, k, e, sets_ttl ? o->expire_ms : TTL_NONE);
		exec_notify(x, k, NOTIFY_GENERIC, sets_ttl ? "expire" : "persist");
	}
}

void run_increx(struct exec *x)
{
	struct increx o = { .step = 1 };
	struct key k;
	struct entry *e;
	long double value = 0;
	if (!read_options(x, &o))
		return;
	if (!lookup_write(x, 1, TYPE_STRING, &k, &e) || (e && !read_value(x, &o, e, &value)))
		return;
	long double sum = value + o.step;
	long double result = sum < o.low ? o.low : sum > o.high ? o.high : sum;
	long double applied = result - value;
	if (result != sum && !o.saturates) {
		reply(x, &o, value, 0);
	} else if (o.is_float && !isfinite(applied)) {
		exec_error(x, "ERR applied increment would be Infinity");
	} else if (!o.is_float && (applied < INT64_MIN || applied > INT64_MAX)) {
		exec_error(x, "ERR applied increment would overflow");
	} else {
		store(x, &o, &k, e, result, applied);
		reply(x, &o, result, applied);
	}
}
