#include "bulkhead/base/thread.h"

#include <errno.h>
#include <malloc.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"

/* From Linux 6.12 on, a waking thread preempts one with a longer time slice; the default is at most
 * 3 ms. Older kernels ignore the value. */
enum { BACKGROUND_SLICE_NS = 4000000 };

/* struct sched_attr of sched_setattr(2), which glibc 2.36 does not declare. */
struct scheduling {
	uint32_t size, policy;
	uint64_t flags;
	int32_t nice;
	uint32_t priority;
	uint64_t runtime_ns, deadline_ns, period_ns;
};

static sem_t ready;
static const char *starting;

void thread_start(const char *name, void *(*run)(void *), void *arg)
{
	static const int faults[] = { SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGSYS };
	sigset_t others, old;
	pthread_t thread;
	int err;

	if (!starting) {
		(void)mallopt(M_ARENA_MAX, 1); /* further malloc arenas would need mprotect(2) */
		sem_init(&ready, 0, 0);
	}
	starting = name;
	sigfillset(&others);
	for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++)
		sigdelset(&others, faults[i]);
	pthread_sigmask(SIG_SETMASK, &others, &old);
	err = pthread_create(&thread, NULL, run, arg);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	if (err != 0)
		fatal(EX_OSERR, "cannot create the thread %s: %s", name, strerror(err));
	TEMP_FAILURE_RETRY(sem_wait(&ready));
}

void thread_ready(void)
{
	(void)pthread_setname_np(pthread_self(), starting);
	sem_post(&ready);
}

int thread_batch_policy(void)
{
	return sched_getscheduler(0) == SCHED_IDLE ? SCHED_IDLE : SCHED_BATCH;
}

void thread_run_in_background(void)
{
	const struct scheduling wanted = { .size = sizeof(wanted),
					   .policy = (uint32_t)thread_batch_policy(),
					   .nice = getpriority(PRIO_PROCESS, 0),
					   .runtime_ns = BACKGROUND_SLICE_NS };

	if (syscall(SYS_sched_setattr, 0, &wanted, 0u) != 0)
		log_debug("cannot lower the priority of the thread %s: %m", starting);
}
