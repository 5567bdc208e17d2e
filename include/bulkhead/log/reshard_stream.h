/* What a worker sends to the builder of an online reshard (ipc/reshard.h):
 *
 *   struct reshard_head | the blocks of a checkpoint | struct reshard_tail | script texts
 *
 * The tail has what a warm start keeps in the arena and a checkpoint lacks. The stream is never
 * stored, so its format belongs to BH_ABI. No I/O.
 */
#ifndef BULKHEAD_LOG_RESHARD_STREAM_H
#define BULKHEAD_LOG_RESHARD_STREAM_H

#include "bulkhead/store/shard.h"

/* The settings that shape stored values. */
struct reshard_head {
	struct encoding_limits limits;
	uint32_t policy, lfu_log_factor, lfu_decay_minutes;
};

struct reshard_tail {
	uint64_t epoch_start_ms[BH_PARTITIONS]; /* 0 on a standalone node */
	uint64_t script_bytes;
};

/* Worker, between transactions: both append to `out`. */
void reshard_stream_put_head(const struct shard *sh, struct buf *out);
void reshard_stream_put_tail(const struct shard *sh, struct buf *out);

/* Builder: gives a new shard the settings. */
void reshard_stream_apply_head(struct shard *sh, const struct reshard_head *head);

/* Builder: gives a new shard the tail->script_bytes at `scripts`, and the epochs of the partitions
 * from `first` up to `end`, in a transaction of its own. Returns false for malformed texts. */
bool reshard_stream_apply_tail(struct shard *sh, const struct reshard_tail *tail,
			       const char *scripts, unsigned first, unsigned end);

#endif
