/* Long arguments on their way into the slab, a slice in each turn. */
#ifndef BULKHEAD_PROXY_SESSION_MOVE_H
#define BULKHEAD_PROXY_SESSION_MOVE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct client;

enum { MOVE_SLICE_BYTES = 1 << 20 }; /* a command with less to copy does not wait */

/* A slab block of a request that has not been sent yet. */
struct move_block {
	uint32_t unit;
	uint32_t len;
	/* What a move copies into it. NULL if the contents are made anew for each attempt to send
	 * the request: such memory is gone while the client is parked. */
	const void *from;
	uint32_t copied; /* bytes of `from` that are in the block */
};

/* The waiting command of c, which is about to be parked for WAIT_FOR_MOVE, gets these slab blocks;
 * takes over the array. Each `from` must stay valid until the command is over. */
void move_begin(struct client *c, struct move_block *blocks, uint32_t count);

/* Ends c's move and gives its blocks to the caller, in their original order. Returns NULL if there
 * is none. */
struct move_block *move_take(struct client *c, uint32_t *ret_count);

/* The command is over, or its client: blocks that nobody took are given back. */
void move_end(struct client *c);

/* Once a turn: one slice, of the client that has waited longest for one. Returns that client if
 * its arguments are now complete, else NULL. */
struct client *moves_step(void);

#endif
