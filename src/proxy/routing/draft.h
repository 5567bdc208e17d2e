/* A request that is being put together for one shard, and the room that it needs in the ring and in
 * the slab. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_DRAFT_H
#define BULKHEAD_PROXY_ROUTING_DRAFT_H

#include "proxy.h"
#include "routing/batch.h"
#include "routing/blocks.h"

struct draft {
	unsigned shard;
	uint32_t argc;
	struct request_source *args;
	uint64_t slab_bytes; /* of the blocks for long arguments */
	uint64_t body_bytes; /* grows with the arguments; within REQUEST_BODY_MAX once secured */
	uint32_t body_unit;
	bool is_body_written; /* into body_unit, by an earlier attempt */
	/* How many of the first and of the last arguments the proxy has made for this attempt. The
	 * others are the client's, and stay where they are while it is parked. */
	uint8_t made_first, made_last;
};

void draft_arg(struct draft *d, const struct arg *a);

static inline bool draft_is_inline(const struct draft *d)
{
	return d->body_bytes <= request_inline_body_max(&proxy.shards[d->shard].writer);
}

static inline uint32_t draft_record_bytes(const struct draft *d)
{
	return request_record_bytes(draft_is_inline(d) ? (uint32_t)d->body_bytes : 0);
}

/* The last part of each ring is kept for what proxies themselves have to tell all shards, for it
 * comes before commands that have nothing to do with the shard whose ring is full. */
static inline bool draft_fits_ring(const struct draft *d, bool is_command)
{
	struct request_writer *w = &proxy.shards[d->shard].writer;
	return request_writer_leaves(w, draft_record_bytes(d),
				     is_command ? w->size / RING_RESERVE_PART : BATCH_MARKER_ROOM);
}

/* An error if the command can never be sent: what a link's reader would take for a violation, and
 * what would wait for ever, because half of the slab is the largest block. */
const char *draft_size_refusal(const struct draft *drafts, unsigned n);

/* Room for all drafts, and their large arguments in it; or nothing is taken, and c waits for the
 * shard that has no room in its ring, or something else. */
bool draft_secure(struct client *c, struct draft *drafts, unsigned n, struct blocks *t,
		  unsigned *waits_for);

#endif
