/* Compiles a path by recursive descent. An error moves to the end of the input, so that every loop
 * ends, and callers need not check for it. */
#include <ctype.h>

#include "bulkhead/json/parse.h"
#include "path-local.h"
#include "scan.h"

enum { NESTING_MAX = 64 }; /* of filters, parentheses and functions */

struct compiler {
	struct json_path *path;
	const char *begin, *at, *end;
	unsigned nesting;
};

struct siblings {
	uint32_t first, last;
};

struct keyword {
	const char *text; /* NULL ends a table */
	enum path_kind kind;
};

static uint32_t add_node(struct compiler *c, struct path_node node)
{
	buf_append(c->path->nodes, &node, sizeof(node));
	return (uint32_t)(c->path->nodes->len / sizeof(node));
}

static uint32_t add_parent(struct compiler *c, enum path_kind kind, uint32_t child)
{
	return add_node(c, (struct path_node){ .kind = kind, .child = child });
}

/* Adds a node for the literal that was appended at `offset`. */
static uint32_t add_literal(struct compiler *c, enum path_kind kind, size_t offset)
{
	return add_node(c,
			(struct path_node){ .kind = kind,
					    .offset = (uint32_t)offset,
					    .len = (uint32_t)(c->path->literals->len - offset) });
}

static void add_sibling(struct compiler *c, struct siblings *list, uint32_t node)
{
	if (list->first == 0)
		list->first = node;
	else
		path_node(c->path, list->last)->next = node;
	list->last = node;
}

/* Returns a node that stands in for the missing one. */
static uint32_t fail(struct compiler *c, const char *error)
{
	if (c->path->error == NULL) {
		c->path->error = error;
		c->path->error_offset = (size_t)(c->at - c->begin);
	}
	c->at = c->end;
	return add_parent(c, PATH_WILDCARD, 0);
}

/* ---- tokens ---- */

static char peek(struct compiler *c)
{
	while (c->at < c->end && is_space(*c->at))
		c->at++;
	return (char)(c->at < c->end ? *c->at : 0);
}

static inline bool take(struct compiler *c, const char *token)
{
	const size_t len = strlen(token);
	if (peek(c) != token[0] || (size_t)(c->end - c->at) < len || memcmp(c->at, token, len) != 0)
		return false;
	c->at += len;
	return true;
}

#define EXPECT(c, token) ((void)(take(c, token) || fail(c, "expected '" token "'")))

static const struct keyword *take_keyword(struct compiler *c, const struct keyword *table)
{
	while (table->text != NULL && !take(c, table->text))
		table++;
	return table->text != NULL ? table : NULL;
}

static bool is_name_character(char c)
{
	return (c & 0x80) || isalnum((uint8_t)c) || (c != '\0' && strchr("-_`~+#%$^/:", c) != NULL);
}

/* Appends the next character of a name or string in its canonical form. */
static void copy_character(struct compiler *c)
{
	char text[ESCAPE_BYTES_MAX];
	uint32_t code = (uint8_t)*c->at;
	const char *next = c->at + 1;
	if (code >= 0x80)
		next = json_skip_utf8(c->at, c->end);
	else if (code == '\\' && next < c->end && *next == '\'')
		code = (uint8_t)*next++;
	else if (code == '\\')
		next = json_read_escape(c->at, c->end, &code);
	if (next == NULL) {
		(void)fail(c, code == '\\' ? "invalid escape" : "invalid UTF-8");
		return;
	}
	if (*c->at & 0x80)
		buf_append(c->path->literals, c->at, (size_t)(next - c->at));
	else
		buf_append(c->path->literals, text, json_write_character(text, code));
	c->at = next;
}

/* Reads a quoted string or a bare name. */
static uint32_t read_string(struct compiler *c, enum path_kind kind)
{
	const size_t offset = c->path->literals->len;
	const char quote = *c->at;
	const bool is_quoted = !is_name_character(quote);
	c->at += is_quoted;
	buf_append(c->path->literals, "\"", 1);
	while (c->at < c->end && (is_quoted ? *c->at != quote : is_name_character(*c->at)))
		copy_character(c);
	buf_append(c->path->literals, "\"", 1);
	if (is_quoted && c->at == c->end)
		return fail(c, "expected a closing quote");
	c->at += is_quoted;
	return add_literal(c, kind, offset);
}

static bool take_index(struct compiler *c, int32_t *ret)
{
	const bool is_negative = peek(c) == '-';
	const char *at = c->at + is_negative;
	int64_t n = 0;
	if (at == c->end || !is_digit(*at))
		return false;
	do {
		n = n * 10 + (*at++ - '0');
		n = n < PATH_INDEX_MAX ? n : PATH_INDEX_MAX;
	} while (n > 0 && at < c->end && is_digit(*at));
	c->at = at;
	*ret = (int32_t)(is_negative ? -n : n);
	return true;
}

/* Reads a number, true, false or null. */
static uint32_t read_scalar(struct compiler *c)
{
	const size_t offset = c->path->literals->len;
	const char *at = c->at;
	struct buf scratch = { 0 };
	struct json_parsed parsed;
	while (at < c->end && (isalnum((uint8_t)*at) || *at == '-' || *at == '+' || *at == '.'))
		at++;
	const bool is_valid =
		json_parse((struct json_bytes){ c->at, (size_t)(at - c->at) }, &scratch, &parsed);
	if (is_valid) {
		buf_append(c->path->literals, parsed.value.text, parsed.value.len);
		c->at = at;
	}
	buf_free(&scratch);
	return is_valid ? add_literal(c, PATH_LITERAL, offset)
			: fail(c, "expected a value or a path");
}

/* ---- filters ---- */

static uint32_t read_segments(struct compiler *c);
static uint32_t read_disjunction(struct compiler *c);

static uint32_t read_nested(struct compiler *c, uint32_t (*read)(struct compiler *c))
{
	const uint32_t node = ++c->nesting <= NESTING_MAX ? read(c) : fail(c, "nested too deeply");
	c->nesting--;
	return node;
}

static uint32_t read_term(struct compiler *c)
{
	static const struct keyword functions[] = { { "length(", PATH_LENGTH },
						    { "count(", PATH_COUNT },
						    { "value(", PATH_VALUE },
						    { 0 } };
	if (take(c, "@"))
		return add_parent(c, PATH_FROM_CURRENT, read_segments(c));
	if (take(c, "$"))
		return add_parent(c, PATH_FROM_ROOT, read_segments(c));
	if (peek(c) == '"' || peek(c) == '\'')
		return read_string(c, PATH_LITERAL);
	const struct keyword *function = take_keyword(c, functions);
	if (function == NULL)
		return read_scalar(c);
	const uint32_t argument = read_nested(c, read_term);
	EXPECT(c, ")");
	return add_parent(c, function->kind, argument);
}

static uint32_t read_comparison(struct compiler *c)
{
	static const struct keyword functions[] = { { "match(", PATH_MATCH },
						    { "search(", PATH_SEARCH },
						    { 0 } };
	static const struct keyword operators[] = {
		{ "==", PATH_EQUAL },
		{ "!=", PATH_UNEQUAL },
		{ "<=", PATH_LESS_OR_EQUAL },
		{ "<", PATH_LESS },
		{ ">=", PATH_GREATER_OR_EQUAL },
		{ ">", PATH_GREATER },
		{ "=~", PATH_SEARCH },
		{ 0 },
	};
	struct siblings terms = { 0 };
	const struct keyword *function = take_keyword(c, functions);
	add_sibling(c, &terms, read_term(c));
	const struct keyword *relation = function ?: take_keyword(c, operators);
	if (relation == NULL)
		return terms.first;
	if (function != NULL)
		EXPECT(c, ",");
	add_sibling(c, &terms, read_term(c));
	if (function != NULL)
		EXPECT(c, ")");
	return add_parent(c, relation->kind, terms.first);
}

static uint32_t read_test(struct compiler *c)
{
	if (take(c, "!"))
		return add_parent(c, PATH_NOT, read_nested(c, read_test));
	if (!take(c, "("))
		return read_comparison(c);
	const uint32_t test = read_nested(c, read_disjunction);
	EXPECT(c, ")");
	return test;
}

static struct siblings read_list(struct compiler *c, const char *separator,
				 uint32_t (*read)(struct compiler *c))
{
	struct siblings list = { 0 };
	do
		add_sibling(c, &list, read(c));
	while (take(c, separator));
	return list;
}

static uint32_t read_conjunction(struct compiler *c)
{
	const struct siblings tests = read_list(c, "&&", read_test);
	return tests.first == tests.last ? tests.first : add_parent(c, PATH_AND, tests.first);
}

static uint32_t read_disjunction(struct compiler *c)
{
	const struct siblings tests = read_list(c, "||", read_conjunction);
	return tests.first == tests.last ? tests.first : add_parent(c, PATH_OR, tests.first);
}

/* ---- segments ---- */

static uint32_t read_index_or_slice(struct compiler *c)
{
	struct path_node n = { .kind = PATH_INDEX, .step = 1 };
	const bool has_start = take_index(c, &n.start);
	if (!take(c, ":"))
		return has_start ? add_node(c, n) : fail(c, "expected a selector");
	n.kind = PATH_SLICE;
	const bool has_stop = take_index(c, &n.stop);
	if (take(c, ":"))
		(void)take_index(c, &n.step);
	const int32_t far_end = n.step < 0 ? -PATH_INDEX_MAX : PATH_INDEX_MAX;
	n.start = has_start ? n.start : -far_end;
	n.stop = has_stop ? n.stop : far_end;
	return add_node(c, n);
}

static uint32_t read_selector(struct compiler *c)
{
	if (take(c, "*"))
		return add_parent(c, PATH_WILDCARD, 0);
	if (take(c, "?"))
		return add_parent(c, PATH_FILTER, read_nested(c, read_disjunction));
	if (peek(c) == '"' || peek(c) == '\'')
		return read_string(c, PATH_NAME);
	return read_index_or_slice(c);
}

static uint32_t read_selectors(struct compiler *c)
{
	if (is_name_character(peek(c)))
		return read_string(c, PATH_NAME);
	if (take(c, "*"))
		return add_parent(c, PATH_WILDCARD, 0);
	if (!take(c, "["))
		return fail(c, "expected a name, '*' or '['");
	const uint32_t first = read_list(c, ",", read_selector).first;
	EXPECT(c, "]");
	return first;
}

/* The first segment needs no dot. */
static uint32_t read_segments(struct compiler *c)
{
	struct siblings segments = { 0 };
	for (bool is_bare = is_name_character(peek(c)) || peek(c) == '*';; is_bare = false) {
		const enum path_kind kind = take(c, "..") ? PATH_DESCENDANTS : PATH_CHILDREN;
		if (kind == PATH_CHILDREN && !is_bare && !take(c, ".") && peek(c) != '[')
			return segments.first;
		add_sibling(c, &segments, add_parent(c, kind, read_selectors(c)));
	}
}

/* ---- paths ---- */

bool json_path_is_legacy(struct json_bytes text)
{
	return text.len == 0 || text.ptr[0] != '$' ||
	       (text.len > 1 && text.ptr[1] != '.' && text.ptr[1] != '[');
}

static bool compile(struct json_path *path, struct json_bytes text, bool is_legacy)
{
	*path = (struct json_path){ path->nodes, path->literals, .is_legacy = is_legacy };
	if (text.len == 1 && (text.ptr[0] == '$' || text.ptr[0] == '.'))
		return true;
	const char *begin = text.len > 0 ? text.ptr : "";
	struct compiler c = { path, begin, begin + !path->is_legacy, begin + text.len, 0 };
	buf_clear(path->nodes);
	buf_clear(path->literals);
	if (text.len > JSON_PATH_BYTES_MAX)
		(void)fail(&c, "the path is longer than 256 KiB");
	path->first = read_segments(&c);
	if (path->first == 0 || c.at != c.end)
		path->first = fail(&c, "expected '.', '..' or '['");
	return path->error == NULL;
}

bool json_path_compile(struct json_path *path, struct json_bytes text)
{
	return compile(path, text, json_path_is_legacy(text));
}

bool json_path_compile_for_search(struct json_path *path, struct json_bytes text)
{
	const bool lacks_dot = text.len > 1 && text.ptr[0] == '$' && is_name_character(text.ptr[1]);
	return compile(path, text, !lacks_dot && json_path_is_legacy(text));
}

bool json_path_is_singular(const struct json_path *path)
{
	for (uint32_t i = path->first; i != 0; i = path_node(path, i)->next) {
		const struct path_node *selector = path_node(path, path_node(path, i)->child);
		if (path_node(path, i)->kind != PATH_CHILDREN || selector->next != 0 ||
		    (selector->kind != PATH_NAME && selector->kind != PATH_INDEX))
			return false;
	}
	return true;
}

struct json_bytes json_path_pop(struct json_path *path)
{
	uint32_t *last = &path->first;
	while (path_node(path, *last)->next != 0)
		last = &path_node(path, *last)->next;
	const struct path_node *selector = path_node(path, path_node(path, *last)->child);
	*last = 0;
	return selector->kind == PATH_NAME ? path_literal(path, selector)
					   : (struct json_bytes){ 0 };
}
