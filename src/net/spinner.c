/* Decides when an idle process polls. It backs off when work rarely comes in time, and when other
 * tasks want the CPU.
 *
 * Polling takes more CPU than sleeping, and raises the throughput only of clients that send back to
 * back. So it also stops while long waits for requests make up over a fifth of the time. */
#include "bulkhead/net/spinner.h"

#include "bulkhead/base/num.h"

enum {
	CREDIT_MAX = 32,
	MISS_COST = 2,     /* so polling goes on while two waits in three end in time */
	BACKOFF_MAX = 256, /* waits without polling between two attempts */
	CALM_WAITS = 1000, /* after which losing the CPU counts as an isolated event */
};

/* A yield that takes this long has given a time slice to a task that a sleeping process could have
 * preempted. Polling then pauses, for twice as long each time that it happens again soon. */
#define LOST_CPU_NS 500000ull
#define PAUSE_MIN_NS 10000000ull
#define PAUSE_MAX_NS 10000000000ull

enum {
	LONG_WAIT_LIMITS = 3, /* a long wait is so many times the limit for polling */
	SLACK_DECAY = 4,
	SLACK_STEP_NS = 500000, /* at most, so that a single pause does not stop the polling */
	SLACK_LIGHT_NS = 2 * SLACK_STEP_NS,
	SLACK_MAX_NS = 4 * SLACK_STEP_NS,
};

static void update_slack(struct spinner *s, uint64_t now_ns)
{
	uint64_t long_ns = now_ns - s->began_ns;
	if (s->goal != SPIN_FOR_REQUEST || long_ns < LONG_WAIT_LIMITS * s->limit_ns)
		long_ns = 0;
	s->slack_ns -= num_min(s->slack_ns, (now_ns - s->ended_ns - long_ns) / SLACK_DECAY);
	s->slack_ns = num_min(s->slack_ns + num_min(long_ns, SLACK_STEP_NS), SLACK_MAX_NS);
	s->ended_ns = now_ns;
}

bool spinner_is_load_light(const struct spinner *s)
{
	return s->slack_ns > SLACK_LIGHT_NS;
}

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
	const bool is_paused = now_ns < s->paused_until_ns || spinner_is_load_light(s);
	s->state = h->skips > 0 || is_paused ? SPINNER_SLEEPING : SPINNER_POLLING;
	s->goal = goal;
	s->began_ns = now_ns;
	h->skips -= h->skips > 0;
}

bool spinner_should_poll(struct spinner *s, enum spinner_goal goal, uint64_t limit_ns,
			 uint64_t now_ns)
{
	s->limit_ns = limit_ns;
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

void spinner_end_wait(struct spinner *s, uint64_t now_ns)
{
	if (s->state != SPINNER_WORKING)
		update_slack(s, now_ns);
	if (s->state == SPINNER_POLLING) {
		struct spinner_history *h = &s->history[s->goal];
		h->credit += h->credit < CREDIT_MAX;
		if (h->credit == CREDIT_MAX)
			h->backoff = 0;
		s->calm_waits += s->calm_waits < CALM_WAITS;
	}
	s->state = SPINNER_WORKING;
}
