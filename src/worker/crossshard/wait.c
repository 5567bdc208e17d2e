/* An answer from another worker takes about a microsecond if both are running, and a wake-up takes
 * ten times that. So a worker polls and yields before it sleeps. Each worker publishes its CPU,
 * because polling only delays a worker that needs the same one. */
#include "crossshard/crossshard.h"

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "crossshard/fence-local.h"
#include "request/request.h"
#include "worker-local.h"

enum {
	SPIN_NS = 10000,    /* between two yields */
	SPINS_PER_LOOK = 8, /* at the clock */
	POLL_NS = 20000,    /* about the cost of sleeping */
	SLEEP_MS_MAX = 20,  /* a bell that was never rung costs no more than this */
};

/* On a busy host a yield can cost a time slice. A pause limits that to a ninth of the time. */
enum { LOST_CPU_NS = 1000000, YIELD_PAUSE_FACTOR = 8 };
static uint64_t yields_paused_until_ns;

static inline void relax(void)
{
#if defined(__x86_64__)
	__builtin_ia32_pause();
#endif
}

/* Until the bell rings, or for `ms`. */
static void sleep_on_bell(struct worker *w, int ms)
{
	struct pollfd bell = { .fd = w->own_bell, .events = POLLIN };
	if (poll(&bell, 1, ms) < 0 && errno != EINTR)
		panic("poll: %s", strerror(errno));
}

static bool spin(bool (*is_there)(const void *arg), const void *arg, uint64_t ns)
{
	uint64_t until = clock_mono_ns() + ns;
	do {
		for (unsigned i = 0; i < SPINS_PER_LOOK; i++) {
			if (is_there(arg))
				return true;
			relax();
		}
	} while (clock_mono_ns() < until);
	return false;
}

/* Stored only when it changes, so that it stays in the other workers' caches. */
static int publish_cpu(struct worker *w)
{
	const int cpu = sched_getcpu();
	if (atomic_load_explicit(&w->page->fence.cpu, memory_order_relaxed) != cpu)
		atomic_store_explicit(&w->page->fence.cpu, cpu, memory_order_relaxed);
	return cpu;
}

static bool shares_cpu(struct worker *w, uint64_t shards)
{
	const int cpu = publish_cpu(w);
	for (shards &= ~(1ull << w->index); cpu >= 0 && shards != 0; shards &= shards - 1) {
		const struct fence_words *f = fence_of(w, (unsigned)__builtin_ctzll(shards));
		if (atomic_load_explicit(&f->cpu, memory_order_relaxed) == cpu)
			return true;
	}
	return false;
}

static bool poll_for_a_while(struct worker *w, uint64_t shards, bool (*is_there)(const void *arg),
			     const void *arg)
{
	uint64_t now_ns = clock_mono_ns();
	const uint64_t until_ns = now_ns + POLL_NS;
	while (!(shares_cpu(w, shards) ? is_there(arg) : spin(is_there, arg, SPIN_NS))) {
		const uint64_t before_ns = now_ns;
		if (now_ns >= until_ns || now_ns < yields_paused_until_ns)
			return false;
		(void)sched_yield();
		now_ns = clock_mono_ns();
		if (now_ns - before_ns > LOST_CPU_NS)
			yields_paused_until_ns = now_ns + YIELD_PAUSE_FACTOR * (now_ns - before_ns);
	}
	return true;
}

bool fence_wait(struct worker *w, uint64_t shards, bool (*is_there)(const void *arg),
		const void *arg, uint64_t deadline_ns)
{
	crashpage_beat(w->crash);
	if (poll_for_a_while(w, shards, is_there, arg))
		return true;
	for (;;) {
		scheduling_tick_if_overdue();
		sleep_word_begin(&w->page->sleep);
		bool is_awaited = !is_there(arg);
		uint64_t now = clock_mono_ns(), left_ms = (deadline_ns - now) / 1000000 + 1;
		if (is_awaited && now < deadline_ns)
			sleep_on_bell(w, left_ms < SLEEP_MS_MAX ? (int)left_ms : SLEEP_MS_MAX);
		sleep_word_end(&w->page->sleep);
		(void)publish_cpu(w);
		doorbell_clear(w->own_bell);
		crashpage_beat(w->crash);
		if (is_there(arg))
			return true;
		serve_ring_for_published(w);
		if (now >= deadline_ns)
			return false;
	}
}
