/*
 * Armed crash points; compiled only into builds for fault tests. See the header for the syntax.
 */
#include "bulkhead/base/fault.h"

#ifdef BH_FAULT

#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"

#define FAULT_VARIABLE "BULKHEAD_FAULT"
#define BREAK_VARIABLE "BULKHEAD_BREAK"

static void act_abort(void)
{
	abort();
}

static void act_kill(void)
{
	kill(getpid(), SIGKILL);
}

/* Without the sanitizer that would report the store instead of performing it. */
__attribute__((no_sanitize("undefined"))) static void act_segv(void)
{
	/* Volatile, so that the compiler does not see the null pointer and make a trap of it. */
	volatile uintptr_t zero = 0;

	*(volatile char *)zero = 1;
}

static void act_stop(void)
{
	kill(getpid(), SIGSTOP);
}

static const struct {
	const char *name;
	void (*act)(void);
} actions[] = {
	{ "abort", act_abort },
	{ "kill", act_kill },
	{ "segv", act_segv },
	{ "stop", act_stop },
};

static struct {
	char name[FAULT_NAME_MAX];
	uint64_t left; /* passages until the action; 0 when it has happened */
	void (*act)(void);
} points[FAULT_POINTS_MAX];

static size_t point_count;

/* Reads one "name:count:action" of `n` bytes into the next point. */
static bool arm_point(const char *spec, size_t n)
{
	const char *end = spec + n;
	const char *count = memchr(spec, ':', n);
	const char *action = count ? memchr(count + 1, ':', (size_t)(end - count - 1)) : NULL;
	size_t name_len = count ? (size_t)(count - spec) : 0;

	if (!action || name_len == 0 || name_len >= FAULT_NAME_MAX ||
	    point_count == FAULT_POINTS_MAX)
		return false;
	memcpy(points[point_count].name, spec, name_len);
	if (!num_parse_u64(count + 1, (size_t)(action - count - 1), &points[point_count].left) ||
	    points[point_count].left == 0)
		return false;
	action++;
	for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++) {
		if (strlen(actions[i].name) == (size_t)(end - action) &&
		    memcmp(actions[i].name, action, (size_t)(end - action)) == 0) {
			points[point_count++].act = actions[i].act;
			return true;
		}
	}
	return false;
}

static void arm_from_environment(void)
{
	const char *spec = getenv(FAULT_VARIABLE);

	while (spec && *spec) {
		size_t n = strcspn(spec, ",");

		if (!arm_point(spec, n))
			fatal(EX_CONFIG, "%s: cannot parse \"%s\"", FAULT_VARIABLE, spec);
		spec += n;
		spec += *spec == ',';
	}
}

/* The simulator's library defines it, to preempt or kill the process here. */
void fault_point_hook(void) __attribute__((weak));

void fault_reach(const char *name)
{
	static bool is_armed;

	if (fault_point_hook)
		fault_point_hook();
	if (!is_armed) {
		arm_from_environment();
		is_armed = true;
	}
	for (size_t i = 0; i < point_count; i++) {
		if (points[i].left == 0 || strcmp(points[i].name, name) != 0)
			continue;
		if (--points[i].left == 0) {
			log_write(LOG_LEVEL_WARN, "fault point %s reached", name);
			points[i].act();
		}
	}
}

bool fault_breaks(const char *rule)
{
	size_t len = strlen(rule);

	for (const char *at = getenv(BREAK_VARIABLE); at && *at; at += *at == ',') {
		size_t n = strcspn(at, ",");

		if (n == len && memcmp(at, rule, n) == 0)
			return true;
		at += n;
	}
	return false;
}

#endif
