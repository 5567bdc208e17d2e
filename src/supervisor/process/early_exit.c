/*
 * The end of the exit pipe or of the control socket is only a hint, which starts polling. The proof
 * is the kernel's: no thread of the process has an address space any more (proc_has_exited()).
 * Without that proof, the pidfd reports the death as for any other child.
 *
 * A thread in a system call on a stalled disk cannot exit, and keeps the descriptors open. The
 * missing heartbeat is the hint then, and the proof is proc_is_stuck_exiting().
 *
 * So does a core dump. The panic mark is its hint, and proc_is_dumping_core() the proof.
 */

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/supervisor/proc.h"

#include "process/process-local.h"

/* A thread in disk I/O exits only when that is done, so the interval grows. */
#define POLL_FIRST_S 0.0005
#define POLL_GROWTH 1.2
#define POLL_LAST_S 1.0

const struct service_calls unreaped_calls = { 0 };

static bool reap_later(struct supervisor *sup, pid_t pid)
{
	return service_adopt(&sup->node, SERVICE_UNREAPED, pid, NULL);
}

bool early_exit_is_unreaped(pid_t pid)
{
	return service_has(SERVICE_UNREAPED, pid);
}

void early_exit_adopt(struct supervisor *sup, pid_t pid)
{
	if (!reap_later(sup, pid))
		log_warn("cannot watch process %d, which may remain as a zombie: %m", (int)pid);
}

/* Only for SIGKILL, a clean exit or a worker's fault. /proc shows status 0 if it denies access. */
static bool read_end(const struct slot *slot, bool (*has_ended)(pid_t pid, int *ret_status),
		     siginfo_t *ret)
{
	int status;

	if (!has_ended(slot->pid, &status))
		return false;
	if (WIFSIGNALED(status) &&
	    (WTERMSIG(status) == SIGKILL ||
	     (slot->role == ROLE_WORKER && slot->crashpage->panicked != 0))) {
		*ret = (siginfo_t){ .si_code = WCOREDUMP(status) ? CLD_DUMPED : CLD_KILLED };
		ret->si_status = WTERMSIG(status);
		return true;
	}
	*ret = (siginfo_t){ .si_code = CLD_EXITED };
	return status == 0 && atomic_load_explicit(&slot->crashpage->phase, memory_order_acquire) ==
				      CRASH_PHASE_DONE;
}

static void on_poll(struct ev_loop *loop, ev_timer *w, int events)
{
	struct slot *slot = w->data;
	siginfo_t info;

	(void)events;
	if (read_end(slot, proc_has_exited, &info) && reap_later(slot->sup, slot->pid)) {
		slot->early_exit.on_ended(slot, &info);
		return;
	}
	w->repeat = w->repeat < POLL_LAST_S ? w->repeat * POLL_GROWTH : 0;
	ev_timer_again(loop, w);
}

/* There is no exit status yet, so the signal is taken from the panic mark. */
static bool read_dump(const struct slot *slot, siginfo_t *ret)
{
	const uint32_t mark = slot->crashpage->panicked;

	*ret = (siginfo_t){ .si_code =
				    slot->sup->node.settings.core_dump ? CLD_DUMPED : CLD_KILLED };
	ret->si_status = mark < NSIG ? (int)mark : SIGABRT;
	return slot->role == ROLE_WORKER && mark != 0 && proc_is_dumping_core(slot->pid);
}

/* Any other call of a main thread might still change the shared memory. The flag is final only
 * once the thread is known to be stuck. */
static bool read_stuck_end(const struct slot *slot, siginfo_t *ret)
{
	const _Atomic bool *is_in_mirror = &slot->crashpage->is_in_mirror;

	return read_end(slot, proc_is_stuck_exiting, ret) ||
	       (*is_in_mirror && read_end(slot, proc_is_stuck_killed, ret) && *is_in_mirror);
}

void early_exit_check_stuck(struct slot *slot)
{
	siginfo_t info;

	if (!slot->sup->node.is_stopping && read_dump(slot, &info) &&
	    reap_later(slot->sup, slot->pid)) {
		slot->early_exit.on_ended(slot, &info);
		return;
	}
	if (slot->sup->node.is_stopping || !read_stuck_end(slot, &info) ||
	    !reap_later(slot->sup, slot->pid))
		return;
	log_warn("%s %u (pid %d) has ended, but one of its threads is still waiting for a disk",
		 role_name(slot->role), slot->index, (int)slot->pid);
	/* While an earlier one exists, its successors get no WAL file. */
	if (!slot_status(slot).has_stuck)
		slot->early_exit.stuck_pid = slot->pid;
	slot->early_exit.on_ended(slot, &info);
}

void early_exit_check_retired(const struct node *node, uint32_t shard)
{
	struct slot *worker = &supervisor_of(node)->worker[shard];

	if (worker->pid == 0 || worker->is_reaped ||
	    atomic_load_explicit(&worker->crashpage->phase, memory_order_acquire) !=
		    CRASH_PHASE_DONE)
		return;
	if (reap_later(worker->sup, worker->pid))
		worker->early_exit.on_ended(worker, &(siginfo_t){ .si_code = CLD_EXITED });
}

bool early_exit_end_retired(const struct node *node, uint32_t shard, pid_t pid)
{
	struct slot *worker = &supervisor_of(node)->worker[shard];
	int status;

	if (pid == 0 || !early_exit_is_unreaped(pid) || proc_has_exited(pid, &status) ||
	    proc_is_dumping_core(pid))
		return true;
	(void)kill(pid, SIGKILL);
	if (!proc_is_stuck_exiting(pid, &status))
		return false;
	if (!slot_status(worker).has_stuck)
		worker->early_exit.stuck_pid = pid;
	return true;
}

static void start_polling(void *arg)
{
	struct slot *slot = arg;
	ev_timer *timer = &slot->early_exit.poll;

	if (slot->is_reaped ||
	    (slot->sup->node.is_stopping && !upgrade_keeps_memory(&slot->sup->node.upgrade)))
		return;
	ev_timer_stop(slot->sup->node.loop, timer);
	ev_timer_set(timer, 0, POLL_FIRST_S);
	ev_timer_start(slot->sup->node.loop, timer);
}

static void on_pipe(struct ev_loop *loop, ev_io *w, int events)
{
	(void)events;
	ev_io_stop(loop, w);
	start_polling(w->data);
}

void early_exit_init(struct slot *slot, void (*on_ended)(struct slot *slot, const siginfo_t *info))
{
	struct early_exit *e = &slot->early_exit;

	ev_io_init(&e->pipe, on_pipe, -1, EV_READ);
	ev_init(&e->poll, on_poll);
	e->pipe.data = e->poll.data = slot;
	e->on_ended = on_ended;
}

void early_exit_watch(struct slot *worker)
{
	const struct control_bell bell = { .role = ROLE_SUPERVISOR };
	int ends[2];

	if (pipe2(ends, O_CLOEXEC) != 0)
		return;
	channel_send(&worker->channel, CONTROL_BELL, &bell, sizeof(bell), ends[1]);
	close(ends[1]);
	ev_io_set(&worker->early_exit.pipe, ends[0], EV_READ);
	ev_io_start(worker->sup->node.loop, &worker->early_exit.pipe);
	early_exit_watch_channel(worker);
}

void early_exit_watch_channel(struct slot *slot)
{
	slot->channel.on_eof = start_polling;
}

void early_exit_forget(struct slot *slot)
{
	struct early_exit *e = &slot->early_exit;

	slot->channel.on_eof = NULL;
	ev_timer_stop(slot->sup->node.loop, &e->poll);
	if (e->pipe.fd < 0)
		return;
	ev_io_stop(slot->sup->node.loop, &e->pipe);
	close(e->pipe.fd);
	ev_io_set(&e->pipe, -1, EV_READ);
}

void early_exit_finish(void)
{
	struct service ended;

	for (pid_t pid; (pid = service_pid(SERVICE_UNREAPED)) != 0;) {
		if (!service_wait(SERVICE_UNREAPED, KILL_MS, &ended))
			service_release(pid);
	}
}
