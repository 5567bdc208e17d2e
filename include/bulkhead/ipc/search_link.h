/* Messages on the stream socket between a proxy and the search process (ADR 129).
 *
 * Each is a struct search_frame and its payload. A request gets any number of PARTs and then a
 * REPLY, or it gets DENIED. The frames of different requests interleave, so a long reply delays no
 * short one. When either process dies, the supervisor hands out a new socket.
 */
#ifndef BULKHEAD_IPC_SEARCH_LINK_H
#define BULKHEAD_IPC_SEARCH_LINK_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/arg.h"
#include "bulkhead/base/buf.h"

enum {
	SEARCH_REQUEST_BYTES_MAX = 16 << 20, /* of a payload */
	SEARCH_PART_BYTES = 128 << 10,
};

enum search_frame_kind {
	/* From the proxy. */
	FRAME_REQUEST, /* struct search_request_head, the user's selectors, the command in RESP */
	FRAME_CANCEL,
	FRAME_CUT_DONE,
	FRAME_CUT_FAILED,
	/* From the search process. */
	FRAME_PART,
	FRAME_REPLY,
	FRAME_DENIED,    /* a prefix of the index that the user may not read */
	FRAME_CUT,       /* uint32_t `keep`, as in changes/reader.h */
	FRAME_FOLLOWERS, /* before the REPLY: those to its first followers, each as a section */
	/* From the proxy, with the id of a struct search_overlay (command/search_place.h). */
	/* Before the first request that needs the bytes after the plans: their length as a
	 * uint32_t, and the next part of them. */
	FRAME_OVERLAYS,
	FRAME_FORGET,
};

struct search_frame {
	uint32_t kind, len;
	uint64_t id; /* of the request or cut */
};

/* The settings come with each request, because CONFIG SET does not wait for the search process. */
struct search_request_head {
	uint64_t client_id, fingerprint;
	uint64_t search_results_max, aggregate_results_max, cursors_max;
	uint32_t timeout_ms, wait_ms, cursor_idle_ms;
	uint32_t dialect, prefix_min, expansions_max;
	uint32_t selectors_len; /* 0: the user may do everything */
	uint16_t command, resp;
};

/* The command may be followed by a byte with these bits, and then by *followers*: the payloads of
 * later searches, each as a section of crdt/wire.h. */
enum {
	SEARCH_MAY_PAGE = 1,     /* a cursor need not show one moment, as it must in MULTI */
	SEARCH_IS_EARLY = 2,     /* it precedes its transaction (command/search_place.h) */
	SEARCH_HAS_OVERLAY = 4,  /* a struct search_overlay takes the place of the followers */
	SEARCH_EXPECTS_HELD = 8, /* SEARCH_VERSION_HELD */
};

/* One end of the socket, which never blocks. */
struct search_link {
	int fd; /* -1: closed */
	struct buf in, out;
	size_t in_at, out_at;
};

/* Closes the socket, if there is one, and drops the buffers. */
void search_link_close(struct search_link *l);

/* Queues a frame. Callers limit the queue by search_link_backlog(). */
void search_link_put(struct search_link *l, enum search_frame_kind kind, uint64_t id,
		     const void *payload, size_t len);
static inline size_t search_link_backlog(const struct search_link *l)
{
	return l->out.len - l->out_at;
}
/* Writes what the socket takes. Returns true if that was all. Errors show at the next read. */
bool search_link_flush(struct search_link *l);

enum search_link_read { LINK_DRAINED, LINK_HAS_MORE, LINK_ENDED };

/* Reads once. A frame that is too long ends the link. */
enum search_link_read search_link_read(struct search_link *l);
/* Takes the next complete frame. Its payload is unaligned, and valid until the next call. */
bool search_link_next(struct search_link *l, struct search_frame *ret, struct arg *ret_payload);

#endif
