/* Replies are reduced to 64-bit digests, in which unordered elements are added up. Errors compare
 * by their code, because versions word them differently. */
#include "shadow/shadow-local.h"

#include <stdio.h>
#include <stdlib.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"

enum { FLOAT_TEXT_MAX = 64 };

struct cursor {
	const char *at, *end;
};

/* Reads one head, and a scalar's text. At the end of the input, the type is 0. */
static struct resp_head next(struct cursor *c, const char **ret_text)
{
	struct resp_head h;

	*ret_text = c->at;
	if (resp_read_head(c->at, (size_t)(c->end - c->at), &h) != RESP_READ_DONE)
		return (struct resp_head){ .is_nil = true };
	*ret_text = c->at + 1;
	c->at += h.bytes;
	if (!h.is_nil && strchr("$!=", h.type)) {
		*ret_text = c->at;
		c->at += h.value + 2;
	}
	return h;
}

static size_t code_len(const char *text, size_t len)
{
	const char *space = memchr(text, ' ', len);

	return space ? (size_t)(space - text) : len;
}

bool reply_has_code(const char *reply, size_t len, const char *code)
{
	const char *text;
	struct resp_head h = next(&(struct cursor){ reply, reply + len }, &text);

	return reply_is_error(reply) && code_len(text, (size_t)h.value) == strlen(code) &&
	       memcmp(text, code, strlen(code)) == 0;
}

static uint64_t combine(uint64_t a, uint64_t b)
{
	const uint64_t both[] = { a, b };

	return hash_bytes(both, sizeof(both));
}

/* Redis 7.0 prints 1.1 as 1.1000000000000001, and coordinates with 17 decimals. */
static uint64_t digest_text(const char *text, size_t len, bool may_be_float)
{
	char rounded[FLOAT_TEXT_MAX];
	double value;

	if (!may_be_float || len >= FLOAT_TEXT_MAX || !num_parse_double(text, len, &value))
		return hash_bytes(text, len);
	if (!memchr(text, '.', len) && !memchr(text, 'e', len) && len <= 17)
		return hash_bytes(text, len);
	snprintf(rounded, sizeof(rounded), value > -1 && value < 1 ? "%.13g" : "%.17g", value);
	return hash_bytes(rounded, strlen(rounded));
}

static uint64_t digest(struct cursor *c, unsigned traits)
{
	const char *text;
	struct resp_head h = next(c, &text);
	uint64_t sum = 0, count = (uint64_t)h.value;
	bool is_map = h.type == '%' || h.type == '|';
	bool is_paired = is_map || ((traits & CALL_PAIRS) && count % 2 == 0);
	bool is_unordered = is_paired || h.type == '~' || (traits & CALL_UNORDERED);

	if (h.is_nil)
		return 0;
	if (h.type == ':' || h.type == '#')
		return combine((uint64_t)h.type, count);
	if (h.type == '-' || h.type == '!')
		return combine('-', hash_bytes(text, code_len(text, count)));
	if (!strchr("*~>%|", h.type))
		return combine((uint64_t)h.type,
			       digest_text(text, count, h.type == ',' || (traits & CALL_FLOATS)));
	for (uint64_t i = 0; i < (is_paired && !is_map ? count / 2 : count); i++) {
		uint64_t element = digest(c, traits & CALL_FLOATS);

		if (is_paired)
			element = combine(element, digest(c, traits & CALL_FLOATS));
		sum = is_unordered ? sum + combine(element, 0) : combine(sum, element);
	}
	if (h.type == '|')
		return digest(c, traits); /* attributes are not part of the value */
	return combine(sum, (uint64_t)h.type << 32 | count);
}

/* An integer, or an array of them. Negative ones are status codes. */
static bool times_match(struct cursor *a, struct cursor *b, uint64_t slack)
{
	while (a->at < a->end) {
		const char *text;
		struct resp_head x = next(a, &text), y = next(b, &text);
		bool is_time = x.type == ':' && x.value >= 0 && y.value >= 0;

		if (x.type == 0 || x.type != y.type ||
		    (is_time ? (uint64_t)llabs(x.value - y.value) > slack : x.value != y.value))
			return false;
	}
	return true;
}

bool reply_matches(const struct call *c, const char *reply, size_t len, uint64_t slack_ms)
{
	struct cursor a = { c->expected.data, c->expected.data + c->expected.len };
	struct cursor b = { reply, reply + len };
	bool has_error = reply_is_error(a.at) || reply_is_error(b.at);

	if (len == c->expected.len && memcmp(a.at, b.at, len) == 0)
		return true;
	if (!has_error && (c->traits & CALL_ANY_REPLY))
		return true;
	if (!has_error && (c->traits & (CALL_SECONDS | CALL_MILLISECONDS)))
		return times_match(&a, &b,
				   c->traits & CALL_SECONDS ? slack_ms / 1000 + 1 : slack_ms);
	return digest(&a, c->traits) == digest(&b, c->traits);
}
