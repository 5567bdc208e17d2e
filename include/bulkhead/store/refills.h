/* When keys last got something for a blocking pop after having nothing: a list or sorted set was
 * created, or a consumer group got its only unread entry. A pop that runs late learns from this
 * whether it would have had to wait (ADR 149). Workers only; nothing blocks or fails. */
#ifndef BULKHEAD_STORE_REFILLS_H
#define BULKHEAD_STORE_REFILLS_H

#include "bulkhead/store/keyspace.h"

/* Starts the records. Call it after loading, which refills nothing. */
void refills_start(const struct shard *sh);

/* Records a refill of the key by the running request's client. */
void refills_note(const struct shard *sh, unsigned db, const struct key *k);
/* Records that any key may have been refilled. */
void refills_note_all(const struct shard *sh);
/* Records that the running request's client has added an element to the key. */
void refills_note_push(const struct shard *sh, unsigned db, const struct key *k);

/* Returns true if the key was not refilled at or after `since_ns` (monotonic), or if the client has
 * pushed to it since its last refill. Returns false in doubt. `sh` is the worker's own shard, or
 * one that is paused for its two-phase commit. */
bool refills_had_element(const struct shard *sh, unsigned db, const struct key *k, uint64_t client,
			 uint64_t since_ns);

#endif
