/*
 * What others may conclude from the kernel's mark on a dead worker (ADR 164). Workers follow each
 * other, and each may die between any two steps.
 *
 *   WITHDRAWN  a request that its proxy has answered "not executed" never takes effect
 *   DECIDED    with -DCOORDINATOR: a participant aborts no transaction that commits
 *
 * Mutants of the first: NO_FLAG (the request is not withdrawn), LOOK_FIRST (the proxy looks at the
 * worker before it withdraws), APPLIED_FIRST (it reads the position before the mark), LATE_LIFE (a
 * worker reads a request before it shows that it lives).
 * Mutants of the second: LED_EARLY (`led` is stored before HOME), MARK_FIRST (the mark is read
 * before `led`), COMMIT_FIRST (the decision is read before the mark).
 */
#define WORKERS 3
#define OR_DIE(step) if :: step :: goto dying fi

bool is_dead = true, has_effect, is_denied;
bool is_withdrawn, is_applied;
bool is_home, is_led;

active proctype workers()
{
	byte count;
	bool may_run;

start:
#ifdef COORDINATOR
	OR_DIE(is_dead = false);
	if
	:: is_home -> goto dying	/* a predecessor has led it */
	:: else -> skip
	fi;
#ifdef LED_EARLY
	OR_DIE(is_led = true);
#endif
	OR_DIE(is_home = true);
	OR_DIE(is_led = true);
	OR_DIE(has_effect = true);
#else
#ifndef LATE_LIFE
	OR_DIE(is_dead = false);
#endif
	OR_DIE(may_run = !is_applied && !is_withdrawn);
	OR_DIE(is_dead = false);
	OR_DIE(d_step { has_effect = has_effect || may_run; is_applied = true });
#endif
dying:
	is_dead = true;
	count++;
	if
	:: count < WORKERS -> goto start
	:: else -> skip
	fi
}

active proctype observer()
{
	bool saw_dead, saw_done, saw_led;

#if defined(COORDINATOR) && defined(MARK_FIRST)
	saw_dead = is_dead; saw_led = is_led; saw_done = has_effect;
#elif defined(COORDINATOR) && defined(COMMIT_FIRST)
	saw_done = has_effect; saw_led = is_led; saw_dead = is_dead;
#elif defined(COORDINATOR)
	saw_led = is_led; saw_dead = is_dead; saw_done = has_effect;
#elif defined(NO_FLAG)
	saw_dead = is_dead; saw_done = is_applied;
#elif defined(LOOK_FIRST)
	saw_dead = is_dead; is_withdrawn = true; saw_done = is_applied;
#elif defined(APPLIED_FIRST)
	is_withdrawn = true; saw_done = is_applied; saw_dead = is_dead;
#else
	is_withdrawn = true; saw_dead = is_dead; saw_done = is_applied;
#endif
#ifdef COORDINATOR
	is_denied = saw_led && saw_dead && !saw_done;
#else
	is_denied = saw_dead && !saw_done;
#endif
	timeout;
	assert(!(is_denied && has_effect))
}
