/* Commands that change numbers, booleans and strings. */
#include <math.h>

#include "types/json/command/json-local.h"

/* ---- numbers ---- */

enum operation { ADD, MULTIPLY, RAISE };

struct arithmetic {
	struct edit edit;
	enum operation operation;
	struct json_value operand;
	/* A path can select a number twice. The second check then continues from the first. */
	const struct match *checked;
	struct json_number result;
};

static bool power_overflows(int64_t base, int64_t exponent, int64_t *ret)
{
	bool overflows = exponent < 0 || exponent > UINT32_MAX;
	for (*ret = 1; !overflows && exponent > 0; exponent /= 2)
		overflows = (exponent % 2 == 1 && __builtin_mul_overflow(*ret, base, ret)) ||
			    (exponent > 1 && __builtin_mul_overflow(base, base, &base));
	return overflows;
}

/* Sets a->result if an operand is above 2^63 - 1, and the result is an integer that JSON keeps. */
static bool compute_unsigned(struct arithmetic *a, struct json_number left,
			     struct json_number right)
{
	__int128 result = left.integer;
	if (!left.is_integer || !right.is_integer || (a->operation == RAISE && right.integer != 1))
		return false;
	if (a->operation == ADD)
		result += right.integer;
	else if (__builtin_mul_overflow(left.integer, right.integer, &result))
		return false;
	a->result = json_number_of_integer(result);
	return result >= INT64_MIN && result <= UINT64_MAX;
}

/* Sets a->result, or returns the error. */
static const char *compute(struct arithmetic *a, struct json_number left)
{
	const struct json_number right = json_number_read(a->operand);
	if (!json_number_is_i64(left) || !json_number_is_i64(right)) {
		if (compute_unsigned(a, left, right))
			return NULL;
		a->result = json_number_of_real(a->operation == ADD ? left.real + right.real
						: a->operation == MULTIPLY
							? left.real * right.real
							: pow(left.real, right.real));
		return isfinite(a->result.real) ? NULL : "ERR result is not a number";
	}
	const int64_t x = (int64_t)left.integer, y = (int64_t)right.integer;
	int64_t result;
	const bool overflows = a->operation == ADD        ? __builtin_add_overflow(x, y, &result)
			       : a->operation == MULTIPLY ? __builtin_mul_overflow(x, y, &result)
							  : power_overflows(x, y, &result);
	a->result = json_number_of_integer(result);
	return overflows ? "ERR numeric overflow" : NULL;
}

static const char *check_number(struct edit *e, struct request *r, const struct match *m)
{
	struct arithmetic *a = (void *)e;
	const bool is_repeated =
		a->checked != NULL && json_bytes_equal(a->checked->location, m->location);
	(void)r;
	a->checked = m;
	if (json_kind(a->operand) != JSON_KIND_NUMBER)
		return "bad input number";
	return compute(a, is_repeated ? a->result : json_number_read(m->value));
}

static void change_number(struct edit *e, struct request *r, const struct match *m,
			  struct json_value now, struct buf *reply)
{
	struct arithmetic *a = (void *)e;
	char digits[JSON_NUMBER_BYTES];
	(void)compute(a, json_number_read(now));
	const struct json_value text = json_number_write(digits, a->result);
	json_note_change(r, a->operation == ADD ? mut_json_increment(&r->doc, m->location, text)
						: mut_json_set(&r->doc, m->location, text));
	if (e->has_text_replies)
		json_print(reply, text);
	else
		json_write_reply(reply, r->x->resp, text,
				 &(struct reply_style){ .form = FORM_EXPAND });
}

static void run_arithmetic(struct exec *x, enum operation operation)
{
	struct arithmetic a = {
		.edit = { JSON_KIND_NUMBER, ERR_JSON_NO_PATH " or does not contains a number",
			  check_number, change_number, .has_text_replies = x->resp == 2 },
		.operation = operation,
	};
	struct json_parsed operand;
	struct request r;
	if (!json_begin(&r, x, 2) || !json_read_value(x, 3, &operand))
		return;
	a.operand = operand.value;
	r.path.is_legacy &= x->resp == 2; /* RESP3 always gets an array */
	json_edit(&r, &a.edit);
}

void run_json_numincrby(struct exec *x)
{
	run_arithmetic(x, ADD);
}

void run_json_nummultby(struct exec *x)
{
	run_arithmetic(x, MULTIPLY);
}

void run_json_numpowby(struct exec *x)
{
	run_arithmetic(x, RAISE);
}

/* ---- JSON.TOGGLE ---- */

static void toggle(struct edit *e, struct request *r, const struct match *m, struct json_value now,
		   struct buf *reply)
{
	const bool result = now.text[0] == 'f';
	const struct json_value text = result ? JSON_LITERAL("true") : JSON_LITERAL("false");
	(void)e;
	json_note_change(r, mut_json_set(&r->doc, m->location, text));
	if (r->path.is_legacy)
		resp_write_bulk(reply, text.text, text.len);
	else
		resp_write_int(reply, result);
}

void run_json_toggle(struct exec *x)
{
	struct request r;
	if (json_begin(&r, x, 2))
		json_edit(&r, &(struct edit){ JSON_KIND_BOOLEAN, ERR_JSON_NOT("a bool"),
					      .apply = toggle });
}

/* ---- JSON.STRAPPEND ---- */

struct append {
	struct edit edit;
	struct json_parsed suffix;
};

static const char *check_suffix(struct edit *e, struct request *r, const struct match *m)
{
	(void)r;
	(void)m;
	return json_kind(((struct append *)e)->suffix.value) == JSON_KIND_STRING
		       ? NULL
		       : ERR_JSON_EXPECTED("string");
}

static void append_suffix(struct edit *e, struct request *r, const struct match *m,
			  struct json_value now, struct buf *reply)
{
	const struct json_value suffix = ((struct append *)e)->suffix.value;
	const uint32_t len = json_count(now), added = json_count(suffix);
	json_note_change(r, added == 0 || mut_json_insert(&r->doc, m->location, len, suffix));
	resp_write_int(reply, len + added);
}

void run_json_strappend(struct exec *x)
{
	struct append a = { .edit = { JSON_KIND_STRING, ERR_JSON_NOT("a string"), check_suffix,
				      .apply = append_suffix } };
	const bool has_path = x->argc > 3;
	struct request r;
	if (!json_begin(&r, x, has_path ? 2 : x->argc) ||
	    !json_read_value(x, has_path ? 3 : 2, &a.suffix))
		return;
	a.edit.bytes = a.suffix.value.len;
	json_edit(&r, &a.edit);
}
