#include "bulkhead/search/schema/arguments.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"

#define ABSENT "Bad arguments for %s: Expected an argument, but none provided"
#define MALFORMED "Bad arguments for %s: Could not convert argument to expected type"
#define OUT_OF_BOUNDS "Bad arguments for %s: Value is outside acceptable bounds"

bool search_fail(struct search_error *error, const char *format, ...)
{
	va_list values;
	va_start(values, format);
	vsnprintf(error->text, sizeof(error->text), format, values);
	va_end(values);
	return false;
}

bool word_is(struct arg word, const char *keyword)
{
	return word.len == strlen(keyword) &&
	       strncasecmp((const char *)word.ptr, keyword, word.len) == 0;
}

int word_find(const char *const *keywords, struct arg word)
{
	for (int i = 0; keywords[i]; i++)
		if (word_is(word, keywords[i]))
			return i;
	return -1;
}

int word_compare(struct arg a, struct arg b)
{
	uint32_t common = a.len < b.len ? a.len : b.len;
	int order = common ? memcmp(a.ptr, b.ptr, common) : 0;
	return order ? order : (a.len > b.len) - (a.len < b.len);
}

struct arg *words_copy(const struct arg *words, uint32_t count)
{
	size_t size = count * sizeof(*words);
	for (uint32_t i = 0; i < count; i++)
		size += (size_t)words[i].len + 1;
	struct arg *copy = mem_alloc(size);
	uint8_t *to = (uint8_t *)(copy + count);
	for (uint32_t i = 0; i < count; i++) {
		copy[i] = (struct arg){ to, words[i].len };
		if (words[i].len)
			to = mempcpy(to, words[i].ptr, words[i].len);
		*to++ = '\0';
	}
	return copy;
}

static const struct arg *consume(struct arguments *a, const char *option, uint32_t count)
{
	if (a->left < count) {
		search_fail(a->error, ABSENT, option);
		return NULL;
	}
	a->next += count;
	a->left -= count;
	return a->next - count;
}

bool arguments_accept(struct arguments *a, const char *keyword)
{
	return a->left > 0 && word_is(*a->next, keyword) && consume(a, keyword, 1);
}

bool arguments_word(struct arguments *a, const char *option, struct arg *ret)
{
	const struct arg *word = consume(a, option, 1);
	if (word)
		*ret = *word;
	return word != NULL;
}

bool arguments_i64(struct arguments *a, const char *option, int64_t min, int64_t max, int64_t *ret)
{
	const struct arg *word = consume(a, option, 1);
	int64_t value;
	if (!word)
		return false;
	if (!num_parse_i64((const char *)word->ptr, word->len, &value))
		return search_fail(a->error, MALFORMED, option);
	if (value < min || value > max)
		return search_fail(a->error, OUT_OF_BOUNDS " (%" PRId64 " to %" PRId64 ")", option,
				   min, max);
	*ret = value;
	return true;
}

bool arguments_u32(struct arguments *a, const char *option, uint32_t min, uint32_t max,
		   uint32_t *ret)
{
	int64_t value = 0;
	if (!arguments_i64(a, option, min, max, &value))
		return false;
	*ret = (uint32_t)value;
	return true;
}

bool arguments_double(struct arguments *a, const char *option, double min, double max, double *ret)
{
	const struct arg *word = consume(a, option, 1);
	double value;
	if (!word)
		return false;
	if (!num_parse_double((const char *)word->ptr, word->len, &value))
		return search_fail(a->error, MALFORMED, option);
	if (value < min || value > max)
		return search_fail(a->error, OUT_OF_BOUNDS " (%g to %g)", option, min, max);
	*ret = value;
	return true;
}

bool arguments_list(struct arguments *a, const char *option, struct arguments *ret)
{
	uint32_t count;
	if (!arguments_u32(a, option, 0, UINT32_MAX, &count))
		return false;
	const struct arg *first = consume(a, option, count);
	if (first)
		*ret = (struct arguments){ first, count, a->error };
	return first != NULL;
}
