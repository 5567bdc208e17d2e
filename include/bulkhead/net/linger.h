/* Lingering close: closes a stream socket without losing what has been written to it.
 *
 * close(2) resets a connection that has unread input, or gets more later. The kernel then drops the
 * output that the peer has not acknowledged, and the peer's next write fails. So a lingering socket
 * is only half-closed, and its input is discarded.
 *
 * For the thread that runs libev's default loop. No call blocks.
 */
#ifndef BULKHEAD_NET_LINGER_H
#define BULKHEAD_NET_LINGER_H

#include <stdbool.h>

enum {
	LINGER_STALL_MS = 60000, /* for a peer that takes none of its remaining output */
	LINGER_GRACE_MS = 5000,  /* for a peer to read what its own kernel holds */
	LINGER_SILENCE_MS = 250, /* after which an exiting process takes a peer for idle */
	LINGER_SOCKETS_MAX = 16384,
};

/* Takes over the socket, and closes it when the peer has closed it, has stalled, or has
 * acknowledged all output. With `has_grace`, the last case waits LINGER_GRACE_MS longer, because
 * most clients stop reading once a write has failed. */
void linger_close(int fd, bool has_grace);

/* Discards some input. Returns false at its end, or if the socket has failed. */
bool linger_discard(int fd);

unsigned linger_count(void);

/* Closes sockets until at most `max` are left: first those whose output has been acknowledged, and
 * then the oldest. */
void linger_trim(unsigned max);

/* Returns the socket that linger_trim() would close last, which is the caller's again; or -1. */
int linger_take(void);

/* From now on, ends the grace of a peer that sends nothing within LINGER_SILENCE_MS. For a process
 * that exits once no socket is left. */
void linger_end_grace(void);
/* Returns the number of sockets that have been closed early for that reason. */
unsigned linger_count_cut_short(void);

#endif
