/*
 * The node as a whole. It starts all slots together, says READY once when every role is up, and
 * stops in an order in which no request is left without an answer: proxies finish what their
 * clients have sent while the workers still work, then the workers finish.
 *
 * Until the node was ready once there is no data to protect and an operator is watching, so a role
 * that refuses its configuration ends the start with that exit code. Later nothing of the kind can,
 * nor in a node that has taken over an earlier one's data. Only the loss of a shard that has no WAL
 * ends a running node (process/shard_loss.c).
 */

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/config/changes.h"
#include "bulkhead/jobs/archiver.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/jobs/imports.h"
#include "bulkhead/jobs/saves.h"
#include "bulkhead/jobs/wal.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/base/log_queue.h"
#include "bulkhead/base/proctitle.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/notify.h"
#include "bulkhead/supervisor/service.h"
#include "bulkhead/supervisor/task.h"

#include "admin/admin-local.h"
#include "process/process-local.h"
#include "search/search-local.h"
#include "shm/shm-local.h"
#include "upgrade/upgrade-local.h"

/* How often and by how much a start that takes long asks systemd for patience. */
enum { PATIENCE_EVERY_MS = 5000, PATIENCE_MS = 30000 };
enum { HANDOVER_MS = 3000 };

static bool has_notified;    /* systemd of node->was_ready */
static uint32_t last_up;     /* roles up when the status was reported last */
static uint64_t patience_ms; /* when systemd was asked for patience last */
static bool are_proxies_stopping;
static uint64_t handover_until_ms; /* a stop waits so long for other nodes to become primary */
static uint64_t last_tick_ms;

/* Without gossip and search: the node is ready when it can serve clients. */
static uint32_t count_up(struct supervisor *sup)
{
	struct slot *slot;
	uint32_t n = 0;

	slots_each(slot, i, sup) n +=
		role_is_essential(slot->role) && slot->policy.state == SLOT_UP;
	return n;
}

/* ---- stopping ------------------------------------------------------------------------------- */

static bool are_down(const struct slot *slots, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		if (slots[i].policy.state != SLOT_DOWN)
			return false;
	}
	return true;
}

static void stop_all(struct slot *slots, uint32_t n, enum slot_event event)
{
	for (uint32_t i = 0; i < n; i++)
		slot_event(&slots[i], event);
}

/* A primary first hands its partitions over, so that the proxies can still redirect clients. */
static bool awaits_handover(struct supervisor *sup)
{
	return !sup->node.is_now && clock_mono_ms() < handover_until_ms &&
	       shutdown_can_hand_over(sup);
}

/* Advances the work that follows the workers' end. Returns true while the stop must wait for it. */
static bool awaits_last_jobs(struct supervisor *sup)
{
	if (!upgrade_keeps_memory(&sup->node.upgrade) && escrow_finish(&sup->node))
		return true;
	if (exports_finish(&sup->node))
		return true;
	/* After an upgrade the successor's archiver goes on. Others may replace the WAL. */
	return !upgrade_is_for(&sup->node.upgrade, OPERATION_UPGRADE) &&
	       archiver_finish(&sup->node);
}

static void continue_stop(struct supervisor *sup)
{
	if (is_switching_shards(&sup->node) && !sup->node.is_now)
		return;
	if (!are_proxies_stopping) {
		/* Clients are served meanwhile, so the pause does not grow with the indexes. */
		if (!sup->node.is_now && sup->node.upgrade.is_stopping &&
		    saved_indexes_are_awaited(sup))
			return;
		if (upgrade_keeps_memory(&sup->node.upgrade))
			sole_primary_begin_pause(&sup->node);
		/* The relay's clients may still be owed replies by this node's proxies. */
		if (sup->node.is_now)
			service_kill(SERVICE_RELAY);
		if (!service_stop(SERVICE_RELAY) || awaits_handover(sup))
			return;
		are_proxies_stopping = true;
		stop_all(sup->proxy, sup->node.proxies, SLOT_SHUTDOWN);
	}
	if (!are_down(sup->proxy, sup->node.proxies))
		return;
	if (!sup->are_proxies_gone) {
		sup->are_proxies_gone = true;
		slot_event(&sup->gossip, SLOT_SHUTDOWN); /* it sends the last writes */
		slot_event(&sup->search, SLOT_SHUTDOWN);
	}
	if (!are_down(&sup->gossip, 1))
		return;
	if (!sup->node.is_now && !sup->node.upgrade.is_stopping && snapshots_finish(&sup->node))
		return;
	if (!sup->is_gossip_gone) {
		sup->is_gossip_gone = true;
		log_info("all proxies have stopped; stopping the workers");
		upgrade_tell_workers(sup);
		stop_all(sup->worker, sup->node.shards, SLOT_SHUTDOWN);
	}
	if (are_down(sup->worker, sup->node.shards) && are_down(&sup->search, 1) &&
	    (sup->node.is_now || !awaits_last_jobs(sup)))
		ev_break(sup->node.loop, EVBREAK_ALL);
}

void node_stop(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);
	const struct settings *s = &sup->node.settings;
	uint64_t longest_ms = 3 * ((uint64_t)s->shutdown_deadline_ms + 2 * KILL_MS) + HANDOVER_MS +
			      (sup->node.has_gossip ? (uint64_t)s->shutdown_timeout * 1000 : 0);

	if (sup->node.is_stopping) {
		upgrade_cancel(sup);
		sup->node.clock_page->shutdown.is_final = true;
		return;
	}
	sup->node.is_stopping = true;
	follower_file_tick(&sup->node);
	operations_review(&sup->node);
	log_info("stopping: the proxies finish their requests first");
	if (s->appendonly && !logswitch_has_all() && !sup->node.upgrade.is_stopping)
		log_warn("stopping before the first checkpoint is complete: the data is in "
			 "memory only");
	notify_send("%s\nEXTEND_TIMEOUT_USEC=%llu",
		    sup->node.upgrade.is_stopping ? "RELOADING=1\nSTATUS=Upgrading"
						  : "STOPPING=1\nSTATUS=Stopping",
		    (unsigned long long)longest_ms * 1000);
	if (!sup->node.upgrade.is_stopping || sup->node.clock_page->shutdown.is_final) {
		const uint64_t now_ms = clock_mono_ms(),
			       until_ms = sup->node.clock_page->shutdown.until_ms;

		sup->node.clock_page->shutdown.is_final = true;
		handover_until_ms = (until_ms > now_ms ? until_ms : now_ms) + HANDOVER_MS;
	}
	if (upgrade_is_for(&sup->node.upgrade, OPERATION_UPGRADE) ||
	    upgrade_is_for(&sup->node.upgrade, OPERATION_NODE_RESTART))
		saved_indexes_ask(sup, SAVE_FOR_UPGRADE);
	continue_stop(sup);
}

/* Stops without waiting for anybody. */
static void stop_now(struct supervisor *sup)
{
	if (sup->node.is_now)
		return;
	log_warn("stopping immediately: sending SIGKILL to all child processes");
	node_stop(&sup->node);
	sup->node.is_now = true;
	stop_all(sup->proxy, sup->node.proxies, SLOT_SHUTDOWN_NOW);
	slot_event(&sup->gossip, SLOT_SHUTDOWN_NOW);
	slot_event(&sup->search, SLOT_SHUTDOWN_NOW);
	stop_all(sup->worker, sup->node.shards, SLOT_SHUTDOWN_NOW);
	continue_stop(sup);
}

/* ---- starting
 * --------------------------------------------------------------------------------- */

static bool awaits_cluster(const struct supervisor *sup)
{
	static struct gossip_status status;

	return gossippage_status(sup->node.gossip_page, clock_mono_ms(), &status) &&
	       status.mesh.awaits_cluster;
}

/* systemd hears READY only once clients are served, so that a rolling restart does not go on to
 * the next node too early. But the first node of a new cluster needs the next one to be started. */
static void notify_ready(struct supervisor *sup)
{
	const uint32_t up = count_up(sup), all = sup->node.proxies + sup->node.shards;
	char text[1024];

	if (!sup->node.was_ready || has_notified || sup->node.is_stopping ||
	    (gossip_catch_up(&sup->node) == MESH_SYNCING && !awaits_cluster(sup)))
		return;
	has_notified = true;
	node_describe(&sup->node, text, sizeof(text));
	if (up == all)
		notify_send("READY=1\nSTATUS=Running: %s", text);
	else
		notify_send("READY=1\nSTATUS=Degraded: %u of %u processes are up", up, all);
}

static void become_ready(struct supervisor *sup)
{
	const uint32_t up = count_up(sup), all = sup->node.proxies + sup->node.shards;
	char text[1024];

	sup->node.was_ready = true;
	memory_measure(&sup->node); /* the last one may be older than the processes */
	sup->node.clock_page->start.ready_mono_ms = clock_mono_ms();
	escrow_discharge(&sup->node);
	if (up == all)
		databases_loaded(sup);
	node_describe(&sup->node, text, sizeof(text));
	log_info("ready: %s, pid %d", text, (int)getpid());
	proctitle_set("bulkheadd: %s", text);
	upgrade_complete(sup, up < all);
	if (up < all)
		log_warn("degraded: %u of %u shards are down; see bulkheadctl health", all - up,
			 sup->node.shards);
	notify_ready(sup);
}

/* A node that took over its predecessor's memory does not wait for workers that failed to start:
 * systemd would time out and restart it, healthy shards included. */
static bool is_startup_complete(struct supervisor *sup)
{
	struct slot *slot;

	slots_each(slot, i, sup)
	{
		const bool has_failed =
			slot->policy.state == SLOT_HELD || slot->policy.failures > 1;

		if (role_is_essential(slot->role) && slot->policy.state != SLOT_UP &&
		    !(slot->role == ROLE_WORKER && sup->node.is_adopted && has_failed))
			return false;
	}
	return !loader_is_pending();
}

static void report_status(struct supervisor *sup)
{
	uint32_t up = count_up(sup), all = sup->node.proxies + sup->node.shards;

	if (!sup->node.was_ready && is_startup_complete(sup))
		become_ready(sup);
	else if (up != last_up)
		notify_send("STATUS=%s%u of %u processes are up",
			    sup->node.was_ready && up < all ? "Degraded: " : "", up, all);
	last_up = up;
}

void node_loaded(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);

	archiver_open(&sup->node);
	snapshots_loaded(&sup->node);
	if (is_startup_complete(sup))
		become_ready(sup);
}

void node_helper_ended(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);

	if (sup->node.is_stopping)
		continue_stop(sup);
}

void node_switched(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);
	char text[1024];

	if (sup->node.is_stopping) {
		continue_stop(sup);
		return;
	}
	node_describe(&sup->node, text, sizeof(text));
	proctitle_set("bulkheadd: %s", text);
	report_status(sup);
}

void node_slot_changed(struct slot *slot)
{
	struct supervisor *sup = slot->sup;

	if (slot->has_lost_memory) {
		slot->has_lost_memory = false;
		shard_loss_prepare_exit(slot);
		stop_now(sup);
	}
	if (sup->node.is_stopping) {
		continue_stop(sup);
		return;
	}
	if (!role_is_essential(slot->role) || is_switching_shards(&sup->node))
		return;
	if (!sup->node.was_ready && !sup->node.is_adopted && slot->policy.state == SLOT_HELD &&
	    !(slot->role == ROLE_WORKER && damaged_awaits_repair(&sup->node, slot->index))) {
		log_error("the node cannot start: %s failed to start", slot_name(slot));
		sup->exit_code = EX_CONFIG;
		node_stop(&sup->node);
		return;
	}
	if (slot->role == ROLE_WORKER && !policy_is_live(slot->policy.state))
		escrow_stand_in(&sup->node);
	report_status(sup);
}

/* A start that loads data or catches up takes its time, and so does the last RDB file; as long as
 * hearts beat, systemd should wait. */
static void ask_for_patience(struct supervisor *sup)
{
	uint64_t now_ms = clock_mono_ms(), stalled_ms;
	struct slot *slot;

	if (now_ms - patience_ms < PATIENCE_EVERY_MS)
		return;
	if (is_shutting_down(&sup->node) && !disk_stall(&stalled_ms) &&
	    (service_pid(SERVICE_EXPORTER) != 0 || snapshots_are_busy() ||
	     archiver_is_finishing())) {
		patience_ms = now_ms;
		notify_send("EXTEND_TIMEOUT_USEC=%d", PATIENCE_MS * 1000);
	}
	if (has_notified || sup->node.is_stopping)
		return;
	patience_ms = now_ms;
	if (sup->node.was_ready) {
		notify_send("STATUS=Catching up with peers\nEXTEND_TIMEOUT_USEC=%d",
			    PATIENCE_MS * 1000);
		return;
	}
	slots_each(slot, i, sup)
	{
		if ((slot->policy.state == SLOT_LOADING || loader_is_pending()) &&
		    slot->still_ms < PATIENCE_EVERY_MS) {
			notify_send("EXTEND_TIMEOUT_USEC=%d", PATIENCE_MS * 1000);
			return;
		}
	}
}

/* ---- the loop
 * ----------------------------------------------------------------------------------- */

void node_tick(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);

	if (node->is_stopping && !are_proxies_stopping)
		continue_stop(sup);
	notify_ready(sup);
	ask_for_patience(sup);
}

static void on_tick(struct ev_loop *loop, ev_timer *w, int events)
{
	struct supervisor *sup = w->data;
	const uint64_t now_ms = clock_mono_ms();

	(void)loop;
	(void)events;
	sup->node.tick_ms = (uint32_t)(now_ms - last_tick_ms);
	last_tick_ms = now_ms;
	tasks_tick(&sup->node);
}

/* The supervisor lives and turns its loop; what a stuck role needs is its business, not
 * systemd's. */
static void on_watchdog(struct ev_loop *loop, ev_timer *w, int events)
{
	(void)loop;
	(void)w;
	(void)events;
	notify_send("WATCHDOG=1");
}

/* The event loop does not learn who has sent a signal. */
static void audit_signal(int signum)
{
	struct audit_event e = { .kind = AUDIT_CONTROL, .result = AUDIT_STARTED };

	AUDIT_ADD_STR(e.action, signum == SIGHUP ? "reload" : "stop");
	snprintf(e.object, sizeof(e.object), "SIG%s", sigabbrev_np(signum));
	audit_log_add(&e);
}

static void on_interrupt(struct ev_loop *loop, ev_signal *w, int events)
{
	struct supervisor *sup = w->data;

	(void)loop;
	(void)events;
	audit_signal(w->signum);
	if (is_shutting_down(&sup->node)) {
		stop_now(sup);
		return;
	}
	log_info("SIGINT: shutting down; send it again to stop immediately");
	shutdown_begin(sup, false, 0);
}

static void on_terminate(struct ev_loop *loop, ev_signal *w, int events)
{
	(void)loop;
	(void)events;
	audit_signal(w->signum);
	log_info("%s", w->signum == SIGTERM ? "SIGTERM" : "SIGQUIT");
	shutdown_begin(w->data, false, 0);
}

static void on_hangup(struct ev_loop *loop, ev_signal *w, int events)
{
	(void)loop;
	(void)events;
	audit_signal(w->signum);
	log_info("SIGHUP: reloading the configuration");
	settings_sync_submit(CHANGE_RELOAD, 0, NULL, 0);
}

static void watch_signals(struct supervisor *sup)
{
	static const int ignored[] = { SIGPIPE, SIGUSR1, SIGUSR2, SIGALRM, SIGVTALRM, SIGPROF };
	static ev_signal watchers[4];

	for (size_t i = 0; i < sizeof(ignored) / sizeof(ignored[0]); i++)
		signal(ignored[i], SIG_IGN);
	ev_signal_init(&watchers[0], on_interrupt, SIGINT);
	ev_signal_init(&watchers[1], on_terminate, SIGTERM);
	ev_signal_init(&watchers[2], on_terminate, SIGQUIT);
	ev_signal_init(&watchers[3], on_hangup, SIGHUP);
	for (size_t i = 0; i < sizeof(watchers) / sizeof(watchers[0]); i++) {
		watchers[i].data = sup;
		ev_signal_start(sup->node.loop, &watchers[i]);
	}
}

static void start_timers(struct supervisor *sup)
{
	static ev_timer tick, watchdog;
	const uint32_t watchdog_ms = notify_watchdog_ms();

	last_tick_ms = clock_mono_ms();
	ev_timer_init(&tick, on_tick, TICK_MS / 1000.0, TICK_MS / 1000.0);
	tick.data = sup;
	ev_timer_start(sup->node.loop, &tick);
	if (watchdog_ms > 0) {
		ev_timer_init(&watchdog, on_watchdog, 0.0, watchdog_ms / 1000.0);
		ev_timer_start(sup->node.loop, &watchdog);
	}
}

int node_run(struct supervisor *sup)
{
	loader_wal_note_start(sup->node.dir_fd);
	watch_signals(sup);
	start_timers(sup);
	memory_probe_pages(sup);
	search_reserve_memory(sup);
	memory_measure(&sup->node);
	log_queue_start();
	disk_start(sup->node.loop);
	roles_start(sup);
	ev_run(sup->node.loop, 0);
	disk_stop();
	log_queue_stop();
	service_kill(SERVICE_DIALER);
	upgrade_exec(sup);
	early_exit_finish();
	const char *warning = archiver_close();

	if (warning && sup->node.was_ready && sup->exit_code == 0)
		sup->exit_code = ADMIN_EXIT_NOT_ARCHIVED;
	if (sup->exit_code == 0 && sup->node.settings.appendonly)
		loader_wal_note_stop(sup->node.dir_fd);
	admin_stopped(sup, warning);
	audit_log_close();
	log_info("stopped");
	return sup->exit_code;
}
