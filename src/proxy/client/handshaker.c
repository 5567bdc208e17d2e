/* Steps pass through one ring in order: submitted by the loop, done by the thread, collected by the
 * loop. Each of the three counters has one writer, and the loop never waits for the thread.
 */
#include "client/client.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/thread.h"

static struct handshake_step *ring[HANDSHAKER_STEPS_MAX];
static uint64_t submitted, collected;
static _Atomic uint64_t done;
static sem_t waiting; /* counts the steps that the thread has not begun */
static struct ev_async done_watcher;
static void (*report)(struct handshake_step *step);

/* A crash of the event loop may find this thread in a private key operation. */
static void exclude_stack_from_core_dumps(void)
{
	pthread_attr_t attributes;
	size_t bytes;
	void *stack;

	if (pthread_getattr_np(pthread_self(), &attributes) != 0)
		panic("cannot find the handshake thread's stack");
	if (pthread_attr_getstack(&attributes, &stack, &bytes) != 0 ||
	    madvise(stack, bytes, MADV_DONTDUMP) != 0)
		log_warn("TLS: core dumps may contain key material from a running handshake");
	pthread_attr_destroy(&attributes);
}

static void *run(void *arg)
{
	(void)arg;
	exclude_stack_from_core_dumps();
	thread_run_in_background();
	thread_ready();
	for (uint64_t n = 0;; n++) {
		struct handshake_step *step;

		TEMP_FAILURE_RETRY(sem_wait(&waiting));
		step = ring[n % HANDSHAKER_STEPS_MAX];
		step->status = clock_mono_ms() < step->deadline_ms ? tls_handshake(step->session)
								   : TLS_WANT_READ;
		atomic_store_explicit(&done, n + 1, memory_order_release);
		ev_async_send(proxy.loop, &done_watcher);
	}
	return NULL;
}

static void collect(struct ev_loop *loop, struct ev_async *watcher, int events)
{
	(void)loop;
	(void)watcher;
	(void)events;
	for (uint64_t end = atomic_load_explicit(&done, memory_order_acquire); collected < end;)
		report(ring[collected++ % HANDSHAKER_STEPS_MAX]);
}

/* Once threads share the descriptor table, each growth of it blocks accept(2) for an RCU grace
 * period, tens of milliseconds. */
static void grow_descriptor_table(void)
{
	rlim_t wanted =
		(rlim_t)proxy.settings.maxclients + HANDSHAKER_STEPS_MAX + PROXY_FDS_RESERVED;
	struct rlimit files;
	int fd;

	if (getrlimit(RLIMIT_NOFILE, &files) != 0)
		return;
	fd = fcntl(STDIN_FILENO, F_DUPFD, (int)MIN(wanted, files.rlim_cur) - 1);
	if (fd >= 0)
		close(fd);
}

void handshaker_start(void (*on_done)(struct handshake_step *step))
{
	report = on_done;
	sem_init(&waiting, 0, 0);
	ev_async_init(&done_watcher, collect);
	ev_async_start(proxy.loop, &done_watcher);
	grow_descriptor_table();
	thread_start("tls-handshake", run, NULL);
}

bool handshaker_submit(struct handshake_step *step)
{
	bool is_behind = atomic_load_explicit(&done, memory_order_relaxed) != submitted;

	BH_ASSERT(submitted - collected < HANDSHAKER_STEPS_MAX);
	ring[submitted++ % HANDSHAKER_STEPS_MAX] = step;
	sem_post(&waiting);
	return is_behind;
}
