/* A cluster with a replication factor: its clients' routing and load, and what must hold while
 * partitions move. */
#include "moves.h"

#include "bulkhead/store/replicated.h"
#include "../unit/replica_net.h"

#define HEAL_LIMIT_US (60 * SECOND)

struct moves moves;

static const struct vector *vector_of(struct node *n, unsigned p)
{
	return replicated_vector(&node_worker(n, p)->h.sh, p);
}

static unsigned partition_of(unsigned write)
{
	return sim.tag[sim.write[write].tag].partition;
}

bool moves_holds(struct node *n, unsigned p)
{
	return vector_of(n, p)->count > 0;
}

bool moves_serves(const struct node *n, unsigned p)
{
	const struct mesh_routes *routes = n->mesh != NULL ? mesh_routes(n->mesh) : NULL;
	return routes != NULL && partset_has(&routes->node[0].serves, p);
}

/* Some commands come late, or by the routes of a gossip process that has stopped. */
bool moves_accepts(const struct node *n, unsigned tag)
{
	return sim.factor == 0 || moves_serves(n, sim.tag[tag].partition) || one_in(16);
}

void moves_step(struct node *n)
{
	if (sim.factor == 0 || sim.now_us < moves.sample_us[n->index])
		return;
	moves.sample_us[n->index] = sim.now_us + SECOND;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		moves.commands[n->index][p] += moves_serves(n, p) ? moves.rate[p] : 0;
	mesh_set_load(n->mesh, moves.commands[n->index]);
}

/* ---- a worker's messages ---- */

static bool is_elsewhere(const struct node *n, unsigned write)
{
	EACH_NODE (other) {
		if (other != n && node_has(other, write))
			return true;
	}
	return false;
}

static void note_drop(struct node *n, unsigned p, const bool *had)
{
	sim_trace("node %u dropped partition %u", n->id, p);
	moves.drops++;
	moves.dropped_us[n->index][p] = sim.now_us;
	for (unsigned i = 0; i < sim.writes; i++) {
		if (!had[i])
			continue;
		bool survives = is_elsewhere(n, i);
		sim_require(survives || moves.has_destroyed,
			    "node %u dropped the last copy of write %u", n->id, i);
		moves.was_dropped[i] = true;
		sim.write[i].origin_lost |= sim.write[i].origin == n->index;
		sim.write[i].all_lost = !survives;
	}
}

static bool is_watched(struct worker *w, unsigned write, struct slice message)
{
	unsigned p = partition_of(write);
	if (message.ptr[0] == WORKER_DROP)
		return p == message.ptr[1];
	return node_worker(w->node, p) == w && sim.write[write].stamp_ms < w->stable_ms;
}

static void write_late(struct node *n, unsigned p)
{
	for (unsigned tag = 0; tag < sim.tags && moves.writes_before_drop > 0; tag++) {
		if (sim.tag[tag].partition == p && node_takes_writes(n)) {
			moves.writes_before_drop--;
			(void)workload_increment(n, tag);
		}
	}
}

void moves_serve(struct worker *w, struct slice message, enum refusal pressure)
{
	static bool had[WRITES_MAX];
	struct node *n = w->node;
	unsigned type = message.ptr[0];
	bool is_merge = type == WORKER_DELTAS || type == WORKER_STATE_PUT;
	if (type == WORKER_DROP)
		write_late(n, message.ptr[1]);
	for (unsigned i = 0; i < sim.writes && (is_merge || type == WORKER_DROP); i++)
		had[i] = is_watched(w, i, message) && node_has(n, i);
	BH_ASSERT(replica_serve(w->replica, message, pressure, &w->answers));
	if (type == WORKER_WATERMARKS)
		memcpy(&w->stable_ms, message.ptr + 1 + sizeof(uint64_t), sizeof(w->stable_ms));
	if (type == WORKER_DROP && !moves_holds(n, message.ptr[1]))
		note_drop(n, message.ptr[1], had);
	for (unsigned i = 0; i < sim.writes && is_merge; i++)
		sim_require(had[i] || !is_watched(w, i, message) || !node_has(n, i) ||
				    moves.has_destroyed,
			    "write %u reached node %u after stable_ms", i, n->id);
}

void moves_note_loss(enum loss loss)
{
	moves.has_destroyed |= loss >= LOSE_WAL;
	for (unsigned i = 0; i < sim.writes && !moves.has_destroyed; i++)
		sim_require(!moves.was_dropped[i] || !sim.write[i].all_lost,
			    "write %u was dropped before it was durable elsewhere", i);
}

/* A peer that has dropped the partition since then has said so, but perhaps not been heard. */
bool moves_may_lack(const struct node *n, unsigned slot, const struct node *peer, unsigned write)
{
	const struct partset counted = mesh_slot_partitions(n->mesh, slot);
	unsigned p = partition_of(write);
	return !partset_has(&counted, p) ||
	       (moves.dropped_us[peer->index][p] != 0 &&
		moves.dropped_us[peer->index][p] + 5 * SECOND > sim.now_us);
}

/* ---- the end of a run ---- */

static bool is_member(const struct node *n)
{
	return !(moves.absent >> n->index & 1);
}

static struct node *primary_of(const struct node *n, unsigned p)
{
	const struct mesh_routes *routes = n->mesh != NULL ? mesh_routes(n->mesh) : NULL;
	if (routes == NULL || routes->primary[p] == ROUTE_NONE)
		return NULL;
	return &sim.node[routes->node[routes->primary[p]].node_id - 1];
}

unsigned moves_copies(unsigned p)
{
	unsigned copies = 0;
	EACH_NODE (n)
		copies += is_member(n) && moves_holds(n, p);
	return copies;
}

static bool is_at_rest(unsigned p, unsigned members)
{
	struct node *primary = NULL;
	EACH_NODE (n) {
		if (!is_member(n))
			continue;
		primary = primary != NULL ? primary : primary_of(n, p);
		if (primary == NULL || primary != primary_of(n, p) ||
		    moves_holds(n, p) != moves_serves(n, p))
			return false;
		if (moves_holds(n, p) &&
		    (!vector_includes(vector_of(n, p), vector_of(primary, p)) ||
		     !vector_includes(vector_of(primary, p), vector_of(n, p))))
			return false;
	}
	return moves_copies(p) == (sim.factor < members ? sim.factor : members);
}

static bool has_no_lag(struct node *n)
{
	if (n->mesh == NULL || n->cross.shards != 0)
		return false;
	const struct mesh_status *status = node_status(n);
	for (unsigned i = 0; i < status->peer_count; i++) {
		if (status->peer[i].state != MESH_PEER_ONLINE || status->peer[i].lag_bytes != 0)
			return false;
	}
	return true;
}

bool moves_are_over(void)
{
	unsigned members = sim.nodes - (unsigned)__builtin_popcount(moves.absent);
	if (moves.absent == 0 && !membership_is_whole())
		return false;
	EACH_NODE (n) {
		if (is_member(n) && !has_no_lag(n)) {
			sim_trace("node %u has a peer that lags", n->id);
			return false;
		}
	}
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (!is_at_rest(p, members)) {
			sim_trace("partition %u is not at rest: %u copies", p, moves_copies(p));
			return false;
		}
	}
	return true;
}

static void compare_copies(struct worker *w, unsigned db, const struct key *k)
{
	EACH_NODE (other) {
		if (!is_member(other) || !moves_holds(other, k->partition))
			continue;
		sim_require(net_same_key(worker_enter(w),
					 worker_enter(node_worker(other, k->partition)), db, k),
			    "nodes %u and %u differ in %.*s", w->node->id, other->id, (int)k->len,
			    (const char *)k->ptr);
	}
	sim_require(moves_holds(w->node, k->partition), "a key outlived its partition");
}

void moves_check_convergence(void)
{
	sim_require(sim_run_until(moves_are_over, HEAL_LIMIT_US), "the moves do not end");
	EACH_NODE (n) {
		if (!is_member(n))
			continue;
		check_node(n);
		EACH_WORKER (w, n)
			check_each_key(w, compare_copies);
		for (unsigned i = 0; i < sim.writes; i++)
			sim_require(sim.write[i].all_lost || node_has(n, i) ||
					    !moves_holds(n, partition_of(i)),
				    "write %u is lost", i);
	}
}
