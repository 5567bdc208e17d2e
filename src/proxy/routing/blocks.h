/* The slab blocks of a request that is being put together.
 *
 * A request is drafted anew for each attempt to send it, and may come out differently: its user's
 * rules may have changed, or a transaction may no longer be split. An attempt therefore reuses a
 * block of the previous one only if it asks for the same length at the same place in the sequence,
 * and the block's contents only if it also names the same source.
 */
#ifndef BULKHEAD_PROXY_ROUTING_BLOCKS_H
#define BULKHEAD_PROXY_ROUTING_BLOCKS_H

#include <stdbool.h>
#include <stdint.h>

struct client;
struct move_block;
struct pending;

/* All zero when empty. */
struct blocks {
	struct move_block *at;
	uint32_t count, cap;
	uint32_t used; /* by this attempt; the rest of `count` is left from the previous one */
};

/* Starts an attempt with the blocks of c's move. */
void blocks_resume(struct blocks *b, struct client *c);

/* Returns the unit of a block for `len` bytes, or 0 if the slab is full. blocks_fill() copies
 * `from` into it; with NULL the caller fills it after that. */
uint32_t blocks_take(struct blocks *b, uint32_t len, const void *from);

/* Copies the sources into their blocks. Returns false if that is too much for one event-loop
 * iteration: the blocks then belong to a move, and c must be parked. With c == NULL it copies
 * all. */
bool blocks_fill(struct blocks *b, struct client *c);

/* Both leave `b` empty. The blocks go back to the slab, or to p until it is answered. */
void blocks_give(struct blocks *b);
void blocks_hand_over(struct blocks *b, struct pending *p);

#endif
