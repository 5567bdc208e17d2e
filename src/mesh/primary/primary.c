/* The order of work for `writers = primary`, and changes of the mode.
 *
 * Invariant: the routes and the announcement that leave after a step describe the same state.
 */
#include "primary/primary.h"

#include "bulkhead/base/panic.h"
#include "membership/membership.h"
#include "placement/placement-local.h"
#include "state/lookup.h"
#include "sync/sync.h"
#include "sync/diverged/diverged.h"

/* The routes tell clients where the primary is, also without cluster mode. */
static void turn_on(struct mesh *m)
{
	m->primary.is_on = m->ownership.is_enabled = true;
	m->primary.reached_us = m->now.mono_us;
	m->primary.quorum_us = m->primary.wal_good_us = m->primary.shards_good_us = m->now.mono_us;
	m->routing.is_current = false;
}

void primary_open(struct mesh *m, const struct mesh_config *config)
{
	struct primary *pr = &m->primary;
	struct member_table *table = &m->members.table;
	const struct member_table *saved = config->membership;
	table->writers = membership_writers(saved, config->prefers_primary || config->is_strong,
					    config->has_auto_writers);
	if (config->is_strong && !table->writers.has_primary)
		table->writers = (struct writers_mode){ table->writers.version + 1, true };
	for (unsigned p = 0; p < BH_PARTITIONS && saved != NULL; p++) {
		if (saved->primary[p].term != 0)
			leaders_store(m, p, &saved->primary[p]);
	}
	pr->named_us = 0;
	pr->stance.is_cluster = config->has_routes || config->factor != 0;
	pr->is_due = true;
	m->members.version += table->writers.has_primary;
	if (!table->writers.has_primary)
		return;
	turn_on(m);
	/* The workers may still be writing under the previous gossip process's lease. */
	if (!config->is_strong)
		pr->unfenced = config->writable;
}

void primary_configure(struct mesh *m, const struct mesh_options *options)
{
	m->primary.stance.writers = options->writers;
	m->primary.quorum_setting = options->failover_quorum;
	m->primary.preferences = options->preferences;
	m->primary.is_due = true;
}

void mesh_set_host(struct mesh *m, const struct mesh_host *host)
{
	struct primary *pr = &m->primary;
	pr->is_due |= host->is_stopping != pr->host.is_stopping ||
		      host->is_restarting != pr->host.is_restarting;
	if (host->failover_orders != pr->host.failover_orders) {
		pr->is_due = true;
		m->routing.is_current = false;
	}
	pr->host = *host;
}

uint64_t mesh_lease_us(const struct mesh *m)
{
	return m->routing.version != 0 ? m->primary.lease_us : 0;
}

void primary_note_loss(struct mesh *m)
{
	PARTSET_EACH (p, &m->primary.named) {
		struct leadership_record record = *leader_of(m, p);
		record.instance = 0; /* so it needs agreement again, as after a restart */
		if (!FAULT_BREAKS("primary.loss"))
			leaders_store(m, p, &record);
	}
}

static void apply_mode(struct mesh *m)
{
	struct primary *pr = &m->primary;
	if (m->members.table.writers.has_primary == pr->is_on)
		return;
	pr->active = pr->writable = pr->unfenced = pr->vacant = (struct partset){ 0 };
	pr->handover = (struct handover){ 0 };
	pr->switching_us = 0;
	pr->is_on = pr->is_forced = pr->stance.has_resigned = m->routing.is_current = false;
	if (!m->members.table.writers.has_primary)
		return;
	turn_on(m);
	pr->switching_us = m->now.mono_us;
	pr->writable = partset_all();
}

/* Every node has been writing, so each begins as the old primary of a handover does. */
static void continue_switch(struct mesh *m)
{
	struct primary *pr = &m->primary;
	const struct partset all = partset_all();
	if (!handover_is_drained(m) && elapsed_us(m, pr->switching_us) < HANDOVER_US)
		return;
	pr->switching_us = 0;
	leaders_revoke(m, &all);
}

static bool reaches_primary(const struct mesh *m)
{
	const unsigned node_id = leader_for_clients(m, 0)->node_id;
	const struct peer *peer = members_peer(m, node_id);
	if (m->primary.stance.has_resigned || partset_has(&m->primary.vacant, 0))
		return false;
	return node_id == m->self.node_id || (peer != NULL && reach_hears(m, peer->link));
}

static void lead(struct mesh *m)
{
	struct primary *pr = &m->primary;
	if (m->consensus == NULL)
		quorum_step(m);
	election_assess(m);
	leaders_confirm_fence(m);
	if (pr->switching_us != 0) {
		continue_switch(m);
	} else if (m->consensus == NULL) {
		election_step(m);
		handover_step(m);
	} else if (m->consensus->role == ROLE_PRIMARY && m->consensus->successor == 0) {
		(void)terms_mark(m, &pr->writable);
		handover_step(m);
	} else {
		pr->handover.request.number = 0; /* it was meant for the primary */
	}
	leaders_confirm_fence(m);
	leaders_confirm_successors(m);
	m->routing.is_current &= pr->handover_kind == handover_kind(m);
	pr->handover_kind = handover_kind(m);
	/* Peers would send clients to proxies that still have the previous process's routes. */
	if (m->routing.version == 0 && m->consensus == NULL)
		pr->stance.ready = partset_without(pr->stance.ready, &pr->named);
	pr->stance.writing = busy_unreported(m);
	partset_join(&pr->stance.writing, &pr->writable);
	partset_join(&pr->stance.writing, &pr->unfenced);
	pr->stance.is_restarting = pr->host.is_restarting;
	if (pr->is_spread || reaches_primary(m))
		pr->reached_us = m->now.mono_us;
	if (leaders_idle_primary(m) == NULL)
		pr->unwritten_us = 0;
	else if (pr->unwritten_us == 0)
		pr->unwritten_us = m->now.mono_us;
	busy_review(&pr->busy, m);
	pr->notices = busy_awaits_peers(&pr->busy, m->now.mono_us) * NOTICE_AWAITS_WORKERS |
		      pr->host.is_restarting * NOTICE_RESTARTING;
}

/* Runs before the routes and the announcement leave. After a panic, the lease stops the workers. */
static void assert_invariants(const struct mesh *m)
{
	const struct primary *pr = &m->primary;
	const struct partset both = partset_common(pr->writable, &pr->unfenced);
	BH_ASSERT(partset_is_empty(&both));
	BH_ASSERT(pr->switching_us != 0 || partset_includes(&pr->active, &pr->writable) ||
		  FAULT_BREAKS("primary.step_down"));
	BH_ASSERT(partset_includes(&pr->stance.writing, &pr->writable));
	const struct partset ready_but_busy =
		partset_common(pr->stance.ready, &pr->busy.partitions);
	BH_ASSERT(partset_is_empty(&ready_but_busy));
	BH_ASSERT(pr->lease_us <= m->now.mono_us + LEASE_US);
	if (m->consensus != NULL)
		return; /* the election gives the right to write, whatever records a peer sends */
	BH_ASSERT(partset_includes(&pr->named, &pr->active));
	BH_ASSERT(partset_includes(&pr->named, &pr->handover.partitions));
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct leadership_record *record = leader_of(m, p);
		BH_ASSERT(partset_has(&pr->named, p) == (record->node_id == m->self.node_id));
		BH_ASSERT(!partset_has(&pr->active, p) || record->instance == m->self.instance);
	}
}

static bool is_settled(const struct primary *pr)
{
	return !pr->is_on ||
	       (pr->switching_us == 0 && pr->handover.stage == HANDOVER_NONE &&
		partset_is_empty(&pr->unfenced) && partset_equals(&pr->named, &pr->active));
}

static void review(struct mesh *m)
{
	struct primary *pr = &m->primary;
	pr->is_due = false;
	apply_mode(m);
	if (pr->is_on) {
		lead(m);
		assert_invariants(m);
	}
	m->acked_version += own_writes_review(&pr->own, m);
	announce_update(m);
	if (m->ownership.is_enabled && !m->routing.is_current)
		routes_tick(m);
	/* The workers may write nothing that peers are told this node has stopped writing. */
	BH_ASSERT(!pr->is_on || !m->routing.is_current ||
		  partset_includes(&pr->stance.writing, &m->routing.routes.writable));
	if (pr->is_due)
		wake_in(m, BATCH_US);
}

void primary_step(struct mesh *m, bool is_tick)
{
	struct primary *pr = &m->primary;
	if (is_tick && m->consensus == NULL)
		mode_tick(m);
	if (pr->host.awaits_acks || !is_settled(pr))
		ack_hasten(m);
	if (pr->host.awaits_disks)
		ack_hasten_syncs(m);
	if (pr->is_due || (is_tick && pr->is_on) || !is_settled(pr))
		review(m);
	m->acked_version += own_writes_step(&pr->own, m);
}
