/*
 * The supervisor's end of one role's control socket: a non-blocking SOCK_SEQPACKET socket with a
 * queue for what the socket does not take at once. The queue is bounded; a role that lets it fill
 * up does not do its work, and its channel breaks.
 *
 * What one role sends to another through the supervisor is only offered: each sender has a small
 * share of the queue, and is dropped beyond it. So nobody can fill somebody else's queue and have
 * him killed for it.
 */
#ifndef BULKHEAD_SUPERVISOR_CHANNEL_H
#define BULKHEAD_SUPERVISOR_CHANNEL_H

#include <ev.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/list.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/limits.h"

enum {
	CHANNEL_QUEUE_MAX = 2048,           /* messages */
	CHANNEL_QUEUE_BYTES_MAX = 16 << 20, /* payload bytes */
	CHANNEL_SOURCES_MAX = BH_PROXIES_MAX,
	CHANNEL_OFFERS_MAX = 8, /* messages of one source in the queue: half of its bytes for all */
	CHANNEL_READ_BATCH = 32, /* messages per turn of the loop, so that one role cannot
					     * keep the others waiting */
};

struct channel {
	int fd; /* -1: closed */
	uint32_t generation;
	bool is_eof;    /* the role closed its end */
	bool is_broken; /* a message broke the rules, or the queue is full */
	struct ev_loop *loop;
	ev_io reader, writer;
	ev_timer retry; /* the kernel has too many descriptors under way: try again later */
	struct list queue;
	size_t queued, queued_bytes;
	uint8_t offered[CHANNEL_SOURCES_MAX]; /* of `queued` */
	uint64_t dropped;                     /* offers */
	void (*on_message)(void *arg, struct control_message *msg);
	void (*on_broken)(void *arg, const char *why);
	void (*on_eof)(void *arg); /* optional; must not close the channel */
	void *arg;
};

/* A closed channel. on_message owns msg->fd; neither callback may close the channel. */
void channel_init(struct channel *ch, struct ev_loop *loop,
		  void (*on_message)(void *arg, struct control_message *msg),
		  void (*on_broken)(void *arg, const char *why), void *arg);

/* Takes over the connected, non-blocking socket `fd` for a role of this generation. */
void channel_open(struct channel *ch, int fd, uint32_t generation);

/* Sends or queues one message; `fd` stays the caller's. A message to a dead role is dropped: its
 * death is reported elsewhere. */
void channel_send(struct channel *ch, enum control_type type, const void *payload, size_t len,
		  int fd);
void channel_send_tail(struct channel *ch, enum control_type type, const void *payload, size_t len,
		       const void *tail, size_t tail_len, int fd);

/* The same for a message that `source` (below CHANNEL_SOURCES_MAX) has for this role: dropped and
 * counted if too many of his wait already. */
void channel_offer(struct channel *ch, uint32_t source, enum control_type type, const void *payload,
		   size_t len, const void *tail, size_t tail_len);

/* Reads what a dead role has still sent, then closes and drops the queue. Idempotent. */
void channel_finish(struct channel *ch);

#endif
