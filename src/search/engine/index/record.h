/* What an index keeps of one key. A write replaces the record, and a hit holds a reference to it,
 * so a request sees the values that it matched without a lock. */
#ifndef BULKHEAD_SEARCH_ENGINE_INDEX_RECORD_H
#define BULKHEAD_SEARCH_ENGINE_INDEX_RECORD_H

#include "bulkhead/base/mem.h"
#include "bulkhead/search/engine/engine.h"

enum record_state {
	RECORD_INDEXED,
	RECORD_UNFIT,    /* kept so that a rescan does not count the failure again */
	RECORD_FILTERED, /* kept only while the expiry of a field could make it pass FILTER */
	RECORD_OMITTED,  /* without a document; the state is this plus an enum search_omission */
};

struct record {
	_Atomic uint32_t references;
	uint16_t field_count; /* of the schema at that time */
	uint8_t state;
	struct search_key key;
	/* A digest stands for each vector, unless a field has a deadline. */
	struct arg document;
	const char *language; /* NULL: the schema's */
	double score;
	uint64_t due_ms; /* the first deadline of the key or a field, or 0 */
	uint64_t mark;   /* the index's, at the last put */
	uint8_t bytes[];
};

static inline size_t record_bytes(const struct record *r)
{
	return sizeof(*r) + r->key.name.len + r->document.len;
}

/* Drops a reference; NULL is allowed. */
static inline void record_release(struct record *r)
{
	if (r && --r->references == 0)
		mem_free(r);
}

#endif
