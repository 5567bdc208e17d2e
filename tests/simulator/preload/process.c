/* Processes and signals.
 *
 * The kernel carries out SIGKILL and SIGSTOP in the background. Their sender therefore keeps the
 * turn until they have taken effect. Other signals stay pending until their target has the turn.
 * A process that exits or stops by itself has the turn, and control.c takes it back. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "world.h"

enum { PROC_TEXT_BYTES = 512, ARGUMENTS_MAX = 6 };

struct process *process_find(pid_t pid)
{
	for (unsigned i = 0; i < PROCESSES_MAX; i++) {
		if (world->process[i].pid == pid)
			return &world->process[i];
	}
	return NULL;
}

struct process *process_create(unsigned host)
{
	struct process *process = process_find(0);

	if (!process)
		sim_fail("too many processes");
	*process = (struct process){ .parent = getpid(), .host = host, .timer_due_ns = NEVER };
	return process;
}

pid_t process_fork(unsigned host)
{
	struct process *child = process_create(host);
	struct task *task = task_create((unsigned)(child - world->process));
	sigset_t blocked;

	signals_block(&blocked);
	const pid_t pid = REAL(fork)();

	if (pid < 0)
		sim_fail("cannot fork");
	if (pid == 0) {
		task_begin(task);
		poll_forget();
		timers_forget();
	} else {
		child->pid = pid;
		task_await_begin(task);
	}
	pthread_sigmask(SIG_SETMASK, &blocked, NULL);
	return pid;
}

REPLACE(pid_t, fork, void)
{
	return self ? process_fork(own_process()->host) : REAL(fork)();
}

REPLACE(pid_t, vfork, void)
{
	return replaced_fork();
}

bool process_await_exit(pid_t pid, int real_ms)
{
	struct pollfd end = { .fd = (int)REAL(syscall)(SYS_pidfd_open, pid, 0), .events = POLLIN };

	if (end.fd < 0)
		return errno == ESRCH;
	const bool has_exited = TEMP_FAILURE_RETRY(REAL(poll)(&end, 1, real_ms)) == 1;

	close(end.fd);
	return has_exited;
}

/* Returns what follows `label` in a file of /proc, until the next call. */
static const char *proc_field(const char *path, const char *label)
{
	static char text[PROC_TEXT_BYTES];
	const int fd = REAL(open)(path, O_RDONLY | O_CLOEXEC);
	const ssize_t n = fd < 0 ? -1 : REAL(read)(fd, text, sizeof(text) - 1);

	if (n < 0)
		sim_fail(path);
	close(fd);
	text[n] = '\0';
	const char *at = strstr(text, label);

	return at ? at + strlen(label) : "";
}

void process_await_stop(const struct process *process)
{
	for (const struct task *t = world->task; t < world->task + world->tasks; t++) {
		char path[PROC_TEXT_BYTES];

		if (!t->is_used || &world->process[t->process] != process)
			continue;
		snprintf(path, sizeof(path), "/proc/%d/status", (int)t->tid);
		while (*proc_field(path, "State:\t") != 'T')
			REAL(sched_yield)();
	}
}

static int send_signal(pid_t pid, int sig)
{
	struct process *target = world && pid > 0 && sig != 0 ? process_find(pid) : NULL;

	if (!target)
		return REAL(kill)(pid, sig);
	if (sig == SIGSTOP && self && target == own_process()) {
		task_stop_process();
		return 0;
	}
	keeps_turn++;
	const int result = REAL(kill)(pid, sig);

	if (sig == SIGKILL) {
		process_await_exit(pid, -1);
		process_remove(target);
	} else if (sig == SIGSTOP) {
		process_await_stop(target);
		target->is_stopped = true;
	} else {
		target->is_stopped &= sig != SIGCONT;
		tasks_wake(target);
	}
	keeps_turn--;
	return result;
}

void process_remove(struct process *process)
{
	const pid_t pid = process->pid;
	const struct process *parent = process_find(process->parent);

	for (struct task *t = world->task; t < world->task + world->tasks; t++)
		t->is_used &= &world->process[t->process] != process;
	process->pid = 0;
	if (parent)
		tasks_wake(parent);
	for (struct process *p = world->process; p < world->process + PROCESSES_MAX; p++) {
		if (p->pid != 0 && p->parent == pid)
			send_signal(p->pid, p->parent_death_signal);
	}
}

REPLACE(int, kill, pid_t pid, int sig)
{
	task_step(SYSTEM_CALL_NS);
	return send_signal(pid, sig);
}

REPLACE(int, killpg, pid_t group, int sig)
{
	if (!self)
		return REAL(killpg)(group, sig);
	if (REAL(killpg)(group, 0) != 0)
		return -1;
	for (struct process *p = world->process; p < world->process + PROCESSES_MAX; p++) {
		if (p->pid != 0 && getpgid(p->pid) == group)
			send_signal(p->pid, sig);
	}
	return 0;
}

static int signal_pidfd(int pidfd, int sig)
{
	char path[PROC_TEXT_BYTES];

	snprintf(path, sizeof(path), "/proc/self/fdinfo/%d", pidfd);
	const pid_t pid = (pid_t)strtol(proc_field(path, "Pid:\t"), NULL, 10);

	if (pid > 0)
		return replaced_kill(pid, sig);
	errno = ESRCH;
	return -1;
}

REPLACE(long, syscall, long number, ...)
{
	long a[ARGUMENTS_MAX];
	va_list list;

	va_start(list, number);
	for (unsigned i = 0; i < ARGUMENTS_MAX; i++)
		a[i] = va_arg(list, long);
	va_end(list);
	if (self && number == SYS_pidfd_send_signal)
		return signal_pidfd((int)a[0], (int)a[1]);
	if (self && number == SYS_clock_gettime)
		return clock_gettime((clockid_t)a[0], (struct timespec *)a[1]);
	if (self && number == SYS_getrandom)
		return getrandom((void *)a[0], (size_t)a[1], 0);
	return REAL(syscall)(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

REPLACE(int, prctl, int option, unsigned long a, unsigned long b, unsigned long c, unsigned long d)
{
	if (!self || option != PR_SET_PDEATHSIG)
		return REAL(prctl)(option, a, b, c, d);
	own_process()->parent_death_signal = (int)a;
	return 0;
}

REPLACE(pid_t, wait4, pid_t pid, int *status, int flags, struct rusage *usage)
{
	pid_t found;

	if (!self || (flags & WNOHANG))
		return REAL(wait4)(pid, status, flags, usage);
	while ((found = REAL(wait4)(pid, status, flags | WNOHANG, usage)) == 0)
		task_wait(NEVER);
	return found;
}

REPLACE(pid_t, wait3, int *status, int flags, struct rusage *usage)
{
	return replaced_wait4(-1, status, flags, usage);
}

REPLACE(pid_t, waitpid, pid_t pid, int *status, int flags)
{
	return replaced_wait4(pid, status, flags, NULL);
}

REPLACE(int, waitid, idtype_t type, id_t id, siginfo_t *info, int flags)
{
	int result;

	if (!self || (flags & WNOHANG))
		return REAL(waitid)(type, id, info, flags);
	while ((result = REAL(waitid)(type, id, info, flags | WNOHANG)) == 0 && info->si_pid == 0)
		task_wait(NEVER);
	return result;
}

/* These two spare the descriptors that the next program needs to find the world. */
REPLACE(int, close, int fd)
{
	return self && fd >= WORLD_FD && fd < FIRST_PRIVATE_FD ? 0 : REAL(close)(fd);
}

REPLACE(int, close_range, unsigned first, unsigned last, int flags)
{
	if (!self || last < WORLD_FD || first >= FIRST_PRIVATE_FD)
		return REAL(close_range)(first, last, flags);
	poll_forget();
	if (first < WORLD_FD && REAL(close_range)(first, WORLD_FD - 1, flags) != 0)
		return -1;
	return last < FIRST_PRIVATE_FD ? 0 : REAL(close_range)(FIRST_PRIVATE_FD, last, flags);
}

/* A traced task would stop with the turn. */
REPLACE(long, ptrace, void)
{
	sim_fail("ptrace is not simulated");
}
