/* A replica's readers see only cuts while it loads a segment (src/mesh/sync/prefix/load.c).
 *
 * Gossip closes two partitions, has each dropped and filled with its new value, and opens them. A
 * read passes its proxy, and then runs on each shard at any time. It is of both partitions, or
 * with SINGLE of the first. A direct read is checked like the latter.
 *
 * READ: a read that succeeds has the old values or the new ones.
 *
 * Mutants:
 *   CLOSE_LATE     gossip sends the workers their requests before it closes the partitions
 *   OPEN_WHEN_FED  the partitions open before the workers have answered
 *   NO_WORKER      only the proxy checks
 *   NO_KEY         the worker runs a split read that was sent before the closed partitions changed
 */
mtype = { OLD, DROPPED, NEW };

mtype data[2] = OLD;
bool is_closed, is_fed, is_sent, is_old;

inline publish(closed) {
	d_step { is_closed = closed; is_old = is_sent }
}

active proctype gossip() {
#ifdef CLOSE_LATE
	is_fed = true;
	publish(true);
#else
	publish(true);
	is_fed = true;
#endif
#ifndef OPEN_WHEN_FED
	data[0] == NEW && data[1] == NEW;
#endif
	publish(false)
}

active [2] proctype worker() {
	is_fed -> data[_pid - 1] = DROPPED;
	data[_pid - 1] = NEW
}

#if defined(NO_WORKER)
#define IS_REFUSED false
#elif defined(NO_KEY) || defined(SINGLE)
#define IS_REFUSED is_closed
#else
#define IS_REFUSED (is_closed || is_old)
#endif

active proctype reader() {
	mtype first, second;
	bool is_refused;
	d_step { !is_closed -> is_sent = true }
	d_step { is_refused = IS_REFUSED; first = data[0] }
#ifdef SINGLE
	second = first;
#else
	d_step { is_refused = is_refused || IS_REFUSED; second = data[1] }
#endif
	assert(is_refused || first == second && first != DROPPED)
}
