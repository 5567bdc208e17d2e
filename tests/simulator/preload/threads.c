/* Threads and their locks. A task tries a lock, and otherwise waits for the lock's address.
 * Releasing the lock wakes all tasks that wait for that address, so the seed decides which one gets
 * it. */
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>

#include "world.h"

enum { CONDITION_IS_MONOTONIC = 2 }; /* in glibc's __wrefs; no function returns the clock */

static unsigned lock_waiters; /* in this process; most releases need not look for any */

static void await_address(const void *address, uint64_t due_ns)
{
	self->awaited = address;
	task_wait(due_ns);
	self->awaited = NULL;
}

static void wake_address(const void *address)
{
	for (unsigned i = 0; self && i < world->tasks; i++) {
		struct task *t = &world->task[i];

		if (t->awaited == address && t->process == self->process)
			t->due_ns = 0;
	}
}

static void await_release(const void *lock, uint64_t due_ns)
{
	lock_waiters++;
	await_address(lock, due_ns);
	lock_waiters--;
}

static void announce_release(const void *lock)
{
	if (lock_waiters > 0)
		wake_address(lock);
}

#define REPLACE_LOCK(acquire, try) \
	REPLACE(int, acquire, void *lock) \
	{ \
		if (!self) \
			return REAL(acquire)(lock); \
		while (try(lock) != 0) \
			await_release(lock, NEVER); \
		return 0; \
	}

#define REPLACE_UNLOCK(release) \
	REPLACE(int, release, void *lock) \
	{ \
		announce_release(lock); \
		return REAL(release)(lock); \
	}

REPLACE_LOCK(pthread_mutex_lock, pthread_mutex_trylock)
REPLACE_LOCK(pthread_rwlock_rdlock, pthread_rwlock_tryrdlock)
REPLACE_LOCK(pthread_rwlock_wrlock, pthread_rwlock_trywrlock)
REPLACE_LOCK(sem_wait, sem_trywait)
REPLACE_UNLOCK(pthread_mutex_unlock)
REPLACE_UNLOCK(pthread_rwlock_unlock)
REPLACE_UNLOCK(sem_post)

REPLACE(int, sem_clockwait, sem_t *semaphore, clockid_t clock, const struct timespec *at)
{
	if (!self)
		return REAL(sem_clockwait)(semaphore, clock, at);
	const uint64_t due_ns = clock_deadline(clock, at);

	while (sem_trywait(semaphore) != 0) {
		if (world->c.now_ns >= due_ns)
			return fail_with(ETIMEDOUT);
		await_release(semaphore, due_ns);
	}
	return 0;
}

/* POSIX allows spurious wake-ups, so a condition variable needs no state. */
static int await_condition(pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t due_ns)
{
	task_step(SYSTEM_CALL_NS);
	replaced_pthread_mutex_unlock(mutex);
	await_address(condition, due_ns);
	replaced_pthread_mutex_lock(mutex);
	return world->c.now_ns >= due_ns ? ETIMEDOUT : 0;
}

REPLACE(int, pthread_cond_wait, pthread_cond_t *condition, pthread_mutex_t *mutex)
{
	return await_condition(condition, mutex, NEVER);
}

REPLACE(int, pthread_cond_clockwait, pthread_cond_t *condition, pthread_mutex_t *mutex,
	clockid_t clock, const struct timespec *at)
{
	return await_condition(condition, mutex, clock_deadline(clock, at));
}

REPLACE(int, pthread_cond_timedwait, pthread_cond_t *condition, pthread_mutex_t *mutex,
	const struct timespec *at)
{
	const clockid_t clock = condition->__data.__wrefs & CONDITION_IS_MONOTONIC ? CLOCK_MONOTONIC
										   : CLOCK_REALTIME;

	return replaced_pthread_cond_clockwait(condition, mutex, clock, at);
}

REPLACE(int, pthread_cond_broadcast, pthread_cond_t *condition)
{
	wake_address(condition);
	task_step(0);
	return 0;
}

REPLACE(int, pthread_cond_signal, pthread_cond_t *condition)
{
	return replaced_pthread_cond_broadcast(condition);
}

/* A second caller would wait inside the C library, with the turn. */
REPLACE(int, pthread_once, pthread_once_t *once, void (*run)(void))
{
	keeps_turn++;
	const int err = REAL(pthread_once)(once, run);

	keeps_turn--;
	return err;
}

struct start {
	void *(*run)(void *);
	void *arg;
	struct task *task;
	sigset_t blocked;
};

static void *run_thread(void *arg)
{
	const struct start start = *(struct start *)arg;

	task_begin(start.task);
	pthread_sigmask(SIG_SETMASK, &start.blocked, NULL);
	void *result = start.run(start.arg);

	poll_forget();
	task_end();
	return result;
}

REPLACE(int, pthread_create, pthread_t *thread, const pthread_attr_t *attributes,
	void *(*run)(void *), void *arg)
{
	if (!self)
		sim_fail("a thread outside the simulation");
	struct start start = { .run = run, .arg = arg, .task = task_create(self->process) };

	signals_block(&start.blocked);
	errno = REAL(pthread_create)(thread, attributes, run_thread, &start);
	if (errno != 0)
		sim_fail("cannot create a thread");
	task_await_begin(start.task);
	pthread_sigmask(SIG_SETMASK, &start.blocked, NULL);
	return 0;
}

REPLACE(int, pthread_join, pthread_t thread, void **result)
{
	int err;

	while ((err = pthread_tryjoin_np(thread, result)) == EBUSY)
		task_wait(NEVER);
	return err;
}

REPLACE(int, pthread_kill, pthread_t thread, int sig)
{
	if (self)
		tasks_wake(own_process());
	return REAL(pthread_kill)(thread, sig);
}
