/* Decides when an idle proxy polls. It backs off when work rarely comes in time, and when other
 * tasks want the CPU. */
#include "client/spinner.h"

enum {
	CREDIT_MAX = 32,
	MISS_COST = 2,     /* so polling goes on while two waits in three end in time */
	BACKOFF_MAX = 256, /* waits without polling between two attempts */
	CALM_WAITS = 1000, /* after which losing the CPU counts as an isolated event */
};

/* A yield that takes this long has given a time slice to a task that a sleeping proxy could have
 * preempted. Polling then pauses, for twice as long each time that it happens again soon. */
#define LOST_CPU_NS 500000ull
#define PAUSE_MIN_NS 10000000ull
#define PAUSE_MAX_NS 10000000000ull

static void note_miss(struct spinner_history *h)
{
	if (h->credit >= MISS_COST) {
		h->credit -= MISS_COST;
		return;
	}
	h->backoff = h->backoff < BACKOFF_MAX / 2 ? 2 * h->backoff + 1 : BACKOFF_MAX;
	h->skips = h->backoff;
}

static void begin_wait(struct spinner *s, enum spinner_goal goal, uint64_t now_ns)
{
	struct spinner_history *h = &s->history[goal];
	s->state = h->skips > 0 || now_ns < s->paused_until_ns ? SPINNER_SLEEPING : SPINNER_POLLING;
	s->goal = goal;
	s->began_ns = now_ns;
	h->skips -= h->skips > 0;
}

bool spinner_should_poll(struct spinner *s, enum spinner_goal goal, uint64_t limit_ns,
			 uint64_t now_ns)
{
	if (s->state == SPINNER_WORKING)
		begin_wait(s, goal, now_ns);
	if (s->state == SPINNER_POLLING && now_ns - s->began_ns >= limit_ns) {
		note_miss(&s->history[s->goal]);
		s->state = SPINNER_SLEEPING;
	}
	return s->state == SPINNER_POLLING;
}

void spinner_note_yield(struct spinner *s, uint64_t before_ns, uint64_t after_ns)
{
	if (after_ns - before_ns < LOST_CPU_NS)
		return;
	if (s->pause_ns == 0 || s->calm_waits >= CALM_WAITS)
		s->pause_ns = PAUSE_MIN_NS;
	else
		s->pause_ns = s->pause_ns < PAUSE_MAX_NS / 2 ? 2 * s->pause_ns : PAUSE_MAX_NS;
	s->paused_until_ns = after_ns + s->pause_ns;
	s->calm_waits = 0;
	s->state = SPINNER_SLEEPING;
}

void spinner_end_wait(struct spinner *s)
{
	if (s->state == SPINNER_POLLING) {
		struct spinner_history *h = &s->history[s->goal];
		h->credit += h->credit < CREDIT_MAX;
		if (h->credit == CREDIT_MAX)
			h->backoff = 0;
		s->calm_waits += s->calm_waits < CALM_WAITS;
	}
	s->state = SPINNER_WORKING;
}
