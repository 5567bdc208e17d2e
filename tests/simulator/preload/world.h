/* The simulator's preloaded library: the state that all simulated processes share.
 *
 * The library replaces the functions of the C library through which time, chance or the kernel's
 * scheduler reach a program. Every thread is a task, and exactly one task has the turn. Only that
 * task runs, so only it touches the world, and the world needs no lock.
 * docs/internals/SIMULATOR.md describes the whole. */
#ifndef BULKHEAD_SIMULATOR_WORLD_H
#define BULKHEAD_SIMULATOR_WORLD_H

#include <dlfcn.h>
#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/types.h>
#include <time.h>

#define EXPORT __attribute__((visibility("default")))

/* Begins the definition of the replacement for a function of the C library. */
#define REPLACE(type, name, ...) \
	EXPORT type replaced_##name(__VA_ARGS__) __asm__(#name); \
	type replaced_##name(__VA_ARGS__)

/* The C library's own function. */
#define REAL(name) \
	({ \
		static __typeof__(name) *real_##name; \
		real_##name ? real_##name : (real_##name = dlsym(RTLD_NEXT, #name)); \
	})

#define NEVER UINT64_MAX
#define US UINT64_C(1000)
#define MS (1000 * US)
#define SECOND (1000 * MS)

enum { HOSTS_MAX = 8, PROCESSES_MAX = 256, TASKS_MAX = 1024 };

/* Virtual time passes only in replaced functions. These are their costs. */
enum { CLOCK_READ_NS = 1000, SYSTEM_CALL_NS = 5000 };

/* Every process inherits the first two. The library's other descriptors follow them. */
enum { WORLD_FD = 1000, WORLD_EPOLL_FD, FIRST_PRIVATE_FD };

/* The driver sets these; world.py has the same layout. Host 0 is the driver's. */
struct host {
	int64_t wall_offset_ns;
	int64_t drift_ppm; /* of the monotonic clocks */
	uint64_t cpus;
	uint64_t unreachable; /* a bit for each host */
	uint64_t disk_device;
	uint64_t sync_ns; /* the longest time that a sync takes */
	uint64_t disk_stalled_until_ns;
};

struct controls {
	uint64_t now_ns;
	uint64_t switches;
	uint64_t trace; /* a hash of the schedule so far */
	uint64_t schedule_random, entropy_random;
	uint64_t preempt_one_in;             /* of the replaced calls */
	uint64_t stall_one_in, stall_max_ns; /* of the turns */
	uint64_t driver_cost_factor;         /* 0: it takes no time, and is never preempted */
	uint64_t log_device, log_inode;
	struct host host[HOSTS_MAX];
};

struct process {
	pid_t pid; /* 0: the entry is free */
	pid_t parent;
	unsigned host;
	int parent_death_signal;
	bool is_stopped;
	uint64_t calls_to_live; /* 0: no limit */
	uint64_t timer_due_ns;
	uint64_t cpu_ns;
};

struct task {
	_Atomic uint32_t has_turn;
	_Atomic pid_t tid; /* 0 until the thread has started */
	unsigned process;
	bool is_used;
	bool may_have_signal;
	const void *awaited; /* an address in its process */
	uint64_t due_ns;
	uint64_t stalled_until_ns;
	uint64_t cpu_ns;
};

struct world {
	struct controls c;
	_Atomic unsigned holder; /* of the turn */
	_Atomic pid_t holder_pid;
	_Atomic bool
		holder_stops; /* it is stopping its own process, so the monitor passes the turn */
	uint64_t turn_began_ns;
	pid_t exiting_pid, exiting_tid; /* a thread that gave up the turn in order to end */
	unsigned tasks;                 /* no later entry is used */
	unsigned connections;
	struct process process[PROCESSES_MAX];
	struct task task[TASKS_MAX];
};

#define THREAD_LOCAL __thread __attribute__((tls_model("initial-exec")))

extern struct world *world;
extern THREAD_LOCAL struct task *self;   /* NULL outside the simulation */
extern THREAD_LOCAL unsigned keeps_turn; /* above 0, the task is not preempted */

static inline struct process *own_process(void)
{
	return &world->process[self->process];
}

static inline struct host *own_host(void)
{
	return &world->c.host[own_process()->host];
}

static inline uint64_t timespec_ns(const struct timespec *t)
{
	return (uint64_t)t->tv_sec * SECOND + (uint64_t)t->tv_nsec;
}

static inline uint64_t timeval_ns(const struct timeval *t)
{
	return (uint64_t)t->tv_sec * SECOND + (uint64_t)t->tv_usec * US;
}

static inline int fail_with(int err)
{
	errno = err;
	return -1;
}

/* scheduler.c */

/* Reports a fault of the simulator itself, and aborts. */
_Noreturn void sim_fail(const char *what);
uint64_t random_next(uint64_t *state);
struct task *task_create(unsigned process);
/* The new thread calls task_begin() with all signals blocked, and its creator
 * task_await_begin(). */
void task_begin(struct task *task);
void task_await_begin(const struct task *task);
void task_end(void);
/* Charges a replaced call to the task, which may then be preempted or killed. */
void task_step(uint64_t cost_ns);
/* Passes the turn until that time or a wake-up, which can be spurious. Returns false if a signal
 * was handled. */
bool task_wait(uint64_t due_ns);
/* Passes the turn until that time, whatever happens meanwhile. */
void task_sleep_until(uint64_t due_ns);
/* Stops the own process, and returns with the turn after a SIGCONT. */
void task_stop_process(void);
/* Wakes the tasks of one process, or with NULL of all, and has them look for signals. */
void tasks_wake(const struct process *process);
/* Gives the turn to the next task. */
void turn_pass(void);
void signals_block(sigset_t *ret_old);

/* process.c */

struct process *process_find(pid_t pid);
struct process *process_create(unsigned host);
pid_t process_fork(unsigned host);
bool process_await_exit(pid_t pid, int real_ms);
void process_await_stop(const struct process *process);
/* Removes a process that has exited. */
void process_remove(struct process *process);

/* clock.c */

/* Returns the virtual time at which the host's monotonic clock has advanced by `ns`. */
uint64_t clock_after(uint64_t ns);
uint64_t clock_deadline(clockid_t id, const struct timespec *at);
void timers_fire(void);
void timers_forget(void);

/* poll.c */

/* Returns false, with errno set, at a signal or at the deadline. */
bool poll_await(int fd, short events, uint64_t due_ns);
void poll_forget(void);

/* network.c */

/* TCP accepts one more send after the peer has closed. Returns true once for a socket at
 * 127.0.0.1. */
bool network_discards_send(int fd);

/* sandbox.c */

enum { OWN_CALL_ARGUMENTS = 5 };

extern bool is_sandboxed;

/* A system call that this library needs, and that the program's seccomp filter may forbid. */
#define OWN_CALL(name, ...) own_call(SYS_##name, (const long[OWN_CALL_ARGUMENTS]){ __VA_ARGS__ })
long own_call(long number, const long arguments[OWN_CALL_ARGUMENTS]);

/* Makes a call without an effect, so that the filter ends the program if it forbids that call. */
#define ASK_FILTER(call) \
	do { \
		const int errno_before = errno; \
		if (is_sandboxed) \
			(void)(call); \
		errno = errno_before; \
	} while (0)

/* disk.c */

bool disk_has_faults(const struct stat *file);
void disk_before_write(int fd, off_t offset, size_t bytes);

#endif
