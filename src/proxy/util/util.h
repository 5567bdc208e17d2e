/* The interface of src/proxy/util, with a section for each file. */
#ifndef BULKHEAD_PROXY_UTIL_UTIL_H
#define BULKHEAD_PROXY_UTIL_UTIL_H

#include <stdint.h>

#include "bulkhead/base/arg.h"
#include "bulkhead/command/table.h"
#include "bulkhead/resp/writer.h"

/* ---- redact.c ---- */

/* Passwords in a command line, made unreadable before it is shown to anybody. */

struct redacted {
	struct arg few[8];
	struct arg *many; /* heap, when `few` is too small */
};

/* The arguments with secrets replaced by "(redacted)": argv itself when there are none. Valid until
 * redact_end(). */
const struct arg *redact(struct redacted *r, const struct command *cmd, uint32_t argc,
			 const struct arg *argv);
void redact_end(struct redacted *r);

/* ---- request text ---- */

/* Commands in the form in which clients send them. */

static inline void request_text_write(struct buf *out, uint32_t argc, const struct arg *argv)
{
	resp_write_array_head(out, argc);
	for (uint32_t i = 0; i < argc; i++)
		resp_write_bulk(out, argv[i].ptr, argv[i].len);
}

/* ---- table.c ---- */

/* A hash table of things that embed a node, in private memory. It grows and shrinks by a bucket at
 * a time (linear hashing), so no single change takes long. What a node is, and whether it is the
 * one that was looked for, is the caller's matter. */

struct table_node {
	struct table_node *next; /* in its bucket */
	uint64_t hash;
};

/* All zero when empty. */
struct table {
	struct table_node **buckets;
	uint64_t count, used, cap; /* buckets in use, and that there is memory for */
	uint64_t base;             /* power of two, at most `used`, more than half of it */
};

void table_add(struct table *t, struct table_node *node, uint64_t hash);
/* It must be in the table. */
void table_remove(struct table *t, struct table_node *node);
/* The first node with this hash, or the next one after `after`; NULL: no more. */
struct table_node *table_find(const struct table *t, uint64_t hash);
struct table_node *table_find_next(const struct table_node *after);

/* The first node of bucket `i`, i < t->used: to walk through all, while nothing is added or
 * removed. */
static inline struct table_node *table_bucket(const struct table *t, uint64_t i)
{
	return t->buckets[i];
}

#endif
