/* Compiles and matches the patterns of the placement rule.
 *
 * Colons divide a name into parts, and a pattern has at most one star in each. So the length of a
 * part fixes what its star matches, and matching never backtracks.
 */
#include "bulkhead/base/colocate.h"

#include <stdio.h>
#include <strings.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"

/* Besides the syntax, these are what a list, a comment or a glob in another syntax would have. */
#define RESERVED "*?{}=,;#\"'[]"
#define BLANKS " \t"

enum { SHOWN_BYTES = 64 }; /* of a malformed pattern */

/* Lower values are literal bytes. */
enum token {
	TOKEN_ANY = 256,
	TOKEN_OPEN,
	TOKEN_CLOSE,
	TOKEN_END,
	TOKEN_REST, /* a star that ends the pattern */
	TOKEN_STAR, /* + the bytes that follow it in its part */
};

/* Each pattern has a space before it. */
#define PATTERN(text) " " text
static const char default_patterns[] =
#define DEFAULT_PATTERNS
#include "bulkhead/base/colocate.def"
#undef DEFAULT_PATTERNS
	;
static const char library_patterns[] =
#include "bulkhead/base/colocate.def"
	;
#undef PATTERN

static const struct built_in {
	const char *word, *patterns;
} built_ins[] = { { COLOCATE_DEFAULT, &default_patterns[1] },
		  { COLOCATE_LIBRARIES, &library_patterns[1] } };
enum { BUILT_INS = sizeof(built_ins) / sizeof(*built_ins) };

struct colocate_rule colocate_current = { .value = COLOCATE_NONE };

/* ---- matching ---- */

/* Returns an empty tag if the name does not match. */
static struct colocate_tag match(const struct colocate_rule *rule, const struct colocate_pattern *p,
				 const uint8_t *at, const uint8_t *end)
{
	const struct colocate_tag none = { 0 };
	struct colocate_tag tag = { (const uint8_t *)rule->text + p->tag, p->tag_len };
	for (const uint16_t *t = &rule->token[p->token]; *t != TOKEN_END; t++) {
		if (*t <= TOKEN_ANY) {
			if (at == end || (*t == TOKEN_ANY ? *at == ':' : *at != *t))
				return none;
			at++;
		} else if (*t == TOKEN_OPEN) {
			tag.ptr = at;
		} else if (*t == TOKEN_CLOSE) {
			tag.len = (size_t)(at - tag.ptr);
		} else if (*t == TOKEN_REST) {
			at = end;
		} else {
			const uint8_t *colon = memchr(at, ':', (size_t)(end - at));
			const ptrdiff_t taken =
				(colon != NULL ? colon : end) - at - (*t - TOKEN_STAR);
			if (taken < 0)
				return none;
			at += taken;
		}
	}
	return at == end ? tag : none;
}

/* Inlined, it would make every caller save its registers. */
__attribute__((noinline)) struct colocate_tag colocate_match(const struct colocate_rule *rule,
							     uint64_t patterns, const uint8_t *name,
							     size_t len)
{
	for (; patterns != 0; patterns &= patterns - 1) {
		const struct colocate_tag tag =
			match(rule, &rule->pattern[__builtin_ctzll(patterns)], name, name + len);
		if (tag.len > 0)
			return tag;
	}
	return (struct colocate_tag){ name, len };
}

/* ---- compiling: functions that return a text return why a pattern is malformed, or NULL ---- */

static bool is_plain(uint8_t byte)
{
	return byte > ' ' && byte <= '~' && byte != '\\' && strchr(RESERVED, byte) == NULL;
}

/* Consumes one literal byte of a terminated text. */
static const char *read_literal(const char **at, uint16_t *ret)
{
	const char *p = *at;
	uint8_t byte;
	if (is_plain((uint8_t)*p)) {
		*ret = (uint8_t)*p;
		*at += 1;
		return NULL;
	}
	if (*p == '#' || *p == ';')
		return "put a comment on its own line, and separate patterns with spaces";
	if (*p == ',')
		return "separate patterns with spaces, and write a comma in a name as \\x2c";
	if (*p != '\\' || p[1] != 'x' || !num_parse_hex(p + 2, 1, &byte))
		return "write a byte as \\xHH if it is not printable ASCII, or is meant literally "
		       "and a backslash or one of " RESERVED;
	*ret = byte;
	*at += 4;
	return NULL;
}

static const char *add_tokens(struct colocate_rule *rule, const char *at, const char *end)
{
	uint16_t *star = NULL; /* of this part */
	while (at < end) {
		uint16_t *t = &rule->token[rule->tokens++];
		const char *why = NULL;
		if (*at == '*' && star != NULL)
			return "use at most one * between two colons";
		if (*at == '*') {
			star = t;
			*t = ++at == end ? TOKEN_REST : TOKEN_STAR;
		} else if (*at == '{' || *at == '}') {
			*t = *at++ == '{' ? TOKEN_OPEN : TOKEN_CLOSE;
		} else if (*at == '?') {
			*t = TOKEN_ANY;
			at++;
		} else if ((why = read_literal(&at, t)) != NULL) {
			return why;
		}
		if (*t == ':')
			star = NULL;
		else if (*t <= TOKEN_ANY && star != NULL)
			++*star;
	}
	rule->token[rule->tokens++] = TOKEN_END;
	return NULL;
}

static const char *check_braces(const uint16_t *t, bool has_fixed_tag)
{
	unsigned braces = 0;
	for (; *t != TOKEN_END; t++) {
		if (*t != TOKEN_OPEN && *t != TOKEN_CLOSE)
			continue;
		if (has_fixed_tag)
			return "use either braces or =TAG, not both";
		if (braces++ != (*t == TOKEN_CLOSE) || t[1] == TOKEN_CLOSE)
			return "use one pair of braces, with the tag between them";
	}
	if (braces == 1)
		return "close the brace";
	if (braces == 0 && !has_fixed_tag)
		return "put braces around the part that related keys share, as in cart:{*}:*, or "
		       "name a tag, as in jobs:*=jobs";
	return NULL;
}

static void allow(uint64_t table[256], uint16_t token, uint64_t bit)
{
	for (unsigned byte = 0; byte < 256; byte++)
		table[byte] |= token == byte || token >= TOKEN_ANY ? bit : 0;
}

static void add_to_filter(struct colocate_rule *rule, const uint16_t *t, uint64_t bit)
{
	uint16_t last[4] = { ':', ':', ':', ':' }; /* backwards */
	allow(rule->first, t[*t == TOKEN_OPEN], bit);
	for (; *t != ':' && *t != TOKEN_END; t++) {
		if (*t >= TOKEN_REST) {
			last[0] = last[1] = last[2] = last[3] = TOKEN_ANY;
		} else if (*t <= TOKEN_ANY) {
			memmove(last + 1, last, sizeof(last) - sizeof(*last));
			last[0] = *t;
		}
	}
	allow(rule->second_last, last[1], bit);
	allow(rule->fourth_last, last[3], bit);
}

/* `word` lies in rule->text. */
static const char *add_pattern(struct colocate_rule *rule, const char *word, size_t len)
{
	const char *end = word + len, *equals = memchr(word, '=', len);
	struct colocate_pattern p = { .token = (uint16_t)rule->tokens };
	if (rule->patterns == COLOCATE_PATTERNS_MAX)
		return "use at most 64 patterns, including those of default";
	if (equals == word || equals == end - 1)
		return "write PATTERN=TAG, without spaces";
	const char *why = add_tokens(rule, word, equals != NULL ? equals : end);
	if (why == NULL)
		why = check_braces(&rule->token[p.token], equals != NULL);
	if (equals != NULL) {
		uint16_t byte;
		p.tag = (uint16_t)(equals + 1 - rule->text);
		p.tag_len = (uint16_t)(end - equals - 1);
		for (const char *at = equals + 1; at < end && why == NULL;)
			why = read_literal(&at, &byte);
	}
	if (why != NULL)
		return why;
	add_to_filter(rule, &rule->token[p.token], 1ull << rule->patterns);
	rule->pattern[rule->patterns++] = p;
	return NULL;
}

/* ---- the list ---- */

static bool is_word(const char *word, size_t len, const char *wanted)
{
	return len == strlen(wanted) && strncasecmp(word, wanted, len) == 0;
}

/* Joins the words by single spaces, and expands the built-in ones. False: they do not fit. */
static bool set_text(struct colocate_rule *rule, const char *at)
{
	size_t used = 0;
	for (at += strspn(at, BLANKS); *at != '\0'; at += strspn(at, BLANKS)) {
		const size_t len = strcspn(at, BLANKS);
		const char *patterns = NULL;
		for (unsigned i = 0; i < BUILT_INS; i++)
			patterns = is_word(at, len, built_ins[i].word) ? built_ins[i].patterns
								       : patterns;
		used += (size_t)snprintf(rule->text + used, sizeof(rule->text) - used, "%s%.*s",
					 used > 0 ? " " : "",
					 (int)(patterns != NULL ? strlen(patterns) : len),
					 patterns != NULL ? patterns : at);
		if (used >= sizeof(rule->text))
			return false;
		at += len;
	}
	if (is_word(rule->text, used, COLOCATE_NONE))
		rule->text[0] = '\0';
	return true;
}

/* Replaces the first whole occurrence of the patterns by their word, which is shorter. */
static void abbreviate(char *text, const struct built_in *b)
{
	const size_t len = strlen(b->patterns), word_len = strlen(b->word);
	char *found = strstr(text, b->patterns);
	if (found == NULL || (found > text && found[-1] != ' ') ||
	    (found[len] != ' ' && found[len] != '\0'))
		return;
	memmove(mempcpy(found, b->word, word_len), found + len, strlen(found + len) + 1);
}

static void set_value(struct colocate_rule *rule)
{
	const char *whole = rule->text[0] != '\0' ? rule->text : COLOCATE_NONE;
	memcpy(rule->value, whole, strlen(whole) + 1);
	for (unsigned i = 0; i < BUILT_INS; i++)
		abbreviate(rule->value, &built_ins[i]);
}

bool colocate_parse(const char *text, size_t len, struct colocate_rule *ret, char *reason)
{
	char given[COLOCATE_TEXT_SIZE] = "", unused[COLOCATE_REASON_SIZE];
	if (reason == NULL)
		reason = unused;
	memset(ret, 0, sizeof(*ret));
	if (len > 0 && len < sizeof(given))
		memcpy(given, text, len);
	if (strlen(given) != len || !set_text(ret, given)) {
		snprintf(reason, COLOCATE_REASON_SIZE,
			 "use at most %d characters, of which default takes %zu and libraries %zu",
			 COLOCATE_TEXT_SIZE - 1, strlen(default_patterns + 1),
			 strlen(library_patterns + 1));
		return false;
	}
	for (const char *at = ret->text; *at != '\0'; at += *at == ' ') {
		const size_t n = strcspn(at, " ");
		const char *why = is_word(at, n, COLOCATE_NONE) || is_word(at, n, "auto")
					  ? "this word must stand alone; to add to the built-in "
					    "patterns, write default"
					  : add_pattern(ret, at, n);
		if (why != NULL) {
			const size_t line = strcspn(at, " \r\n");
			snprintf(reason, COLOCATE_REASON_SIZE, "pattern '%.*s': %s",
				 line < SHOWN_BYTES ? (int)line : SHOWN_BYTES, at, why);
			return false;
		}
		at += n;
	}
	set_value(ret);
	return true;
}

void colocate_use(const char *text)
{
	struct colocate_rule rule;
	char reason[COLOCATE_REASON_SIZE];
	if (!colocate_parse(text, strlen(text), &rule, reason))
		panic("colocate: %s", reason);
	colocate_use_parsed(&rule);
}

void colocate_use_parsed(const struct colocate_rule *rule)
{
	if (strcmp(rule->text, colocate_current.text) != 0)
		colocate_current = *rule;
}

void colocate_escape(struct buf *out, const void *bytes, size_t len)
{
	for (const uint8_t *at = bytes; len > 0; at++, len--) {
		if (is_plain(*at))
			buf_append(out, at, 1);
		else
			buf_printf(out, "\\x%02x", *at);
	}
}
