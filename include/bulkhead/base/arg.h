/* One argument of a command: bytes that belong to somebody else, without a terminator. */
#ifndef BULKHEAD_BASE_ARG_H
#define BULKHEAD_BASE_ARG_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

struct arg {
	const uint8_t *ptr;
	uint32_t len;
};

static inline struct arg arg_of_text(const char *text)
{
	return (struct arg){ (const uint8_t *)text, (uint32_t)strlen(text) };
}

/* Compares byte for byte. */
static inline bool arg_equals(const struct arg *a, const char *word)
{
	return a->len == strlen(word) && memcmp(a->ptr, word, a->len) == 0;
}

#endif
