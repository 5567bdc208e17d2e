#include "text/text.h"

#include <errno.h>
#include <libstemmer.h>
#include <stdlib.h>
#include <utf8proc.h>

#include "bulkhead/base/panic.h"

/* Anything longer is not a word of a language, and some stemmers take quadratic time. */
enum { STEMMED_BYTES_MAX = 256 };

#define WORD(text) { (const uint8_t *)(text), sizeof(text) - 1 }

/* Redis' default, in the order of compare_words(). */
static const struct arg default_stop_words[] = {
	WORD("a"),     WORD("an"),    WORD("as"),    WORD("at"),   WORD("be"),   WORD("by"),
	WORD("if"),    WORD("in"),    WORD("is"),    WORD("it"),   WORD("no"),   WORD("of"),
	WORD("on"),    WORD("or"),    WORD("to"),    WORD("and"),  WORD("are"),  WORD("but"),
	WORD("for"),   WORD("not"),   WORD("the"),   WORD("was"),  WORD("into"), WORD("such"),
	WORD("that"),  WORD("then"),  WORD("they"),  WORD("this"), WORD("will"), WORD("with"),
	WORD("their"), WORD("there"), WORD("these"),
};

struct arg text_next_word(struct arg *text, struct buf *scratch)
{
	uint32_t at = 0;
	scratch->len = 0;
	while (at < text->len && !text_is_word_byte(text->ptr[at]) && text->ptr[at] != '\\')
		at++;
	while (at < text->len && (text_is_word_byte(text->ptr[at]) || text->ptr[at] == '\\')) {
		if (text->ptr[at] == '\\' && ++at == text->len)
			break;
		uint32_t start = at++;
		while (at < text->len && text_is_word_byte(text->ptr[at]))
			at++;
		text_fold((struct arg){ text->ptr + start, at - start }, scratch);
	}
	if (at > 0)
		*text = (struct arg){ text->ptr + at, text->len - at };
	return (struct arg){ (const uint8_t *)scratch->data, (uint32_t)scratch->len };
}

/* Orders by length first, which settles most comparisons. */
static int compare_words(const void *left, const void *right)
{
	const struct arg *a = left, *b = right;
	if (a->len != b->len)
		return a->len < b->len ? -1 : 1;
	return word_compare(*a, *b);
}

void stop_words_init(struct stop_words *list, const struct schema *schema)
{
	if (!schema->stopwords) {
		*list = (struct stop_words){ .sorted = default_stop_words,
					     .count = sizeof(default_stop_words) /
						      sizeof(*default_stop_words) };
		return;
	}
	uint32_t count = schema->stopword_count;
	struct arg *words = mem_calloc(count, sizeof(*words));
	struct buf folded = { 0 };
	for (uint32_t i = 0; i < count; i++) {
		size_t start = folded.len;
		text_fold(schema->stopwords[i], &folded);
		words[i].len = (uint32_t)(folded.len - start);
	}
	for (uint32_t i = 0, start = 0; i < count; start += words[i++].len)
		words[i].ptr = (const uint8_t *)folded.data + start;
	qsort(words, count, sizeof(*words), compare_words);
	list->sorted = list->owned = words_copy(words, count);
	list->count = count;
	buf_free(&folded);
	mem_free(words);
}

void stop_words_fini(struct stop_words *list)
{
	mem_free(list->owned);
}

bool stop_words_contain(const struct stop_words *list, struct arg folded)
{
	return bsearch(&folded, list->sorted, list->count, sizeof(folded), compare_words) != NULL;
}

static bool is_utf8(struct arg text)
{
	utf8proc_int32_t point;
	utf8proc_ssize_t len = 1;
	for (uint32_t i = 0; len > 0 && i < text.len; i += (uint32_t)len)
		len = text.ptr[i] < 0x80 ? 1 : utf8proc_iterate(text.ptr + i, text.len - i, &point);
	return len > 0;
}

struct arg stemmer_stem(struct stemmer *s, const char *language, struct arg word)
{
	/* Snowball assumes that its input is valid. */
	if (word.len == 0 || word.len > STEMMED_BYTES_MAX || !is_utf8(word))
		return word;
	if (s->language != language) {
		stemmer_fini(s);
		*s = (struct stemmer){ language, sb_stemmer_new(language, "UTF_8") };
	}
	if (!s->snowball)
		fatal(EX_OSERR, "cannot stem %s: out of memory, or libstemmer is older than 2.1",
		      language);
	errno = 0;
	const sb_symbol *stem = sb_stemmer_stem(s->snowball, word.ptr, (int)word.len);
	/* Any other failure repeats for this word, so its removal finds the same terms. */
	if (!stem && errno == ENOMEM)
		fatal(EX_OSERR, "cannot stem %s: out of memory", language);
	return stem ? (struct arg){ stem, (uint32_t)sb_stemmer_length(s->snowball) } : word;
}

void stemmer_fini(struct stemmer *s)
{
	sb_stemmer_delete(s->snowball);
}
