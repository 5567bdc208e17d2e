/* Long arguments on their way into the slab, a slice in each turn. */
#ifndef BULKHEAD_PROXY_SESSION_MOVE_H
#define BULKHEAD_PROXY_SESSION_MOVE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct client;

enum { MOVE_SLICE_BYTES = 1 << 20 }; /* a command with less to copy does not wait */

struct move_step {
	const void *from;
	void *to;
	size_t len;
};

/* The waiting command of c, which is about to be parked for WAIT_FOR_MOVE, gets these slab blocks;
 * takes over both arrays. */
void move_begin(struct client *c, uint32_t *units, uint32_t unit_count, struct move_step *steps,
		uint32_t step_count);

/* The blocks of c's command, whose contents have been moved, are the caller's; in the order in
 * which they were given. NULL if there are none. */
uint32_t *move_take(struct client *c, uint32_t *unit_count);

/* The command is over, or its client: blocks that nobody took are given back. */
void move_end(struct client *c);

/* What c's command is sent with is about to change: it begins anew, when it is its turn again. */
void move_restart(struct client *c);

/* Once a turn: one slice, of the client that has waited longest for one. Returns that client if
 * its arguments are now complete, else NULL. */
struct client *moves_step(void);

#endif
