/* How a worker learns that the client of a blocking pop has left, without waiting for its proxy
 * (ADR 149). Each proxy slot has two things that its proxy writes and all workers read:
 *
 *   the hangup set   an epoll instance with the sockets of the clients that have sent such a pop.
 *                    The kernel reports a socket from the moment at which its peer closes.
 *   consumer notes   for each such client, a time at which it was still connected.
 *
 * A proxy that lies in either affects only its own clients.
 */
#ifndef BULKHEAD_IPC_CONSUMERS_H
#define BULKHEAD_IPC_CONSUMERS_H

#include "bulkhead/ipc/proxypage.h"

/* The set travels as a CONTROL_BELL of ROLE_PROXY, whose index is the slot plus this. */
enum { HANGUP_SET_INDEX = BH_PROXIES_MAX };

/* An event's data is a client's id, or this. A socket leaves the set when its proxy dies, so the
 * set also has a descriptor that is always ready and that only the proxy holds. */
enum { HANGUP_PROXY_LIVES = 0 };

/* Values of present_ns that are no times. */
enum {
	CONSUMER_WAITS = 0,  /* it may take only while it is connected; also if it has no note */
	CONSUMER_CLOSED = 1, /* the proxy has closed the socket, which has thereby left the set */
};

struct consumer_note {
	_Atomic uint64_t client;
	_Atomic uint64_t present_ns; /* monotonic */
};

/* The notes are a direct-mapped table in the proxypage's segment, before the backlog. */
enum { CONSUMER_NOTES = 4096 };
#define CONSUMER_NOTES_OFFSET \
	(PROXYPAGE_BACKLOG_OFFSET - CONSUMER_NOTES * sizeof(struct consumer_note))
_Static_assert(sizeof(struct proxypage) <= CONSUMER_NOTES_OFFSET, "the notes follow the page");

static inline struct consumer_note *consumer_note_of(const struct proxypage *page, uint64_t client)
{
	struct consumer_note *notes = (void *)((uintptr_t)page + CONSUMER_NOTES_OFFSET);
	return &notes[client / BH_PROXIES_MAX % CONSUMER_NOTES];
}

/* Replaces the note at the client's place. Proxy only. */
static inline void consumer_note_write(struct proxypage *page, uint64_t client, uint64_t present_ns)
{
	struct consumer_note *note = consumer_note_of(page, client);
	if (atomic_load_explicit(&note->client, memory_order_relaxed) != client) {
		atomic_store_explicit(&note->present_ns, CONSUMER_WAITS, memory_order_relaxed);
		atomic_store_explicit(&note->client, client, memory_order_release);
	}
	atomic_store_explicit(&note->present_ns, present_ns, memory_order_release);
}

/* Returns the client's present_ns. The id is read twice, so that this is never another client's. */
static inline uint64_t consumer_note_read(const struct proxypage *page, uint64_t client)
{
	const struct consumer_note *note = consumer_note_of(page, client);
	if (atomic_load(&note->client) != client)
		return CONSUMER_WAITS;
	const uint64_t present_ns = atomic_load(&note->present_ns);
	return atomic_load(&note->client) == client ? present_ns : CONSUMER_WAITS;
}

#endif
