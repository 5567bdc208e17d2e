#include "bulkhead/base/thread.h"

#include <errno.h>
#include <malloc.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/panic.h"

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
