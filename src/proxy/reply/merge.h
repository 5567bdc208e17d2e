/* Several shards' replies into the one reply that a single Redis would give. */
#ifndef BULKHEAD_PROXY_REPLY_MERGE_H
#define BULKHEAD_PROXY_REPLY_MERGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"

struct chunk;
struct merge;
struct pending;

/* Puts the parts of p, all of which have answered, together: into p->reply, or, if that is long,
 * into p->big, which does it while it is sent. */
void merge_parts(struct pending *p);

/* Is some part an error? */
bool merge_has_error(const struct pending *p);

/* Reads the integer or array head of that type at *at, which moves on. False: there is none. */
bool merge_read_number(const struct buf *reply, size_t *at, char type, uint64_t *ret);

enum merge_result {
	MERGE_MORE,
	MERGE_ENDED,
	MERGE_LOST, /* the rest cannot be made: a shard has lost its part, or sent nonsense */
};

/* Appends about `max` bytes to `bytes`, and maybe sets *piece to what comes behind them. */
enum merge_result merge_next(struct merge *m, struct buf *bytes, size_t max, struct chunk **piece);
void merge_free(struct merge *m);

#endif
