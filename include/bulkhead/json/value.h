/* Read-only views of JSON values (ADR 127).
 *
 * A value is canonical text, as json_parse() returns it: no white space, no repeated member names,
 * and one spelling for each string and number. These functions trust that.
 *
 * A large array, object or string may instead come from a source, which keeps it as a sequence of
 * runs. Each run is a text of the same kind: [1,2,3] can be the runs [1,2] and [3].
 *
 * Any process and thread. Nothing here blocks or fails.
 */
#ifndef BULKHEAD_JSON_VALUE_H
#define BULKHEAD_JSON_VALUE_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"

enum {
	JSON_DEPTH_MAX = 128,       /* arrays and objects inside one another */
	JSON_BYTES_MAX = 512 << 20, /* of a document's text */
};

enum json_kind {
	JSON_KIND_NULL,
	JSON_KIND_BOOLEAN,
	JSON_KIND_NUMBER,
	JSON_KIND_STRING,
	JSON_KIND_ARRAY,
	JSON_KIND_OBJECT,
};

/* Borrowed bytes. */
struct json_bytes {
	const char *ptr;
	size_t len;
};

struct json_value {
	const char *text; /* with a source, only the first and the last character */
	size_t len;       /* of the whole text */
	const struct json_source *source;
	const void *node; /* the source's handle */
};

struct json_child {
	struct json_value value;
	struct json_bytes name; /* a canonical string with its quotes; empty in an array */
	uint32_t index;
};

struct json_run {
	const void *handle;
	struct json_value text;
	/* If this has a source, it is the run's only child, and the text has a 0 in its place. */
	struct json_value nested;
};

struct json_source {
	uint32_t (*count)(const void *node);
	/* Finds the run with child *index, and makes the index relative to that run. */
	bool (*seek)(const void *node, uint32_t *index, struct json_run *ret);
	bool (*next)(struct json_run *run);
	bool (*find)(const void *node, struct json_bytes name, struct json_child *ret);
};

static inline struct json_value json_text(const char *text, size_t len)
{
	return (struct json_value){ .text = text, .len = len };
}

#define JSON_LITERAL(text) json_text(text, sizeof(text) - 1)

static inline struct json_bytes json_bytes_of(const struct buf *b)
{
	return (struct json_bytes){ b->data, b->len };
}

static inline bool json_bytes_equal(struct json_bytes a, struct json_bytes b)
{
	return a.len == b.len && (a.len == 0 || memcmp(a.ptr, b.ptr, a.len) == 0);
}

/* Compares like memcmp(); a prefix comes first. */
int json_bytes_compare(struct json_bytes a, struct json_bytes b);

enum json_kind json_kind(struct json_value v);

static inline bool json_is_container(struct json_value v)
{
	return v.text[0] == '[' || v.text[0] == '{';
}

/* Returns [], {} or "", whichever begins with `opener`. */
struct json_value json_empty(char opener);
/* Returns the number of a container's children, or of a string's decoded bytes; else 0. */
uint32_t json_count(struct json_value v);

/* Each returns false if there is no such child, also if the value is of another kind. */
bool json_child_at(struct json_value container, uint32_t index, struct json_child *ret);
bool json_find(struct json_value object, struct json_bytes name, struct json_child *ret);

struct json_iterator {
	struct json_child child; /* set by json_next() */
	const struct json_source *source;
	struct json_run run;
	const char *at, *end;
};

/* Starts before the child `first`. Only containers have children. */
void json_iterate(struct json_iterator *it, struct json_value v, uint32_t first);
bool json_next(struct json_iterator *it);

/* Returns where child or decoded byte `index` begins in a text without a source. If there are not
 * so many, that is the closing bracket or quote. */
const char *json_seek(struct json_value text, uint32_t index);

/* Returns the end of the value that begins at `at`. Reads nothing from `end` on, and returns `end`
 * if the value is longer. */
const char *json_skip(const char *at, const char *end);
/* Returns the length of the character or escape sequence at `at`, inside a string. */
size_t json_character_bytes(const char *at);

/* Compares by value, whatever the order of members. With `is_strict`, 1 differs from 1.0. Subtracts
 * the bytes that it has read from *work, and gives up with false once that is negative. */
bool json_equals(struct json_value a, struct json_value b, bool is_strict, int64_t *work);

#endif
