/* The string functions of expressions. As in Redis, they work on bytes. */
#include "expr-local.h"

#include <ctype.h>
#include <math.h>

#include "bulkhead/search/schema/arguments.h"

enum { TO_LOWER, TO_UPPER };
enum { SPLIT_SEPARATES = 1, SPLIT_IS_TRIMMED = 2 };

static bool run_change_case(struct expr_call *call)
{
	if (call->args[0].type != EXPR_STRING)
		return true;
	const struct arg text = expr_text(call->args);
	uint8_t *to = expr_call_take(call, text.len);
	if (to == NULL)
		return false;
	const bool is_upper = call->function->variant == TO_UPPER;
	for (uint32_t i = 0; i < text.len; i++)
		to[i] = (uint8_t)(is_upper ? toupper(text.ptr[i]) : tolower(text.ptr[i]));
	call->result = expr_string(to, text.len);
	return true;
}

/* Returns a position from 0 to `len`. A negative number counts from the end. */
static uint32_t position(double number, uint32_t len)
{
	number = trunc(number);
	return (uint32_t)fmin(fmax(number < 0 ? number + len : number, 0), len);
}

static bool run_substr(struct expr_call *call)
{
	const struct arg text = expr_text(call->args);
	const uint32_t from = position(call->args[1].number, text.len);
	call->result =
		expr_string(text.ptr + from, position(call->args[2].number, text.len - from));
	return true;
}

static struct arg to_text(const struct expr_value *v, char digits[EXPR_NUMBER_MAX])
{
	if (v->type != EXPR_NUMBER)
		return expr_text(v);
	expr_format_number(digits, v->number);
	return word_of(digits);
}

/* Sets the length of the result, and writes it unless `to` is NULL. */
static bool format_into(struct expr_call *call, uint8_t *to, size_t *len)
{
	const struct arg format = expr_text(call->args);
	char digits[EXPR_NUMBER_MAX];
	*len = 0;
	for (uint32_t i = 0, next = 1; i < format.len; i++) {
		struct arg piece = { format.ptr + i, 1 };
		if (*piece.ptr == '%' && ++i == format.len)
			return search_fail(call->error, "Bad format string!");
		if (*piece.ptr == '%' && format.ptr[i] != '%') {
			if (next == call->count)
				return search_fail(call->error, "Not enough arguments for format");
			if (format.ptr[i] != 's')
				return search_fail(call->error, "Unknown format specifier passed");
			const struct expr_value *v = &call->args[next++];
			piece = v->type == EXPR_NULL ? word_of("(null)") : to_text(v, digits);
		}
		if (to != NULL)
			memcpy(to + *len, piece.ptr, piece.len);
		*len += piece.len;
	}
	return true;
}

static bool run_format(struct expr_call *call)
{
	size_t len;
	uint8_t *to = format_into(call, NULL, &len) ? expr_call_take(call, len) : NULL;
	call->result = expr_string(to, len);
	return to != NULL && format_into(call, to, &len);
}

/* Counts the parts that are not empty, and stores them unless `to` is NULL. */
static uint32_t split_into(struct arg text, const uint8_t *classes, struct expr_value *to)
{
	uint32_t count = 0;
	for (size_t at = 0; at < text.len; at++) {
		size_t begin = at;
		while (at < text.len && !(classes[text.ptr[at]] & SPLIT_SEPARATES))
			at++;
		size_t end = at;
		while (begin < end && (classes[text.ptr[begin]] & SPLIT_IS_TRIMMED))
			begin++;
		while (begin < end && (classes[text.ptr[end - 1]] & SPLIT_IS_TRIMMED))
			end--;
		if (begin < end && to != NULL)
			to[count] = expr_string(text.ptr + begin, end - begin);
		count += begin < end;
	}
	return count;
}

static bool run_split(struct expr_call *call)
{
	const struct arg text = expr_text(call->args);
	const struct arg separators = call->count > 1 ? expr_text(&call->args[1]) : word_of(",");
	const struct arg trimmed = call->count > 2 ? expr_text(&call->args[2]) : word_of(" ");
	uint8_t classes[UINT8_MAX + 1] = { 0 };
	for (uint32_t i = 0; i < separators.len; i++)
		classes[separators.ptr[i]] |= SPLIT_SEPARATES;
	for (uint32_t i = 0; i < trimmed.len; i++)
		classes[trimmed.ptr[i]] |= SPLIT_IS_TRIMMED;
	const uint32_t count = split_into(text, classes, NULL);
	struct expr_value *parts = expr_call_take(call, count * sizeof(*parts));
	if (parts == NULL)
		return false;
	split_into(text, classes, parts);
	call->result = (struct expr_value){ .type = EXPR_ARRAY, .len = count, .items = parts };
	return true;
}

static bool run_to_number(struct expr_call *call)
{
	call->result = expr_number(0);
	return expr_to_number(call->args, &call->result.number) ||
	       search_fail(call->error, "to_number: cannot convert string '%.*s'",
			   WORD_PRINT(expr_text(call->args)));
}

static bool run_to_str(struct expr_call *call)
{
	char *digits = expr_call_take(call, EXPR_NUMBER_MAX);
	if (digits == NULL)
		return false;
	const struct arg text = to_text(call->args, digits);
	call->result = expr_string(text.ptr, text.len);
	return true;
}

static bool run_startswith(struct expr_call *call)
{
	const struct arg text = expr_text(&call->args[0]), prefix = expr_text(&call->args[1]);
	call->result = expr_number(word_starts_with(text, prefix));
	return true;
}

/* Returns the length of the pattern's prefix that ends at `c`, if `matched` ended before it. */
static uint32_t advance(struct arg pattern, const uint32_t *borders, uint32_t matched, uint8_t c)
{
	while (matched > 0 && (matched == pattern.len || pattern.ptr[matched] != c))
		matched = borders[matched - 1];
	return matched + (pattern.ptr[matched] == c);
}

/* Counts by Knuth, Morris and Pratt, because overlapping occurrences make memmem() quadratic. */
static bool run_contains(struct expr_call *call)
{
	const struct arg text = expr_text(&call->args[0]), pattern = expr_text(&call->args[1]);
	if (pattern.len == 0) {
		call->result = expr_number(text.len + 1.0);
		return true;
	}
	uint32_t *borders = expr_call_take(call, pattern.len * sizeof(*borders));
	if (borders == NULL)
		return false;
	borders[0] = 0;
	for (uint32_t i = 1; i < pattern.len; i++)
		borders[i] = advance(pattern, borders, borders[i - 1], pattern.ptr[i]);
	uint32_t count = 0;
	for (uint32_t i = 0, matched = 0; i < text.len; i++) {
		matched = advance(pattern, borders, matched, text.ptr[i]);
		count += matched == pattern.len;
	}
	call->result = expr_number(count);
	return true;
}

static bool run_strlen(struct expr_call *call)
{
	call->result = expr_number(call->args[0].len);
	return true;
}

const struct expr_function expr_string_functions[] = {
	{ "contains", 2, 2, "ss", .run = run_contains },
	{ "format", 1, EXPR_NODES_MAX, "s", .run = run_format },
	{ "lower", 1, 1, "", run_change_case, .variant = TO_LOWER },
	{ "split", 1, 3, "sss", .run = run_split },
	{ "startswith", 2, 2, "ss", .run = run_startswith },
	{ "strlen", 1, 1, "s", .run = run_strlen },
	{ "substr", 3, 3, "snn", .run = run_substr },
	{ "to_number", 1, 1, "", .run = run_to_number },
	{ "to_str", 1, 1, "", .run = run_to_str },
	{ "upper", 1, 1, "", run_change_case, .variant = TO_UPPER },
	{ 0 },
};
