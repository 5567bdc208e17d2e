/* Reading ahead in a ring. The next records are copied and validated together, their keys are
 * hashed, and the memory that they will need is fetched (store/keyspace/prefetch.c) before the
 * first of them runs. All of it is private, so nothing is done again when a record's turn comes.
 *
 * This only saves time: a record that is long, or breaks a rule, is left to who runs it. Nothing
 * here blocks.
 */
#ifndef BULKHEAD_WORKER_REQUEST_AHEAD_H
#define BULKHEAD_WORKER_REQUEST_AHEAD_H

#include "bulkhead/ipc/link_request.h"
#include "bulkhead/store/keyspace.h"

enum { AHEAD_RECORDS = 32, AHEAD_BODIES_BYTES = 32 << 10 };

struct ahead_record {
	struct request_head head; /* first, for ahead_after() */
	uint64_t position;
	bool is_loaded; /* else only the head is known */
	struct request_body body;
	const struct key *hashed, *hashed_end; /* as in struct exec */
};

/* All zeros: empty. */
struct ahead {
	const struct request_reader *reader;
	unsigned count, next, key_count;
	struct ahead_record record[AHEAD_RECORDS];
	struct key key[PREFETCH_MAX];
	struct prefetch wanted[PREFETCH_MAX];
	size_t body_bytes;
	_Alignas(struct arg) uint8_t bodies[AHEAD_BODIES_BYTES];
};

/* As request_ring_next(), but reads on if the record is not there yet. Between requests, for what
 * was read before is gone then. */
enum ring_result ahead_next(struct ahead *a, const struct shard *sh, const struct request_reader *r,
			    uint64_t tail, uint64_t *position, const struct request_head **ret);

/* The record at `position` of that ring, or NULL. Positions are asked for in rising order. */
struct ahead_record *ahead_find(struct ahead *a, const struct request_reader *r, uint64_t position);

/* Returns the record after the one with this head, which ahead_next() or this has returned. */
static inline const struct ahead_record *ahead_after(const struct ahead *a,
						     const struct request_head *head)
{
	const struct ahead_record *next = (const struct ahead_record *)(const void *)head + 1;
	return next < a->record + a->count ? next : NULL;
}

/* Earlier positions may be asked for again. */
static inline void ahead_rewind(struct ahead *a)
{
	a->next = 0;
}

/* The ring's turn is over; its reader may become that of another ring. */
static inline void ahead_forget(struct ahead *a)
{
	a->reader = NULL;
}

#endif
