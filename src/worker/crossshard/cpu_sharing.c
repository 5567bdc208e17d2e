/* Two workers that answer each other by polling need a CPU each. On one CPU every exchange is a
 * context switch, which halves the throughput. The kernel sees two tasks that take turns and leaves
 * them there, so the participant moves itself. */
#include "crossshard/cpu_sharing.h"

#include <sched.h>

enum { SHARED_TRANSACTIONS = 16 };

/* The transactions must be this dense, or the workers would sleep between them on any CPU. */
#define WINDOW_NS 2000000ull
/* While moves do not last, as with more workers than CPUs, the pause between them doubles. */
#define PAUSE_MIN_NS 1000000ull
#define PAUSE_MAX_NS 32000000ull

bool cpu_sharing_note(struct cpu_sharing *s, bool is_shared, uint64_t now_ns)
{
	if (!is_shared || now_ns - s->since_ns > WINDOW_NS) {
		s->count = 0;
		s->since_ns = now_ns;
	}
	s->count += is_shared;
	uint64_t stayed_ns = now_ns - s->moved_ns;
	if (s->count < SHARED_TRANSACTIONS || stayed_ns < s->pause_ns)
		return false;
	if (stayed_ns > 2 * s->pause_ns + WINDOW_NS)
		s->pause_ns = PAUSE_MIN_NS;
	else
		s->pause_ns = s->pause_ns < PAUSE_MAX_NS / 2 ? 2 * s->pause_ns : PAUSE_MAX_NS;
	s->moved_ns = now_ns;
	s->count = 0;
	return true;
}

void cpu_leave(int cpu)
{
	cpu_set_t allowed, others;
	if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0 || CPU_COUNT(&allowed) < 2)
		return;
	others = allowed;
	CPU_CLR(cpu, &others);
	if (sched_setaffinity(0, sizeof(others), &others) == 0)
		(void)sched_setaffinity(0, sizeof(allowed), &allowed);
}
