/* The buffers of a state sync borrow the memory above 90 % of node-memory, as an export does. So a
 * full node evicts no key and refuses no write for them, as the source or as the receiver.
 *
 * The loan is the growth of the heaps of gossip and the workers since before the state sync.
 */
#include "shm/shm-local.h"

#include "bulkhead/mesh/page.h"
#include "bulkhead/store/gate.h"

/* Measurements after a state sync, until the processes have returned its buffers. */
enum { REPAYMENT_SAMPLES = 20 };

static bool is_syncing(const struct gossippage *page)
{
	const struct mesh_status *s = &page->status[atomic_load(&page->status_version) & 1].mesh;

	for (unsigned i = 0; i < s->peer_count && i < MESH_STATUS_MAX; i++) {
		if (s->peer[i].sync_total > 0 || s->peer[i].is_copying ||
		    s->peer[i].state == MESH_PEER_PAUSED)
			return true;
	}
	return false;
}

static bool is_gated(const struct supervisor *sup)
{
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		if (node_shard_page(&sup->node, i)->gate.is_closed & GATE_MERGING)
			return true;
	}
	return false;
}

uint64_t sync_loan_measure(struct supervisor *sup)
{
	static struct transient history;
	static uint64_t usual_bytes, samples_left;
	struct slot *slot;
	uint64_t bytes = 0;

	if (!sup->node.has_gossip)
		return 0;
	slots_each(slot, i, sup)
	{
		if (slot->pid > 0 && (slot->role == ROLE_WORKER || slot->role == ROLE_GOSSIP))
			bytes += slot->measured.private_bytes;
	}
	if (is_syncing(sup->node.gossip_page) || is_gated(sup))
		samples_left = REPAYMENT_SAMPLES;
	if (samples_left == 0) {
		usual_bytes = transient_add(&history, bytes, false);
		return 0;
	}
	samples_left--;
	return bytes > usual_bytes ? bytes - usual_bytes : 0;
}
