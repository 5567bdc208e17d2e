/*
 * Inline commands: words between blanks, for people with a terminal and for health checks.
 *
 * A word may contain a quoted part, which ends it. Inside double quotes \n \r \t \b \a and \xHH
 * stand for one byte and \c for any other c; inside single quotes only \' is special. These are the
 * rules of Redis, with one difference: a NUL is a byte like any other here, while Redis never finds
 * the end of a line that contains one.
 */
#include "bulkhead/base/inline.h"

#include <stdbool.h>

#include "bulkhead/base/num.h"

/* As isspace() in the C locale, whatever the locale. */
static bool is_blank(char c)
{
	return c == ' ' || (c >= '\t' && c <= '\r');
}

/* Vertical tab and form feed stand between words but do not end one: Redis' rule, kept. */
static bool ends_word(char c)
{
	return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

/* Decodes the escape whose backslash is s[0]; n >= 2 bytes are here. Returns its length. */
static size_t unescape(const char *s, size_t n, char *out)
{
	if (s[1] == 'x' && n >= 4 && num_parse_hex(s + 2, 1, (uint8_t *)out))
		return 4;
	switch (s[1]) {
	case 'n':
		*out = '\n';
		break;
	case 'r':
		*out = '\r';
		break;
	case 't':
		*out = '\t';
		break;
	case 'b':
		*out = '\b';
		break;
	case 'a':
		*out = '\a';
		break;
	default:
		*out = s[1];
		break;
	}
	return 2;
}

/*
 * Copies the quoted part whose opening quote is data[*from] down to data[*to]. Both end behind what
 * was read and written. False if the closing quote is missing or not the end of the word.
 */
static bool unquote(char *data, size_t end, size_t *from, size_t *to)
{
	size_t i = *from, w = *to;
	const char quote = data[i++];

	while (i < end && data[i] != quote) {
		if (data[i] != '\\' || i + 1 == end) {
			data[w++] = data[i++];
		} else if (quote == '"') {
			i += unescape(data + i, end - i, &data[w]);
			w++;
		} else if (data[i + 1] == '\'') {
			data[w++] = '\'';
			i += 2;
		} else {
			data[w++] = data[i++];
		}
	}
	if (i == end || (i + 1 < end && !is_blank(data[i + 1])))
		return false;
	*from = i + 1;
	*to = w;
	return true;
}

enum inline_word inline_next(char *data, size_t end, size_t *pos, struct inline_span *word)
{
	size_t i = *pos, w;

	while (i < end && is_blank(data[i]))
		i++;
	if (i == end)
		return INLINE_END;

	word->offset = w = i;
	while (i < end && !ends_word(data[i])) {
		if (data[i] == '"' || data[i] == '\'') {
			if (!unquote(data, end, &i, &w))
				return INLINE_UNBALANCED;
			break;
		}
		data[w++] = data[i++];
	}
	word->len = w - word->offset;
	*pos = i;
	return INLINE_WORD;
}
