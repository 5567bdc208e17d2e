/* The spill file: heap blocks that are mapped from disk, for temporary copies of a large element.
 * The kernel can write their pages back and reuse them, so they take no part of node-memory
 * (ADR 210).
 *
 * Such a block is used and freed like any other of base/mem.h, and mem_used() does not count it.
 * Its disk space is allocated with it. Without a file or that space, blocks come from libc.
 *
 * For the main thread of a worker or of gossip. Other threads may only read the blocks. Allocating,
 * writing and freeing one can wait for the disk.
 */
#ifndef BULKHEAD_BASE_SPILL_H
#define BULKHEAD_BASE_SPILL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct buf;

enum { SPILL_BYTES_MIN = 1 << 20 }; /* every block is longer */
#define SPILL_FILE_BYTES_MAX (16ull << 30)

/* The `number` of LOG_SPILL (ipc/control.h). The two files differ after a change of appendonly. */
enum spill_owner { SPILL_OF_ASKER, SPILL_OF_PREDECESSOR };

struct spill_range {
	uint64_t offset, bytes;
};

/* Returns true if the file has all bytes of the range. Reading others raises SIGBUS. */
bool spill_file_covers(int fd, struct spill_range range);
/* Maps a spill file, which may be shorter than the mapping. Returns NULL on failure. */
uint8_t *spill_map(int fd, bool is_writable);
/* Takes the descriptor, and empties the file except for a predecessor's `kept_bytes` at
 * `kept_offset`, which are kept as by spill_keep(). Returns the mapping, or NULL with the
 * descriptor closed. Succeeds at most once. */
const uint8_t *spill_open(int fd, uint64_t kept_offset, uint64_t kept_bytes);

/* Derives the length from which copies are spilled. With 0, which is no limit, none is. */
void spill_set_node_memory(uint64_t bytes);
extern size_t spill_threshold;

/* Returns true if a copy of so many bytes belongs into the file. */
static inline bool spill_is_due(uint64_t bytes)
{
	return bytes > spill_threshold;
}

/* Like buf_reserve(), but moves the buffer into the file. Returns false, with nothing changed, if
 * that is not possible. */
bool spill_reserve(struct buf *b, size_t n);
/* While this is on, every block above twice the threshold is allocated in the file. Returns the
 * previous state. */
bool spill_set_automatic(bool is_on);
/* Returns true while the file has a block. */
bool spill_is_in_use(void);
/* Returns true if `p` points into the file. */
bool spill_has(const void *p);
/* The block's contents outlast its mem_free(), until the next call. NULL keeps none. */
void spill_keep(const void *block);

#endif
