/* A successor whose predecessor died in an operation over several shards.
 *
 *   predecessor was   with undo records                    without
 *   READY             WITHDRAWN, then rolled back          still READY: goes on
 *   WITHDRAWN         rolled back                          still WITHDRAWN
 *   PREPARED          waits for the decision and follows,  had ended it
 *                     or WITHDRAWN, if the home wants more
 *   HOME              committed if it had decided so;      had not begun, or had ended it
 *                     else the supervisor has aborted it
 *
 * Then it comes to the same record again, before anything else, because the home may be reading
 * this arena; and ends it. A successor that gives up the arena, verifies it or rolls it back first
 * withdraws, and waits until nobody reads it any more.
 */
#include <time.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "crossshard/fence-local.h"
#include "crossshard/crossshard.h"

enum { BLOCKED_SLEEP_NS = 100000 };

struct doubt {
	const struct fence_words *home, *own;
	unsigned self;
	uint64_t key;
};

static bool is_decided(const void *arg)
{
	const struct doubt *d = arg;
	return fence_verdict(d->home, d->key) != FENCE_UNDECIDED;
}

/* The home has not taken the promise, and cannot do so any more without an answer. */
static bool is_asked_again(const struct doubt *d)
{
	return fence_is_asked(d->home, d->own, d->self, d->key);
}

static bool has_ended_doubt(const void *arg)
{
	return is_decided(arg) || is_asked_again(arg);
}

static bool may_go(const void *arg)
{
	const struct doubt *d = arg;
	return is_decided(arg) || fence_may_leave(d->home, d->key);
}

static struct doubt doubt_of(const struct worker *w)
{
	const struct fence_words *own = &w->page->fence;
	uint64_t word = fence_ready(own);
	unsigned home = (unsigned)atomic_load_explicit(&own->home, memory_order_relaxed);
	return (struct doubt){
		.home = fence_of(w, home < w->shards ? home : w->index),
		.own = own,
		.self = w->index,
		.key = fence_key_of(word),
	};
}

/* Nobody reads this arena from here on. */
static void withdraw(struct worker *w)
{
	struct doubt d = doubt_of(w);
	fence_set(&w->page->fence, d.key, FENCE_WITHDRAWN);
	fence_ring(w, UINT64_MAX);
	(void)fence_wait(w, 0, may_go, &d, FENCE_FOR_EVER);
}

bool fence_recover(struct worker *w, bool keeps_arena)
{
	uint64_t undo = atomic_load_explicit(&w->page->undo_len, memory_order_relaxed);
	struct doubt d = doubt_of(w);
	if (FAULT_BREAKS("takeover.decision"))
		return false;
	switch (fence_state_of(fence_ready(&w->page->fence))) {
	case FENCE_PREPARED:
		if (undo == 0)
			return false;
		log_info("waiting for the outcome of a cross-shard transaction that the "
			 "previous worker prepared");
		(void)fence_wait(w, 0, has_ended_doubt, &d, FENCE_FOR_EVER);
		if (!is_decided(&d))
			withdraw(w);
		return (keeps_arena || w->log) && fence_verdict(d.home, d.key) == FENCE_COMMIT;
	case FENCE_HOME:
		if (!is_decided(&d))
			panic("nobody has decided for the dead home of an operation");
		return (keeps_arena || w->log) && undo != 0 &&
		       fence_verdict(d.home, d.key) == FENCE_COMMIT;
	case FENCE_READY:
	case FENCE_WITHDRAWN:
		if (!keeps_arena || undo != 0 || w->go.mode == START_VERIFY)
			withdraw(w);
		return false;
	default:
		return false;
	}
}

void fence_resume(struct worker *w, bool was_rolled_back)
{
	struct fence_words *own = &w->page->fence;
	uint64_t word = fence_ready(own), key = fence_key_of(word);
	enum fence_state state = fence_state_of(word);
	if (state == FENCE_NONE || state == FENCE_LEFT)
		return;
	if (state == FENCE_READY && was_rolled_back) {
		fence_set(own, key, FENCE_WITHDRAWN);
		fence_ring(w, UINT64_MAX);
	}
	while (atomic_load_explicit(&w->page->done, memory_order_relaxed) < key &&
	       order_advance(w, key) == ADVANCE_BLOCKED)
		nanosleep(&(struct timespec){ .tv_nsec = BLOCKED_SLEEP_NS }, NULL);
	if (fence_state_in(own, key) == FENCE_LEFT)
		return;
	/* It had ended it, or the proxy that sent it broke a rule and is not listened to. */
	if (state == FENCE_READY || state == FENCE_WITHDRAWN)
		withdraw(w);
	fence_leave(w, key);
	fence_ring(w, UINT64_MAX);
}
