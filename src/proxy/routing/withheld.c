/* Recovery keeps a cut (log/cut.h). While one shard has logged its part of a cross-shard operation
 * and another has not, that cut would lack the part and all that follows it. So the replies that
 * the shards publish meanwhile stay in their rings until the operation is in all its logs (ADR
 * 241).
 *
 * That usually takes microseconds. For a shard that is down or busy, the escrow ends the wait
 * (jobs/escrow.c). No timeout does.
 */
#include "routing/routing.h"

#include <sys/param.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/log/cut.h"

enum { LOOK_EVERY_MS = 10 };

/* The replies before `tail` wait for the operations up to `key`. Later ones wait for them first. */
static struct withheld {
	uint64_t tail, key;
} withheld[BH_SHARDS_MAX];
static uint64_t withholding;   /* the shards whose entry is in use */
static uint64_t whole_version; /* at which no shard lagged */

/* Changes whenever a shard has begun a part. */
static uint64_t read_version(void)
{
	uint64_t sum = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++)
		sum += atomic_load_explicit(&proxy.shards[s].page->log.announced_key,
					    memory_order_acquire);
	return sum;
}

static const struct log_words *words_of(void *unused, unsigned shard)
{
	(void)unused;
	return &proxy.shards[shard].page->log;
}

/* Returns false if the WALs do not hold the node's data yet, or if neither they nor the escrow can
 * take the missing parts. A failing disk must not stop the reads that are queued behind a write. */
static bool can_keep_parts(void)
{
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		const struct shard_link *l = &proxy.shards[s];
		const struct log_words *log = &l->page->log;
		if (log->base != LOG_BASE_COUNTS || log_words_refusal(log) != 0)
			return false;
		if (l->state != SHARD_UP && shardpage_is_in_round(l->page))
			return false; /* a round is in no request ring */
	}
	return !proxy.clock->escrow.is_missing && !proxy.clock->is_wal_stalled;
}

/* The fence in sleep_word_begin() pairs with a worker's: either the look before the sleep sees its
 * part, or it sees the flag. The timer is for the escrow and for disk errors. */
static void ask_for_wakeup(void)
{
	static struct ev_timer timer;
	if (atomic_load_explicit(&proxy.page->awaits_parts, memory_order_relaxed) !=
	    (withholding != 0))
		atomic_store(&proxy.page->awaits_parts, withholding != 0);
	if (withholding == 0 || ev_is_active(&timer))
		return;
	ev_timer_init(&timer, proxy_only_wake, LOOK_EVERY_MS / 1000.0, 0);
	ev_timer_start(proxy.loop, &timer);
}

/* l->reply_limit is the ring's tail, as it was before the cut was taken. */
static void withhold(struct shard_link *l, const struct wal_live_cut *cut)
{
	struct withheld *w = &withheld[l->index];
	const uint64_t tail = l->reply_limit, bit = 1ull << l->index;
	if ((withholding & bit) && w->key <= cut->point.key) {
		l->reply_cleared = w->tail;
		withholding &= ~bit;
	}
	l->reply_limit = MAX(l->reply_cleared, l->reply_position);
	if (!(withholding & bit) && tail != l->reply_limit) {
		*w = (struct withheld){ tail, cut->begun_key };
		withholding |= bit;
	}
}

__attribute__((noinline)) static void look_closely(uint64_t shards, uint64_t version)
{
	const struct wal_peers peers = { .shards = proxy.shard_count, .of = words_of };
	struct wal_live_cut cut;
	cut.lagging = 0;
	/* Replies that wait for the disks need no help. */
	if (proxy.settings.appendonly && !cluster_mode(&proxy.settings).holds_replies &&
	    !FAULT_BREAKS("cut.withheld"))
		wal_cut_take_kept(&peers, proxy.clock->escrow.key, &cut);
	if (cut.lagging == 0)
		whole_version = version;
	if (cut.lagging == 0 || !can_keep_parts())
		shards = withholding = 0;
	for (; shards != 0; shards &= shards - 1)
		withhold(&proxy.shards[__builtin_ctzll(shards)], &cut);
	ask_for_wakeup();
}

uint64_t withheld_shards(void)
{
	return withholding;
}

void withheld_look(uint64_t shards)
{
	if (shards == 0)
		return;
	for (uint64_t left = shards; left != 0; left &= left - 1) {
		struct shard_link *l = &proxy.shards[__builtin_ctzll(left)];
		l->reply_limit =
			shards_has_reader(l) ? reply_reader_tail(&l->reader) : l->reply_position;
	}
	const uint64_t version = read_version();
	if (version != whole_version)
		look_closely(shards, version);
}
