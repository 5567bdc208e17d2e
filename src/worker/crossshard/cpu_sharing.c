/* Two workers that answer each other by polling need a CPU each. On one CPU every exchange is a
 * context switch, which halves the throughput. The kernel sees two tasks that take turns and leaves
 * them there, so the participant moves itself.
 *
 * A CPU that another program occupies is far worse than a shared one. So each move is a trial: if
 * the exchanges become slower, the pause before the next move doubles.
 *
 * Workers that sleep between transactions are often woken on one CPU again, because the proxy is
 * running on the other. So during a trial the move is repeated in each long transaction, and a
 * trial that needs such repeats is renewed until it fails. */
#include "crossshard/cpu_sharing.h"

#include <sched.h>

#define PERIOD_NS 1000000ull
#define TRIAL_NS 8000000ull
/* A trial that lasts this long has outlived the load, and shows nothing. */
#define IDLE_NS 32000000ull
/* With rarer waits, the workers would sleep between them on any CPU. */
#define GAP_MAX_NS 125000ull
#define PAUSE_MIN_NS 8000000ull
#define PAUSE_MAX_NS 2000000000ull
/* On a busy host a yield can cost a time slice. The pause limits that to a ninth of the time. */
#define LOST_CPU_NS 1000000ull
enum { YIELD_PAUSE_FACTOR = 8 };
/* So many waits on a shared CPU cost about as much as a move. */
enum { SHARED_WAITS_MAX = 3 };

static void end_trial(struct cpu_sharing *s, uint64_t gap_ns, uint64_t now_ns)
{
	const bool has_failed = 2 * gap_ns > 3 * s->gap_before_ns;
	const bool is_stale = now_ns - s->since_ns > IDLE_NS;
	if (has_failed || is_stale || !s->has_repeated)
		s->gap_before_ns = 0;
	s->has_repeated = false;
	if (is_stale)
		return;
	s->pause_ns = has_failed ? 2 * s->pause_ns + PAUSE_MIN_NS : s->pause_ns / 4;
	if (s->pause_ns > PAUSE_MAX_NS)
		s->pause_ns = PAUSE_MAX_NS;
	s->moves_paused_until_ns = now_ns + s->pause_ns;
}

/* True at most once per transaction. */
static bool is_repeat_due(struct cpu_sharing *s, uint64_t transaction, bool is_shared)
{
	if (transaction != s->transaction)
		s->shared_in_transaction = 0;
	s->transaction = transaction;
	if (!is_shared || ++s->shared_in_transaction != SHARED_WAITS_MAX)
		return false;
	s->has_repeated = true;
	return true;
}

bool cpu_sharing_note(struct cpu_sharing *s, uint64_t transaction, bool is_shared, uint64_t now_ns)
{
	const bool is_trial = s->gap_before_ns != 0;
	s->waits++;
	s->shared += is_shared;
	if (now_ns - s->since_ns < (is_trial ? TRIAL_NS : PERIOD_NS))
		return is_trial && is_repeat_due(s, transaction, is_shared);
	const uint64_t gap_ns = (now_ns - s->since_ns) / s->waits;
	const bool was_shared = is_shared && 2 * s->shared > s->waits;
	if (is_trial)
		end_trial(s, gap_ns, now_ns);
	s->since_ns = now_ns;
	s->waits = s->shared = 0;
	if (!was_shared || gap_ns > GAP_MAX_NS || now_ns < s->moves_paused_until_ns)
		return false;
	s->gap_before_ns = gap_ns;
	return true;
}

bool cpu_sharing_may_yield(const struct cpu_sharing *s, uint64_t now_ns)
{
	return now_ns >= s->yields_paused_until_ns;
}

void cpu_sharing_note_yield(struct cpu_sharing *s, uint64_t before_ns, uint64_t after_ns)
{
	if (after_ns - before_ns > LOST_CPU_NS)
		s->yields_paused_until_ns = after_ns + YIELD_PAUSE_FACTOR * (after_ns - before_ns);
}

void cpu_leave(int cpu)
{
	cpu_set_t allowed, others, now;
	if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0 || CPU_COUNT(&allowed) < 2)
		return;
	others = allowed;
	CPU_CLR(cpu, &others);
	if (sched_setaffinity(0, sizeof(others), &others) != 0)
		return;
	/* The move can take a while. An affinity that somebody else has set meanwhile stays. */
	if (sched_getaffinity(0, sizeof(now), &now) != 0 || CPU_EQUAL(&now, &others))
		(void)sched_setaffinity(0, sizeof(allowed), &allowed);
}
