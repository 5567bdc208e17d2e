/*
 * The supervision policy as a table: rules[state][event]. What is not in the table does not happen.
 *
 *              START             HELLO             READY
 *      DOWN ----------> STARTING -------> LOADING -------> UP
 *                        ^   ^               |   RESTART,  |
 *                  TIMER |   | first death:  |   SHUTDOWN  |
 *                        |   | at once       v             v
 *                    BACKOFF +----------- DRAINING <-------+
 *                        ^   |               | TIMER       | STALLED, VIOLATION
 *                        |   |  EXIT_*       v             v
 *                        +---+---------- STOPPING <--------+
 *                            |
 *                            +--> HELD (EX_CONFIG, wrong ABI)      DOWN (the node stops)
 *
 * Where a death leads depends on more than the state, so those entries say AFTER_EXIT and
 * after_exit() decides. Two promises hold for every sequence of events, and the unit test checks
 * them: a slot that is neither held nor closing always has a process or a timer that will start
 * one, and a process that was told to go always has a timer that ends in SIGKILL.
 *
 * Why a kill from outside is not a failure: it says nothing about the role, and delaying the
 * restart would turn an operator's kill -9, which is a pause of milliseconds, into an outage of
 * seconds.
 */
#include "process/policy.h"

#include "bulkhead/base/panic.h"

#define AFTER_EXIT SLOT_STATES /* a next state that after_exit() works out */

/* Which limit a rule's timer uses. */
enum limit { NO_TIMER, KEEP_TIMER, HELLO_TIMER, READY_TIMER, ASK_TIMER, KILL_TIMER };

/* What a rule remembers about the process. */
enum mark {
	MARK_ASKED = 1u << 0,
	MARK_BLAMED = 1u << 1,
	MARK_MISFIT = 1u << 2,
	MARK_CLOSING = 1u << 3,
	MARK_UP = 1u << 4,
};

struct rule {
	bool is_set;
	enum slot_state next;
	enum limit timer;
	unsigned actions;
	unsigned marks;
};

#define TO(next_, timer_, actions_, marks_) \
	{ \
		.is_set = true, .next = (next_), .timer = (timer_), .actions = (actions_), \
		.marks = (marks_) \
	}
#define SPAWN(marks_) TO(SLOT_STARTING, HELLO_TIMER, SLOT_DO_SPAWN, marks_)
#define KILL(marks_) TO(SLOT_STOPPING, KILL_TIMER, SLOT_DO_KILL, marks_)
#define ABORT(marks_) TO(SLOT_STOPPING, KILL_TIMER, SLOT_DO_ABORT, marks_)
#define ASK(marks_) TO(SLOT_DRAINING, ASK_TIMER, SLOT_DO_ASK, marks_)
#define REST(marks_) TO(SLOT_DOWN, NO_TIMER, 0, marks_)
#define GONE TO(AFTER_EXIT, NO_TIMER, 0, 0)

#define EXITS \
	[SLOT_EXIT_CLEAN] = GONE, [SLOT_EXIT_KILLED] = GONE, [SLOT_EXIT_CONFIG] = GONE, \
	[SLOT_EXIT_CRASH] = GONE

static const struct rule rules[SLOT_STATES][SLOT_EVENTS] = {
	[SLOT_DOWN] = {
		[SLOT_START] = SPAWN(0),
		[SLOT_SHUTDOWN] = REST(MARK_CLOSING),
		[SLOT_SHUTDOWN_NOW] = REST(MARK_CLOSING),
	},
	/* Nothing has been handed to a process in this state, so there is nothing for it to
	 * finish. */
	[SLOT_STARTING] = {
		[SLOT_SPAWN_FAILED] = GONE,
		[SLOT_UNWANTED] = REST(0),
		[SLOT_HELLO] = TO(SLOT_LOADING, NO_TIMER, SLOT_DO_GREET, 0),
		[SLOT_BAD_HELLO] = KILL(MARK_BLAMED | MARK_MISFIT),
		[SLOT_VIOLATION] = KILL(MARK_BLAMED),
		[SLOT_IN_THE_WAY] = KILL(0),
		[SLOT_TIMER] = KILL(MARK_BLAMED),
		[SLOT_RESTART] = KILL(MARK_ASKED),
		[SLOT_RESTART_NOW] = KILL(MARK_ASKED),
		[SLOT_SHUTDOWN] = KILL(MARK_CLOSING),
		[SLOT_SHUTDOWN_NOW] = KILL(MARK_CLOSING),
		EXITS,
	},
	[SLOT_LOADING] = {
		[SLOT_GRANTED] = TO(SLOT_LOADING, READY_TIMER, 0, 0),
		[SLOT_READY] = TO(SLOT_UP, NO_TIMER, 0, MARK_UP),
		[SLOT_STALLED] = ABORT(MARK_BLAMED),
		[SLOT_VIOLATION] = KILL(MARK_BLAMED),
		[SLOT_IN_THE_WAY] = KILL(0),
		[SLOT_TIMER] = ABORT(MARK_BLAMED),
		[SLOT_RESTART] = ASK(MARK_ASKED),
		[SLOT_RESTART_NOW] = KILL(MARK_ASKED),
		[SLOT_SHUTDOWN] = ASK(MARK_CLOSING),
		[SLOT_SHUTDOWN_NOW] = KILL(MARK_CLOSING),
		EXITS,
	},
	[SLOT_UP] = {
		[SLOT_STALLED] = ABORT(MARK_BLAMED),
		[SLOT_VIOLATION] = KILL(MARK_BLAMED),
		[SLOT_IN_THE_WAY] = KILL(0),
		[SLOT_RESTART] = ASK(MARK_ASKED),
		[SLOT_RESTART_NOW] = KILL(MARK_ASKED),
		[SLOT_SHUTDOWN] = ASK(MARK_CLOSING),
		[SLOT_SHUTDOWN_NOW] = KILL(MARK_CLOSING),
		EXITS,
	},
	[SLOT_DRAINING] = {
		[SLOT_STALLED] = ABORT(MARK_BLAMED),
		[SLOT_VIOLATION] = KILL(MARK_BLAMED),
		[SLOT_IN_THE_WAY] = KILL(0),
		[SLOT_TIMER] = TO(SLOT_STOPPING, KILL_TIMER, SLOT_DO_TERM, 0),
		[SLOT_RESTART_NOW] = KILL(MARK_ASKED),
		[SLOT_SHUTDOWN] = TO(SLOT_DRAINING, ASK_TIMER, 0, MARK_CLOSING),
		[SLOT_SHUTDOWN_NOW] = KILL(MARK_CLOSING),
		EXITS,
	},
	/* A process can take its time to die after SIGKILL (uninterruptible I/O): keep trying. One
	 * that was asked more kindly is killed when it is in the way. */
	[SLOT_STOPPING] = {
		[SLOT_IN_THE_WAY] = KILL(0),
		[SLOT_TIMER] = KILL(0),
		[SLOT_RESTART_NOW] = KILL(0),
		[SLOT_SHUTDOWN] = TO(SLOT_STOPPING, KEEP_TIMER, 0, MARK_CLOSING),
		[SLOT_SHUTDOWN_NOW] = KILL(MARK_CLOSING),
		EXITS,
	},
	[SLOT_BACKOFF] = {
		[SLOT_TIMER] = SPAWN(0),
		[SLOT_RESTART] = SPAWN(0),
		[SLOT_RESTART_NOW] = SPAWN(0),
		[SLOT_SHUTDOWN] = REST(MARK_CLOSING),
		[SLOT_SHUTDOWN_NOW] = REST(MARK_CLOSING),
	},
	[SLOT_HELD] = {
		[SLOT_RESTART] = SPAWN(0),
		[SLOT_RESTART_NOW] = SPAWN(0),
		[SLOT_SHUTDOWN] = REST(MARK_CLOSING),
		[SLOT_SHUTDOWN_NOW] = REST(MARK_CLOSING),
	},
};

void policy_init(struct policy *p)
{
	*p = (struct policy){ .state = SLOT_DOWN, .kill_credit = POLICY_KILL_CREDIT_MAX };
}

bool policy_is_live(enum slot_state state)
{
	return state >= SLOT_STARTING && state <= SLOT_STOPPING;
}

uint32_t policy_backoff_ms(uint32_t failures, uint32_t jitter)
{
	uint32_t base = POLICY_BACKOFF_FIRST_MS;
	uint32_t spread;

	if (failures <= 1)
		return 0;
	for (uint32_t i = 2; i < failures && base < POLICY_BACKOFF_MAX_MS; i++)
		base *= 2;
	if (base > POLICY_BACKOFF_MAX_MS)
		base = POLICY_BACKOFF_MAX_MS;
	spread = base * POLICY_JITTER_PERCENT / 100;
	return base - spread + jitter % (2 * spread + 1);
}

/* Takes one credit for a restart after a kill from outside, if there is one. */
static bool take_kill_credit(struct policy *p, uint64_t now_ms)
{
	uint64_t earned = (now_ms - p->kill_credit_ms) / POLICY_KILL_CREDIT_MS;

	if (earned >= POLICY_KILL_CREDIT_MAX - p->kill_credit) {
		p->kill_credit = POLICY_KILL_CREDIT_MAX;
		p->kill_credit_ms = now_ms; /* a full bucket earns nothing */
	} else {
		p->kill_credit += (uint32_t)earned;
		p->kill_credit_ms += earned * POLICY_KILL_CREDIT_MS;
	}
	if (p->kill_credit == 0)
		return false;
	p->kill_credit--;
	return true;
}

/* Tells whether this death gives no reason to wait before the next start. */
static bool is_blameless(struct policy *p, enum slot_event event, uint64_t now_ms)
{
	if (p->is_blamed || (event != SLOT_EXIT_CLEAN && event != SLOT_EXIT_KILLED))
		return false;
	return p->is_asked || (p->up_ms != 0 && take_kill_credit(p, now_ms));
}

/* The process is gone: decides what follows. Returns the delay of BACKOFF, 0 otherwise. */
static uint32_t after_exit(struct policy *p, enum slot_event event, uint64_t now_ms,
			   uint32_t jitter)
{
	uint32_t delay_ms = 0;

	if (p->is_closing) {
		p->state = SLOT_DOWN;
		return 0;
	}
	if (p->is_misfit || event == SLOT_EXIT_CONFIG) {
		p->state = SLOT_HELD;
		return 0;
	}
	if (p->up_ms != 0 && now_ms - p->up_ms >= POLICY_STEADY_MS)
		p->failures = 0;
	if (!is_blameless(p, event, now_ms)) {
		p->failures++;
		delay_ms = policy_backoff_ms(p->failures, jitter);
		/* Nothing has changed since a fork that failed, so never retry it at once. */
		if (delay_ms == 0 && event == SLOT_SPAWN_FAILED)
			delay_ms = POLICY_BACKOFF_FIRST_MS;
	}
	p->state = delay_ms > 0 ? SLOT_BACKOFF : SLOT_STARTING;
	return delay_ms;
}

static void put_marks(struct policy *p, unsigned marks, uint64_t now_ms)
{
	if (marks & MARK_ASKED)
		p->is_asked = true;
	if (marks & MARK_BLAMED)
		p->is_blamed = true;
	if (marks & MARK_MISFIT)
		p->is_misfit = true;
	if (marks & MARK_CLOSING)
		p->is_closing = true;
	if (marks & MARK_UP)
		p->up_ms = now_ms;
}

static uint32_t timer_of(const struct policy *p, enum limit timer,
			 const struct policy_limits *limits)
{
	switch (timer) {
	case HELLO_TIMER:
		return limits->hello_ms;
	case READY_TIMER:
		return limits->ready_ms;
	case ASK_TIMER:
		return p->is_closing ? limits->shutdown_ms : limits->restart_ms;
	case KILL_TIMER:
		return limits->kill_ms;
	case NO_TIMER:
	case KEEP_TIMER:
		break;
	}
	return 0;
}

/* A new process inherits nothing of its predecessor's record but the failures. */
static void forget_process(struct policy *p)
{
	p->is_asked = false;
	p->is_blamed = false;
	p->is_misfit = false;
	p->up_ms = 0;
}

struct policy_step policy_next(struct policy *p, enum slot_event event,
			       const struct policy_limits *limits, uint64_t now_ms, uint32_t jitter)
{
	const struct rule *rule;
	struct policy_step step = { 0 };

	BH_ASSERT(p->state < SLOT_STATES && event < SLOT_EVENTS && now_ms != 0);
	rule = &rules[p->state][event];
	/* Closed for good: not even START opens it again. */
	if (!rule->is_set || (p->is_closing && p->state == SLOT_DOWN)) {
		step.is_ignored = true;
		return step;
	}
	step.actions = rule->actions;
	put_marks(p, rule->marks, now_ms);
	if (rule->next == AFTER_EXIT) {
		step.timer_ms = after_exit(p, event, now_ms, jitter);
		if (limits->backoff_max_ms != 0 && step.timer_ms > limits->backoff_max_ms)
			step.timer_ms = limits->backoff_max_ms;
		if (p->state == SLOT_STARTING) {
			step.actions |= SLOT_DO_SPAWN;
			step.timer_ms = limits->hello_ms;
		}
	} else {
		p->state = rule->next;
		step.timer_ms = timer_of(p, rule->timer, limits);
	}
	if (step.actions & SLOT_DO_SPAWN || !policy_is_live(p->state))
		forget_process(p);
	if (step.timer_ms > 0)
		step.actions |= SLOT_DO_ARM;
	else if (rule->timer != KEEP_TIMER)
		step.actions |= SLOT_DO_DISARM;
	return step;
}

/*
 * A worker that was never told to go has not touched the arena, so its successor does what it would
 * have done. One that was preparing an empty arena and died left a half-built one: it must be built
 * anew, however it died. So may one that was verifying, since a failed check goes on to reload.
 * Otherwise warm is a whitelist.
 */
struct policy_start policy_next_start(struct policy_start last, struct policy_death death)
{
	if (!death.was_granted)
		return last;
	if (!death.was_ready && last.mode != START_WARM)
		return (struct policy_start){ .mode = START_COLD,
					      .skip_open =
						      last.skip_open || (last.mode == START_COLD &&
									 !death.is_whitelisted) };
	/* Nothing says that a process which only took too long has damaged its memory: its request
	 * is rolled back like that of a killed one, but it is not run again, unless somebody had
	 * stopped the process. */
	if (death.was_stalled)
		return (struct policy_start){ .mode = START_WARM, .skip_open = !death.was_halted };
	if (death.is_whitelisted)
		return (struct policy_start){ .mode = START_WARM,
					      .skip_open = last.skip_open && !death.was_ready };
	return (struct policy_start){ .mode = death.may_verify ? START_VERIFY : START_COLD,
.skip_open = true };
}

const char *slot_state_name(enum slot_state state)
{
	static const char *const names[SLOT_STATES] = {
		[SLOT_DOWN] = "down",         [SLOT_STARTING] = "starting",
		[SLOT_LOADING] = "loading",   [SLOT_UP] = "up",
		[SLOT_DRAINING] = "draining", [SLOT_STOPPING] = "stopping",
		[SLOT_BACKOFF] = "backoff",   [SLOT_HELD] = "held",
	};

	return state < SLOT_STATES ? names[state] : "?";
}

const char *slot_event_name(enum slot_event event)
{
	static const char *const names[SLOT_EVENTS] = {
		[SLOT_START] = "start",
		[SLOT_SPAWN_FAILED] = "spawn failed",
		[SLOT_UNWANTED] = "unwanted",
		[SLOT_HELLO] = "hello",
		[SLOT_BAD_HELLO] = "hello of another ABI",
		[SLOT_GRANTED] = "granted",
		[SLOT_READY] = "ready",
		[SLOT_EXIT_CLEAN] = "clean exit",
		[SLOT_EXIT_KILLED] = "killed",
		[SLOT_EXIT_CONFIG] = "configuration error",
		[SLOT_EXIT_CRASH] = "crash",
		[SLOT_STALLED] = "stalled",
		[SLOT_VIOLATION] = "violation",
		[SLOT_IN_THE_WAY] = "in the way",
		[SLOT_TIMER] = "timer",
		[SLOT_RESTART] = "restart",
		[SLOT_RESTART_NOW] = "restart now",
		[SLOT_SHUTDOWN] = "shutdown",
		[SLOT_SHUTDOWN_NOW] = "shutdown now",
	};

	return event < SLOT_EVENTS ? names[event] : "?";
}
