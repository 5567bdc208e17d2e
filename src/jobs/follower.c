/*
 * The supervisor parses no data, so the follower is an import with a connection to proxy 0, like
 * the startup loader. Every new process begins with a full sync. It is restarted whenever it ends,
 * with long pauses if it has made the master fork in vain.
 */
#include "follower.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/json.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/replicaof.h"
#include "bulkhead/ipc/follower.h"

#include "follower_file.h"
#include "loader.h"
#include "process/spawn.h"

enum {
	RETRY_FIRST_MS = 250,
	RETRY_MAX_MS = 8000,
	RESYNC_FIRST_MS = 1000,
	RESYNC_MAX_MS = 600000,
	STABLE_MS = 60000, /* a link that was up for so long resets the back-off */
};

/* SIGTERM: catch up with the master. Again: stop waiting for it. */
static const struct {
	int signal;
	double wait_s;
} stop_steps[] = { { SIGTERM, 3.0 }, { SIGTERM, 2.0 }, { SIGKILL, 0.0 } };
enum { STOP_AT_ONCE = 2 };

struct follower {
	struct supervisor *sup;
	struct child child;
	ev_io reports;
	ev_timer stop;
	unsigned stop_step; /* 0: it is not being stopped */
	bool is_change_waiting, has_forked_master;
	bool is_held;              /* the master may lack this server's writes: follower_file.c */
	bool is_outdated;          /* a shard has lost writes that this process takes for applied */
	bool asks_to_load;         /* this process waits for the answer */
	unsigned retries, resyncs; /* failures in a row, before and after the master forked */
	uint64_t start_at_ms, connected_ms;
	uint32_t generation[BH_SHARDS_MAX]; /* of the workers that hold what it has written */
	struct follower_report last;
	char why[FOLLOWER_WHY_MAX]; /* of the last failure, until the link is up */
};

static struct node_follower *words(const struct supervisor *sup)
{
	return &sup->node.clock_page->follower;
}

pid_t follower_pid(const struct supervisor *sup)
{
	return sup->follower ? sup->follower->child.pid : 0;
}

/* ---- reports -------------------------------------------------------------------------------- */

static void set_state(struct follower *f, enum follower_state state)
{
	struct node_follower *n = words(f->sup);

	if (n->state == FOLLOWER_CONNECTED && state != FOLLOWER_CONNECTED)
		n->down_since_ms = clock_mono_ms();
	n->state = state;
}

static void answer_loading(struct supervisor *sup, bool is_recorded)
{
	struct follower *f = sup->follower;
	char may_load = f->asks_to_load && f->stop_step == 0 && is_recorded;

	if (may_load) {
		log_info("replica: the master's snapshot is valid; replacing the data");
		words(sup)->is_partial = true;
		words(sup)->offset = 0;
		set_state(f, FOLLOWER_LOADING);
	} else {
		follower_file_note_master(sup); /* the data stays as it is */
	}
	if (f->asks_to_load)
		(void)send(f->reports.fd, &may_load, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
	f->asks_to_load = false;
}

static void note_connected(struct follower *f)
{
	log_info("replica: following %s", f->sup->node.settings.replicaof);
	f->connected_ms = clock_mono_ms();
	f->why[0] = '\0';
	f->retries = 0;
	words(f->sup)->is_partial = false;
	follower_file_note_master(f->sup);
}

static void take_report(struct follower *f)
{
	struct follower_report *r = &f->last;
	struct node_follower *n = words(f->sup);

	r->why[sizeof(r->why) - 1] = '\0';
	n->heard_ms = r->heard_ms;
	/* Each follower counts from 0, but the data stays incomplete until a sync replaces it. */
	if (r->state == FOLLOWER_LOADING || r->skipped > n->skipped)
		n->skipped = r->skipped;
	f->has_forked_master |= r->state == FOLLOWER_SYNCING;
	if (r->state == FOLLOWER_CONNECTED || n->state == FOLLOWER_CONNECTED)
		n->offset = r->offset;
	if (r->state == FOLLOWER_CONNECTED) {
		n->lag_bytes = r->lag_bytes;
		if (n->state != FOLLOWER_CONNECTED)
			note_connected(f);
	}
	if (r->state == FOLLOWER_LOADING) {
		f->asks_to_load = true;
		follower_file_note_partial(f->sup, answer_loading);
	} else if (r->state <= FOLLOWER_CONNECTED) {
		set_state(f, r->state);
	}
}

static void on_reports(struct ev_loop *loop, ev_io *w, int events)
{
	struct follower *f = w->data;
	struct follower_report report;
	ssize_t n;

	(void)events;
	while ((n = recv(w->fd, &report, sizeof(report), MSG_DONTWAIT)) == sizeof(report)) {
		f->last = report;
		if (!f->is_outdated)
			take_report(f);
	}
	if (n >= 0)
		ev_io_stop(loop, w);
}

/* ---- its end -------------------------------------------------------------------------------- */

static void stop_further(struct follower *f)
{
	child_signal(&f->child, stop_steps[f->stop_step].signal);
	if (stop_steps[f->stop_step].wait_s > 0) {
		ev_timer_set(&f->stop, stop_steps[f->stop_step].wait_s, 0.0);
		ev_timer_start(f->sup->node.loop, &f->stop);
	}
	f->stop_step++;
}

static void on_stop_timer(struct ev_loop *loop, ev_timer *w, int events)
{
	(void)loop;
	(void)events;
	stop_further(w->data);
}

static uint64_t doubled(uint64_t first_ms, unsigned times, uint64_t max_ms)
{
	return times < 32 && first_ms << times < max_ms ? first_ms << times : max_ms;
}

static void note_failure(struct follower *f, const char *why)
{
	uint64_t now_ms = clock_mono_ms();

	if (f->connected_ms != 0 && now_ms - f->connected_ms >= STABLE_MS)
		f->resyncs = 0;
	/* Each process has already tried several times, so these pauses grow fourfold. */
	f->start_at_ms =
		now_ms + (f->has_forked_master
				  ? doubled(RESYNC_FIRST_MS, 2 * f->resyncs++, RESYNC_MAX_MS)
				  : doubled(RETRY_FIRST_MS, f->retries++, RETRY_MAX_MS));
	if (strcmp(f->why, why) != 0)
		log_warn("replica: %s; %s, retrying", why,
			 words(f->sup)->is_partial ? "the data is incomplete" : "the data is kept");
	snprintf(f->why, sizeof(f->why), "%s", why);
}

static void on_death(void *owner, const siginfo_t *info)
{
	struct follower *f = owner;
	struct ev_loop *loop = f->sup->node.loop;
	bool was_stopped = f->stop_step > 0;

	(void)info;
	on_reports(loop, &f->reports, 0);
	ev_io_stop(loop, &f->reports);
	ev_timer_stop(loop, &f->stop);
	close(f->reports.fd);
	f->asks_to_load = false;
	f->stop_step = 0;
	set_state(f, FOLLOWER_NONE);
	if (!was_stopped && !f->sup->node.is_stopping)
		note_failure(f, f->last.why[0] ? f->last.why : "the follower process ended");
	if (!f->is_change_waiting)
		return;
	if (f->connected_ms != 0 && !f->last.is_caught_up)
		log_warn("replica: stopped at offset %" PRIu64
			 " without catching up; the master may "
			 "have later writes",
			 (uint64_t)words(f->sup)->offset);
	f->is_change_waiting = false;
	f->sup->node.hooks->resume_settings(&f->sup->node);
}

/* ---- its start ------------------------------------------------------------------------------ */

static void append_escaped(struct buf *out, const char *text)
{
	for (; *text; text++)
		buf_printf(out, "%%%02x", (unsigned char)*text);
}

static int send_master(const struct settings *s, int certificates, int fd)
{
	struct master_address master;
	struct buf url = { 0 };
	bool is_ipv6;
	int err;

	(void)replicaof_parse(s->replicaof, &master);
	is_ipv6 = strchr(master.host, ':') != NULL;
	buf_reserve(&url, FOLLOWER_URL_MAX);
	buf_append_str(&url, s->tls_replication ? "rediss://" : "redis://");
	if (s->masterauth[0]) {
		append_escaped(&url, s->masteruser);
		buf_append_str(&url, ":");
		append_escaped(&url, s->masterauth);
		buf_append_str(&url, "@");
	}
	buf_printf(&url, "%s%s%s:%d", is_ipv6 ? "[" : "", master.host, is_ipv6 ? "]" : "",
		   master.port);
	err = send(fd, url.data, url.len, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
	if (err == 0 && s->tls_replication)
		err = control_send(fd, 0, CONTROL_CREDENTIALS, NULL, 0, NULL, 0, certificates);
	explicit_bzero(url.data, url.len);
	buf_free(&url);
	return err;
}

/* Returns 0 or a negative errno. */
static int spawn(struct follower *f, int reports)
{
	struct supervisor *sup = f->sup;
	char *argv[] = { (char *)"bulkheadctl", (char *)"--dir",     sup->node.dir,
			 (char *)"import",      (char *)"--replica", NULL };
	struct helper helper = { .argv = argv, .out = STDERR_FILENO, .hold = reports };

	return loader_spawn_client(sup, &f->child, &helper);
}

static int start(struct follower *f)
{
	int pair[2], err;

	f->last = (struct follower_report){ 0 };
	f->has_forked_master = f->is_outdated = false;
	f->connected_ms = 0;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
		return -errno;
	err = send_master(&f->sup->node.settings, f->sup->node.certificates, pair[0]);
	if (err == 0)
		err = spawn(f, pair[1]);
	close(pair[1]);
	if (err != 0) {
		close(pair[0]);
		return err;
	}
	ev_io_set(&f->reports, pair[0], EV_READ);
	ev_io_start(f->sup->node.loop, &f->reports);
	set_state(f, FOLLOWER_CONNECTING);
	return 0;
}

/* A shard that has been reloaded from disk may lack writes that the master will not send again. */
static bool has_lost_writes(struct follower *f)
{
	bool has_lost = false;

	for (uint32_t i = 0; i < f->sup->node.shards; i++) {
		const struct slot *worker = &f->sup->worker[i];

		has_lost |=
			worker->generation != f->generation[i] && worker->start.mode != START_WARM;
		f->generation[i] = worker->generation;
	}
	return has_lost;
}

/* Without an offset, this replica is Sentinel's last choice. */
static void forget_offset(struct follower *f)
{
	words(f->sup)->offset = 0;
	f->is_outdated = true;
	if (f->child.pid != 0 && f->stop_step == 0) {
		log_warn("replica: a shard was reloaded; starting a full sync");
		child_signal(&f->child, SIGKILL);
	}
}

void follower_turn(struct supervisor *sup, bool are_settings_changing)
{
	struct follower *f = sup->follower;
	int err;

	if (has_lost_writes(f) && sup->node.settings.replicaof[0])
		forget_offset(f);
	if (f->child.pid != 0 || !sup->node.settings.replicaof[0] || sup->loader ||
	    sup->node.is_stopping || f->is_held || are_settings_changing ||
	    clock_mono_ms() < f->start_at_ms)
		return;
	err = start(f);
	if (err != 0)
		note_failure(f, err == -ENOENT ? "bulkheadctl is not installed" : strerror(-err));
}

void follower_open(struct supervisor *sup)
{
	struct follower *f = mem_calloc(1, sizeof(*f));

	f->sup = sup;
	f->child =
		(struct child){ .owner = f, .on_death = on_death, .memory = CHILD_MEMORY_PRIVATE };
	ev_init(&f->reports, on_reports);
	ev_init(&f->stop, on_stop_timer);
	f->reports.data = f->stop.data = f;
	sup->follower = f;
	/* An earlier supervisor's follower has ended with it. Its offset stays with the memory. */
	set_state(f, FOLLOWER_NONE);
	f->is_held = !follower_file_restore(sup);
	if (!f->is_held)
		return;
	snprintf(f->why, sizeof(f->why),
		 "this server was promoted and has had replicas, but its former master was not "
		 "among them; run REPLICAOF NO ONE to keep the data, and then REPLICAOF %s only to "
		 "replace it",
		 sup->node.settings.replicaof);
	log_warn("replica: not connecting: %s", f->why);
}

/* ---- settings ------------------------------------------------------------------------------- */

bool follower_delays_change(struct supervisor *sup, const struct settings *next,
			    const char **ret_refusal)
{
	struct follower *f = sup->follower;

	if (f->child.pid == 0 || strcmp(sup->node.settings.replicaof, next->replicaof) == 0)
		return false;
	if (words(sup)->state == FOLLOWER_LOADING) {
		*ret_refusal = "the master's snapshot is being loaded; try again when "
			       "master_link_status is up";
		return false;
	}
	f->is_change_waiting = true;
	if (f->stop_step != 0)
		return true;
	/* Without a link there is nothing to catch up with, and connect() may block for long. */
	if (words(sup)->state != FOLLOWER_CONNECTED)
		f->stop_step = STOP_AT_ONCE;
	stop_further(f);
	return true;
}

void follower_note_master(struct supervisor *sup)
{
	if (!sup->node.settings.replicaof[0] && words(sup)->is_partial) {
		log_warn("replica: promoted with the incomplete data of an interrupted full sync");
		words(sup)->is_partial = false;
	}
	follower_file_note_role(sup);
}

void follower_settings_changed(struct supervisor *sup, const struct settings *old)
{
	const struct settings *s = &sup->node.settings;
	struct follower *f = sup->follower;
	struct node_follower *n = words(sup);
	bool has_new_master = strcmp(old->replicaof, s->replicaof) != 0;

	if (has_new_master || strcmp(old->masterauth, s->masterauth) != 0 ||
	    strcmp(old->masteruser, s->masteruser) != 0 ||
	    old->tls_replication != s->tls_replication)
		f->start_at_ms = f->retries = f->resyncs = 0;
	if (!has_new_master)
		return;
	f->is_held = false;
	f->why[0] = '\0';
	n->lag_bytes = n->heard_ms = n->down_since_ms = 0;
	if (s->replicaof[0] == '\0')
		n->skipped = 0;
	follower_note_master(sup);
}

/* ---- status --------------------------------------------------------------------------------- */

const char *follower_failure(const struct supervisor *sup)
{
	return sup->follower->why;
}

void follower_status_text(const struct supervisor *sup, struct buf *out)
{
	const struct node_follower *n = words(sup);

	if (!sup->node.settings.replicaof[0])
		return;
	buf_printf(out,
		   "replica of %s: %s, %" PRIu64 " bytes behind, %" PRIu64 " items skipped%s\n",
		   sup->node.settings.replicaof, follower_state_name(n->state),
		   (uint64_t)n->lag_bytes, (uint64_t)n->skipped,
		   n->is_partial ? "; clients get LOADING" : "");
	if (sup->follower->why[0])
		buf_printf(out, "replica error: %s\n", sup->follower->why);
}

void follower_status_json(const struct supervisor *sup, struct buf *out)
{
	const struct node_follower *n = words(sup);

	if (!sup->node.settings.replicaof[0])
		return;
	json_begin_object(out, "replica");
	json_put_string(out, "master", sup->node.settings.replicaof);
	json_put_string(out, "state", follower_state_name(n->state));
	json_put_int(out, "pid", sup->follower->child.pid);
	json_put_uint(out, "offset", n->offset);
	json_put_uint(out, "lag_bytes", n->lag_bytes);
	json_put_uint(out, "skipped", n->skipped);
	json_put_string(out, "failure", sup->follower->why);
	json_end_object(out);
}
