/* The status under `writers = primary`: who leads, and why some writes are not taken. Health
 * reports any such obstacle as `no_primary`. */
#include <stdio.h>

#include "membership/membership.h"
#include "primary/primary.h"
#include "state/lookup.h"

enum { IDLE_US = 500 * 1000 }; /* far longer than a handover normally takes */

#define TORN_ADVICE \
	"this node lacks writes that came before others that it has: start a member that has the " \
	"data, or run cluster failover --force to go on without them"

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

/* A primary that has lost its data cannot get it from a torn node. */
static bool is_awaited_in_vain(const struct mesh *m)
{
	const struct peer_link *l = link_of_node(m, leader_of(m, 0)->node_id);
	return m->integrity.state == DATA_TORN && l != NULL &&
	       partset_is_empty(&l->primary.stance.writing);
}

/* Returns a peer whose stalled shard keeps this node from a partition that nobody writes. */
static const struct peer_link *find_stalled_peer(const struct mesh *m)
{
	struct partset unwritten = partset_without(m->ownership.serves, &m->primary.active);
	PARTSET_EACH (p, &unwritten) {
		const struct peer_link *primary = link_of_node(m, leader_of(m, p)->node_id);
		if (reach_hears(m, primary) && partset_has(&primary->primary.stance.writing, p))
			continue;
		const struct peer_link *l = election_stalled_peer(m, p);
		if (l != NULL)
			return l;
	}
	return NULL;
}

static const struct peer_link *find_awaited(const struct mesh *m, const struct partset *waiting)
{
	PARTSET_EACH (p, waiting) {
		const struct peer_link *l = election_awaited(m, p);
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
	const struct peer_link *l = find_awaited(m, &waiting);
	const struct peer_link *blocker = p < BH_PARTITIONS ? unmerged_blocker(m, p) : NULL;
	const struct peer_link *stalled = find_stalled_peer(m), *idle = leaders_idle_primary(m);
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
			"node %u has writes that this node lacks, and is busy, down or torn: wait, "
			"or run cluster failover --force to go on without them",
			stalled->peer->node_id);
	else if ((!partset_is_empty(&pr->vacant) || p < BH_PARTITIONS || is_awaited_in_vain(m)) &&
		 m->integrity.state == DATA_TORN)
		snprintf(text, MESH_ERROR_SIZE, TORN_ADVICE);
	else if (!partset_is_empty(&pr->vacant) && m->loading.stage != LOAD_IDLE)
		snprintf(text, MESH_ERROR_SIZE,
			 "this node can lead once it has loaded " REDO_FILE_NAME);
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
	else if (idle != NULL && pr->unwritten_us != 0 && elapsed_us(m, pr->unwritten_us) > IDLE_US)
		snprintf(
			text, MESH_ERROR_SIZE,
			"node %u is the primary, but takes no writes now; see cluster status on it",
			idle->peer->node_id);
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
	if (m->integrity.lost_us != 0)
		ret->torn_s_ago = (uint32_t)(elapsed_us(m, m->integrity.lost_us) / 1000000) + 1;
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
