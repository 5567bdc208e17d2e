/* Reads the options of the FT commands. Any process and thread; nothing here blocks. */
#ifndef BULKHEAD_SEARCH_SCHEMA_ARGUMENTS_H
#define BULKHEAD_SEARCH_SCHEMA_ARGUMENTS_H

#include <stdbool.h>
#include <string.h>

#include "bulkhead/base/arg.h"
#include "bulkhead/base/buf.h"

/* The text of an error reply. As in Redis, it does not begin with a code. */
struct search_error {
	char text[256];
};

/* Sets the text, and returns false. */
bool search_fail(struct search_error *error, const char *format, ...)
	__attribute__((format(printf, 2, 3)));

/* The two arguments of "%.*s" for the beginning of a word. */
#define WORD_PRINT(word) (int)((word).len < 100 ? (word).len : 100), (const char *)(word).ptr

static inline struct arg word_of(const char *text)
{
	return (struct arg){ (const uint8_t *)text, (uint32_t)strlen(text) };
}

static inline struct arg word_of_buf(const struct buf *b)
{
	return (struct arg){ (const uint8_t *)(b->data ? b->data : ""), (uint32_t)b->len };
}

static inline bool word_equals(struct arg a, struct arg b)
{
	return a.len == b.len && (a.len == 0 || memcmp(a.ptr, b.ptr, a.len) == 0);
}

static inline bool word_starts_with(struct arg word, struct arg prefix)
{
	return word.len >= prefix.len && word_equals((struct arg){ word.ptr, prefix.len }, prefix);
}

/* Compares without regard to case. */
bool word_is(struct arg word, const char *keyword);
/* Likewise returns its position in a list that ends with NULL, or -1. */
int word_find(const char *const *keywords, struct arg word);
/* Compares like memcmp(); a prefix comes first. */
int word_compare(struct arg a, struct arg b);
/* Copies the array and its bytes into one block for mem_free(). Each word gets a terminator. */
struct arg *words_copy(const struct arg *words, uint32_t count);

/* The arguments that have not been read yet. */
struct arguments {
	const struct arg *next;
	uint32_t left;
	struct search_error *error;
};

/* Consumes the next argument if it is this keyword. */
bool arguments_accept(struct arguments *a, const char *keyword);

/* Each consumes the value of `option`, or sets "Bad arguments for OPTION: …" and returns false. */
bool arguments_word(struct arguments *a, const char *option, struct arg *ret);
bool arguments_u32(struct arguments *a, const char *option, uint32_t min, uint32_t max,
		   uint32_t *ret);
bool arguments_i64(struct arguments *a, const char *option, int64_t min, int64_t max, int64_t *ret);
bool arguments_double(struct arguments *a, const char *option, double min, double max, double *ret);
/* The value is a count and that many arguments. */
bool arguments_list(struct arguments *a, const char *option, struct arguments *ret);

#endif
