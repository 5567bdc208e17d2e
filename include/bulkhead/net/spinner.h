/* Adaptive polling: with few clients, a process that has run out of work keeps looking for a moment
 * before it sleeps, because a wake-up costs more than a short request (ADR 49). This is the policy;
 * the caller reads the clock and yields the CPU. */
#ifndef BULKHEAD_NET_SPINNER_H
#define BULKHEAD_NET_SPINNER_H

#include <stdbool.h>
#include <stdint.h>

/* Learned separately: workers answer quickly even if the clients are far away. */
enum spinner_goal { SPIN_FOR_REQUEST, SPIN_FOR_REPLY, SPIN_GOALS };

enum spinner_state { SPINNER_WORKING, SPINNER_POLLING, SPINNER_SLEEPING };

struct spinner_history {
	unsigned credit;  /* waits that end in time add to it, the others take from it */
	unsigned skips;   /* waits to sleep through before the next attempt */
	unsigned backoff; /* what `skips` was last set to */
};

/* All zero at first. A wait lasts from one piece of work to the next. */
struct spinner {
	enum spinner_state state;
	enum spinner_goal goal;
	uint64_t began_ns, ended_ns, limit_ns; /* of the latest wait */
	uint64_t slack_ns; /* long waits for requests add to it, all other time takes from it */
	struct spinner_history history[SPIN_GOALS];
	unsigned calm_waits; /* since the CPU was last lost */
	uint64_t pause_ns, paused_until_ns;
};

/* Call when there is nothing to do. True: yield and look again. False: sleep. */
bool spinner_should_poll(struct spinner *s, enum spinner_goal goal, uint64_t limit_ns,
			 uint64_t now_ns);
void spinner_note_yield(struct spinner *s, uint64_t before_ns, uint64_t after_ns);
/* Call when work has come. */
void spinner_end_wait(struct spinner *s, uint64_t now_ns);
/* Returns true if the clients often leave the process without work. It does not poll then. */
bool spinner_is_load_light(const struct spinner *s);

#endif
