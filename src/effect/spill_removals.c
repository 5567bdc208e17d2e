#include "bulkhead/base/spill.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/memory.h"

enum {
	RECORD_OVERHEAD_MAX = 256,
	AMPLE_COPIES = 16, /* of a log, in free memory: it doubles, and has a reply beside it */
};

static bool removes_element(enum effect_kind kind)
{
	return kind == EFFECT_LIST_REMOVE || kind == EFFECT_SET_REMOVE ||
	       kind == EFFECT_ZSET_REMOVE || kind == EFFECT_HASH_REMOVE ||
	       kind == EFFECT_STREAM_REMOVE || kind == EFFECT_PENDING_REMOVE;
}

/* Only a log that has to grow is moved, so a full disk is not asked for each record. */
void effect_spill_removals(const struct shard *sh, const struct effect *e, struct buf *log)
{
	const uint64_t bytes = (uint64_t)e->key_len + e->member_len + RECORD_OVERHEAD_MAX;
	const uint64_t len = log->len + bytes;
	if (len > log->cap && spill_is_due(len) && removes_element(e->kind) &&
	    memory_room(sh) / AMPLE_COPIES < len && !spill_reserve(log, bytes))
		buf_reserve(log, bytes);
}
