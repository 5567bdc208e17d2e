/*
 * The supervision policy: every state with every event against a table written down here a second
 * time, every way to die in every circumstance, and random lives with the promises of policy.c
 * checked after each step. The pure function of the node's clock is tested here too.
 */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/rand.h"

#include "../../src/supervisor/shm/shm-local.h"
#include "../../src/supervisor/process/policy.h"
#include "../../src/supervisor/crossshard/publication.h"

static const struct policy_limits limits = {
	.hello_ms = 11,
	.ready_ms = 12,
	.restart_ms = 13,
	.shutdown_ms = 14,
	.kill_ms = 15,
};

#define NOW_MS 1000000u

/* For loops of millions: libcheck's own assertions write to a pipe even when they hold. */
#define MUST(expr) ((expr) ? (void)0 : ck_abort_msg("line %d: %s", __LINE__, #expr))

/* ---- every state with every event
 * ------------------------------------------------------------- */

/* What a process in this state has behind it when nothing unusual happened. */
static struct policy policy_in(enum slot_state state)
{
	struct policy p;

	policy_init(&p);
	p.state = state;
	if (state == SLOT_UP || state == SLOT_DRAINING || state == SLOT_STOPPING)
		p.up_ms = NOW_MS - 1000;
	return p;
}

/*
 * One cell: next state, actions, timer. "-" is "nothing happens". Letters: S spawn, G greet, Q ask,
 * T term, A abort, K kill; then the timer: h hello, r ready, q restart, x shutdown, k kill, b
 * backoff, 0 disarmed, = untouched.
 */
struct cell {
	enum slot_state next;
	const char *what;
};
#define NONE \
	{ \
		SLOT_STATES, "-" \
	}

static const struct cell expected[SLOT_STATES][SLOT_EVENTS] = {
	[SLOT_DOWN] = { { SLOT_STARTING, "Sh" },
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			{ SLOT_DOWN, "0" },
			{ SLOT_DOWN, "0" }, NONE },
	[SLOT_STARTING] = { NONE,
			    { SLOT_BACKOFF, "b" },
			    { SLOT_LOADING, "G0" },
			    { SLOT_STOPPING, "Kk" },
			    NONE,
			    NONE,
			    { SLOT_STARTING, "Sh" },
			    { SLOT_STARTING, "Sh" },
			    { SLOT_HELD, "0" },
			    { SLOT_STARTING, "Sh" },
			    NONE,
			    { SLOT_STOPPING, "Kk" },
			    { SLOT_STOPPING, "Kk" },
			    { SLOT_STOPPING, "Kk" },
			    { SLOT_STOPPING, "Kk" },
			    { SLOT_STOPPING, "Kk" },
			    { SLOT_STOPPING, "Kk" },
			    { SLOT_STOPPING, "Kk" }, { SLOT_DOWN, "0" } },
	[SLOT_LOADING] = { NONE,
			   NONE,
			   NONE,
			   NONE,
			   { SLOT_LOADING, "r" },
			   { SLOT_UP, "0" },
			   { SLOT_STARTING, "Sh" },
			   { SLOT_STARTING, "Sh" },
			   { SLOT_HELD, "0" },
			   { SLOT_STARTING, "Sh" },
			   { SLOT_STOPPING, "Ak" },
			   { SLOT_STOPPING, "Kk" },
			   { SLOT_STOPPING, "Kk" },
			   { SLOT_STOPPING, "Ak" },
			   { SLOT_DRAINING, "Qq" },
			   { SLOT_STOPPING, "Kk" },
			   { SLOT_DRAINING, "Qx" },
			   { SLOT_STOPPING, "Kk" }, NONE },
	[SLOT_UP] = { NONE,
		      NONE,
		      NONE,
		      NONE,
		      NONE,
		      NONE,
		      { SLOT_STARTING, "Sh" },
		      { SLOT_STARTING, "Sh" },
		      { SLOT_HELD, "0" },
		      { SLOT_STARTING, "Sh" },
		      { SLOT_STOPPING, "Ak" },
		      { SLOT_STOPPING, "Kk" },
		      { SLOT_STOPPING, "Kk" },
		      NONE,
		      { SLOT_DRAINING, "Qq" },
		      { SLOT_STOPPING, "Kk" },
		      { SLOT_DRAINING, "Qx" },
		      { SLOT_STOPPING, "Kk" }, NONE },
	[SLOT_DRAINING] = { NONE,
			    NONE,
			    NONE,
			    NONE,
			    NONE,
			    NONE,
			    { SLOT_STARTING, "Sh" },
			    { SLOT_STARTING, "Sh" },
			    { SLOT_HELD, "0" },
			    { SLOT_STARTING, "Sh" },
			    { SLOT_STOPPING, "Ak" },
			    { SLOT_STOPPING, "Kk" },
			    { SLOT_STOPPING, "Kk" },
			    { SLOT_STOPPING, "Tk" },
			    NONE,
			    { SLOT_STOPPING, "Kk" },
			    { SLOT_DRAINING, "x" },
			    { SLOT_STOPPING, "Kk" }, NONE },
	[SLOT_STOPPING] = { NONE,
			    NONE,
			    NONE,
			    NONE,
			    NONE,
			    NONE,
			    { SLOT_STARTING, "Sh" },
			    { SLOT_STARTING, "Sh" },
			    { SLOT_HELD, "0" },
			    { SLOT_STARTING, "Sh" },
			    NONE,
			    NONE,
			    { SLOT_STOPPING, "Kk" },
			    { SLOT_STOPPING, "Kk" },
			    NONE,
			    { SLOT_STOPPING, "Kk" },
			    { SLOT_STOPPING, "=" },
			    { SLOT_STOPPING, "Kk" }, NONE },
	[SLOT_BACKOFF] = { NONE,
			   NONE,
			   NONE,
			   NONE,
			   NONE,
			   NONE,
			   NONE,
			   NONE,
			   NONE,
			   NONE,
			   NONE,
			   NONE,
			   NONE,
			   { SLOT_STARTING, "Sh" },
			   { SLOT_STARTING, "Sh" },
			   { SLOT_STARTING, "Sh" },
			   { SLOT_DOWN, "0" },
			   { SLOT_DOWN, "0" }, NONE },
	[SLOT_HELD] = { NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			NONE,
			{ SLOT_STARTING, "Sh" },
			{ SLOT_STARTING, "Sh" },
			{ SLOT_DOWN, "0" },
			{ SLOT_DOWN, "0" }, NONE },
};

/* A step in the letters of the table. */
static void spell(const struct policy_step *step, char out[16])
{
	static const struct {
		unsigned action;
		char letter;
	} letters[] = { { SLOT_DO_SPAWN, 'S' }, { SLOT_DO_GREET, 'G' }, { SLOT_DO_ASK, 'Q' },
			{ SLOT_DO_TERM, 'T' },  { SLOT_DO_ABORT, 'A' }, { SLOT_DO_KILL, 'K' } };
	size_t n = 0;

	for (size_t i = 0; i < sizeof(letters) / sizeof(letters[0]); i++) {
		if (step->actions & letters[i].action)
			out[n++] = letters[i].letter;
	}
	if (step->actions & SLOT_DO_DISARM)
		out[n++] = '0';
	else if (!(step->actions & SLOT_DO_ARM))
		out[n++] = '=';
	else if (step->timer_ms >= 800)
		out[n++] = 'b';
	else
		out[n++] = "hrqxk"[step->timer_ms - limits.hello_ms];
	out[n] = '\0';
}

START_TEST(every_state_with_every_event)
{
	enum slot_state state = (enum slot_state)(_i / SLOT_EVENTS);
	enum slot_event event = (enum slot_event)(_i % SLOT_EVENTS);
	const struct cell *want = &expected[state][event];
	struct policy p = policy_in(state), before = p;
	struct policy_step step = policy_next(&p, event, &limits, NOW_MS, 12345);
	char got[16];

	if (step.is_ignored) {
		ck_assert_msg(strcmp(want->what, "-") == 0, "%s/%s is ignored",
			      slot_state_name(state), slot_event_name(event));
		ck_assert_int_eq(step.actions, 0);
		ck_assert_mem_eq(&p, &before, sizeof(p));
		return;
	}
	spell(&step, got);
	ck_assert_msg(p.state == want->next && strcmp(got, want->what) == 0,
		      "%s/%s: got %s %s, want %s %s", slot_state_name(state),
		      slot_event_name(event), slot_state_name(p.state), got,
		      slot_state_name(want->next), want->what);
}
END_TEST

/* ---- every death in every circumstance
 * -------------------------------------------------------- */

START_TEST(every_death)
{
	static const enum slot_event deaths[] = { SLOT_EXIT_CLEAN, SLOT_EXIT_KILLED,
						  SLOT_EXIT_CONFIG, SLOT_EXIT_CRASH };
	enum slot_state state = (enum slot_state)(SLOT_STARTING + _i / 4);
	enum slot_event event = deaths[_i % 4];

	for (unsigned bits = 0; bits < 128; bits++) {
		struct policy p = policy_in(state);
		bool was_up = bits >> 4 & 1, has_credit = bits >> 5 & 1, was_steady = bits >> 6 & 1;
		bool is_blameless;
		struct policy_step step;

		p.is_closing = bits & 1;
		p.is_asked = bits >> 1 & 1;
		p.is_blamed = bits >> 2 & 1;
		p.is_misfit = bits >> 3 & 1;
		p.up_ms = was_up ? NOW_MS - (was_steady ? POLICY_STEADY_MS : 1000) : 0;
		p.kill_credit = has_credit ? 5 : 0;
		p.kill_credit_ms = NOW_MS;
		p.failures = 3;
		step = policy_next(&p, event, &limits, NOW_MS, bits);

		if (bits & 1) {
			ck_assert_int_eq(p.state, SLOT_DOWN);
			ck_assert(p.is_closing && !(step.actions & SLOT_DO_SPAWN));
			continue;
		}
		if (p.is_misfit || (bits >> 3 & 1) || event == SLOT_EXIT_CONFIG) {
			ck_assert_int_eq(p.state, SLOT_HELD);
			continue;
		}
		is_blameless = !(bits >> 2 & 1) &&
			       (event == SLOT_EXIT_CLEAN || event == SLOT_EXIT_KILLED) &&
			       ((bits >> 1 & 1) || (was_up && has_credit));
		if (is_blameless || (was_up && was_steady)) {
			ck_assert_int_eq(p.state, SLOT_STARTING);
			ck_assert(step.actions & SLOT_DO_SPAWN);
		} else {
			ck_assert_int_eq(p.state, SLOT_BACKOFF);
			ck_assert_int_eq(p.failures, 4);
			ck_assert(step.actions & SLOT_DO_ARM);
			ck_assert_int_ge(step.timer_ms, 3200);
			ck_assert_int_le(step.timer_ms, 4800);
		}
		ck_assert(!p.is_asked && !p.is_blamed && !p.is_misfit && p.up_ms == 0);
	}
}
END_TEST

START_TEST(backoff_grows_to_its_limit)
{
	static const uint32_t want_ms[] = {
		0, 0, 1000, 2000, 4000, 8000, 16000, 32000, 60000, 60000
	};

	for (uint32_t f = 0; f < 10; f++) {
		for (uint32_t jitter = 0; jitter < 100000; jitter += 37) {
			uint32_t ms = policy_backoff_ms(f, jitter);

			MUST(ms >= want_ms[f] - want_ms[f] / 5);
			MUST(ms <= want_ms[f] + want_ms[f] / 5);
		}
	}
	ck_assert_uint_le(policy_backoff_ms(UINT32_MAX, UINT32_MAX), 72000);
}
END_TEST

/* Kills from outside restart at once at any sane rate, and are slowed down in a loop. */
START_TEST(kills_have_credit)
{
	struct policy p = policy_in(SLOT_UP);
	unsigned at_once = 0;
	uint64_t now = NOW_MS;

	for (int i = 0; i < 1000; i++, now += POLICY_KILL_CREDIT_MS) {
		policy_next(&p, SLOT_EXIT_KILLED, &limits, now, 0);
		ck_assert_int_eq(p.state, SLOT_STARTING);
		ck_assert_uint_eq(p.failures, 0);
		p.state = SLOT_UP;
		p.up_ms = now + 1;
	}
	for (int i = 0; i < 100; i++, now += 1) {
		policy_next(&p, SLOT_EXIT_KILLED, &limits, now, 0);
		at_once += p.state == SLOT_STARTING && p.failures == 0;
		p.state = SLOT_UP;
		p.up_ms = now;
	}
	ck_assert_uint_ge(at_once, POLICY_KILL_CREDIT_MAX - 2);
	ck_assert_uint_le(at_once, POLICY_KILL_CREDIT_MAX + 1);
	policy_next(&p, SLOT_EXIT_KILLED, &limits, now, 0);
	ck_assert_int_eq(p.state, SLOT_BACKOFF);
}
END_TEST

/* What was earned besides whole credits is kept: however the deaths fall, two restarts a second are
 * at once, and no more. */
START_TEST(credit_keeps_fractions)
{
	for (uint32_t gap_ms = 1; gap_ms < 4 * POLICY_KILL_CREDIT_MS; gap_ms += 7) {
		struct policy p = policy_in(SLOT_UP);
		uint64_t now = NOW_MS;
		unsigned at_once = 0, deaths = 0;

		p.kill_credit = 0;
		p.kill_credit_ms = now;
		for (; now < NOW_MS + 100 * POLICY_KILL_CREDIT_MS; deaths++) {
			now += gap_ms;
			p.state = SLOT_UP;
			p.up_ms = now;
			p.failures = 1;
			policy_next(&p, SLOT_EXIT_KILLED, &limits, now, 0);
			at_once += p.state == SLOT_STARTING;
		}
		ck_assert_uint_le(at_once, (now - NOW_MS) / POLICY_KILL_CREDIT_MS);
		if (deaths >= 100)
			ck_assert_uint_ge(at_once, 100);
		else
			ck_assert_uint_eq(at_once, deaths);
	}
}
END_TEST

START_TEST(a_refused_fork_is_never_retried_at_once)
{
	struct policy p = policy_in(SLOT_STARTING);

	for (int i = 0; i < 20; i++) {
		struct policy_step step = policy_next(&p, SLOT_SPAWN_FAILED, &limits, NOW_MS, 0);

		ck_assert_int_eq(p.state, SLOT_BACKOFF);
		ck_assert_uint_ge(step.timer_ms, 800);
		policy_next(&p, SLOT_TIMER, &limits, NOW_MS, 0);
		ck_assert_int_eq(p.state, SLOT_STARTING);
	}
}
END_TEST

START_TEST(a_service_may_limit_its_backoff)
{
	const struct policy_limits capped = { .backoff_max_ms = 3000 };
	struct policy p = policy_in(SLOT_STARTING);
	uint32_t longest_ms = 0;

	for (int i = 0; i < 20; i++) {
		const uint32_t ms = policy_next(&p, SLOT_SPAWN_FAILED, &capped, NOW_MS, 0).timer_ms;

		longest_ms = ms > longest_ms ? ms : longest_ms;
		policy_next(&p, SLOT_TIMER, &capped, NOW_MS, 0);
	}
	ck_assert_uint_eq(longest_ms, 3000);
}
END_TEST

/* ---- random lives
 * ------------------------------------------------------------------------------ */

/* What the world looks like to a slot: whether its process lives and whether its timer runs. */
struct world {
	struct policy p;
	bool lives, is_armed, was_killed;
	uint64_t now_ms;
	unsigned spawns, deaths;
};

static void apply(struct world *w, enum slot_event event, uint32_t jitter)
{
	bool was_closing = w->p.is_closing;
	struct policy_step step;

	if (event >= SLOT_EXIT_CLEAN && event <= SLOT_EXIT_CRASH) {
		w->lives = false;
		w->deaths++;
	}
	if (event == SLOT_TIMER)
		w->is_armed = false;
	step = policy_next(&w->p, event, &limits, w->now_ms, jitter);
	MUST(!(step.actions & SLOT_DO_ARM) || !(step.actions & SLOT_DO_DISARM));
	MUST(!(step.actions & SLOT_DO_ARM) || step.timer_ms > 0);
	if (step.actions & SLOT_DO_ARM)
		w->is_armed = true;
	if (step.actions & SLOT_DO_DISARM)
		w->is_armed = false;
	if (step.actions & SLOT_DO_SPAWN) {
		MUST(!w->lives && !was_closing);
		w->lives = true;
		w->was_killed = false;
		w->spawns++;
	}
	if (step.actions &
	    (SLOT_DO_ASK | SLOT_DO_TERM | SLOT_DO_ABORT | SLOT_DO_KILL | SLOT_DO_GREET))
		MUST(w->lives);
	if (step.actions & SLOT_DO_KILL)
		w->was_killed = true;
}

static void check_promises(const struct world *w)
{
	enum slot_state s = w->p.state;

	MUST(policy_is_live(s) == w->lives);
	MUST(w->spawns - w->deaths <= 1);
	if (s == SLOT_STARTING || s == SLOT_BACKOFF || s == SLOT_DRAINING || s == SLOT_STOPPING)
		MUST(w->is_armed);
	if (s == SLOT_DOWN || s == SLOT_HELD || s == SLOT_UP)
		MUST(!w->is_armed);
	if (w->p.is_closing)
		MUST(s == SLOT_DOWN || s == SLOT_DRAINING || s == SLOT_STOPPING);
	if (s == SLOT_DOWN && w->spawns > 0)
		MUST(w->p.is_closing);
	MUST((s == SLOT_UP) <= (w->p.up_ms != 0));
}

/* Left alone, with only its timer running out and its process dying when killed, the slot must
 * come to life again; a process that was told to go must be killed. */
static void check_progress(struct world w)
{
	for (int i = 0; i < 4; i++) {
		enum slot_state s = w.p.state;

		if (s == SLOT_DOWN || s == SLOT_HELD || s == SLOT_UP || s == SLOT_LOADING)
			return;
		if (s == SLOT_STARTING && w.spawns > w.deaths && !w.p.is_closing && i > 0)
			return;
		apply(&w, SLOT_TIMER, 0);
		if (w.was_killed) {
			apply(&w, SLOT_EXIT_KILLED, 0);
			MUST(w.p.state == SLOT_STARTING || w.p.state == SLOT_BACKOFF ||
			     w.p.state == SLOT_DOWN || w.p.state == SLOT_HELD);
		}
	}
}

/* Events that this world can produce now; exits need a process, the timer must be running. */
static bool is_possible(const struct world *w, enum slot_event event)
{
	if (event >= SLOT_EXIT_CLEAN && event <= SLOT_EXIT_CRASH)
		return w->lives;
	if (event == SLOT_TIMER)
		return w->is_armed;
	if (event == SLOT_SPAWN_FAILED || event == SLOT_UNWANTED)
		return false; /* reported while the spawn is performed: see live_once() */
	return true;
}

static void live_once(struct rng *r)
{
	struct world w = { .now_ms = NOW_MS };

	policy_init(&w.p);
	for (int i = 0; i < 200; i++) {
		enum slot_event event = (enum slot_event)rng_below(r, SLOT_EVENTS);
		bool is_final = event == SLOT_SHUTDOWN || event == SLOT_SHUTDOWN_NOW;
		unsigned spawns = w.spawns;

		w.now_ms += rng_below(r, 3) == 0 ? rng_below(r, 100000) : rng_below(r, 100);
		if (!is_possible(&w, event) || (is_final && rng_below(r, 20) != 0))
			continue;
		apply(&w, event, (uint32_t)rng_u64(r));
		if (w.spawns > spawns && rng_below(r, 10) == 0) {
			w.lives = false;
			w.deaths++;
			apply(&w, SLOT_SPAWN_FAILED, (uint32_t)rng_u64(r));
		}
		check_promises(&w);
		check_progress(w);
	}
}

START_TEST(random_lives_keep_the_promises)
{
	/* Always the same unless told: a run says about one commit what the one before said. */
	const char *given = getenv("SEED");
	uint64_t seed = given ? strtoull(given, NULL, 0) : 20261122;
	struct rng r;

	printf("SEED=%llu\n", (unsigned long long)seed);
	rng_seed(&r, seed);
	for (int i = 0; i < 20000; i++)
		live_once(&r);
}
END_TEST

/* ---- warm or cold
 * ------------------------------------------------------------------------------- */

START_TEST(start_mode_of_the_successor)
{
	for (unsigned bits = 0; bits < 48; bits++) {
		struct policy_start last = { .mode = (enum start_mode)(bits / 16),
					     .skip_open = bits & 8 };
		struct policy_death death = { .was_granted = bits & 4,
					      .was_ready = bits & 2,
					      .is_whitelisted = bits & 1 };
		struct policy_start next = policy_next_start(last, death);

		if (!death.was_granted) {
			ck_assert(next.mode == last.mode && next.skip_open == last.skip_open);
			continue;
		}
		/* Nothing but a whitelisted end of a worker with a whole arena is warm. */
		ck_assert((next.mode == START_WARM) ==
			  (death.is_whitelisted && (death.was_ready || last.mode == START_WARM)));
		ck_assert(next.mode != START_FRESH);
		/* A request that crashed a serving worker, or one that replays, is not run
		 * again. */
		if (!death.is_whitelisted && (death.was_ready || last.mode != START_FRESH))
			ck_assert(next.mode == START_COLD && next.skip_open);
		/* Killed while it rebuilt: what was to be skipped still is. */
		if (death.is_whitelisted && !death.was_ready && last.mode == START_COLD)
			ck_assert(next.mode == START_COLD && next.skip_open == last.skip_open);
	}
}
END_TEST

START_TEST(stalled_worker_is_warm_and_skips_its_request)
{
	struct policy_death death = { .was_granted = true, .was_ready = true, .was_stalled = true };
	struct policy_start next =
		policy_next_start((struct policy_start){ .mode = START_WARM }, death);

	ck_assert(next.mode == START_WARM && next.skip_open);
	/* Killed before it could answer that request: the next one still skips it. */
	death = (struct policy_death){ .was_granted = true, .is_whitelisted = true };
	next = policy_next_start(next, death);
	ck_assert(next.mode == START_WARM && next.skip_open);
	death.was_ready = true;
	next = policy_next_start(next, death);
	ck_assert(next.mode == START_WARM && !next.skip_open);
	/* Somebody had stopped the process: its request is not to blame and runs again. */
	death = (struct policy_death){
		.was_granted = true, .was_ready = true, .was_stalled = true, .was_halted = true
	};
	next = policy_next_start(next, death);
	ck_assert(next.mode == START_WARM && !next.skip_open);
}
END_TEST

/* ---- publications
 * ----------------------------------------------------------------------------- */

#define STALL_MS 400

static enum publication_verdict look(struct publication_watch *w, uint64_t intent, uint64_t ticket,
				     uint32_t elapsed_ms, char state)
{
	struct publication_look l = { .intent = intent,
				      .ticket = ticket,
				      .elapsed_ms = elapsed_ms,
				      .is_halted = publication_is_halted(state) };

	return publication_next(w, &l, STALL_MS);
}

START_TEST(halted_publisher_dies)
{
	static const char halted[] = { 'T', 't', 'S' };

	for (size_t i = 0; i < sizeof(halted); i++) {
		struct publication_watch w = { 0 };

		ck_assert_int_eq(look(&w, 0, 7, 200, 'S'), PUBLICATION_GOES_ON);
		/* The first sight may be the first microsecond of it. */
		ck_assert_int_eq(look(&w, 8, 7, 200, halted[i]), PUBLICATION_GOES_ON);
		ck_assert_int_eq(look(&w, 8, 7, 200, halted[i]), PUBLICATION_GOES_ON);
		ck_assert_int_eq(look(&w, 8, 7, 200, halted[i]), PUBLICATION_HALTED);
	}
}
END_TEST

START_TEST(publisher_that_moves_lives)
{
	struct publication_watch w = { 0 };

	/* Found in a publication at every look, but never in the same one or place of it. */
	for (uint64_t t = 1; t < 1000; t++) {
		ck_assert_int_eq(look(&w, t, t - 1, 400, 'T'), PUBLICATION_GOES_ON);
		ck_assert_int_eq(look(&w, t, t, 400, 'T'), PUBLICATION_GOES_ON);
	}
	/* A publication that ended between two looks leaves nothing behind. */
	ck_assert_int_eq(look(&w, 5000, 5000, 200, 'T'), PUBLICATION_GOES_ON);
	ck_assert_int_eq(look(&w, 5000, 5000, 200, 'T'), PUBLICATION_GOES_ON);
	ck_assert_int_eq(look(&w, 0, 5000, 200, 'S'), PUBLICATION_GOES_ON);
	ck_assert_int_eq(look(&w, 5001, 5000, 200, 'T'), PUBLICATION_GOES_ON);
	ck_assert_int_eq(look(&w, 5001, 5000, 200, 'T'), PUBLICATION_GOES_ON);
}
END_TEST

START_TEST(waiting_publisher_gets_longer)
{
	static const char waiting[] = { 'R', 'D', '?' };

	for (size_t i = 0; i < sizeof(waiting); i++) {
		struct publication_watch w = { 0 };
		uint32_t still_ms = 0;

		look(&w, 8, 8, 200, waiting[i]);
		while (look(&w, 8, 8, 200, waiting[i]) == PUBLICATION_GOES_ON)
			still_ms += 200;
		ck_assert_uint_eq(still_ms + 200, STALL_MS * PUBLICATION_STUCK_FACTOR);
	}
}
END_TEST

/* Only what it is found as now counts as halted: it may have been continued and starve. */
START_TEST(halt_that_ended_does_not_count)
{
	struct publication_watch w = { 0 };

	look(&w, 8, 8, 200, 'T');
	ck_assert_int_eq(look(&w, 8, 8, 200, 'T'), PUBLICATION_GOES_ON);
	ck_assert_int_eq(look(&w, 8, 8, 200, 'R'), PUBLICATION_GOES_ON);
	ck_assert_int_eq(look(&w, 8, 8, 200, 'T'), PUBLICATION_GOES_ON);
	ck_assert_int_eq(look(&w, 8, 8, 200, 'T'), PUBLICATION_HALTED);
}
END_TEST

/* Looks that came late are given with no time; a limit of 0 is no limit. */
START_TEST(late_looks_and_no_limit)
{
	struct publication_watch w = { 0 };
	struct publication_look l = { .intent = 8, .ticket = 8, .is_halted = true };

	for (int i = 0; i < 100; i++)
		ck_assert_int_eq(publication_next(&w, &l, STALL_MS), PUBLICATION_GOES_ON);
	l.elapsed_ms = 100000;
	for (int i = 0; i < 100; i++)
		ck_assert_int_eq(publication_next(&w, &l, 0), PUBLICATION_GOES_ON);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("supervisor_policy");
	TCase *tc = tcase_create("policy");
	SRunner *runner;
	int failed;

	tcase_set_timeout(tc, 60);
	tcase_add_loop_test(tc, every_state_with_every_event, 0, SLOT_STATES * SLOT_EVENTS);
	tcase_add_loop_test(tc, every_death, 0, 4 * 5);
	tcase_add_test(tc, backoff_grows_to_its_limit);
	tcase_add_test(tc, kills_have_credit);
	tcase_add_test(tc, credit_keeps_fractions);
	tcase_add_test(tc, a_refused_fork_is_never_retried_at_once);
	tcase_add_test(tc, a_service_may_limit_its_backoff);
	tcase_add_test(tc, random_lives_keep_the_promises);
	tcase_add_test(tc, start_mode_of_the_successor);
	tcase_add_test(tc, stalled_worker_is_warm_and_skips_its_request);
	tcase_add_test(tc, halted_publisher_dies);
	tcase_add_test(tc, publisher_that_moves_lives);
	tcase_add_test(tc, waiting_publisher_gets_longer);
	tcase_add_test(tc, halt_that_ended_does_not_count);
	tcase_add_test(tc, late_looks_and_no_limit);
	suite_add_tcase(suite, tc);
	runner = srunner_create(suite);
	srunner_run_all(runner, CK_NORMAL);
	failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed == 0 ? 0 : 1;
}
