/* The part of a hash or JSON value that a worker sends to the search process: either the fields
 * that an index needs, or the content of a hit. Any process and thread; nothing here blocks.
 *
 * A document is a sequence of items. Of a hash, an item is a field that exists. Of a JSON value, it
 * is one match of a path: the name is the path's text, the value is canonical JSON, and the matches
 * of one path are adjacent and in order. The writer checks no types.
 */
#ifndef BULKHEAD_SEARCH_SCHEMA_DOCUMENT_H
#define BULKHEAD_SEARCH_SCHEMA_DOCUMENT_H

#include <stdbool.h>

#include "bulkhead/base/arg.h"
#include "bulkhead/base/buf.h"

/* Which items a document should have. */
struct document_selection {
	const struct arg *names; /* distinct hash fields or JSON paths */
	uint32_t count;
	bool has_all_fields; /* of a hash; a whole JSON value is the path "$" */
};

/* Builds a selection that starts zeroed. Borrows the name's bytes, and returns its position. */
uint32_t document_selection_add(struct document_selection *s, struct arg name);
void document_selection_fini(struct document_selection *s);

struct document_item {
	struct arg name, value;
	uint64_t deadline_ms; /* of a hash field: the first Unix time at which it is gone, or 0 */
};

void document_append(struct buf *out, const struct document_item *item);
/* Appends an item without its value. The caller appends those `value_len` bytes next. */
void document_append_head(struct buf *out, struct arg name, uint32_t value_len,
			  uint64_t deadline_ms);

/* Removes the first item from `rest`. Returns false at the end, and also at malformed bytes, which
 * stay in `rest`. The item points into the document. */
bool document_next(struct arg *rest, struct document_item *ret);
/* Finds the value of the first item with that name. */
bool document_find(struct arg document, struct arg name, struct arg *ret);

#endif
