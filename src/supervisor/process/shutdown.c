/* Clients that fail over must find the writes that this node has acknowledged. So while a connected
 * peer lacks some, the proxies hold new writes and the stop waits, up to shutdown-timeout. Nothing
 * has been stopped by then, which is why SHUTDOWN ABORT can still cancel it.
 *
 * Gossip gets the rest of that time for the writes that were in flight. A primary that has a
 * successor does not wait here: its handover delivers the writes, and lets clients go on at once.
 */
#include "process/shutdown.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/mesh/page.h"

#include "admin/admin.h"
#include "admin/shard_figures.h"
#include "jobs/snapshots.h"
#include "systemd/notify.h"

enum { SYSTEMD_MARGIN_MS = 30000 };

static struct {
	bool is_by_client;
	uint32_t flags;
} request;

static struct node_shutdown *words(const struct supervisor *sup)
{
	return &sup->segments.clock_map->shutdown;
}

static bool has_lagging_peer(const struct supervisor *sup)
{
	uint64_t positions[BH_SHARDS_MAX];

	if (!sup->has_gossip || !sup->was_ready || sup->gossip.policy.state != SLOT_UP)
		return false;
	for (uint32_t i = 0; i < sup->shards; i++)
		positions[i] = shard_figures_page(sup, i)->replica.committed_own;
	return !gossippage_is_acked(sup->segments.gossip_map, positions, sup->shards);
}

bool shutdown_can_hand_over(const struct supervisor *sup)
{
	struct gossip_status status;

	return sup->has_gossip && sup->gossip.policy.state == SLOT_UP &&
	       gossippage_status(sup->segments.gossip_map, clock_mono_ms(), &status) &&
	       status.mesh.primary.can_hand_over;
}

static void stop(struct supervisor *sup)
{
	if (request.is_by_client)
		snapshots_shutdown_asked(sup, request.flags);
	sup->node_hooks->stop(sup);
}

void shutdown_begin(struct supervisor *sup, bool is_by_client, uint32_t flags)
{
	struct node_shutdown *w = words(sup);
	const uint64_t timeout_ms = (uint64_t)sup->settings.shutdown_timeout * 1000;

	if (sup->is_stopping) {
		sup->node_hooks->stop(sup);
		return;
	}
	if (is_by_client || !w->is_waiting) {
		request.is_by_client = is_by_client;
		request.flags = flags;
	}
	if (flags & SHUTDOWN_NOW)
		w->until_ms = clock_mono_ms();
	else if (!w->is_waiting)
		w->until_ms = clock_mono_ms() + timeout_ms;
	if (w->until_ms <= clock_mono_ms() || !has_lagging_peer(sup) ||
	    shutdown_can_hand_over(sup)) {
		stop(sup);
	} else if (!w->is_waiting) {
		w->is_waiting = true;
		log_info("holding writes, and waiting up to %d s for lagging peers",
			 sup->settings.shutdown_timeout);
		notify_send("STATUS=Waiting for peers before stopping\nEXTEND_TIMEOUT_USEC=%llu",
			    (unsigned long long)(timeout_ms + SYSTEMD_MARGIN_MS) * 1000);
	}
}

void shutdown_abort(struct supervisor *sup)
{
	struct node_shutdown *w = words(sup);

	if (sup->is_stopping || !w->is_waiting)
		return;
	w->is_waiting = w->until_ms = 0;
	w->aborts++;
	log_warn("the shutdown was aborted by SHUTDOWN ABORT");
	notify_send("STATUS=Running");
	admin_stop_aborted(sup);
}

void shutdown_tick(struct supervisor *sup)
{
	if (sup->is_stopping || !words(sup)->is_waiting)
		return;
	if (has_lagging_peer(sup)) {
		if (clock_mono_ms() < words(sup)->until_ms)
			return;
		log_warn("shutdown-timeout has passed; stopping although a peer lacks writes");
	}
	stop(sup);
}
