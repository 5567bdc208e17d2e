/* Empties the shard. */
#include "worker-local.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/tx.h"

/* In slices, because the kernel takes seconds to free a large arena. */
static void empty_arena(struct worker *w)
{
	const uint64_t slice = 1ull << 30;
	for (uint64_t at = 0; at < w->arena_bytes; at += slice) {
		uint64_t left = w->arena_bytes - at;
		int rc = region_punch(w->arena_memory, at, left < slice ? left : slice);
		if (rc < 0)
			panic("cannot empty the arena: %s", strerror(-rc));
		w->hooks.read_control_while_loading(w);
	}
}

/* A second kill in the middle repeats all of it, because the arena's magic is stored last. */
void worker_format(struct worker *w)
{
	struct shardpage *page = w->page;
	tx_readers_stop(&w->shard);
	/* Whoever copies out of the arena sees the new epoch if he sees any byte changed below. */
	atomic_fetch_add_explicit(&page->arena_epoch, 1, memory_order_relaxed);
	atomic_thread_fence(memory_order_release);
	memset(w->arena_memory, 0, sizeof(struct arena));
	empty_arena(w);
	memset(page->keys, 0, sizeof(page->keys));
	memset(page->expires, 0, sizeof(page->expires));
	memset(page->channels, 0, sizeof(page->channels));
	page->tracked_keys = page->tracked_items = 0;
	page->verified_ms = 0;
	page->stats.compress_pending_bytes = page->stats.compress_written_bytes = 0;
	for (unsigned slot = 0; slot < BH_PROXIES_MAX; slot++) {
		for (unsigned i = 0; i < BH_RING_GENERATIONS; i++) {
			page->link[slot][i].blob_first = page->link[slot][i].blob_last = NULL;
			page->link[slot][i].blob_bytes = 0;
			page->backlog[slot][i] = (struct link_backlog){ 0 };
			page->message_stamp[slot][i] = 0;
		}
	}
	arena_format(&w->shard, w->arena_memory, w->arena_bytes);
	keyspace_format(&w->shard);
	page->stats.used_memory_startup = arena_used_bytes(&w->shard) + mem_used();
	tx_check_reset(&w->shard);
	tx_readers_resume(&w->shard);
}
