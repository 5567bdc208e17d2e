/* Streams in RDB files.
 *
 *   nodes     count, and for each its first id (string of 16 bytes, big endian) and its entries
 *             (string: a listpack)
 *   facts     length | last id | from kind 19 on: first id | largest removed id | entries added
 *   groups    count, and for each: name | last id | from kind 19 on: entries read | pending entries
 *             | consumers | from kind 27 on: count of the ids released by XNACK, and these
 *   pending   count, and for each: id (16 bytes) | time of delivery (8) | deliveries
 *   consumer  name | seen (8) | from kind 21 on: active (8) | count of its pending ids, and these
 *   idempotency, from kind 26 on
 *             duration | size limit | count of producers, and for each: name | count, and for each:
 *             its id (string) | entry id; then two counters
 *
 * Numbers and ids are lengths in RDB's sense where no size is given. A listpack begins with
 *
 *   bytes (4) | elements (2) | live entries | removed ones | number of names | names … | 0
 *
 * and ends with a byte 0xff; between are the entries as store/stream.h has them.
 */
#ifndef BULKHEAD_TYPES_STREAM_RDB_STREAM_LOCAL_H
#define BULKHEAD_TYPES_STREAM_RDB_STREAM_LOCAL_H

#include <endian.h>
#include <string.h>

#include "type.h"
#include "types/stream/store/stream_idmp.h"

enum {
	STREAM_RDB_ID_BYTES = 16,
	STREAM_LISTPACK_HEAD = 6, /* bytes and elements */
	STREAM_LISTPACK_END = 0xff,
};

static inline struct stream_id rdb_stream_raw_id(const void *bytes)
{
	uint64_t words[2];
	memcpy(words, bytes, sizeof(words));
	return (struct stream_id){ be64toh(words[0]), be64toh(words[1]) };
}

bool rdb_file_pass_stream(struct rdb_file *f);
/* rdb_file_elements() for a stream. */
bool rdb_file_stream_parts(struct rdb_file *f, rdb_element_fn visit, void *arg);
bool rdb_stream_read(struct rdb_target *target, uint8_t kind, struct rdb_reader *r);

/* Gives `fn` the live entries of a node, the n bytes at p; their fields lie in `scratch`. False if
 * the node is malformed or `fn` has returned false. */
typedef bool (*rdb_stream_entry_fn)(void *arg, struct stream_id id, const struct stream_fields *f);
bool rdb_stream_node_each(struct stream_id first, const uint8_t *p, uint64_t n, struct buf *scratch,
			  rdb_stream_entry_fn fn, void *arg);

#endif
