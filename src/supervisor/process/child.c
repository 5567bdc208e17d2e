/* Invariant: a child has a pid exactly while it is in `running` and owns a pidfd. Such a process
 * has not been reaped, so a signal to its pid cannot reach another process. */
#include "process/child.h"

#include <errno.h>
#include <poll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/supervisor/cgroup.h"

#include "process/policy.h"
#include "process/spawn.h"

static struct list running = { &running, &running };

static void on_pidfd(struct ev_loop *loop, ev_io *w, int events)
{
	struct child *child = w->data;
	siginfo_t info;

	(void)loop;
	(void)events;
	if (!spawn_has_ended(w->fd, &info))
		return;
	if (info.si_code == CLD_KILLED && info.si_status == SIGKILL &&
	    cgroup_take_oom_kill("an auxiliary program"))
		log_warn("the OOM killer has ended pid %d", (int)info.si_pid);
	child_forget(child);
	child->on_death(child->owner, &info);
}

static void on_timer(struct ev_loop *loop, ev_timer *w, int events)
{
	struct child *child = w->data;

	(void)loop;
	(void)events;
	if (child->pid == 0) {
		child->on_retry(child->owner);
		return;
	}
	child->has_timed_out = true;
	child_signal(child, SIGKILL);
}

static void start_timer(struct child *child, uint32_t ms)
{
	ev_now_update(child->loop);
	ev_timer_init(&child->timer, on_timer, ms / 1000.0, 0.0);
	child->timer.data = child;
	ev_timer_start(child->loop, &child->timer);
}

/* Also cancels an expiry that the event loop has not delivered yet. */
static void stop_timer(struct child *child)
{
	if (child->loop)
		ev_timer_stop(child->loop, &child->timer);
}

static void watch(const struct supervisor *sup, struct child *child, pid_t pid, int pidfd)
{
	BH_ASSERT(child->pid == 0);
	stop_timer(child);
	child->pid = pid;
	child->has_timed_out = false;
	list_append(&running, &child->link);
	ev_io_init(&child->death, on_pidfd, pidfd, EV_READ);
	child->death.data = child;
	if (!child->on_death)
		return;
	child->loop = sup->node.loop;
	ev_io_start(child->loop, &child->death);
	if (child->timeout_ms != 0)
		start_timer(child, child->timeout_ms);
}

int child_start(const struct supervisor *sup, struct child *child, const struct helper *helper)
{
	pid_t pid;
	const int pidfd = spawn_helper(helper, &pid);

	if (pidfd < 0)
		return pidfd;
	watch(sup, child, pid, pidfd);
	return 0;
}

bool child_adopt(const struct supervisor *sup, struct child *child, pid_t pid)
{
	const int pidfd = (int)syscall(SYS_pidfd_open, pid, 0u);

	if (pidfd < 0)
		return false;
	watch(sup, child, pid, pidfd);
	return true;
}

void child_retry_later(struct supervisor *sup, struct child *child)
{
	BH_ASSERT(child->pid == 0 && child->on_retry);
	stop_timer(child);
	child->loop = sup->node.loop;
	start_timer(child, policy_backoff_ms(++child->failures, (uint32_t)rng_u64(&sup->rng)));
}

void child_signal(const struct child *child, int signal)
{
	if (child->pid != 0)
		kill(child->pid, signal);
}

bool child_wait(struct child *child, int timeout_ms, siginfo_t *ret_info)
{
	struct pollfd end = { .fd = child->death.fd, .events = POLLIN };

	BH_ASSERT(child->pid != 0);
	do {
		if (TEMP_FAILURE_RETRY(poll(&end, 1, timeout_ms)) == 1 &&
		    spawn_has_ended(end.fd, ret_info)) {
			child_forget(child);
			return true;
		}
	} while (timeout_ms < 0);
	return false;
}

void child_stop(struct child *child)
{
	siginfo_t info;

	stop_timer(child);
	if (child->pid == 0)
		return;
	child_signal(child, SIGKILL);
	child_wait(child, -1, &info);
}

void child_forget(struct child *child)
{
	if (child->pid == 0)
		return;
	if (child->loop)
		ev_io_stop(child->loop, &child->death);
	stop_timer(child);
	close(child->death.fd);
	list_remove(&child->link);
	child->pid = 0;
}

const struct child *child_next(const struct child *previous)
{
	struct list *next = previous ? previous->link.next : running.next;

	return next == &running ? NULL : list_container(next, struct child, link);
}
