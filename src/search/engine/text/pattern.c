#include "text/pattern.h"

#include <sys/param.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/search/schema/arguments.h"

/* Consumes a UTF-8 character, and returns its bytes as a number. */
static uint32_t next_character(struct arg text, uint32_t *at)
{
	uint32_t c = text.ptr[(*at)++];
	int following = (c >= 0xc0) + (c >= 0xe0) + (c >= 0xf0);
	for (; following > 0 && *at < text.len; following--)
		c = c << 8 | text.ptr[(*at)++];
	return c;
}

static struct arg literal_at(struct arg pattern, uint32_t start)
{
	uint32_t end = start;
	while (end < pattern.len && pattern.ptr[end] != '*' && pattern.ptr[end] != '?' &&
	       pattern.ptr[end] != '\\')
		end++;
	return (struct arg){ pattern.ptr + start, end - start };
}

struct arg text_pattern_prefix(const struct text_pattern *pattern)
{
	if (pattern->kind == TEXT_EXACT || pattern->kind == TEXT_PREFIX)
		return pattern->text;
	return pattern->kind == TEXT_WILDCARD ? literal_at(pattern->text, 0) : word_of("");
}

struct arg text_pattern_infix(const struct text_pattern *pattern)
{
	struct arg longest = word_of("");
	if (pattern->kind != TEXT_WILDCARD)
		return pattern->kind == TEXT_FUZZY ? longest : pattern->text;
	for (uint32_t at = 0; at < pattern->text.len;) {
		struct arg literal = literal_at(pattern->text, at);
		if (literal.len > longest.len)
			longest = literal;
		at += literal.len + 1;
	}
	return longest;
}

/* After a mismatch, only the last star takes more text: an earlier one would gain nothing. */
static bool wildcard_matches(struct arg pattern, struct arg word)
{
	uint32_t p = 0, w = 0, after_star = 0, retry = 0;
	while (w < word.len) {
		int c = p < pattern.len ? pattern.ptr[p++] : -1;
		if (c == '*') {
			after_star = p;
			retry = w;
		} else if (c == '?') {
			next_character(word, &w);
		} else if ((c == '\\' && p < pattern.len ? pattern.ptr[p++] : c) == word.ptr[w]) {
			w++;
		} else if (after_star > 0) {
			next_character(word, &retry);
			p = after_star;
			w = retry;
		} else {
			return false;
		}
	}
	while (p < pattern.len && pattern.ptr[p] == '*')
		p++;
	return p == pattern.len;
}

/* Computes only the cells within `limit` of the diagonal (Ukkonen 1985). After i characters of the
 * word, row[j] is their distance from the pattern's first j, or anything above the limit. */
static struct text_verdict test_distance(struct arg pattern, uint32_t limit, struct arg word)
{
	uint32_t characters[TEXT_PATTERN_BYTES_MAX], row[TEXT_PATTERN_BYTES_MAX + 1];
	uint32_t count = 0, i = 0;
	BH_ASSERT(pattern.len <= TEXT_PATTERN_BYTES_MAX);
	row[0] = 0;
	for (uint32_t at = 0; at < pattern.len;) {
		characters[count++] = next_character(pattern, &at);
		row[count] = count;
	}
	for (uint32_t at = 0; at < word.len;) {
		uint32_t c = next_character(word, &at);
		uint32_t before_band = i > limit ? i - limit : 0;
		uint32_t diagonal = row[before_band], best = ++i;
		row[before_band] = i;
		for (uint32_t j = before_band + 1; j <= MIN(count, i + limit); j++) {
			uint32_t replaced = diagonal + (characters[j - 1] != c);
			diagonal = row[j];
			row[j] = MIN(replaced, MIN(diagonal, row[j - 1]) + 1);
			best = MIN(best, row[j]);
		}
		/* The last character may be truncated, and then rules out no other word. */
		if (best > limit)
			return (struct text_verdict){ .dead_bytes = at < word.len ? at : 0 };
	}
	return (struct text_verdict){ .is_match = row[count] <= limit };
}

static bool literal_matches(enum text_pattern_kind kind, struct arg text, struct arg word)
{
	if (word.len < text.len || (kind == TEXT_EXACT && word.len > text.len))
		return false;
	if (text.len == 0)
		return true;
	if (kind == TEXT_INFIX)
		return memmem(word.ptr, word.len, text.ptr, text.len) != NULL;
	return memcmp(word.ptr + (kind == TEXT_SUFFIX ? word.len - text.len : 0), text.ptr,
		      text.len) == 0;
}

struct text_verdict text_pattern_test(const struct text_pattern *pattern, struct arg word)
{
	if (pattern->kind == TEXT_FUZZY)
		return test_distance(pattern->text, pattern->distance, word);
	if (pattern->kind == TEXT_WILDCARD)
		return (struct text_verdict){ .is_match = wildcard_matches(pattern->text, word) };
	return (struct text_verdict){ .is_match =
					      literal_matches(pattern->kind, pattern->text, word) };
}
