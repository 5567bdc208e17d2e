/* Decides which task runs next.
 *
 * A task is ready when its deadline has come; a wake-up sets the deadline to 0. The task that gives
 * up the turn draws its successor among the ready ones. If none is ready, the clock jumps to the
 * earliest deadline.
 *
 * Tasks that wait for descriptors have registered them in one epoll instance that all processes
 * share. Pipes, eventfds and Unix sockets become ready within the system call that causes it, so
 * the events of that instance depend only on what the tasks have done, and not on real time.
 *
 * A task without the turn blocks all signals. So handlers too run only with the turn. */
#include <errno.h>
#include <limits.h>
#include <linux/futex.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "world.h"

/* Ends the turn of a task that spins on shared memory and the clock. */
#define TIME_SLICE_NS (200 * US)

enum { STALL_OCTAVES = 10, EVENTS_AT_ONCE = 64 };

struct world *world;
THREAD_LOCAL struct task *self;
THREAD_LOCAL unsigned keeps_turn;

void sim_fail(const char *what)
{
	dprintf(STDERR_FILENO, "simulator: %s in %s (%m)\n", what, program_invocation_short_name);
	abort();
}

/* SplitMix64. */
uint64_t random_next(uint64_t *state)
{
	uint64_t z = *state += 0x9e3779b97f4a7c15;

	z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
	z = (z ^ z >> 27) * 0x94d049bb133111eb;
	return z ^ z >> 31;
}

static uint64_t draw(uint64_t bound)
{
	return random_next(&world->c.schedule_random) % bound;
}

static bool one_in(uint64_t n)
{
	return n != 0 && draw(n) == 0;
}

static bool is_driver(const struct task *task)
{
	return task->process == 0;
}

static void wake_for_descriptors(void)
{
	struct epoll_event events[EVENTS_AT_ONCE];
	int n;

	do {
		n = REAL(epoll_wait)(WORLD_EPOLL_FD, events, EVENTS_AT_ONCE, 0);
		if (n < 0)
			sim_fail("the shared epoll instance is gone");
		for (int i = 0; i < n; i++)
			world->task[events[i].data.u32].due_ns = 0;
	} while (n == EVENTS_AT_ONCE);
}

/* The main thread fires the timers of its process. */
static uint64_t ready_at(const struct task *task)
{
	const struct process *process = &world->process[task->process];
	uint64_t at = task->due_ns;

	if (!task->is_used || process->is_stopped)
		return NEVER;
	if (task->tid == process->pid && process->timer_due_ns < at)
		at = process->timer_due_ns;
	return at > task->stalled_until_ns ? at : task->stalled_until_ns;
}

static struct task *draw_ready_task(void)
{
	for (;;) {
		uint16_t ready[TASKS_MAX];
		uint64_t earliest = NEVER;
		unsigned count = 0;

		for (unsigned i = 0; i < world->tasks; i++) {
			const uint64_t at = ready_at(&world->task[i]);

			if (at <= world->c.now_ns)
				ready[count++] = (uint16_t)i;
			else if (at < earliest)
				earliest = at;
		}
		if (count > 0)
			return &world->task[ready[draw(count)]];
		if (earliest == NEVER)
			sim_fail("all tasks wait without a deadline");
		world->c.now_ns = earliest;
	}
}

/* A uniform choice alone would hardly ever keep a task waiting for many turns of the others. */
static struct task *choose(void)
{
	struct controls *c = &world->c;
	struct task *next;

	wake_for_descriptors();
	while (!is_driver(next = draw_ready_task()) && one_in(c->stall_one_in))
		next->stalled_until_ns = c->now_ns + (c->stall_max_ns >> draw(STALL_OCTAVES));
	world->turn_began_ns = c->now_ns;
	c->switches++;
	c->trace ^= c->now_ns * TASKS_MAX + (uint64_t)(next - world->task);
	c->trace = random_next(&c->trace);
	return next;
}

static void give_turn(struct task *next)
{
	world->holder = (unsigned)(next - world->task);
	world->holder_pid = world->process[next->process].pid;
	next->has_turn = 1;
	REAL(syscall)(SYS_futex, &next->has_turn, FUTEX_WAKE, 1);
}

void turn_pass(void)
{
	give_turn(choose());
}

static void await_turn(void)
{
	while (!self->has_turn)
		REAL(syscall)(SYS_futex, &self->has_turn, FUTEX_WAIT, 0, NULL);
	self->has_turn = 0;
	/* A thread frees memory as it ends, which must not overlap with anything else. */
	while (world->exiting_tid != 0 &&
	       OWN_CALL(tgkill, world->exiting_pid, world->exiting_tid, 0) == 0)
		OWN_CALL(sched_yield, 0);
	world->exiting_tid = 0;
}

void signals_block(sigset_t *ret_old)
{
	sigset_t all;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, ret_old);
}

static bool will_handle_signal(const sigset_t *blocked)
{
	struct sigaction action;
	sigset_t pending;

	if (!self->may_have_signal)
		return false;
	self->may_have_signal = false;
	OWN_CALL(rt_sigpending, (long)&pending, NSIG / CHAR_BIT);
	for (int sig = 1; sig < SIGRTMIN; sig++) {
		if (sigismember(&pending, sig) == 1 && !sigismember(blocked, sig) &&
		    sigaction(sig, NULL, &action) == 0 && action.sa_handler != SIG_DFL &&
		    action.sa_handler != SIG_IGN)
			return true;
	}
	return false;
}

bool task_wait(uint64_t due_ns)
{
	const int saved_errno = errno;
	bool is_interrupted = false;

	keeps_turn++;
	self->due_ns = due_ns;
	struct task *next = choose();

	if (next != self) {
		sigset_t blocked;

		signals_block(&blocked);
		give_turn(next);
		await_turn();
		is_interrupted = will_handle_signal(&blocked);
		pthread_sigmask(SIG_SETMASK, &blocked, NULL);
	}
	timers_fire();
	keeps_turn--;
	errno = saved_errno;
	return !is_interrupted;
}

void task_sleep_until(uint64_t due_ns)
{
	while (world->c.now_ns < due_ns)
		task_wait(due_ns);
}

void task_stop_process(void)
{
	sigset_t blocked;

	signals_block(&blocked);
	self->due_ns = 0;
	own_process()->is_stopped = true;
	world->holder_stops = true;
	REAL(kill)(getpid(), SIGSTOP);
	await_turn();
	pthread_sigmask(SIG_SETMASK, &blocked, NULL);
}

void task_step(uint64_t cost_ns)
{
	if (!self || (is_driver(self) && world->c.driver_cost_factor == 0))
		return;
	struct process *process = own_process();

	if (is_driver(self))
		cost_ns *= world->c.driver_cost_factor;
	world->c.now_ns += cost_ns;
	process->cpu_ns += cost_ns;
	self->cpu_ns += cost_ns;
	if (keeps_turn > 0)
		return;
	if (process->calls_to_live > 0 && --process->calls_to_live == 0)
		raise(SIGKILL);
	if (world->c.now_ns - world->turn_began_ns > TIME_SLICE_NS ||
	    one_in(world->c.preempt_one_in))
		task_wait(0);
}

void tasks_wake(const struct process *process)
{
	for (struct task *t = world->task; t < world->task + world->tasks; t++) {
		if (!process || process == &world->process[t->process]) {
			t->due_ns = 0;
			t->may_have_signal = true;
		}
	}
}

struct task *task_create(unsigned process)
{
	unsigned i = 0;

	while (i < world->tasks && world->task[i].is_used)
		i++;
	if (i == TASKS_MAX)
		sim_fail("too many threads");
	world->tasks += i == world->tasks;
	world->task[i] = (struct task){ .process = process, .is_used = true };
	return &world->task[i];
}

void task_begin(struct task *task)
{
	self = task;
	task->tid = gettid();
	REAL(syscall)(SYS_futex, &task->tid, FUTEX_WAKE, 1);
	await_turn();
}

void task_await_begin(const struct task *task)
{
	while (task->tid == 0)
		REAL(syscall)(SYS_futex, &task->tid, FUTEX_WAIT, 0, NULL);
}

void task_end(void)
{
	signals_block(NULL);
	tasks_wake(own_process());
	world->exiting_pid = own_process()->pid;
	world->exiting_tid = self->tid;
	self->is_used = false;
	self = NULL;
	turn_pass();
}

REPLACE(int, sched_yield, void)
{
	static bool has_asked; /* only once, because it gives the CPU to the machine's other work */

	if (!has_asked)
		ASK_FILTER(REAL(sched_yield)());
	has_asked = is_sandboxed;
	task_step(SYSTEM_CALL_NS);
	if (self)
		task_wait(0);
	return 0;
}

/* The fault variant calls this at every FAULT_POINT. */
REPLACE(void, fault_point_hook, void)
{
	task_step(0);
}
