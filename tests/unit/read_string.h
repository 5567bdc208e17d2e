/* A whole direct read of one string, as a proxy does it for GET. */
#ifndef BULKHEAD_TESTS_UNIT_READ_STRING_H
#define BULKHEAD_TESTS_UNIT_READ_STRING_H

#include "bulkhead/store/reader.h"

/* Appends to `out` only with READ_FOUND. */
static inline enum read_result read_string(const struct arena_view *view, unsigned db,
					   const struct key *k, uint64_t horizon, uint64_t now_ms,
					   struct buf *out)
{
	struct read_entry e;
	struct read_text text;
	uint64_t seq;
	size_t before = out->len;
	if (!arena_read_begin(view, k->partition, &seq) || !arena_read_includes(view, horizon))
		return READ_ASK;
	enum read_result result = arena_read_entry(view, db, k, now_ms, &e);
	if (result == READ_FOUND && !(arena_read_text(&e, &text) && arena_read_append(&text, out)))
		result = READ_ASK;
	if (arena_read_is_valid(view, k->partition, seq))
		return result;
	out->len = before;
	return READ_ASK;
}

#endif
