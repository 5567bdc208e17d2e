#include "primary.h"

#include "bulkhead/mesh/torn.h"
#include "bulkhead/store/gate.h"
#include "bulkhead/store/keyspace.h"
#include "strong.h"

struct primaries primaries;

void primary_enable(bool is_cluster)
{
	primaries.is_checked = true;
	primaries.is_cluster = is_cluster;
	EACH_NODE (n)
		primaries.writers[n->index] = MESH_WRITERS_PRIMARY;
}

/* A simulated client has no command in flight, except the second part of a transaction. */
void primary_before_step(struct node *n)
{
	struct mesh_host *host = &primaries.host[n->index];
	host->drained_version = n->cross.shards == 0 ? mesh_routes_version(n->mesh) : 0;
	host->has_no_readers = primaries.may_idle;
	mesh_set_host(n->mesh, host);
}

/* With a quorum of half the members, each half can have a first election of its own. The second
 * one is a failover. */
static bool is_second_first(const struct node *n, unsigned p)
{
	const struct mesh_status *status = node_status(n);
	const unsigned other = primaries.first[p];
	primaries.first[p] = n->id;
	if (2 * status->primary.heard <= status->members)
		partset_add(&primaries.first_by_half, p);
	return other != 0 && other != n->id && partset_has(&primaries.first_by_half, p) &&
	       sim_exempt(EXEMPT_SECOND_FIRST_ELECTION);
}

static void note_records(const struct node *n)
{
	static struct member_table table;
	mesh_membership(n->mesh, &table);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct leadership_record *record = &table.primary[p];
		if (leadership_rank(record) == primaries.rank[n->index][p] || record->instance == 0)
			continue;
		primaries.rank[n->index][p] = leadership_rank(record);
		if (record->node_id != n->id ||
		    (record->reason == REASON_FIRST && !is_second_first(n, p)))
			continue;
		if (!reason_is_handover(record->reason))
			partset_add(&primaries.failed_over, p);
		if (p == sim.tag[0].partition)
			++*(reason_is_handover(record->reason) ? &primaries.handovers
							       : &primaries.failovers);
	}
}

void primary_after_step(struct node *n)
{
	struct fence *f = &primaries.fence[n->index];
	const struct mesh_routes *routes = mesh_routes(n->mesh);
	if (!primaries.is_checked || routes == NULL)
		return;
	if (mesh_lease_us(n->mesh) > f->lease_us)
		f->lease_us = mesh_lease_us(n->mesh);
	if (f->version == mesh_routes_version(n->mesh))
		return;
	f->version = mesh_routes_version(n->mesh);
	f->has_routes = true;
	f->has_primary = routes->has_primary;
	f->is_draining = routes->is_draining;
	f->writable = routes->writable;
	memcpy(f->arena_epoch, routes->arena_epoch, sizeof(f->arena_epoch));
	note_records(n);
}

void primary_note_power_off(struct node *n)
{
	primaries.fence[n->index] = (struct fence){ 0 };
	primaries.host[n->index] = (struct mesh_host){ 0 };
}

static bool may_write(const struct worker *w, unsigned p)
{
	const struct fence *f = &primaries.fence[w->node->index];
	return !f->has_primary ||
	       (partset_has(&f->writable, p) && sim.now_us + w->node->phase_us < f->lease_us &&
		f->arena_epoch[w->h.sh.index] == w->h.sh.page->arena_epoch);
}

void primary_move_fence(struct worker *w)
{
	struct shard *sh = &w->h.sh;
	sh->fence =
		(struct write_fence){ .has_primary = primaries.fence[w->node->index].has_primary };
	for (unsigned p = partition_first(sh->index, w->h.shards);
	     sh->fence.has_primary && p < partition_first(sh->index + 1, w->h.shards); p++) {
		if (may_write(w, p))
			continue;
		sh->fence.is_in_use = true;
		sh->fence.partitions[p / 64] |= 1ull << p % 64;
	}
}

static bool is_unfenced(struct node *n, unsigned tag)
{
	const unsigned p = sim.tag[tag].partition;
	return primaries.fence[n->index].has_routes && may_write(node_worker(n, p), p);
}

bool primary_accepts(struct node *n, unsigned tag)
{
	if (sim.is_strong)
		return strong_accepts(n, tag);
	return !primaries.is_checked ||
	       (is_unfenced(n, tag) && !primaries.fence[n->index].is_draining);
}

struct node *primary_of(unsigned tag)
{
	struct node *found = NULL;
	EACH_NODE (n) {
		if (!is_unfenced(n, tag))
			continue;
		sim_require(found == NULL, "two primaries: nodes %u and %u", found->id, n->id);
		found = n;
	}
	return found != NULL && primary_accepts(found, tag) ? found : NULL;
}

static bool lacks(struct node *n, unsigned tag, unsigned write)
{
	const struct write *w = &sim.write[write];
	return w->tag == tag && !w->all_lost && !w->origin_lost && !node_has(n, write);
}

bool primary_keeps_prefixes(void)
{
	return primaries.is_checked && !sim.is_causal && sim.factor == 0 &&
	       !primaries.has_damaged_shard;
}

/* Readers wait for a round. A new gossip process closes what it has to before they are let in. */
static struct partset find_open(const struct node *n)
{
	if (n->mesh == NULL || n->catch_up == MESH_SYNCING || n->serves_while_syncing)
		return (struct partset){ 0 };
	for (unsigned i = 0; i < n->shards; i++) {
		const struct shardpage *page = n->worker[i].h.sh.page;
		if (shardpage_is_in_round(page) || gate_has(page, GATE_ROUND))
			return (struct partset){ 0 };
	}
	const struct partset closed = mesh_closed_partitions(n->mesh);
	return partset_without(partset_all(), &closed);
}

bool primary_shows_hole(struct node *n)
{
	const struct partset open = find_open(n);
	unsigned lacking = 0; /* a bit per origin */
	for (unsigned i = 0; i < sim.writes; i++) {
		const struct write *w = &sim.write[i];
		if (!partset_has(&open, sim.tag[w->tag].partition))
			continue;
		if (!node_has(n, i))
			lacking |= (unsigned)!(w->origin_lost || w->all_lost) << w->origin;
		else if (lacking >> w->origin & 1)
			return true;
	}
	return false;
}

static bool do_all_agree(const struct node *writer, unsigned p)
{
	EACH_NODE (n) {
		if (n->mesh == NULL ||
		    primaries.rank[n->index][p] != primaries.rank[writer->index][p])
			return false;
	}
	return true;
}

void primary_check_write(struct node *n, unsigned tag)
{
	const unsigned p = sim.tag[tag].partition;
	unsigned write = 0;
	if (!primaries.is_checked || !primaries.fence[n->index].has_primary)
		return;
	while (write < sim.writes && !lacks(n, tag, write))
		write++;
	if (partset_has(&primaries.failed_over, p)) {
		bool is_over = write == sim.writes && do_all_agree(n, p);
		EACH_NODE (other)
			is_over = is_over && (other == n || !is_unfenced(other, tag));
		if (is_over)
			partset_remove(&primaries.failed_over, p);
		return;
	}
	primaries.checked_writes++;
	sim_require(write == sim.writes,
		    "concurrent writes without a failover: node %u lacks write %u of node %u",
		    n->id, write, sim.node[sim.write[write].origin].id);
}
