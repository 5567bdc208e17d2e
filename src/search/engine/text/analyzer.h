/* Turns text into words, for documents and queries alike. An object serves one thread. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_ANALYZER_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_ANALYZER_H

#include "bulkhead/base/buf.h"
#include "bulkhead/search/schema/definition.h"

/* Returns false for ASCII's blanks, control characters and punctuation other than `_`. */
static inline bool text_is_word_byte(uint8_t c)
{
	return (uint8_t)((c | 0x20) - 'a') < 26 || (uint8_t)(c - '0') < 10 || c == '_' || c >= 0x80;
}

/* Consumes the next word of `text`, folds it into `scratch` and returns it. A backslash makes the
 * next character part of the word. The result is empty at the end of the text. */
struct arg text_next_word(struct arg *text, struct buf *scratch);

struct stop_words {
	const struct arg *sorted;
	uint32_t count;
	struct arg *owned;
};

/* Takes a copy of the schema's stop words. */
void stop_words_init(struct stop_words *list, const struct schema *schema);
void stop_words_fini(struct stop_words *list);
bool stop_words_contain(const struct stop_words *list, struct arg folded);

/* A shorter word of a document is indexed without its stem. */
enum { TEXT_STEMMED_BYTES_MIN = 4 };

/* It starts zeroed, and keeps Snowball's state for the last language. */
struct stemmer {
	const char *language;
	struct sb_stemmer *snowball;
};

/* Returns the stem of a folded word, which is valid until the next call, or the word itself. */
struct arg stemmer_stem(struct stemmer *s, const char *language, struct arg word);
void stemmer_fini(struct stemmer *s);

#endif
