/* Recovery keeps a cut (log/cut.h). While one shard has logged its part of a cross-shard operation
 * and another has not, that cut would lack the part and all that follows it. So the replies that
 * the shards publish meanwhile stay in their rings until the operation is in all its logs (ADR 241).
 *
 * That usually takes microseconds. A shard that lags for longer is ignored until it has caught up,
 * so that it does not hold back the others.
 */
#include "routing/withheld.h"

#include <sys/param.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/log/cut.h"
#include "routing/shards.h"

enum { WITHHOLD_MS = 50 };

/* The replies before `tail` wait for the operations up to `key`. Later ones wait for them first. */
static struct withheld {
	uint64_t tail, key, since_ms;
} withheld[BH_SHARDS_MAX];
static uint64_t withholding; /* the shards whose entry is in use */
static uint64_t ignored;
static uint64_t whole_version; /* at which no other shard lagged */

/* Changes whenever a shard has begun a part, or an ignored one has ended one. */
static uint64_t read_version(void)
{
	uint64_t sum = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++)
		sum += atomic_load_explicit(&proxy.shards[s].page->log.announced_key,
					    memory_order_acquire);
	for (uint64_t left = ignored; left != 0; left &= left - 1)
		sum += atomic_load(&proxy.shards[__builtin_ctzll(left)].page->log.committed_key);
	return sum;
}

static const struct log_words *words_of(void *unused, unsigned shard)
{
	(void)unused;
	return &proxy.shards[shard].page->log;
}

static bool is_overdue(void)
{
	for (uint64_t left = withholding; left != 0; left &= left - 1) {
		if (proxy.mono_ms - withheld[__builtin_ctzll(left)].since_ms >= WITHHOLD_MS)
			return true;
	}
	return false;
}

/* Returns true if a shard lags that is not ignored. Replies that wait for the disks need no help. */
static bool take_cut(struct wal_live_cut *ret)
{
	const struct wal_peers peers = { .shards = proxy.shard_count, .of = words_of };
	if (!proxy.settings.appendonly || cluster_mode(&proxy.settings).holds_replies ||
	    FAULT_BREAKS("cut.withheld"))
		return false;
	wal_cut_take(&peers, ignored, ret);
	ignored = is_overdue() ? ret->lagging : ignored & ret->lagging;
	return (ret->lagging & ~ignored) != 0;
}

static void on_timer(struct ev_loop *loop, struct ev_timer *timer, int events)
{
	(void)loop, (void)timer, (void)events; /* the event loop's next turn looks again */
}

/* The fence in sleep_word_begin() pairs with a worker's: either the look before the sleep sees its
 * part, or it sees the flag. */
static void ask_for_wakeup(void)
{
	static struct ev_timer timer;
	if (atomic_load_explicit(&proxy.page->awaits_parts, memory_order_relaxed) !=
	    (withholding != 0))
		atomic_store(&proxy.page->awaits_parts, withholding != 0);
	if (withholding == 0 || ev_is_active(&timer))
		return;
	ev_timer_init(&timer, on_timer, WITHHOLD_MS / 5000.0, 0);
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
		*w = (struct withheld){ tail, cut->begun_key, proxy.mono_ms };
		withholding |= bit;
	}
}

__attribute__((noinline)) static void look_closely(uint64_t shards, uint64_t version)
{
	struct wal_live_cut cut;
	if (take_cut(&cut)) {
		for (; shards != 0; shards &= shards - 1)
			withhold(&proxy.shards[__builtin_ctzll(shards)], &cut);
	} else {
		whole_version = version;
		withholding = 0;
	}
	ask_for_wakeup();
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
