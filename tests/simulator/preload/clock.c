/* Clocks, sleeps and timers, all derived from the world's virtual time. Each host has its own time
 * of day, and its monotonic clock has its own origin and rate. */
#include <errno.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "world.h"

#define FIRST_WALL_NS (1800000000 * SECOND)
#define UPTIME_PER_HOST_NS (1000 * SECOND)

enum { MILLION = 1000000, TIMERS_MAX = 8 };

/* A timerfd is an eventfd here; a POSIX timer raises its signal. */
static struct timer {
	int fd, signal;
	uint64_t due_ns;
} timers[TIMERS_MAX];
static unsigned timer_count;

static uint64_t read_clock(clockid_t id)
{
	const uint64_t now_ns = world->c.now_ns;

	if (id < 0) { /* from clock_getcpuclockid() */
		const struct process *process = process_find(~(id >> 3));

		return process ? process->cpu_ns : 0;
	}
	switch (id) {
	case CLOCK_PROCESS_CPUTIME_ID:
		return own_process()->cpu_ns;
	case CLOCK_THREAD_CPUTIME_ID:
		return self->cpu_ns;
	case CLOCK_REALTIME:
	case CLOCK_REALTIME_COARSE:
		return FIRST_WALL_NS + now_ns + (uint64_t)own_host()->wall_offset_ns;
	default:
		return own_process()->host * UPTIME_PER_HOST_NS + now_ns +
		       (uint64_t)((int64_t)now_ns * own_host()->drift_ppm / MILLION);
	}
}

uint64_t clock_after(uint64_t ns)
{
	const uint64_t rate = (uint64_t)(MILLION + own_host()->drift_ppm);

	return world->c.now_ns + ns / rate * MILLION + (ns % rate * MILLION + rate - 1) / rate;
}

uint64_t clock_deadline(clockid_t id, const struct timespec *at)
{
	const uint64_t now_ns = read_clock(id), at_ns = timespec_ns(at);

	return clock_after(at_ns > now_ns ? at_ns - now_ns : 0);
}

static struct timespec to_timespec(uint64_t ns)
{
	return (struct timespec){ (time_t)(ns / SECOND), (long)(ns % SECOND) };
}

static struct timeval to_timeval(uint64_t ns)
{
	return (struct timeval){ (time_t)(ns / SECOND), (long)(ns % SECOND / US) };
}

/* The task can lose the turn after the reading, which is then old when it is used. */
REPLACE(int, clock_gettime, clockid_t id, struct timespec *ret)
{
	if (!self)
		return REAL(clock_gettime)(id, ret);
	*ret = to_timespec(read_clock(id));
	task_step(id == CLOCK_PROCESS_CPUTIME_ID ? SYSTEM_CALL_NS : CLOCK_READ_NS);
	return 0;
}

REPLACE(int, gettimeofday, struct timeval *ret, void *zone)
{
	if (!self)
		return REAL(gettimeofday)(ret, zone);
	*ret = to_timeval(read_clock(CLOCK_REALTIME));
	return 0;
}

REPLACE(time_t, time, time_t *ret)
{
	struct timeval now;

	replaced_gettimeofday(&now, NULL);
	if (ret)
		*ret = now.tv_sec;
	return now.tv_sec;
}

REPLACE(clock_t, clock, void)
{
	return self ? (clock_t)(own_process()->cpu_ns / US) : REAL(clock)();
}

REPLACE(int, getrusage, int who, struct rusage *ret)
{
	if (!self)
		return REAL(getrusage)(who, ret);
	const uint64_t cpu_ns = who == RUSAGE_THREAD ? self->cpu_ns : own_process()->cpu_ns;

	*ret = (struct rusage){ .ru_utime = to_timeval(cpu_ns) };
	return 0;
}

REPLACE(int, clock_nanosleep, clockid_t id, int flags, const struct timespec *t,
	struct timespec *ret_left)
{
	if (!self)
		return REAL(clock_nanosleep)(id, flags, t, ret_left);
	const uint64_t due_ns =
		flags & TIMER_ABSTIME ? clock_deadline(id, t) : clock_after(timespec_ns(t));

	task_step(SYSTEM_CALL_NS);
	while (world->c.now_ns < due_ns) {
		if (task_wait(due_ns) || world->c.now_ns >= due_ns)
			continue;
		if (ret_left)
			*ret_left = to_timespec(due_ns - world->c.now_ns);
		return EINTR;
	}
	return 0;
}

REPLACE(int, nanosleep, const struct timespec *duration, struct timespec *ret_left)
{
	const int err = replaced_clock_nanosleep(CLOCK_MONOTONIC, 0, duration, ret_left);

	return err == 0 ? 0 : fail_with(err);
}

REPLACE(int, usleep, useconds_t us)
{
	const struct timespec duration = to_timespec(us * US);

	return replaced_nanosleep(&duration, NULL);
}

REPLACE(unsigned, sleep, unsigned seconds)
{
	struct timespec left = { 0 };

	replaced_nanosleep(&(struct timespec){ .tv_sec = seconds }, &left);
	return (unsigned)left.tv_sec;
}

REPLACE(int, pause, void)
{
	while (task_wait(NEVER))
		;
	errno = EINTR;
	return -1;
}

static void publish_next_timer(void)
{
	uint64_t due_ns = NEVER;

	for (unsigned i = 0; i < timer_count; i++)
		due_ns = timers[i].due_ns < due_ns ? timers[i].due_ns : due_ns;
	own_process()->timer_due_ns = due_ns;
}

void timers_fire(void)
{
	if (world->c.now_ns < own_process()->timer_due_ns || self->tid != own_process()->pid)
		return;
	for (struct timer *t = timers; t < timers + timer_count; t++) {
		if (t->due_ns > world->c.now_ns)
			continue;
		t->due_ns = NEVER;
		if (t->signal != 0)
			raise(t->signal);
		else
			REAL(eventfd_write)(t->fd, 1);
	}
	publish_next_timer();
}

void timers_forget(void)
{
	timer_count = 0;
	publish_next_timer();
}

static struct timer *add_timer(int fd, int sig)
{
	if (timer_count == TIMERS_MAX)
		sim_fail("too many timers");
	timers[timer_count] = (struct timer){ .fd = fd, .signal = sig, .due_ns = NEVER };
	return &timers[timer_count++];
}

REPLACE(int, timer_create, clockid_t id, struct sigevent *event, timer_t *ret)
{
	(void)id;
	*ret = add_timer(-1, event->sigev_signo);
	return 0;
}

static int set_timer(struct timer *timer, int flags, const struct itimerspec *value, void *ret_old)
{
	const uint64_t ns = timespec_ns(&value->it_value);

	if (flags != 0 || ret_old || timespec_ns(&value->it_interval) != 0)
		sim_fail("only relative one-shot timers are simulated");
	timer->due_ns = ns != 0 ? clock_after(ns) : NEVER;
	publish_next_timer();
	return 0;
}

REPLACE(int, timer_settime, timer_t id, int flags, const struct itimerspec *value, void *ret_old)
{
	ASK_FILTER(REAL(syscall)(SYS_timer_settime, -1, 0, NULL, NULL));
	return set_timer(id, flags, value, ret_old);
}

REPLACE(int, timerfd_create, clockid_t id, int flags)
{
	(void)id;
	return add_timer(eventfd(0, flags | EFD_NONBLOCK), 0)->fd;
}

REPLACE(int, timerfd_settime, int fd, int flags, const struct itimerspec *value, void *ret_old)
{
	eventfd_t expirations;

	ASK_FILTER(REAL(timerfd_settime)(-1, flags, value, NULL));
	task_step(SYSTEM_CALL_NS);
	for (struct timer *t = timers; t < timers + timer_count; t++) {
		if (t->fd == fd) {
			REAL(eventfd_read)(fd, &expirations);
			return set_timer(t, flags, value, ret_old);
		}
	}
	errno = EINVAL;
	return -1;
}
