/* The backlog is a ring, so any load makes all of it resident in the end. But its records serve
 * only a peer that lacks them. So once in each period, if all peers are online and current, the
 * records of the periods before the last one are dropped.
 *
 * The last period stays for a peer that loses its unsynced writes, or that lags behind a third
 * node. A wrong decision costs no data: a peer that the backlog does not reach gets a state sync.
 */
#include "worker-local.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/mesh/page.h"

enum {
	PERIOD_MS = 10000,
	LAG_MAX_MS = 2000,
	KEPT_BYTES = 1 << 20, /* too little to be worth a state sync */
	TICK_BYTES = 4 << 20, /* freeing them takes about a millisecond */
};

static struct {
	uint64_t began_ms, began_at; /* of the current period: the time, and the backlog's end */
	uint64_t expired_end;        /* the records before this position are to be dropped */
} period;

static bool are_peers_current(const struct worker *w, uint64_t now_ms)
{
	struct gossip_status status;
	if (!gossippage_status(w->gossip, now_ms, &status))
		return false;
	for (unsigned i = 0; i < status.mesh.peer_count; i++) {
		const struct mesh_peer_status *peer = &status.mesh.peer[i];
		if (peer->is_member && (peer->state != MESH_PEER_ONLINE || peer->needs_state ||
					peer->lag_ms > LAG_MAX_MS || peer->silent_ms > LAG_MAX_MS))
			return false;
	}
	return true;
}

void backlog_expiry_tick(struct worker *w)
{
	const struct replica_words *ring = &w->page->replica;
	if (w->replication.replica == NULL || ring->end <= KEPT_BYTES)
		return;
	const uint64_t now_ms = clock_mono_ms(), kept_from = ring->end - KEPT_BYTES;
	if (now_ms - period.began_ms >= PERIOD_MS) {
		const uint64_t end = period.began_at < kept_from ? period.began_at : kept_from;
		if (end > ring->begin && are_peers_current(w, now_ms))
			period.expired_end = end;
		period.began_ms = now_ms;
		period.began_at = ring->end;
	}
	const uint64_t step_end = ring->begin + TICK_BYTES;
	if (period.expired_end > ring->begin)
		backlog_drop(&w->shard,
			     period.expired_end < step_end ? period.expired_end : step_end);
}
