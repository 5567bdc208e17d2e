#include "bulkhead/info/checkpoints.h"

#include "bulkhead/base/atomic.h"

static void add(struct checkpoints *s, const struct shardpage *page)
{
	const struct checkpoint_words *c = &page->checkpoint;
	uint64_t begun = load_acquire(&c->begun_ms), log_end = load_acquire(&page->log.written);
	if (begun != 0 && (s->begun_ms == 0 || begun < s->begun_ms))
		s->begun_ms = begun;
	if (c->saved_ms < s->saved_ms)
		s->saved_ms = c->saved_ms;
	if (c->saves < s->count)
		s->count = c->saves;
	if (c->took_ms > s->took_ms)
		s->took_ms = c->took_ms;
	s->changes += page->log.dirty - c->dirty;
	s->bytes += c->bytes;
	s->log_bytes += log_end > c->cut ? log_end - c->cut : 0;
	s->has_failed |= atomic_load_explicit(&c->error, memory_order_relaxed) != 0;
	/* A new log begins with one that nobody has asked for. */
	s->is_wal_new |= page->log.base != LOG_BASE_COUNTS;
	s->is_under_way |= begun != 0 || load_acquire(&c->wanted) != load_acquire(&c->answered) ||
			   s->is_wal_new;
	s->is_scheduled |= load_acquire(&c->wanted) > load_acquire(&c->answered) + 1;
}

/* The saves that clients and save points have requested, as far as all shards have come. */
static uint64_t count_requests(const struct node_view *node)
{
	uint64_t fewest = UINT64_MAX;
	for (unsigned i = 0; i < node->shard_count; i++) {
		const struct checkpoint_words *c = &node->shards[i]->checkpoint;
		uint64_t requests = load_acquire(&c->files_answered) + load_acquire(&c->heard);
		if (!(node->held_shards >> i & 1) && requests < fewest)
			fewest = requests;
	}
	return fewest == UINT64_MAX ? 0 : fewest;
}

static uint64_t changes_since_file(const struct node_view *node)
{
	const uint64_t saved = load_acquire(&node->clock->snapshots.changes);
	uint64_t changes = 0;
	for (unsigned i = 0; i < node->shard_count; i++)
		changes += node->shards[i]->changes;
	return changes - saved;
}

/* With rdb-on-save a save is complete when the RDB file is. LASTSAVE must not move earlier, because
 * backup jobs copy the file as soon as it does. Requests are the high half of the number, so that
 * each raises it even if the setting has changed in between. */
static void add_rdb(const struct node_view *node, struct checkpoints *s)
{
	const struct node_exports *x = &node->clock->exports;
	s->rdb_number = count_requests(node) << 32;
	if (node->settings->rdb_on_save == RDB_ON_SAVE_YES)
		s->rdb_number += s->count;
	s->is_under_way |= s->rdb_number > load_acquire(&x->tried_saves);
	s->saved_ms = load_acquire(&x->saved_ms);
	s->changes = changes_since_file(node);
	s->saves = atomic_load_explicit(&x->saves, memory_order_relaxed);
	s->has_failed |= atomic_load_explicit(&x->has_failed, memory_order_relaxed) != 0;
}

static void look_at_snapshots(const struct node_view *node, struct checkpoints *ret)
{
	const struct node_snapshots *n = &node->clock->snapshots;
	bool is_requested =
		load_acquire(&node->shards[0]->checkpoint.wanted) > load_acquire(&n->answered);
	uint64_t begun_ms = load_acquire(&n->begun_ms), progress = 0;
	for (unsigned i = 0; i < node->shard_count; i++)
		progress += node->shards[i]->checkpoint.progress;
	*ret = (struct checkpoints){
		.begun_ms = begun_ms,
		.progress = begun_ms != 0 && progress != 0
				    ? (unsigned)(progress / node->shard_count)
				    : 0,
		.saved_ms = load_acquire(&n->saved_ms),
		.took_ms = load_acquire(&n->took_ms),
		.count = load_acquire(&n->saves),
		.saves = load_acquire(&n->saves),
		.changes = changes_since_file(node),
		.has_failed = load_acquire(&n->has_failed) != 0,
		.is_under_way = begun_ms != 0 || is_requested,
		.is_scheduled = load_acquire(&node->shards[0]->checkpoint.wanted) >
				load_acquire(&n->answered) + 1,
	};
}

void checkpoints_look(const struct node_view *node, struct checkpoints *ret)
{
	unsigned active = 0;
	uint64_t progress = 0;
	if (!node->settings->appendonly) {
		look_at_snapshots(node, ret);
		return;
	}
	*ret = (struct checkpoints){ .saved_ms = UINT64_MAX, .count = UINT64_MAX };
	for (unsigned i = 0; i < node->shard_count; i++) {
		const struct shardpage *page = node->shards[i];
		if (node->held_shards >> i & 1)
			continue; /* whatever it had begun */
		add(ret, page);
		if (load_acquire(&page->checkpoint.begun_ms) == 0)
			continue;
		active++;
		progress += page->checkpoint.progress;
	}
	if (ret->saved_ms == UINT64_MAX)
		ret->saved_ms = ret->count = 0;
	ret->saves = ret->count;
	ret->progress = active > 0 ? (unsigned)(progress / active) : 0;
	if (node->settings->rdb_on_save != RDB_ON_SAVE_NO)
		add_rdb(node, ret);
}

uint64_t checkpoints_last_ms(const struct node_view *node, const struct checkpoints *s)
{
	return s->saved_ms != 0 ? s->saved_ms : node->clock->node_started_ms;
}
