/* The cursors that clients see.
 *
 * The store's cursor is a 48-bit position in bit-reversed hash order (store/dict.h), so it is large
 * even for a small table. Clients keep cursors in doubles or 32-bit integers. They get the position
 * reversed again, which is the index of the next bucket and grows only with the table:
 *
 *   HSCAN, SSCAN, ZSCAN   bucket index
 *   SCAN                  bucket index * 256 + partition
 *
 * The mapping is one-to-one, so the guarantee of dict_scan() holds, and any number is a valid
 * cursor. A table has at most 2^32 buckets, which keeps every cursor below 2^40. */
#ifndef BULKHEAD_COMMAND_GENERIC_SCAN_CURSOR_H
#define BULKHEAD_COMMAND_GENERIC_SCAN_CURSOR_H

#include "bulkhead/store/dict.h"

/* Converts between a cursor of dict_scan() and a bucket index, in either direction. */
static inline uint64_t scan_cursor_reverse(uint64_t cursor)
{
	return dict_position(cursor);
}

static inline unsigned scan_cursor_partition(uint64_t client_cursor)
{
	return (unsigned)(client_cursor % BH_PARTITIONS);
}

/* From a client's SCAN cursor to that of keyspace_scan(). */
static inline uint64_t scan_cursor_decode(uint64_t client_cursor)
{
	return (uint64_t)scan_cursor_partition(client_cursor) << DICT_CURSOR_BITS |
	       scan_cursor_reverse(client_cursor / BH_PARTITIONS);
}

/* The inverse. The end of the last partition becomes 0. */
static inline uint64_t scan_cursor_encode(uint64_t cursor)
{
	return scan_cursor_reverse(cursor) * BH_PARTITIONS +
	       (cursor >> DICT_CURSOR_BITS) % BH_PARTITIONS;
}

#endif
