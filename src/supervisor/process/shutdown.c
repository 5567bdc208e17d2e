/* Clients that fail over must find the writes that this node has acknowledged. So while a connected
 * peer lacks some, the proxies hold new writes and the stop waits, up to shutdown-timeout. Nothing
 * has been stopped by then, which is why SHUTDOWN ABORT can still cancel it.
 *
 * Gossip gets the rest of that time for the writes that were in flight. A primary that has a
 * successor does not wait here: its handover delivers the writes, and lets clients go on at once.
 * One whose replicas all need a state sync waits beyond the timeout while that sync advances.
 *
 * A restart, or an upgrade that reloads, stops in the same way. But nothing forces it, so a primary
 * first holds writes until its peers have them all, and is refused at the timeout.
 *
 * In the same state, the stop waits for a change of appendonly to take effect. That wait has no
 * timeout, because the data is in memory only. If the change fails, the exit status says so.
 *
 * A node without a WAL also saves in that state. If the save fails, or a WAL cannot be written, the
 * stop would drop acknowledged writes. It is then refused, as in Redis, and the node goes on.
 */
#include "process/process-local.h"

#include <sysexits.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/crdt/delta.h"
#include "bulkhead/jobs/operations.h"
#include "bulkhead/jobs/saves.h"
#include "bulkhead/jobs/wal.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/supervisor/notify.h"

#include "admin/admin-local.h"
#include "upgrade/upgrade-local.h"

#define STOP_ADVICE \
	"Fix the cause in the server log and stop again, or send SHUTDOWN NOSAVE to stop without " \
	"the unsaved writes"

enum { SYSTEMD_MARGIN_MS = 30000, EXTENSIONS_MAX = 30, RECONNECT_MS = 2000 };
/* A disk may have recovered since the workers last tried it. */
enum { WAL_RETRY_MS = 5000 };

static struct {
	bool is_restart;
	uint32_t flags;
	unsigned extensions;   /* by another shutdown-timeout */
	uint64_t begun_ms;     /* monotonic */
	uint64_t lagged_ms;    /* when a connected peer last lacked writes */
	bool has_awaited_wal;  /* appendonly was being turned on */
	uint64_t wal_progress; /* when systemd was last asked to wait for that */
} request;

static struct node_shutdown *words(const struct supervisor *sup)
{
	return &sup->node.clock_page->shutdown;
}

bool shutdown_has_lagging_peer(const struct node *node)
{
	uint64_t positions[BH_SHARDS_MAX];

	if (!node->has_gossip || !node->was_ready || !roles_are(node, ROLE_GOSSIP, SLOT_UP))
		return false;
	for (uint32_t i = 0; i < node->shards; i++)
		positions[i] = node_shard_page(node, i)->replica.committed_own;
	const struct write_position last = { positions, node->shards,
					     definition_position_now(node_shard_page(node, 0),
								     node->clock_page) };

	return !gossippage_is_acked(node->gossip_page, &last);
}

bool shutdown_can_hand_over(const struct supervisor *sup)
{
	struct gossip_status status;

	return sup->node.has_gossip && sup->gossip.policy.state == SLOT_UP &&
	       gossippage_status(sup->node.gossip_page, clock_mono_ms(), &status) &&
	       status.mesh.primary.can_hand_over;
}

/* Returns the position from which a handover can deliver the rest. That excludes a large
 * transaction: a replica may lack the memory for it. */
static uint64_t handover_position(const struct supervisor *sup, const struct replica_words *ring)
{
	const uint64_t half = (uint64_t)sup->node.settings.peer_backlog_size / sup->node.shards / 2;
	const uint64_t lag_max = half < PORTABLE_ITEM_BYTES_MAX ? half : PORTABLE_ITEM_BYTES_MAX;
	const uint64_t own = ring->committed_own, begin = ring->begin;
	const uint64_t omitted = __atomic_load_n(&ring->omitted_end, __ATOMIC_RELAXED);
	const uint64_t gap_end = omitted > begin ? omitted : begin;

	if (gap_end >= own)
		return own;
	return own - gap_end > lag_max ? own - lag_max : gap_end;
}

/* Returns how many peers have all own writes, or with `or_backlog` can get them from there. */
static unsigned count_current_peers(const struct supervisor *sup, bool or_backlog)
{
	const struct partset any = { 0 };
	uint64_t positions[BH_SHARDS_MAX];
	const struct write_position last = { .backlogs = positions, .shards = sup->node.shards };

	for (uint32_t i = 0; i < sup->node.shards; i++) {
		const struct replica_words *ring = &node_shard_page(&sup->node, i)->replica;

		positions[i] = or_backlog ? handover_position(sup, ring) : ring->committed_own;
	}
	return gossippage_count_acks(sup->node.gossip_page, &last, &any);
}

/* Returns true if a failover during a restart would lose writes. With a replication factor, a peer
 * has only some of the partitions. */
static bool is_restart_unsafe(const struct supervisor *sup)
{
	struct gossip_status status;
	const struct mesh_status *mesh = &status.mesh;

	if (!request.is_restart || !sup->node.has_gossip ||
	    cluster_mode(&sup->node.settings).replies_need_majority ||
	    !gossippage_status(sup->node.gossip_page, clock_mono_ms(), &status))
		return false;
	return mesh->primary.own.partitions > 0 && mesh->members > 1 &&
	       count_current_peers(sup, false) < (mesh->placement.factor ? mesh->members - 1 : 1);
}

/* A replica that needs a state sync still looks ready for a second. */
static bool has_successor(const struct supervisor *sup)
{
	return shutdown_can_hand_over(sup) &&
	       (cluster_mode(&sup->node.settings).replies_need_majority ||
		count_current_peers(sup, true) > 0);
}

/* Returns true if a successor would lack writes now, and a state sync is delivering them. */
static bool awaits_state_sync(const struct supervisor *sup)
{
	struct gossip_status status;
	bool is_copying = false;

	if (!gossippage_status(sup->node.gossip_page, clock_mono_ms(), &status))
		return false;
	for (unsigned i = 0; i < status.mesh.peer_count; i++)
		is_copying |= status.mesh.peer[i].is_copying != 0;
	return is_copying && status.mesh.primary.own.partitions > 0 &&
	       (count_current_peers(sup, false) == 0 || !status.mesh.primary.can_hand_over);
}

/* A replica that lacked writes when its link broke may be back soon, and get them. */
static bool awaits_reconnection(const struct supervisor *sup)
{
	const uint64_t now_ms = clock_mono_ms();

	return sup->node.clock_page->expects_primary && count_current_peers(sup, false) == 0 &&
	       now_ms < request.lagged_ms + RECONNECT_MS && now_ms < words(sup)->until_ms;
}

static void notify_waiting(uint64_t timeout_ms)
{
	notify_send("STATUS=Waiting for peers before stopping\nEXTEND_TIMEOUT_USEC=%llu",
		    (unsigned long long)(timeout_ms + SYSTEMD_MARGIN_MS) * 1000);
}

/* Returns false if the shutdown must go on. */
static bool extend_wait(const struct supervisor *sup)
{
	const uint64_t timeout_ms = (uint64_t)sup->node.settings.shutdown_timeout * 1000;

	if (request.extensions == EXTENSIONS_MAX || !awaits_state_sync(sup))
		return false;
	if (request.extensions++ == 0)
		log_warn(
			"shutdown-timeout has passed, but no replica has all writes: waiting for a "
			"state sync or a large write. SHUTDOWN NOW stops at once");
	words(sup)->until_ms = clock_mono_ms() + timeout_ms;
	notify_waiting(timeout_ms);
	return true;
}

static bool may_discard_data(void)
{
	return (request.flags & (SHUTDOWN_NOSAVE | SHUTDOWN_FORCE)) != 0;
}

/* After the supervisor has renamed a new WAL, each worker syncs that name. */
static bool is_wal_name_unsynced(const struct supervisor *sup)
{
	for (uint32_t i = 0; i < sup->node.shards && logswitch_has_all(); i++) {
		const struct shardpage *page = node_shard_page(&sup->node, i);

		if (page->log.base == LOG_BASE_SAVED && page->checkpoint.error == 0)
			return true;
	}
	return false;
}

/* Without a WAL, only a final save needs the switch. With a held slot it may never end. */
static bool awaits_wal_switch(struct supervisor *sup)
{
	struct slot *slot;

	if (may_discard_data() || (!sup->node.was_ready && !sup->node.is_adopted) ||
	    (!sup->node.settings.appendonly && !sup->node.is_appendonly_proposed &&
	     !snapshots_save_at_stop(&sup->node)) ||
	    (!operations_judge(&sup->node, OPERATION_STOP).why && !is_wal_name_unsynced(sup)))
		return false;
	request.has_awaited_wal |=
		sup->node.settings.appendonly && !sup->node.is_appendonly_proposed;
	slots_each(slot, i, sup)
	{
		if (role_is_essential(slot->role) && slot->policy.state == SLOT_HELD)
			return false;
	}
	return true;
}

/* systemd waits only while the checkpoints advance. */
static void report_wal_progress(const struct supervisor *sup)
{
	uint64_t progress = 0;

	for (uint32_t i = 0; i < sup->node.shards; i++)
		progress += sup->worker[i].generation +
			    node_shard_page(&sup->node, i)->checkpoint.progress;
	if (progress != request.wal_progress)
		notify_send("STATUS=Writing the data before stopping\nEXTEND_TIMEOUT_USEC=%d",
			    SYSTEMD_MARGIN_MS * 1000);
	request.wal_progress = progress;
}

static void cancel(struct supervisor *sup, const char *why)
{
	struct node_shutdown *w = words(sup);
	struct admin_client *client = admin_find(sup->node.upgrade.client);

	if (client && !client->is_ended)
		admin_fail(client, 1, "%s: it was aborted %s\n", client->operation.refusal, why);
	w->is_waiting = w->until_ms = 0;
	w->aborts++;
	snapshots_shutdown_asked(false, 0);
	log_warn("the shutdown was aborted %s", why);
	notify_send("STATUS=Running");
	admin_stop_aborted(why);
}

/* Returns true if a failing WAL has writes in its buffer that no peer has. */
static bool has_unwritable_wal(const struct supervisor *sup)
{
	bool is_failing = sup->node.clock_page->escrow.is_missing;

	for (uint32_t i = 0; i < sup->node.shards; i++) {
		const struct log_words *log = &node_shard_page(&sup->node, i)->log;

		is_failing |= log->error != 0 && log->committed > log->synced;
	}
	return is_failing && sup->node.settings.appendonly && logswitch_has_all() &&
	       (sup->node.was_ready || sup->node.is_adopted) &&
	       !(sup->node.has_gossip && count_current_peers(sup, false) > 0);
}

/* Returns true if the stop loses no data. Otherwise the shutdown waits, or has been cancelled. */
static bool secure_data(struct supervisor *sup)
{
	if (may_discard_data() || request.is_restart)
		return true;
	if (has_unwritable_wal(sup)) {
		words(sup)->is_waiting = true;
		if (clock_mono_ms() - request.begun_ms > WAL_RETRY_MS)
			cancel(sup, "because the WAL cannot be written. " STOP_ADVICE);
		return false;
	}
	if (!snapshots_save_at_stop(&sup->node))
		return true;
	const enum stop_save save = snapshots_save_before_stop(&sup->node);

	if (save == STOP_SAVE_FAILED) {
		cancel(sup, "because the data cannot be saved. " STOP_ADVICE);
	} else if (save != STOP_SAVE_DONE && !words(sup)->is_waiting) {
		words(sup)->is_waiting = true;
		log_info("holding writes, and saving before the stop");
	}
	return save == STOP_SAVE_DONE;
}

static void stop(struct supervisor *sup)
{
	if (!secure_data(sup))
		return;
	if (request.is_restart) {
		upgrade_after_stop(sup);
	} else if (request.has_awaited_wal && !may_discard_data() && !logswitch_has_all() &&
		   !snapshots_save_at_stop(&sup->node)) {
		log_error("stopping without a WAL: the data in memory is not saved");
		sup->exit_code = EX_IOERR;
	}
	sup->node.hooks->stop(&sup->node);
}

static void begin(struct supervisor *sup, bool is_by_client, uint32_t flags)
{
	struct node_shutdown *w = words(sup);
	const uint64_t timeout_ms = (uint64_t)sup->node.settings.shutdown_timeout * 1000;

	if (sup->node.is_stopping) {
		sup->node.hooks->stop(&sup->node);
		return;
	}
	if (is_by_client || !w->is_waiting) {
		request.flags = flags;
		snapshots_shutdown_asked(is_by_client, flags);
	}
	if (!w->is_waiting) {
		request.begun_ms = clock_mono_ms();
		request.extensions = 0;
		request.lagged_ms = 0;
		request.has_awaited_wal = false;
	}
	if (flags & SHUTDOWN_NOW)
		w->until_ms = clock_mono_ms();
	else if (!w->is_waiting)
		w->until_ms = clock_mono_ms() + timeout_ms;
	if (awaits_wal_switch(sup)) {
		w->is_waiting = true;
		log_info("holding writes, and waiting for the change of appendonly to take effect; "
			 "SHUTDOWN NOSAVE stops without saving");
	} else if (!is_restart_unsafe(sup) &&
		   (w->until_ms <= clock_mono_ms() || !shutdown_has_lagging_peer(&sup->node) ||
		    has_successor(sup))) {
		stop(sup);
	} else if (!w->is_waiting) {
		w->is_waiting = true;
		log_info("holding writes, and waiting up to %d s for lagging peers",
			 sup->node.settings.shutdown_timeout);
		request.lagged_ms = clock_mono_ms();
		notify_waiting(timeout_ms);
	}
}

void shutdown_begin(struct supervisor *sup, bool is_by_client, uint32_t flags)
{
	request.is_restart = false;
	begin(sup, is_by_client, flags);
}

void shutdown_restart(struct supervisor *sup)
{
	request.is_restart = true;
	begin(sup, false, 0);
}

void shutdown_abort(struct supervisor *sup)
{
	if (!sup->node.is_stopping && words(sup)->is_waiting)
		cancel(sup, "by SHUTDOWN ABORT");
}

void shutdown_tick(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);

	if (sup->node.is_stopping || !words(sup)->is_waiting)
		return;
	if (awaits_wal_switch(sup)) {
		report_wal_progress(sup);
		return;
	}
	if (is_restart_unsafe(sup)) {
		if (clock_mono_ms() >= words(sup)->until_ms &&
		    clock_mono_ms() >= request.begun_ms + RECONNECT_MS && !extend_wait(sup))
			cancel(sup, "because this primary has writes that its replicas lack. "
				    "Try again when they are connected and have caught up");
		return;
	}
	if (shutdown_has_lagging_peer(&sup->node) && !has_successor(sup)) {
		request.lagged_ms = clock_mono_ms();
		if (clock_mono_ms() < words(sup)->until_ms || extend_wait(sup))
			return;
		log_warn("shutdown-timeout has passed; stopping although a peer lacks writes");
	} else if (!has_successor(sup) && awaits_reconnection(sup)) {
		return;
	}
	stop(sup);
}
