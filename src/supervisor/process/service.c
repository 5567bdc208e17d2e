/*
 * Runs the services under policy.c. They have no handshake, so a process passes HELLO at its start.
 * One that is kept running is then UP. One on demand stays LOADING, whose timer is its time limit,
 * and its record ends with it.
 *
 * Invariant: a child is in `running` exactly while it has a pid and a pidfd. Such a process has not
 * been reaped, so a signal to its pid cannot reach another process.
 */

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/supervisor/cgroup.h"
#include "bulkhead/supervisor/notify.h"

#include "process/process-local.h"

enum {
	SERVICE_KILL_MS = 2000,
	PATIENCE_MS = 30000, /* that systemd is asked for at a time */
	MESSAGE_MAX = 8192,
};

struct child {
	struct service service; /* first, so that each leads to the other */
	struct list link;
	struct policy policy;
	ev_timer timer; /* the policy's */
	ev_io death;    /* on the pidfd */
	ev_io reader;   /* on the link; fd -1: there is none, or it is the owner's */
};

static const struct service_row *rows;
static struct child kept[SERVICES];
static int pinned[SERVICES]; /* 0: the node's program */
static struct list running = { &running, &running };

static bool is_kept(enum service_id id)
{
	return rows[id].calls->start != NULL;
}

const struct service_row *service_row(enum service_id id)
{
	return &rows[id];
}

static struct child *next_child(const struct child *previous)
{
	struct list *next = previous ? previous->link.next : running.next;

	return next == &running ? NULL : list_container(next, struct child, link);
}

static struct child *find(enum service_id id)
{
	struct child *c = next_child(NULL);

	while (c && c->service.id != id)
		c = next_child(c);
	return c;
}

const struct service *service_next(const struct service *previous)
{
	return (struct service *)next_child((const struct child *)previous);
}

const struct service *service_find(enum service_id id)
{
	return (struct service *)find(id);
}

pid_t service_pid(enum service_id id)
{
	const struct child *c = find(id);

	return c ? c->service.pid : 0;
}

static struct child *find_pid(pid_t pid)
{
	struct child *c = next_child(NULL);

	while (c && c->service.pid != pid)
		c = next_child(c);
	return c;
}

bool service_has(enum service_id id, pid_t pid)
{
	const struct child *c = find_pid(pid);

	return c && c->service.id == id;
}

const char *service_ending(const struct service *s)
{
	static char text[32];

	snprintf(text, sizeof(text), s->signal != 0 ? "signal %d" : "exit code %d",
		 s->signal != 0 ? s->signal : s->exit_code);
	return text;
}

const char *service_decimal(char text[DECIMAL_BYTES], uint64_t n)
{
	snprintf(text, DECIMAL_BYTES, "%" PRIu64, n);
	return text;
}

/* ---- the policy ---- */

/* Returns true if a process is due. */
static bool apply(struct child *c, enum slot_event event)
{
	const struct service_row *row = &rows[c->service.id];
	const struct policy_limits limits = { .ready_ms = row->limit_ms,
					      .restart_ms = row->limit_ms,
					      .shutdown_ms = row->limit_ms,
					      .kill_ms = SERVICE_KILL_MS,
					      .backoff_max_ms = row->backoff_max_ms };
	struct supervisor *sup = supervisor_of(c->service.node);
	const struct policy_step step = policy_next(&c->policy, event, &limits, clock_mono_ms(),
						    (uint32_t)rng_u64(&sup->rng));

	spawn_set_timer(sup->node.loop, &c->timer, &step);
	if (c->service.pid != 0 && (step.actions & (SLOT_DO_ASK | SLOT_DO_TERM)))
		kill(c->service.pid, SIGTERM);
	if (c->service.pid != 0 && (step.actions & (SLOT_DO_ABORT | SLOT_DO_KILL)))
		kill(c->service.pid, SIGKILL);
	return step.actions & SLOT_DO_SPAWN;
}

static void feed(struct child *c, enum slot_event event)
{
	const struct service_row *row = &rows[c->service.id];

	if (!apply(c, event))
		return;
	if (!row->calls->is_wanted(&c->service)) {
		apply(c, SLOT_UNWANTED);
		return;
	}
	const int err = row->calls->start(&c->service);

	if (err != 0) {
		log_error("cannot start %s: %s; retrying", row->program, strerror(-err));
		apply(c, SLOT_SPAWN_FAILED);
	}
}

static void on_timer(struct ev_loop *loop, ev_timer *w, int events)
{
	struct child *c = w->data;
	const bool is_last_call = c->policy.state == SLOT_DRAINING && c->policy.is_closing;

	(void)loop;
	(void)events;
	c->service.has_timed_out |= c->policy.state == SLOT_LOADING;
	feed(c, is_last_call ? SLOT_IN_THE_WAY : SLOT_TIMER);
}

/* ---- the end of a process ---- */

/* Returns false if the link has no message now. */
static bool read_message(struct child *c)
{
	const struct service_calls *calls = rows[c->service.id].calls;
	uint64_t message[MESSAGE_MAX / sizeof(uint64_t)];
	const ssize_t n = c->reader.fd < 0 ? -1 : read(c->reader.fd, message, sizeof(message));

	if (n == 0)
		ev_io_stop(c->service.node->loop, &c->reader);
	if (n > 0)
		c->service.still_ms = 0;
	if (n > 0 && calls->on_message)
		calls->on_message(&c->service, message, (size_t)n);
	return n > 0;
}

static void on_readable(struct ev_loop *loop, ev_io *w, int events)
{
	(void)loop;
	(void)events;
	(void)read_message(w->data);
}

static void unwatch(struct child *c)
{
	struct ev_loop *loop = c->service.node->loop;

	ev_io_stop(loop, &c->death);
	ev_io_stop(loop, &c->reader);
	ev_timer_stop(loop, &c->timer);
	close(c->death.fd);
	if (c->reader.fd >= 0)
		close(c->reader.fd);
	list_remove(&c->link);
	c->service.pid = 0;
}

static void release(struct child *c)
{
	unwatch(c);
	if (!is_kept(c->service.id))
		mem_free(c);
	else
		apply(c, SLOT_EXIT_KILLED);
}

/* Returns false if the process still runs. */
static bool reap(struct child *c, struct service *ret)
{
	siginfo_t info;

	if (!spawn_has_ended(c->death.fd, &info))
		return false;
	*ret = c->service;
	ret->exit_code = info.si_code == CLD_EXITED ? info.si_status : -1;
	ret->signal = info.si_code == CLD_EXITED ? 0 : info.si_status;
	ret->was_asked = c->policy.is_asked || c->policy.is_closing;
	return true;
}

static void on_pidfd(struct ev_loop *loop, ev_io *w, int events)
{
	struct child *c = w->data;
	const struct service_calls *calls = rows[c->service.id].calls;
	struct service ended;

	(void)loop;
	(void)events;
	if (!reap(c, &ended))
		return;
	if (ended.signal == SIGKILL && cgroup_take_oom_kill("an auxiliary program"))
		log_warn("the OOM killer has ended pid %d", (int)ended.pid);
	c->service.pid = 0;
	while (read_message(c))
		;
	unwatch(c);
	if (calls->on_exit)
		calls->on_exit(&ended);
	if (!is_kept(ended.id))
		mem_free(c);
	else if (ended.signal == SIGKILL || ended.signal == SIGTERM)
		feed(c, SLOT_EXIT_KILLED);
	else
		feed(c, ended.exit_code == 0 ? SLOT_EXIT_CLEAN : SLOT_EXIT_CRASH);
}

bool service_wait(enum service_id id, int timeout_ms, struct service *ret)
{
	struct child *c = find(id);

	BH_ASSERT(c != NULL);
	struct pollfd end = { .fd = c->death.fd, .events = POLLIN };

	if (TEMP_FAILURE_RETRY(poll(&end, 1, timeout_ms)) != 1 || !reap(c, ret))
		return false;
	release(c);
	return true;
}

void service_release(pid_t pid)
{
	struct child *c = find_pid(pid);

	if (c)
		release(c);
}

void service_abandon(enum service_id id)
{
	struct child *c = find(id);

	BH_ASSERT(c != NULL && !is_kept(id));
	kill(c->service.pid, SIGKILL);
	c->service.id = SERVICE_UNREAPED;
}

void service_kill(enum service_id id)
{
	struct child *c = is_kept(id) ? &kept[id] : find(id);
	struct service ended;

	if (!c || !c->service.node)
		return;
	apply(c, SLOT_SHUTDOWN_NOW);
	/* Not for ever: it may hang in a file system that is gone. */
	if (c->service.pid != 0 && !service_wait(id, SERVICE_KILL_MS, &ended))
		release(c);
}

/* ---- the start of a process ---- */

static void init(struct child *c, const struct node *node, enum service_id id)
{
	*c = (struct child){ .service = { .node = node, .id = id } };
	policy_init(&c->policy);
	ev_init(&c->timer, on_timer);
	ev_init(&c->death, on_pidfd);
	ev_init(&c->reader, on_readable);
	c->timer.data = c->death.data = c->reader.data = c;
}

static void watch(struct service service, int pidfd, int link)
{
	struct ev_loop *loop = service.node->loop;
	struct child *c = is_kept(service.id) ? &kept[service.id] : mem_alloc(sizeof(*c));

	if (!is_kept(service.id)) {
		init(c, service.node, service.id);
		apply(c, SLOT_START);
	}
	BH_ASSERT(c->policy.state == SLOT_STARTING && c->service.pid == 0);
	c->service = service;
	list_append(&running, &c->link);
	ev_io_set(&c->death, pidfd, EV_READ);
	ev_io_set(&c->reader, link, EV_READ);
	ev_io_start(loop, &c->death);
	if (link >= 0)
		ev_io_start(loop, &c->reader);
	apply(c, SLOT_HELLO);
	apply(c, is_kept(service.id) ? SLOT_READY : SLOT_GRANTED);
}

int service_spawn(const struct node *node, enum service_id id, const struct launch *launch)
{
	struct service service = { .node = node, .id = id, .owner = launch->owner };
	int link;
	const int pidfd = spawn_service(node, &rows[id], pinned[id], launch, &service.pid, &link);

	if (pidfd < 0)
		return pidfd;
	if (launch->ret_link)
		*launch->ret_link = link;
	watch(service, pidfd, launch->ret_link ? -1 : link);
	return 0;
}

int service_run(const struct node *node, enum service_id id, const struct launch *launch,
		struct service *ret)
{
	const int limit_ms = (int)rows[id].limit_ms;

	spawn_locate(node); /* --check has not done it */
	const int err = service_spawn(node, id, launch);

	while (err == 0 && !service_wait(id, limit_ms != 0 ? limit_ms : PATIENCE_MS / 2, ret)) {
		if (limit_ms != 0)
			service_signal(id, SIGKILL);
		notify_send("EXTEND_TIMEOUT_USEC=%d", PATIENCE_MS * 1000);
	}
	return err;
}

bool service_adopt(const struct node *node, enum service_id id, pid_t pid, void *owner)
{
	const int pidfd = (int)syscall(SYS_pidfd_open, pid, 0u);

	if (pidfd >= 0)
		watch((struct service){ .node = node, .id = id, .pid = pid, .owner = owner }, pidfd,
		      -1);
	return pidfd >= 0;
}

void service_pin(const struct node *node, enum service_id id)
{
	spawn_locate(node); /* --check has not done it */
	pinned[id] = fcntl(programs_require(rows[id].program)->fd, F_DUPFD_CLOEXEC, 0);
	if (pinned[id] < 0)
		fatal(EX_OSFILE, "cannot open %s: %m", rows[id].program);
}

/* ---- while it runs ---- */

bool service_send(enum service_id id, const void *data, size_t len)
{
	const struct child *c = find(id);

	return c && send(c->reader.fd, data, len, MSG_NOSIGNAL) > 0;
}

void service_signal(enum service_id id, int signal)
{
	for (const struct child *c = next_child(NULL); c; c = next_child(c)) {
		if (c->service.id == id && c->service.pid != 0)
			kill(c->service.pid, signal);
	}
}

void service_restart(enum service_id id, bool is_now)
{
	struct child *c = &kept[id];

	c->policy.failures = 0;
	if (c->policy.state == SLOT_DOWN)
		feed(c, SLOT_START);
	else
		feed(c, is_now ? SLOT_RESTART_NOW : SLOT_RESTART);
}

void service_retry(enum service_id id)
{
	kept[id].policy.failures = 0;
	if (kept[id].policy.state == SLOT_BACKOFF && apply(&kept[id], SLOT_RESTART))
		apply(&kept[id], SLOT_UNWANTED);
}

bool service_stop(enum service_id id)
{
	if (!kept[id].policy.is_closing)
		apply(&kept[id], SLOT_SHUTDOWN);
	return kept[id].service.pid == 0;
}

void service_note_alive(enum service_id id)
{
	kept[id].service.still_ms = 0;
}

/* One failure stays, so that a process that works and then crashes is not restarted in a loop. */
void service_note_working(enum service_id id)
{
	kept[id].policy.failures = MIN(kept[id].policy.failures, 1);
}

/* ---- the task ---- */

void services_install(const struct service_row all[SERVICES])
{
	rows = all;
}

void services_open(const struct node *node)
{
	for (enum service_id id = 0; id < SERVICES; id++) {
		init(&kept[id], node, id);
		if (is_kept(id) && rows[id].program && rows[id].calls->is_wanted(&kept[id].service))
			programs_require(rows[id].program);
	}
	services_tick(node);
}

void services_tick(const struct node *node)
{
	for (struct child *c = kept; c < kept + SERVICES; c++) {
		const struct service_row *row = &rows[c->service.id];

		if (is_kept(c->service.id))
			feed(c, SLOT_START);
		if (c->policy.state != SLOT_UP || !row->calls->silence_ms)
			continue;
		/* A pause of the supervisor is not the child's silence. */
		c->service.still_ms += MIN(node->tick_ms, 2 * TICK_MS);
		if (c->service.still_ms > row->calls->silence_ms(&c->service)) {
			log_warn("%s: no heartbeat for %u s; killing it", row->name,
				 c->service.still_ms / 1000);
			apply(c, SLOT_STALLED);
		}
	}
}

void services_exit(const struct node *node)
{
	(void)node;
	for (enum service_id id = 0; id < SERVICES; id++) {
		if (is_kept(id))
			service_kill(id);
	}
}
