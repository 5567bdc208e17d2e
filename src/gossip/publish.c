/* The writer of the gossip page (mesh/page.h). */
#include "bulkhead/base/atomic.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/mesh/barrier.h"
#include "bulkhead/mesh/busy.h"
#include "bulkhead/mesh/clock_check.h"
#include "bulkhead/mesh/own_writes.h"
#include "bulkhead/mesh/torn.h"
#include "bulkhead/mesh/unsent.h"
#include "bulkhead/mesh/user_sources.h"
#include "gossip.h"

enum { LEASE_STEP_MS = 25 }; /* each store costs all readers a cache miss */

/* The fence orders the new version before later stores to the old buffer, and before the load of
 * a proxy's `peer_waits`, which the proxy stores before it loads the version. */
static void flip(_Atomic uint64_t *version)
{
	atomic_store_explicit(version, atomic_load(version) + 1, memory_order_release);
	atomic_thread_fence(memory_order_seq_cst);
}

static void store_definition_acks(const struct gossip *g, unsigned slot, unsigned row,
				  struct gossip_definition_acks *acks)
{
	for (unsigned is_durable = 0; is_durable < 2; is_durable++) {
		const struct definition_position acked =
			mesh_definitions_acked(g->mesh, slot, is_durable);
		atomic_store_explicit(&acks->libraries[row][is_durable], acked.libraries,
				      memory_order_relaxed);
		atomic_store_explicit(&acks->users[row][is_durable], acked.users,
				      memory_order_relaxed);
	}
}

bool publish_has_new_acks(const struct gossip *g)
{
	const struct gossip_definition_acks *acks =
		&g->page->definition_acks[g->page->acks_version & 1];
	return mesh_acked_version(g->mesh) != g->acked_version ||
	       mesh_users_committed(g->mesh) != acks->users_committed;
}

static void publish_losses(struct gossip *g)
{
	struct gossip_losses *losses = &g->page->losses;
	struct mesh_loss loss;
	if (!mesh_take_loss(g->mesh, &loss))
		return;
	const uint64_t now_ms = g->now.mono_us / 1000, latest_ms = losses->latest_ms;
	const uint64_t found_ms = now_ms > latest_ms ? now_ms : latest_ms + 1;
	do {
		struct gossip_loss *words = &losses->of[loss.partition];
		words->previous_ms = words->found_ms;
		words->kept_us = loss.kept_us;
		words->found_ms = found_ms;
	} while (mesh_take_loss(g->mesh, &loss));
	losses->latest_ms = found_ms;
}

void publish_acks(struct gossip *g)
{
	const uint64_t version = g->page->acks_version + 1;
	struct gossip_acks *acks = &g->page->acks[version & 1];
	struct gossip_definition_acks *definitions = &g->page->definition_acks[version & 1];
	const struct partset unsettled = mesh_unsettled_partitions(g->mesh);
	unsigned peers = 0;
	publish_losses(g);
	for (unsigned slot = 0; slot < MESH_PEERS_MAX; slot++) {
		if (mesh_slot_node(g->mesh, slot) == 0)
			continue;
		for (unsigned i = 0; i < g->shards; i++) {
			atomic_store_explicit(&acks->position[peers][i],
					      mesh_acked(g->mesh, slot, i), memory_order_relaxed);
			atomic_store_explicit(&acks->durable[peers][i],
					      mesh_durable(g->mesh, slot, i), memory_order_relaxed);
		}
		const struct partset holds =
			partset_without(mesh_slot_partitions(g->mesh, slot), &unsettled);
		for (unsigned i = 0; i < PARTSET_WORDS; i++)
			atomic_store_explicit(&acks->holds[peers][i], holds.word[i],
					      memory_order_relaxed);
		atomic_store_explicit(&acks->node_id[peers], mesh_slot_node(g->mesh, slot),
				      memory_order_relaxed);
		store_definition_acks(g, slot, peers++, definitions);
	}
	atomic_store_explicit(&definitions->users_committed, mesh_users_committed(g->mesh),
			      memory_order_relaxed);
	atomic_store_explicit(&definitions->version, version, memory_order_relaxed);
	atomic_store_explicit(&acks->peers, peers, memory_order_relaxed);
	flip(&g->page->acks_version);
	g->acked_version = mesh_acked_version(g->mesh);
	for (unsigned i = 0; i < g->proxies; i++) {
		if (atomic_load(&g->proxypages[i]->peer_waits) != 0)
			doorbell_kick(g->proxy_bells[i]);
	}
}

void publish_routes(struct gossip *g)
{
	const struct mesh_routes *routes = mesh_routes(g->mesh);
	g->routes_version = mesh_routes_version(g->mesh);
	if (routes == NULL)
		return;
	g->page->term_ms = mesh_term_ms(g->mesh);
	g->page->routes[(g->page->routes_version + 1) & 1] = *routes;
	flip(&g->page->routes_version);
	for (unsigned i = 0; i < g->proxies; i++)
		doorbell_kick(g->proxy_bells[i]);
}

/* tests/model/torn.pml */
void publish_closed(struct gossip *g)
{
	struct gossip_closed *words = &g->page->closed;
	const struct partset before = gossippage_closed(g->page);
	const struct partset closed = mesh_closed_partitions(g->mesh);
	const bool opens = !partset_includes(&closed, &before), is_any = !partset_is_empty(&closed);
	if (partset_equals(&closed, &before) && is_any == (words->since_ms != 0))
		return;
	if (opens)
		words->changed_key = bakery_bound(g->proxypages, g->proxies);
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		words->word[i] = closed.word[i];
	flip(&words->version);
	if (!partset_includes(&before, &closed))
		words->changed_key = bakery_bound(g->proxypages, g->proxies);
	if (is_any != (words->since_ms != 0))
		words->since_ms = is_any ? g->now.mono_us / 1000 : 0;
	for (unsigned i = 0; i < g->proxies && opens; i++)
		doorbell_kick(g->proxy_bells[i]);
}

void publish_barrier(struct gossip *g)
{
	const uint64_t before_us = g->page->barrier_us;
	if (mesh_barrier_us(g->mesh) <= before_us)
		return;
	g->page->barrier_us = mesh_barrier_us(g->mesh);
	for (unsigned i = 0; i < g->proxies; i++) {
		if (g->proxypages[i]->barrier_wanted_us >= before_us)
			doorbell_kick(g->proxy_bells[i]);
	}
}

void publish_catch_up(struct gossip *g)
{
	uint64_t word = mesh_catch_up(g->mesh) + 1;
	const enum user_sources last = (enum user_sources)g->page->user_sources;
	const enum user_sources next =
		g->settings.replicate_users ? mesh_user_sources(g->mesh, last) : last;
	const enum clock_check clock = mesh_clock_check(g->mesh);
	if (g->page->clock_check != clock)
		g->page->clock_check = clock;
	if (next != last)
		g->page->user_sources = next;
	if (g->page->catch_up != word)
		g->page->catch_up = word;
}

struct mesh_commit published_commit(const struct gossip *g)
{
	const struct gossip_commit *words = &g->page->commit;
	struct mesh_commit commit = { .leadership = words->leadership,
				      .progress_us = words->progress_us,
				      .is_recovery_saved = words->is_recovery_saved != 0 };
	for (unsigned i = 0; i < g->shards; i++)
		commit.position[i] = words->position[i];
	return commit;
}

void publish_commit(struct gossip *g)
{
	const struct mesh_commit *commit = mesh_commit(g->mesh);
	struct gossip_commit *words = &g->page->commit;
	if (commit == NULL)
		return;
	/* Peers may elect as soon as this step's output has told them that the lease has ended. */
	if (mesh_lease_us(g->mesh) / 1000 < g->page->lease_ms)
		atomic_store(&g->page->lease_ms, mesh_lease_us(g->mesh) / 1000);
	store_if_changed(&words->leadership, commit->leadership);
	for (unsigned i = 0; i < g->shards; i++)
		store_if_changed(&words->position[i], commit->position[i]);
	store_if_changed(&words->progress_us, commit->progress_us);
	store_if_changed(&words->is_recovery_saved, commit->is_recovery_saved);
}

void publish_needs_workers(struct gossip *g)
{
	store_if_changed(&g->page->needs_workers, mesh_needs_workers(g->mesh));
}

/* The proxies may be holding writes for it. */
void publish_lease(struct gossip *g)
{
	const uint64_t lease_ms = mesh_lease_us(g->mesh) / 1000, before_ms = g->page->lease_ms;
	if (lease_ms < before_ms + LEASE_STEP_MS)
		return;
	atomic_store_explicit(&g->page->lease_ms, lease_ms, memory_order_release);
	for (unsigned i = 0; i < g->proxies; i++) {
		if (before_ms <= g->now.mono_us / 1000 + GOSSIP_LEASE_MARGIN_MS)
			doorbell_kick(g->proxy_bells[i]);
	}
}

void publish_status(struct gossip *g)
{
	struct gossip_status *status = &g->page->status[(g->page->status_version + 1) & 1];
	status->mono_ms = g->now.mono_us / 1000;
	status->totals = (struct replica_totals){ 0 };
	for (unsigned i = 0; i < g->shards; i++)
		replica_totals_add(&status->totals, g->shardpages[i]);
	mesh_good_peers(g->mesh, (uint64_t)g->settings.min_replicas_max_lag * 1000,
			&status->good_peers);
	mesh_status(g->mesh, &status->mesh);
	flip(&g->page->status_version);
	store_if_changed(&g->page->link_bytes, mesh_link_bytes(g->mesh));
}
