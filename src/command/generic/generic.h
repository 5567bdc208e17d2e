/* The interface of src/command/generic, with a section for each file. */
#ifndef BULKHEAD_COMMAND_GENERIC_GENERIC_H
#define BULKHEAD_COMMAND_GENERIC_GENERIC_H

#include <stdbool.h>

#include "bulkhead/command/scope.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/dict.h"
#include "bulkhead/store/memory.h"
#include "exec/exec-local.h"

/* ---- dump.c ---- */

/* What DUMP answers. */

/* Is there memory for the value's payload? If not, the whole reply is now that error. */
bool dump_may_reply(struct exec *x, const struct entry *e);
/* Appends the value as the payload of a RESTORE, which is a bulk string. */
void dump_write(struct buf *reply, const struct entry *e);

/* ---- scan cursor ---- */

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

/* ---- scope.c ---- */

/* The keyspace as restricted by a struct key_scope. A NULL scope stands for all partitions. */

/* Returns NULL outside cluster mode. */
const struct key_scope *scope_current(void);

/* Like the keyspace_ functions of the same names, for the listed partitions. */
uint64_t scope_count(const struct key_scope *scope, const struct shard *sh, unsigned db);
uint64_t scope_scan(const struct key_scope *scope, const struct shard *sh, unsigned db,
		    uint64_t cursor, unsigned last_partition,
		    void (*visit)(struct entry *e, void *arg), void *arg);
struct entry *scope_random(const struct key_scope *scope, struct shard *sh, unsigned db);

/* ---- unwritten ---- */

/* Admission for commands that create a value of any type. Such a value may have pages that take
 * memory only once they are written, as a filter has. */

/* Aborts the command and returns false if it has added such pages since arena_unwritten_bytes() was
 * `before`, and the node has no room to write them all. */
static inline bool admit_unwritten(struct exec *x, uint64_t before)
{
	enum { SMALL_BYTES = 4096 }; /* like any small value, for which the request was admitted */
	if (arena_unwritten_bytes(x->sh) <= before + SMALL_BYTES || memory_may_promise(x->sh, 0))
		return true;
	exec_abort(x, "OOM the node has no room to fill this filter and all its others; raise "
		      "'maxmemory' or 'node-memory'");
	return false;
}

#endif
