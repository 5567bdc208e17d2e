/* A worker with SCHED_BATCH preempts nobody when it wakes. A proxy gives way within microseconds,
 * but a program that computes keeps the CPU for milliseconds, and a lone request waits that long.
 * The kernel's account of the time in the run queue tells the two apart. */
#include "worker-local.h"

#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"

/* A shorter sample could consist of one lost time slice. */
#define SAMPLE_NS 20000000ull
#define WAIT_PER_SLICE_NS 100000ull
enum { WAIT_PER_RUN = 3 };
enum { PAUSE_MIN_MS = 500, PAUSE_MAX_MS = 32000 };
enum { TICK_OVERDUE_MS = 120 };

static struct batch_policy policy;
static uint64_t ticked_ms;
static int schedstat_fd = -1;

bool batch_policy_decide(struct batch_policy *b, const struct schedstat *totals, uint64_t now_ms)
{
	const uint64_t running_ns = totals->running_ns - b->before.running_ns;
	const uint64_t waiting_ns = totals->waiting_ns - b->before.waiting_ns;
	const uint64_t slices = totals->slices - b->before.slices;
	if (!b->is_paused && running_ns + waiting_ns < SAMPLE_NS)
		return true;
	b->before = *totals;
	if (b->is_paused) {
		b->is_paused = now_ms < b->paused_until_ms;
	} else if (waiting_ns > WAIT_PER_RUN * running_ns &&
		   waiting_ns > WAIT_PER_SLICE_NS * slices) {
		const bool has_recurred = now_ms < b->paused_until_ms + b->pause_ms;
		if (!has_recurred)
			b->pause_ms = PAUSE_MIN_MS;
		else if (b->pause_ms < PAUSE_MAX_MS)
			b->pause_ms *= 2;
		b->paused_until_ms = now_ms + b->pause_ms;
		b->is_paused = true;
	}
	return !b->is_paused;
}

void scheduling_prepare(void)
{
	schedstat_fd = open("/proc/self/schedstat", O_RDONLY | O_CLOEXEC);
	if (schedstat_fd < 0)
		log_debug("SCHED_BATCH stays on under any load: /proc/self/schedstat: %m");
}

static bool read_totals(struct schedstat *ret)
{
	char text[80] = "", *at = text;
	if (schedstat_fd < 0 || pread(schedstat_fd, text, sizeof(text) - 1, 0) <= 0)
		return false;
	ret->running_ns = strtoull(at, &at, 10);
	ret->waiting_ns = strtoull(at, &at, 10);
	ret->slices = strtoull(at, &at, 10);
	return true;
}

void scheduling_tick(void)
{
	const int current = policy.is_paused ? SCHED_OTHER : SCHED_BATCH;
	struct schedstat totals;
	ticked_ms = clock_mono_ms();
	/* Any other policy is the operator's choice. */
	if (sched_getscheduler(0) != current || !read_totals(&totals))
		return;
	const int wanted =
		batch_policy_decide(&policy, &totals, ticked_ms) ? SCHED_BATCH : SCHED_OTHER;
	if (wanted != current && sched_setscheduler(0, wanted, &(struct sched_param){ 0 }) != 0)
		log_warn("cannot change the scheduling policy: %m");
}

void scheduling_tick_if_overdue(void)
{
	if (clock_mono_ms() - ticked_ms >= TICK_OVERDUE_MS)
		scheduling_tick();
}
