/* Byte strings in a log that stores long repetitions once. So another version of a large document
 * takes about the bytes that differ, whatever its type.
 *
 *   string   its length | pieces, until they have that length
 *   piece    section: new bytes | the length of a copy; unless that is 0: its distance
 *
 * A copy repeats bytes of the log that begin `distance` bytes before that number.
 */
#ifndef BULKHEAD_SEARCH_CHANGES_PACKED_H
#define BULKHEAD_SEARCH_CHANGES_PACKED_H

#include <stdbool.h>

#include "bulkhead/base/arg.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/search/changes/hash_map.h"

struct wire;

struct packed {
	struct arg bytes;
	uint32_t len;    /* of the string */
	bool has_pieces; /* otherwise `bytes` is the string */
};

/* Appends a string. `chunks` belongs to the log, which may be truncated but not changed. */
void packed_write(struct buf *log, struct hash_map *chunks, struct arg string);
/* Takes the next string from `in`. No copy may begin before `log`. A malformed string is empty, and
 * marks `in`. */
struct packed packed_read(struct wire *in, const uint8_t *log);
/* Returns the string, which may lie in `room`. */
struct arg packed_expand(struct packed p, struct buf *room);

static inline struct packed packed_plain(struct arg string)
{
	return (struct packed){ .bytes = string, .len = string.len };
}

#endif
