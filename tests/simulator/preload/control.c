/* Creating and joining the world, and the functions that world.py calls.
 *
 * The first process of the PID namespace stays outside the simulation as its monitor. It takes the
 * turn back from a process that has exited or stopped, and ends a run in which a task keeps the
 * turn. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "world.h"

#define JOIN_VARIABLE "SIMULATOR_JOIN"
#define PRELOAD_PREFIX "LD_PRELOAD="

enum { MONITOR_PERIOD_MS = 2, HANG_SECONDS = 120, VARIABLES_MAX = 1024 };

EXPORT struct controls *sim_begin(void);
EXPORT pid_t sim_spawn(unsigned host, char *const argv[], char *const environment[], int output);
EXPORT unsigned sim_list_processes(unsigned host, pid_t ret[PROCESSES_MAX]);
EXPORT void sim_kill_after(pid_t pid, uint64_t calls);

static void map_world(void)
{
	world = mmap(NULL, sizeof(*world), PROT_READ | PROT_WRITE, MAP_SHARED, WORLD_FD, 0);
	if (world == MAP_FAILED)
		sim_fail("cannot map the world");
}

/* A task keeps the turn through exec, which ends the other threads of its process. */
__attribute__((constructor)) static void join_world(void)
{
	if (!getenv(JOIN_VARIABLE))
		return;
	map_world();
	self = &world->task[world->holder];
	if (own_process()->pid != getpid())
		sim_fail("a process that fork() did not create");
	for (struct task *t = world->task; t < world->task + world->tasks; t++)
		t->is_used &= t == self || t->process != self->process;
	self->tid = getpid();
	timers_forget();
}

/* Keeps a program with an environment of its own in the simulation. Other preloaded libraries come
 * first, so that their calls reach this one. */
REPLACE(int, execve, const char *path, char *const argv[], char *const environment[])
{
	char preload[2 * PATH_MAX], join[] = JOIN_VARIABLE "=1";
	char *variables[VARIABLES_MAX + 1] = { preload, join };
	const char *others = PRELOAD_PREFIX;
	unsigned count = 2;
	Dl_info library;

	if (!self)
		return REAL(execve)(path, argv, environment);
	for (char *const *v = environment; *v; v++) {
		if (count == VARIABLES_MAX)
			return fail_with(E2BIG);
		if (strncmp(*v, PRELOAD_PREFIX, strlen(PRELOAD_PREFIX)) == 0)
			others = *v;
		else if (strcmp(*v, join) != 0)
			variables[count++] = *v;
	}
	dladdr((const void *)&world, &library);
	snprintf(preload, sizeof(preload), "%s:%s", others, library.dli_fname);
	return REAL(execve)(path, argv, variables);
}

static _Noreturn void report_hang(void)
{
	const pid_t tid = world->task[world->holder].tid;

	fprintf(stderr, "thread %d of process %d has kept the turn for %d s of real time\n", tid,
		world->holder_pid, HANG_SECONDS);
	_exit(EX_SOFTWARE);
}

/* Its exit ends all processes of the namespace. */
static _Noreturn void monitor(pid_t driver)
{
	uint64_t switches = 0;
	time_t progressed = time(NULL);
	int status;

	while (waitpid(driver, &status, WNOHANG) != driver) {
		const pid_t pid = world->holder_pid;

		if (process_await_exit(pid, MONITOR_PERIOD_MS) && world->holder_pid == pid &&
		    pid != driver) {
			process_remove(process_find(pid));
			turn_pass();
		} else if (atomic_exchange(&world->holder_stops, false)) {
			process_await_stop(process_find(world->holder_pid));
			tasks_wake(NULL);
			turn_pass();
		}
		if (world->c.switches != switches) {
			switches = world->c.switches;
			progressed = time(NULL);
		} else if (time(NULL) - progressed > HANG_SECONDS) {
			report_hang();
		}
	}
	_exit(WIFEXITED(status) ? WEXITSTATUS(status) : EX_SOFTWARE);
}

static void move_descriptor(int fd, int number)
{
	if (fd < 0 || dup2(fd, number) < 0)
		sim_fail("cannot create the world");
	close(fd);
}

/* Forks. Returns in the child, which is the driver and has the turn. */
struct controls *sim_begin(void)
{
	move_descriptor(memfd_create("world", 0), WORLD_FD);
	move_descriptor(epoll_create1(0), WORLD_EPOLL_FD);
	if (ftruncate(WORLD_FD, sizeof(*world)) != 0)
		sim_fail("cannot create the world");
	map_world();
	const pid_t driver = process_fork(0);

	if (driver == 0)
		return &world->c;
	turn_pass();
	monitor(driver);
}

/* Starts a program with `output` as its standard output and error. */
pid_t sim_spawn(unsigned host, char *const argv[], char *const environment[], int output)
{
	const pid_t pid = process_fork(host);

	if (pid != 0)
		return pid;
	dup2(output, STDOUT_FILENO);
	dup2(output, STDERR_FILENO);
	REAL(execve)(argv[0], argv, environment);
	sim_fail(argv[0]);
}

unsigned sim_list_processes(unsigned host, pid_t ret[PROCESSES_MAX])
{
	unsigned count = 0;

	for (const struct process *p = world->process; p < world->process + PROCESSES_MAX; p++) {
		if (p->pid != 0 && p->host == host)
			ret[count++] = p->pid;
	}
	return count;
}

/* Has the process killed after that many replaced calls, so that it dies while it works. */
void sim_kill_after(pid_t pid, uint64_t calls)
{
	struct process *process = process_find(pid);

	if (process)
		process->calls_to_live = calls;
}
