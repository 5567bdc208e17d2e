/* The order of work for `writers = primary`, changes of the mode, and the status.
 *
 * Invariant: the routes and the announcement that leave after a step describe the same state.
 */
#include "primary/primary.h"

#include <stdio.h>

#include "bulkhead/base/panic.h"
#include "membership/reach.h"
#include "placement/routes.h"
#include "primary/announce.h"
#include "primary/election.h"
#include "primary/handover.h"
#include "primary/leaders.h"
#include "primary/mode.h"
#include "primary/own_writes.h"
#include "primary/priority.h"
#include "primary/quorum.h"
#include "primary/unmerged.h"
#include "state/lookup.h"
#include "sync/ack.h"
#include "sync/whole/parts.h"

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

void primary_close(struct mesh *m)
{
	buf_free(&m->primary.announcement);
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
	pr->stance.writing = pr->writable;
	partset_join(&pr->stance.writing, &pr->unfenced);
	pr->stance.is_restarting = pr->host.is_restarting;
	if (pr->is_spread || reaches_primary(m))
		pr->reached_us = m->now.mono_us;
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
	own_writes_review(m);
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
	const struct primary *pr = &m->primary;
	if (is_tick && m->consensus == NULL)
		mode_tick(m);
	if (pr->host.awaits_acks || !is_settled(pr))
		ack_hasten(m);
	if (pr->is_due || (is_tick && pr->is_on) || !is_settled(pr))
		review(m);
	own_writes_step(m);
}

/* ---- status ---- */

#define TORN_ADVICE \
	"this node may have half of a transaction: start the former primary, or run cluster " \
	"failover --force"
#define STUCK_ADVICE \
	"this node may have half of a transaction, and cannot undo it: start a member that has " \
	"the data, or run cluster failover --force to keep that half"

static void describe_dissent(const struct mesh *m, char text[MESH_ERROR_SIZE])
{
	const unsigned node_id = mode_dissenter(m);
	const bool is_on = m->primary.is_on;
	if (node_id == 0)
		return;
	snprintf(text, MESH_ERROR_SIZE,
		 "node %u has writers = %s, but the cluster keeps %s until every member is "
		 "connected and has that setting",
		 node_id, is_on ? "any" : "primary", is_on ? "primary" : "any");
}

/* A primary that has lost its data cannot get it from a stuck node. */
static bool is_awaited_in_vain(const struct mesh *m)
{
	const struct peer_link *l = link_of_node(m, leader_of(m, 0)->node_id);
	return parts_are_stuck(m) && l != NULL && partset_is_empty(&l->primary.stance.writing);
}

/* Returns a peer whose stalled shard keeps this node from a partition that nobody writes. */
static const struct peer_link *find_stalled_peer(const struct mesh *m)
{
	struct partset unwritten = partset_without(m->ownership.serves, &m->primary.active);
	for (unsigned i = 0; i < m->links; i++) {
		if (reach_hears(m, m->link[i]))
			unwritten = partset_without(unwritten, &m->link[i]->primary.stance.writing);
	}
	PARTSET_EACH (p, &unwritten) {
		const struct peer_link *l = election_stalled_peer(m, p);
		if (l != NULL)
			return l;
	}
	return NULL;
}

static void describe_obstacle(const struct mesh *m, char text[MESH_ERROR_SIZE])
{
	const struct primary *pr = &m->primary;
	const struct partset waiting = partset_without(pr->named, &pr->active);
	const unsigned p = partset_next(&waiting, 0);
	const struct peer_link *l = p < BH_PARTITIONS ? election_awaited(m, p) : NULL;
	const struct peer_link *blocker = p < BH_PARTITIONS ? unmerged_blocker(m, p) : NULL;
	const struct peer_link *stalled = find_stalled_peer(m);
	if (pr->stance.has_resigned)
		snprintf(text, MESH_ERROR_SIZE,
			 "this node hears %u of the %u members that failover-quorum requires",
			 pr->heard, quorum_size(m));
	else if ((!partset_is_empty(&pr->vacant) || p < BH_PARTITIONS) &&
		 election_member_in_other_mode(m) != 0)
		snprintf(text, MESH_ERROR_SIZE,
			 "node %u has another consistency or replication-factor: give all members "
			 "the same, or forget that node",
			 election_member_in_other_mode(m));
	else if (!partset_is_empty(&pr->vacant) &&
		 leader_of(m, partset_next(&pr->vacant, 0))->term == 0)
		snprintf(text, MESH_ERROR_SIZE,
			 "the first primary is elected once every address in peers has answered");
	else if (!partset_is_empty(&pr->vacant) &&
		 priority_bars_all_heard(m, partset_next(&pr->vacant, 0)))
		snprintf(text, MESH_ERROR_SIZE, ALL_BARRED_ADVICE);
	else if (stalled != NULL)
		snprintf(
			text, MESH_ERROR_SIZE,
			"node %u has writes that this node lacks, in a shard that is busy or down: "
			"wait, or stop that node to go on without them",
			stalled->peer->node_id);
	else if ((!partset_is_empty(&pr->vacant) || p < BH_PARTITIONS || is_awaited_in_vain(m)) &&
		 election_lacks_parts(m))
		snprintf(text, MESH_ERROR_SIZE, parts_are_stuck(m) ? STUCK_ADVICE : TORN_ADVICE);
	else if (!partset_is_empty(&pr->vacant))
		snprintf(text, MESH_ERROR_SIZE,
			 "%u partitions have no primary: no node that holds them is ready",
			 partset_count(&pr->vacant));
	else if (blocker != NULL)
		snprintf(text, MESH_ERROR_SIZE,
			 "this node takes writes once it can merge those of node %u",
			 blocker->peer->node_id);
	else if (l != NULL)
		snprintf(text, MESH_ERROR_SIZE,
			 "this node takes writes once node %u has agreed "
			 "and its writes have arrived",
			 l->peer->node_id);
	else if (p < BH_PARTITIONS)
		snprintf(text, MESH_ERROR_SIZE, "this node takes writes once it has caught up");
}

/* Names a primary that would have been replaced by now, but for down-after-milliseconds. */
static void describe_delay(const struct mesh *m, char text[MESH_ERROR_SIZE])
{
	for (unsigned p = 0; p < BH_PARTITIONS && reach_delay_us(m) != 0; p++) {
		const struct peer *peer = members_peer(m, leader_of(m, p)->node_id);
		if (peer == NULL || m->now.mono_us < peer->primary.trusted_until_us)
			continue;
		if (reach_hears(m, peer->link) ? !peer->link->primary.stance.has_resigned
					       : reach_relay(m, peer) != NULL)
			continue;
		snprintf(
			text, MESH_ERROR_SIZE,
			"node %u is down or cut off, and is replaced after down-after-milliseconds",
			peer->node_id);
		return;
	}
}

static bool has_copy(const struct mesh *m, unsigned p)
{
	const struct mesh_routes *routes = &m->routing.routes;
	for (unsigned i = 0; i < routes->node_count; i++) {
		if (partset_has(&routes->node[i].serves, p))
			return true;
	}
	return false;
}

void primary_describe(const struct mesh *m, struct mesh_status *ret)
{
	const struct primary *pr = &m->primary;
	struct mesh_primary_status *s = &ret->primary;
	describe_dissent(m, s->dissent);
	if (!pr->is_on)
		return;
	describe_delay(m, s->obstacle); /* unless another obstacle replaces it */
	if (m->consensus == NULL)
		describe_obstacle(m, s->obstacle);
	s->has_primary = true;
	s->quorum = quorum_size(m);
	s->heard = pr->heard;
	s->unreachable_ms = elapsed_us(m, pr->reached_us) / 1000;
	if (m->parts.lost_us != 0)
		ret->torn_s_ago = (uint32_t)(elapsed_us(m, m->parts.lost_us) / 1000000) + 1;
	s->vacant = partset_count(&pr->vacant);
	PARTSET_EACH (p, &pr->vacant) /* a copy is up, but no election will end the outage */
		ret->placement.unavailable +=
			m->ownership.factor != 0 && has_copy(m, p) && priority_bars_all_heard(m, p);
	s->can_hand_over =
		pr->has_quorum && (handover_is_possible(m) || leaders_await_successor(m));
	s->own = leaders_share(m, m->self.node_id);
	s->sole = leaders_share(m, leader_for_clients(m, 0)->node_id);
	if (s->sole.partitions != BH_PARTITIONS)
		s->sole = (struct primary_share){ 0 };
	for (unsigned i = 0; i < ret->peer_count; i++)
		ret->peer[i].primary =
			leaders_share(m, ret->peer[i].is_member ? ret->peer[i].node_id : 0);
}
