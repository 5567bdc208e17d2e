/* Orders messages across shards (PROTOCOLS 3, "Messages").
 *
 * The publisher's proxy ensures that a connection's messages are created one after the other.
 * Workers stamp them with the monotonic clock, and the subscriber's proxy merges its reply rings
 * by stamp.
 */
#include "pubsub/pubsub.h"

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "routing/routing.h"

/* Replies queue behind a held message, so the wait for a stalled shard is limited. */
enum { MESSAGE_WAIT_MS = 1000 };

static uint64_t holding; /* shards with a held_stamp */

bool message_order_has_events(uint32_t flags)
{
	const unsigned spaces = NOTIFY_CHANNELS;
	unsigned events = (unsigned)proxy.settings.notify_keyspace_events;
	if (!(events & spaces))
		return false;
	events &= ~(spaces | NOTIFY_EXPIRED | NOTIFY_EVICTED); /* these belong to no connection */
	if (!((flags & CMD_WRITE) && events != 0) &&
	    !((flags & CMD_READONLY) && (events & NOTIFY_MISS)))
		return false;
	for (unsigned i = 0; i < proxy.page_count; i++) {
		if (proxy.pages[i]->event_audiences != 0)
			return true;
	}
	return false;
}

uint64_t message_order_shards(const struct command *cmd, const struct arg *argv)
{
	if (cmd->where == RUN_CHANNEL)
		return 1ull << route_shard_of(argv[1].ptr, argv[1].len);
	if (cmd->flags & CMD_SCRIPT)
		return route_all_shards();
	if (!message_order_has_events(cmd->flags))
		return 0;
	bool has_one_key = cmd->where == RUN_ONE && cmd->first_key == 1 &&
			   !command_arity_ok(cmd, 1) && !cmd->find_keys;
	return has_one_key ? 1ull << route_shard_of(argv[1].ptr, argv[1].len) : route_all_shards();
}

static bool has_undelivered(struct shard_link *l)
{
	/* The first look attaches. A proxy that has just taken over may not have had it. */
	if (!l->reader.attached && shards_has_reader(l))
		(void)reply_reader_tail(&l->reader);
	return l->reader.attached &&
	       atomic_load_explicit(&l->page->message_stamp[proxy.slot][proxy_ring_index()],
				    memory_order_acquire) > l->delivered_stamp;
}

/* Returns true if all unpublished messages of the shard belong to a two-phase transaction that has
 * not committed. Such a transaction can last long, and no visible message can depend on it. */
static bool has_only_uncommitted(const struct shard_link *l)
{
	const struct fence_words *fence = &l->page->fence;
	uint64_t word = fence_ready(fence);
	enum fence_state state = fence_state_of(word);
	if (state == FENCE_NONE || state == FENCE_LEFT ||
	    cluster_mode(&proxy.settings).holds_replies ||
	    atomic_load_explicit(&l->reader.ring->backlog, memory_order_acquire) != 0)
		return false;
	uint64_t home =
		atomic_load_explicit(&fence->home, memory_order_relaxed) % proxy.shard_count;
	return fence_verdict(&proxy.shards[home].page->fence, fence_key_of(word)) != FENCE_COMMIT &&
	       fence_ready(fence) == word;
}

static bool has_timed_out(struct shard_link *l)
{
	if (l->awaited_since_ms == 0) {
		l->awaited_since_ms = proxy.mono_ms;
		l->is_overdue = false;
	}
	if (!l->is_overdue && proxy.mono_ms - l->awaited_since_ms >= MESSAGE_WAIT_MS) {
		l->is_overdue = true;
		log_warn("shard %u has not delivered a message for %d ms; "
			 "messages of other shards may overtake it",
			 l->index, MESSAGE_WAIT_MS);
	}
	return l->is_overdue;
}

static bool may_have_earlier(struct shard_link *l, uint64_t stamp)
{
	if (l->held_stamp != 0)
		return l->held_stamp < stamp;
	if (!has_undelivered(l)) {
		l->awaited_since_ms = 0;
		return false;
	}
	/* Before the tail: the worker publishes its messages before it starts a transaction. */
	bool is_uncommitted = has_only_uncommitted(l);
	if (is_uncommitted)
		l->awaited_since_ms = 0;
	return reply_reader_tail(&l->reader) != l->reply_position ||
	       (!is_uncommitted && !has_timed_out(l));
}

bool message_order_admit(struct shard_link *l, uint64_t stamp)
{
	l->held_stamp = stamp;
	holding |= 1ull << l->index;
	l->awaited_since_ms = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		if (may_have_earlier(&proxy.shards[s], stamp))
			return false;
	}
	l->held_stamp = 0;
	holding &= ~(1ull << l->index);
	l->delivered_stamp = stamp;
	return true;
}

bool message_order_is_holding(void)
{
	return holding != 0;
}

bool message_order_is_idle(void)
{
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		if (has_undelivered(&proxy.shards[s]))
			return false;
	}
	return true;
}
