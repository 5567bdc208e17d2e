/* A validating parser that copies only when it has to. Most input is canonical already, or differs
 * by white space, so the output is the input with some ranges replaced.
 *
 * Each parse_ function takes the position of its first byte and returns the one after its last, or
 * NULL after an error.
 *
 * Invariant: the canonical form of the input up to `at` is `out`, followed by [copied, at).
 */
#include "bulkhead/json/parse.h"

#include <math.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/json/number.h"
#include "scan.h"

#define HOT static inline __attribute__((always_inline))

struct parser {
	const char *end, *copied;
	struct buf *out; /* NULL: any replacement is an error */
	unsigned depth, deepest, depth_max;
	const char *error, *error_at;
};

static __attribute__((cold)) const char *fail(struct parser *p, const char *at, const char *error)
{
	if (p->error == NULL) {
		p->error = error;
		p->error_at = at;
	}
	return NULL;
}

/* Outputs the input before `from`, and drops it from there to `to`. */
HOT bool drop(struct parser *p, const char *from, const char *to)
{
	if (p->out == NULL)
		return fail(p, from, "not canonical") != NULL;
	buf_append(p->out, p->copied, (size_t)(from - p->copied));
	p->copied = to;
	return true;
}

static const char *replace(struct parser *p, const char *from, const char *to, struct json_value by)
{
	if (by.len == (size_t)(to - from) && memcmp(from, by.text, by.len) == 0)
		return to;
	if (!drop(p, from, to))
		return NULL;
	buf_append(p->out, by.text, by.len);
	return to;
}

HOT size_t output_offset(const struct parser *p, const char *at)
{
	return (p->out != NULL ? p->out->len : 0) + (size_t)(at - p->copied);
}

/* Returns the canonical form of the input from `from`, which had that output offset, to `to`. */
HOT struct json_value output_since(struct parser *p, const char *from, size_t offset,
				   const char *to)
{
	if (p->copied <= from || !drop(p, to, to))
		return json_text(from, (size_t)(to - from));
	return json_text(p->out->data + offset, p->out->len - offset);
}

static const char *drop_space(struct parser *p, const char *from)
{
	const char *at = from;
	while (at < p->end && is_space(*at))
		at++;
	if (at > from)
		(void)drop(p, from, at);
	return at;
}

/* Moves to the next token and returns its first byte, or 0 at the end. */
HOT char peek(struct parser *p, const char **at)
{
	if (__builtin_expect(*at < p->end && **at > ' ', 1))
		return **at;
	*at = drop_space(p, *at);
	return (char)(*at < p->end ? **at : 0);
}

/* ---- scalars ---- */

static const char *parse_special_character(struct parser *p, const char *at)
{
	char text[ESCAPE_BYTES_MAX];
	uint32_t code;
	if (at == p->end)
		return fail(p, at, "EOF while parsing a string");
	if ((uint8_t)*at < ' ')
		return fail(p, at,
			    "control character (\\u0000-\\u001F) found while parsing a string");
	if (*at != '\\')
		return json_skip_utf8(at, p->end) ?: fail(p, at, "invalid UTF-8");
	const char *next = json_read_escape(at, p->end, &code);
	if (next == NULL)
		return fail(p, at + 1, "invalid escape");
	return replace(p, at, next, json_text(text, json_write_character(text, code)));
}

HOT const char *parse_string(struct parser *p, const char *at)
{
	for (at++; at != NULL; at = parse_special_character(p, at)) {
		at = scan_string(at, p->end, true);
		if (__builtin_expect(at < p->end && *at == '"', 1))
			return at + 1;
	}
	return NULL;
}

HOT const char *parse_digits(struct parser *p, const char *from)
{
	const char *at = from;
	while (at < p->end && is_digit(*at))
		at++;
	if (at > from)
		return at;
	return fail(p, at, at == p->end ? "EOF while parsing a value" : "invalid number");
}

/* Reads the exponent at `at`, if there is one, and converts the whole number. */
static const char *convert_number(struct parser *p, const char *from, const char *at)
{
	char text[JSON_NUMBER_BYTES];
	if (at < p->end && (*at | 0x20) == 'e') {
		at++;
		at = parse_digits(p, at + (at < p->end && (*at == '+' || *at == '-')));
		if (at == NULL)
			return NULL;
	}
	const struct json_number n = json_number_read(json_text(from, (size_t)(at - from)));
	if (!isfinite(n.real))
		return fail(p, at - 1, "number out of range");
	if (p->out == NULL && at - from < JSON_NUMBER_BYTES)
		return at;
	return replace(p, from, at, json_number_write(text, n));
}

/* Up to 15 digits survive the conversion to a double, so most numbers need none. */
HOT const char *parse_number(struct parser *p, const char *from)
{
	enum { EXACT_BYTES_MAX = 16, TINY_BYTES = 7 };
	const char *first = from + (*from == '-'), *at = parse_digits(p, first);
	if (at == NULL)
		return NULL;
	if (*first == '0' && at - first > 1)
		return fail(p, first + 1, "invalid number");
	bool is_canonical = first == from || *first != '0';
	if (at < p->end && *at == '.') {
		at = parse_digits(p, at + 1);
		if (at == NULL)
			return NULL;
		is_canonical =
			(at[-1] != '0' || at[-2] == '.') &&
			(at - first < TINY_BYTES || memcmp(first, "0.00000", TINY_BYTES) != 0);
	}
	if (is_canonical && at - first <= EXACT_BYTES_MAX && (at == p->end || (*at | 0x20) != 'e'))
		return at;
	return convert_number(p, from, at);
}

HOT const char *parse_word(struct parser *p, const char *at, struct json_value word)
{
	if ((size_t)(p->end - at) >= word.len && memcmp(at, word.text, word.len) == 0)
		return at + word.len;
	for (size_t i = 0; i < word.len && at < p->end && *at == word.text[i]; i++)
		at++;
	return fail(p, at, at == p->end ? "EOF while parsing a value" : "expected ident");
}

/* ---- repeated names ---- */

enum { QUICK_NAMES_MAX = 128, FILTER_WORDS = 8 };

/* Proves cheaply that the names of a small object differ. */
struct names {
	uint64_t filter[FILTER_WORDS];
	uint32_t hashes[QUICK_NAMES_MAX];
	size_t count;
	bool may_repeat;
};

HOT uint32_t quick_hash(struct json_value name)
{
	uint64_t head = (uint8_t)name.text[1], tail = 0;
	if (name.len >= sizeof(uint64_t)) {
		memcpy(&head, name.text, sizeof(uint64_t));
		memcpy(&tail, name.text + name.len - sizeof(uint64_t), sizeof(uint64_t));
	} else if (name.len >= sizeof(uint32_t)) {
		uint32_t halves[2];
		memcpy(&halves[0], name.text, sizeof(uint32_t));
		memcpy(&halves[1], name.text + name.len - sizeof(uint32_t), sizeof(uint32_t));
		head = halves[0];
		tail = halves[1];
	}
	return (uint32_t)(((head + name.len) * 0x9e3779b97f4a7c15 + tail * 0xd6e8feb86659fd93) >>
			  32);
}

HOT void note_name(struct names *names, struct json_value name)
{
	const size_t count = names->count++;
	if (count >= QUICK_NAMES_MAX) {
		names->may_repeat = true;
		return;
	}
	const uint32_t hash = quick_hash(name);
	uint64_t *word = &names->filter[hash >> 29];
	const uint64_t bit = 1ull << (hash >> 23 & 63);
	if (*word & bit) {
		for (size_t i = 0; i < count; i++)
			names->may_repeat |= names->hashes[i] == hash;
	}
	*word |= bit;
	names->hashes[count] = hash;
}

/* Open addressing. A slot has the offset of the last member with its name, or 0. */
struct name_table {
	struct json_value object;
	uint32_t *slots;
	size_t size;
};
#define SLOT_WRITTEN (1u << 31)

static uint32_t *slot_of(const struct name_table *t, struct json_bytes name)
{
	for (size_t i = hash_bytes(name.ptr, name.len);; i++) {
		uint32_t *slot = &t->slots[i % t->size];
		const size_t offset = *slot & ~SLOT_WRITTEN;
		if (offset == 0 || (name.len <= t->object.len - offset &&
				    memcmp(t->object.text + offset, name.ptr, name.len) == 0))
			return slot;
	}
}

static void write_distinct(const struct name_table *t, struct buf *out)
{
	struct json_iterator it;
	for (json_iterate(&it, t->object, 0); json_next(&it);) {
		uint32_t *slot = slot_of(t, it.child.name);
		if (*slot & SLOT_WRITTEN)
			continue;
		const char *member = t->object.text + *slot;
		const char *end = json_skip(member + it.child.name.len + 1, it.end);
		buf_append(out, out->len == 0 ? "{" : ",", 1);
		buf_append(out, member, (size_t)(end - member));
		*slot |= SLOT_WRITTEN;
	}
	buf_append(out, "}", 1);
}

/* The object has just ended at `to`. */
static void drop_repeats(struct parser *p, struct json_value object, size_t count, const char *to)
{
	const struct name_table t = { object, mem_calloc(2 * count, sizeof(uint32_t)), 2 * count };
	struct buf distinct = { 0 };
	struct json_iterator it;
	bool has_repeats = false;
	for (json_iterate(&it, object, 0); json_next(&it);) {
		uint32_t *slot = slot_of(&t, it.child.name);
		has_repeats |= *slot != 0;
		*slot = (uint32_t)(it.child.name.ptr - object.text);
	}
	if (has_repeats)
		write_distinct(&t, &distinct);
	mem_free(t.slots);
	if (has_repeats && drop(p, to, to)) {
		p->out->len -= object.len;
		buf_append(p->out, distinct.data, distinct.len);
	}
	buf_free(&distinct);
}

/* ---- containers ---- */

static const char *parse_container(struct parser *p, const char *at);

HOT const char *parse_value(struct parser *p, const char *at)
{
	const char first = peek(p, &at);
	if (first == '"')
		return parse_string(p, at);
	if (is_digit(first) || first == '-')
		return parse_number(p, at);
	if (first == '{' || first == '[')
		return parse_container(p, at);
	if (first == 't')
		return parse_word(p, at, JSON_LITERAL("true"));
	if (first == 'f')
		return parse_word(p, at, JSON_LITERAL("false"));
	if (first == 'n')
		return parse_word(p, at, JSON_LITERAL("null"));
	return fail(p, at, at == p->end ? "EOF while parsing a value" : "expected value");
}

static const char *parse_array(struct parser *p, const char *at)
{
	at++;
	for (char next = peek(p, &at); next != ']';) {
		if (at == p->end)
			return fail(p, at, "EOF while parsing a list");
		at = parse_value(p, at);
		if (at == NULL)
			return NULL;
		next = peek(p, &at);
		if (next == ',') {
			at++;
			if (peek(p, &at) == ']')
				return fail(p, at, "trailing comma");
		} else if (next != ']' && at < p->end) {
			return fail(p, at, "expected `,` or `]`");
		}
	}
	return at + 1;
}

static const char *fail_in_object(struct parser *p, const char *at, const char *error)
{
	return fail(p, at, at == p->end ? "EOF while parsing an object" : error);
}

HOT const char *parse_member(struct parser *p, const char *from, struct names *names)
{
	const char first = peek(p, &from);
	if (first != '"')
		return fail_in_object(p, from,
				      first == '}' ? "trailing comma" : "key must be a string");
	const size_t offset = output_offset(p, from);
	const char *at = parse_string(p, from);
	if (at == NULL)
		return NULL;
	note_name(names, output_since(p, from, offset, at));
	if (peek(p, &at) != ':')
		return fail_in_object(p, at, "expected `:`");
	return parse_value(p, at + 1);
}

static const char *parse_object(struct parser *p, const char *from)
{
	const size_t offset = output_offset(p, from);
	const char *at = from + 1;
	struct names names; /* the hashes need no zeros */
	if (peek(p, &at) == '}')
		return at + 1;
	memset(names.filter, 0, sizeof(names.filter));
	names.count = 0;
	names.may_repeat = false;
	for (char next = ','; next == ','; at++) {
		at = parse_member(p, at, &names);
		if (at == NULL)
			return NULL;
		next = peek(p, &at);
		if (next != ',' && next != '}')
			return fail_in_object(p, at, "expected `,` or `}`");
	}
	if (names.may_repeat && p->error == NULL)
		drop_repeats(p, output_since(p, from, offset, at), names.count, at);
	return at;
}

static const char *parse_container(struct parser *p, const char *at)
{
	if (++p->depth > p->depth_max)
		return fail(p, at, "recursion limit exceeded");
	if (p->depth > p->deepest)
		p->deepest = p->depth;
	at = *at == '[' ? parse_array(p, at) : parse_object(p, at);
	p->depth--;
	return at;
}

/* ---- documents ---- */

static bool parse_document(struct parser *p)
{
	const char *at = parse_value(p, p->copied);
	if (at != NULL)
		at = drop_space(p, at);
	if (at != p->end)
		(void)fail(p, at, "trailing characters");
	return p->error == NULL;
}

bool json_parse(struct json_bytes input, struct buf *scratch, struct json_parsed *ret)
{
	const char *begin = input.len > 0 ? input.ptr : "";
	struct parser p = { begin + input.len, begin, scratch, .depth_max = JSON_DEPTH_MAX };
	buf_clear(scratch);
	if (input.len <= JSON_BYTES_MAX && parse_document(&p) &&
	    output_offset(&p, p.end) <= JSON_BYTES_MAX) {
		ret->value = output_since(&p, begin, 0, p.end);
		ret->depth = p.deepest;
		return true;
	}
	(void)fail(&p, begin, "document longer than 512 MiB");
	ret->error = p.error;
	ret->line = 1;
	ret->column = 0;
	for (const char *at = begin; at <= p.error_at && at < p.end; at++) {
		ret->line += *at == '\n';
		ret->column = *at == '\n' ? 0 : ret->column + 1;
	}
	return false;
}

bool json_is_canonical(struct json_value text, unsigned depth_max)
{
	if (text.len == 0 || text.len >= SLOT_WRITTEN)
		return false;
	struct parser p = { text.text + text.len, text.text, .depth_max = depth_max };
	return parse_document(&p);
}
