/* PCRE2's automaton has two costs that are not linear. It starts again at each position, which a
 * leading `.*` avoids. And it counts the repetitions of `x+`, with a state for each count, which
 * it does not do for `(?:x)+`.
 *
 * Only the syntax of a regular language is translated: no lookaround, recursion, atomic group or
 * possessive repetition. The tests for it are textual, and may refuse too much. */
#include "one_pass.h"

#include <ctype.h>
#include <string.h>

struct translation {
	const char *text;
	size_t copied;
	struct buf *out;
};

static bool is_regular(const struct buf *text)
{
	const char *at = text->data;
	if (strlen(at) != text->len)
		return false;
	for (; *at != '\0'; at++) {
		if (at[0] == '\\') {
			if (strchr("cgEQ", *++at) != NULL) /* also finds the terminator */
				return false;
		} else if (at[0] == '(' && (at[1] == '?' || at[1] == '*')) {
			const char after_flags = at[2 + strspn(at + 2, "ims-")];
			if (at[1] == '*' || (after_flags != ':' && after_flags != ')'))
				return false;
		}
	}
	return true;
}

static bool ends_with_quantifier(const char *item, size_t len)
{
	const char last = item[len - 1];
	if (len < 2 || (len == 2 && item[0] == '\\'))
		return false;
	if (last == '}')
		return item[len - 2] == ',' || isdigit((uint8_t)item[len - 2]);
	return last == '*' || last == '+' || last == '?';
}

/* Returns 1 to refuse the pattern. The items of a repeated group can come several times. */
static int translate_item(pcre2_callout_enumerate_block *call, void *arg)
{
	struct translation *t = arg;
	const char *item = t->text + call->pattern_position;
	size_t len = call->next_item_length;
	if (call->pattern_position < t->copied || len < 2)
		return 0;
	len -= item[len - 1] == '?'; /* laziness does not change whether it matches */
	if (item[len - 1] != '+' || !ends_with_quantifier(item, len))
		return 0;
	if (ends_with_quantifier(item, --len))
		return 1;
	if (item[0] == ')')
		return 0;
	buf_append(t->out, t->text + t->copied, call->pattern_position - t->copied);
	buf_append_str(t->out, "(?:");
	buf_append(t->out, item, len);
	buf_append_str(t->out, ")");
	t->copied = call->pattern_position + len;
	return 0;
}

bool one_pass_translate(const pcre2_code *code, const struct buf *text, bool is_anchored,
			struct buf *out)
{
	struct translation t = { text->data, 0, out };
	buf_append_str(out, is_anchored ? "(?:" : "(?s).*(?-s:");
	if (!is_regular(text) || pcre2_callout_enumerate(code, translate_item, &t) != 0)
		return false;
	buf_append(out, t.text + t.copied, text->len - t.copied);
	buf_append_str(out, is_anchored ? ")\\z" : ")");
	return true;
}
