#include "bulkhead/log/unsynced.h"

#include "bulkhead/store/replicated.h"

void unsynced_maintain(struct shard *sh, bool is_wanted)
{
	struct unsynced_table *t = unsynced_table(sh->page);
	const uint64_t epoch = is_wanted ? sh->page->arena_epoch + 1 : 0;
	if (t->epoch == epoch)
		return;
	if (is_wanted) {
		/* Nothing is known about earlier writes, and slots may be of another WAL. */
		t->all = sh->page->log.end + sh->tx.is_open;
		for (unsigned i = 0; i < UNSYNCED_SLOTS; i++)
			store_if_changed(&t->slot[i], 0);
	}
	t->epoch = epoch;
}

static void note_key(struct unsynced_table *t, const struct effect *e, uint64_t position)
{
	struct key k;
	key_init(&k, e->key, e->key_len);
	atomic_store_explicit(&t->slot[k.hash % UNSYNCED_SLOTS], position, memory_order_relaxed);
}

void unsynced_note(struct shard *sh, const struct effect *e)
{
	struct unsynced_table *t = unsynced_table(sh->page);
	/* The WAL becomes durable in whole frames, so the first byte stands for the frame. */
	const uint64_t position = sh->page->log.end + 1;
	if (e->kind == EFFECT_FLUSH || e->kind == EFFECT_SWAPDB ||
	    e->kind == EFFECT_PARTITION_ADOPT)
		t->all = position;
	else if (e->partition != EFFECT_ALL_PARTITIONS && !effect_is_hidden(e))
		note_key(t, e, position);
	if (e->kind == EFFECT_KEY_MOVE) {
		const struct effect removal = effect_source_removal(e);
		note_key(t, &removal, position);
	}
}
