/* All idle threads wait on one edge-triggered epoll set, so an event wakes one of them. That thread
 * reads the request, runs it and writes the reply; it wakes another only if more work is ready.
 *
 * There are more threads than CPUs, so that a quick search shares the CPU with slow ones instead of
 * waiting for them. One thread takes no task, and so the sockets are always served.
 *
 * Model: tests/model/searchd.pml.
 */
#include "searchd-local.h"

#include <sys/epoll.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/machine.h"
#include "bulkhead/base/thread.h"
#include "bulkhead/search/vector/linker.h"

enum { SPARE_THREADS = 24, WRITER_THREADS = 2, LINKERS_AUTO_MAX = 8, EVENTS_MAX = 16 };

static unsigned idle_threads;
static enum changes_intake intake; /* of the last step */

static bool are_changes_due(void)
{
	return searchd.changes_due_ms <= clock_mono_ms() ||
	       (intake != CHANGES_TAKE_SCANS && intake_level() > intake);
}

static void step_changes(void)
{
	if (!are_changes_due())
		return;
	intake = intake_level();
	const int ms = changes_step(searchd.changes, intake);
	searchd.changes_due_ms = ms < 0 ? UINT64_MAX : clock_mono_ms() + (uint64_t)ms;
	/* For another event, if the step has left input. */
	searchd_watch(EPOLL_CTL_MOD, changes_fd(searchd.changes), EPOLLIN, EVENT_CHANGES);
}

/* As jobs_take_task(). Searches leave some threads to the writers. */
static bool take_task(struct task *ret, bool *ret_is_writer)
{
	*ret_is_writer = idle_threads <= 1 + WRITER_THREADS || !jobs_take_task(ret);
	return !*ret_is_writer ||
	       (idle_threads > 1 &&
		(overlays_take_task(ret) || indexes_take_task(ret) || parts_take_task(ret)));
}

static void run_task(const struct task *task)
{
	bool is_writer;
	idle_threads--;
	const bool has_more = take_task(NULL, &is_writer) || are_changes_due();
	links_flush();
	searchd_unlock();
	if (has_more)
		searchd_wake();
	task->run(task->arg);
	activity_expect_end(UINT64_MAX);
	searchd_lock();
	task->finish(task->arg);
	idle_threads++;
}

/* Longer waits end with the main thread's tick. */
static int timeout_ms(void)
{
	const uint64_t now_ms = clock_mono_ms();
	const uint64_t due_ms = MAX(MIN(searchd.changes_due_ms, overlays_due_ms()), now_ms);
	return due_ms - now_ms < TICK_MS ? (int)(due_ms - now_ms) : -1;
}

static void await_events(void)
{
	struct epoll_event events[EVENTS_MAX];
	const int ms = timeout_ms();
	links_flush();
	searchd_unlock();
	const int n = epoll_wait(searchd.epoll, events, EVENTS_MAX, ms);
	searchd_lock();
	for (int i = 0; i < n; i++) {
		if (events[i].data.u32 == EVENT_CHANGES)
			searchd.changes_due_ms = 0;
		else if (events[i].data.u32 != EVENT_WAKE)
			links_handle(events[i].data.u32, events[i].events);
	}
}

static void *serve(void *arg)
{
	activity_register();
	thread_run_in_background();
	thread_ready();
	searchd_lock();
	idle_threads++;
	for (;;) {
		struct task task;
		bool is_writer;
		step_changes();
		const bool has_task = take_task(&task, &is_writer);
		indexes_request_boundary();
		intake_publish_holds();
		if (has_task)
			run_task(&task);
		else
			await_events();
		if (has_task && is_writer)
			publish_after_task();
	}
	return arg;
}

static void *link_vectors(void *arg)
{
	(void)arg;
	thread_run_in_background();
	thread_ready();
	vector_linker_run();
}

void pool_start(void)
{
	const unsigned cpus = machine_cpus(), wanted = (unsigned)searchd.settings.search_threads;
	for (unsigned i = 0; i < (wanted != 0 ? wanted : MIN(cpus, LINKERS_AUTO_MAX)); i++)
		thread_start("linker", link_vectors, NULL);
	for (unsigned i = 0; i < MIN(cpus + SPARE_THREADS, THREADS_MAX); i++)
		thread_start("search", serve, NULL);
}
