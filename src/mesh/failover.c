/* `bulkheadctl cluster failover`: asks the primaries for a handover, and watches the records. */
#include "mesh-local.h"

#include <inttypes.h>

#include "bulkhead/base/num.h"
#include "primary/primary.h"
#include "state/lookup.h"

enum { MOVE_MS = 5000, ACTIVATE_MS = 60000 };
enum { BUSY_MS = 450 }; /* just before a silent worker makes its node unready (busy.c) */

static bool parse(const struct mesh_command *c, unsigned *ret_to, bool *ret_force)
{
	for (unsigned i = 1; i < c->words; i++) {
		uint64_t id;
		if (strcmp(c->word[i], "--force") == 0) {
			*ret_force = true;
			continue;
		}
		if (strcmp(c->word[i], "--to") != 0 || ++i == c->words ||
		    !num_parse_u64(c->word[i], strlen(c->word[i]), &id) || id == 0 ||
		    id > NODE_ID_MAX)
			return false;
		*ret_to = (unsigned)id;
	}
	return true;
}

static bool has_moved(const struct mesh *m, unsigned p)
{
	const struct handover_request *request = &m->primary.stance.request;
	unsigned node_id = leader_of(m, p)->node_id;
	return request->to != 0 ? node_id == request->to : node_id != request->from;
}

/* Returns a partition of the goal that has not moved, or BH_PARTITIONS. */
static unsigned find_unmoved(const struct mesh *m)
{
	PARTSET_EACH (p, &m->primary.goal) {
		if (!has_moved(m, p))
			return p;
	}
	return BH_PARTITIONS;
}

static bool takes_writes(const struct mesh *m, unsigned p)
{
	const struct peer_link *l = link_of_node(m, leader_of(m, p)->node_id);
	if (partset_has(&m->primary.named, p))
		return partset_has(&m->primary.active, p);
	return l != NULL && partset_has(&l->primary.stance.writing, p);
}

/* A peer whose shard is stalled may only be running a script, which the request cancels. */
static bool may_become_ready(const struct mesh *m, unsigned p, unsigned node_id)
{
	const struct peer_link *l = link_of_node(m, node_id);
	if (node_id == m->self.node_id)
		return partset_has(&m->primary.stance.ready, p) ||
		       (!partset_is_empty(&m->primary.busy.partitions) &&
			partset_has(&m->ownership.serves, p));
	if (!quorum_is_informed_by(m, l))
		return false;
	bool is_stalled = false;
	for (unsigned i = 0; i < l->stream->remote.shards; i++)
		is_stalled |= l->report.shard[i].is_stalled ||
			      l->report.last_ms > l->report.shard[i].clock_ms + BUSY_MS;
	return partset_has(&l->primary.stance.ready, p) ||
	       (is_stalled && partset_has(&l->ownership.serves, p));
}

static bool can_take(const struct mesh *m, unsigned p, const struct handover_request *r)
{
	if (r->to != 0)
		return may_become_ready(m, p, r->to);
	bool is_ready = r->from != m->self.node_id && may_become_ready(m, p, m->self.node_id) &&
			!priority_bars(m, p, m->self.node_id);
	for (unsigned i = 0; i < m->links; i++) {
		unsigned node_id = m->link[i]->peer->node_id;
		is_ready |= node_id != r->from && may_become_ready(m, p, node_id) &&
			    !priority_bars(m, p, node_id);
	}
	return is_ready;
}

static bool is_reachable(const struct mesh *m, unsigned p)
{
	return !partset_has(&m->primary.vacant, p) &&
	       (partset_has(&m->primary.named, p) ||
		quorum_is_informed_by(m, link_of_node(m, leader_of(m, p)->node_id)));
}

static bool leads_all_it_holds(const struct mesh *m, unsigned node_id)
{
	const unsigned led = leaders_share(m, node_id).partitions;
	const bool is_self = node_id == m->self.node_id;
	const struct peer_link *l = link_of_node(m, node_id);
	if (led == 0 || (!is_self && !quorum_is_informed_by(m, l)))
		return false;
	return led == BH_PARTITIONS ||
	       led == partset_count(is_self ? &m->ownership.serves : &l->ownership.serves);
}

/* Takes the partitions whose primary is out of reach, or takes no writes and so may be waiting for
 * a node that is torn or stalled. The quorum is waived until it is back. */
static void force(struct mesh *m, struct partset *goal)
{
	struct primary *pr = &m->primary;
	PARTSET_EACH (p, &m->ownership.serves) {
		if (is_reachable(m, p) && takes_writes(m, p))
			continue;
		leaders_appoint(m, p, m->self.node_id, REASON_FORCED);
		partset_add(goal, p);
	}
	/* Also for a primary that has just lost its quorum, and has not resigned yet. */
	pr->is_forced = true;
}

static enum mesh_result start(struct mesh *m, const struct mesh_command *c, unsigned to,
			      bool is_forced)
{
	struct primary *pr = &m->primary;
	const unsigned self = m->self.node_id,
		       from = pr->is_spread ? self : leader_of(m, 0)->node_id;
	const struct handover_request r = { .number = pr->stance.request.number + 1,
					    .from = to != 0 ? 0 : from,
					    .to = to };
	struct partset goal = { 0 };
	if (is_forced)
		force(m, &goal);
	else if (!pr->has_quorum && m->consensus != NULL)
		return command_fail(c, "this node hears no majority; see cluster status");
	else if (!pr->has_quorum)
		return command_fail(c,
				    "this node hears %u of the %u members that failover-quorum "
				    "requires; if the others are down for good, add --force",
				    pr->heard, quorum_size(m));
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		unsigned primary = leader_of(m, p)->node_id;
		if ((to != 0 ? primary != to : primary == from) && is_reachable(m, p) &&
		    can_take(m, p, &r))
			partset_add(&goal, p);
	}
	if (partset_is_empty(&goal) && leads_all_it_holds(m, to)) {
		buf_printf(c->out, "node %u is the primary already\n", to);
		return MESH_DONE;
	}
	if (partset_is_empty(&goal) && to != 0)
		return command_fail(c,
				    "node %u cannot take over: it or the primary is not connected, "
				    "or it is behind or sick; see cluster status",
				    to);
	if (partset_is_empty(&goal))
		return command_fail(c, "%s; see cluster status",
				    leaders_share(m, from).partitions == 0
					    ? "there is no primary here to replace"
					    : "no other node is ready to take over");
	pr->goal = pr->unchanged = goal;
	pr->asked_us = m->now.mono_us;
	pr->stance.request = r;
	pr->is_due = true;
	handover_request(m, &r);
	return MESH_PENDING;
}

static enum mesh_result watch(const struct mesh *m, const struct mesh_command *c)
{
	const struct partset *goal = &m->primary.goal;
	const unsigned unmoved = find_unmoved(m);
	if (partset_is_empty(goal))
		return command_fail(c, "gossip has restarted meanwhile; see cluster status");
	if (unmoved < BH_PARTITIONS && c->elapsed_ms < MOVE_MS)
		return MESH_PENDING;
	if (unmoved < BH_PARTITIONS)
		return command_fail(c,
				    "the handover failed, or another one came first: node %u is "
				    "the primary; see its log",
				    leader_of(m, unmoved)->node_id);
	PARTSET_EACH (p, goal) {
		if (takes_writes(m, p))
			continue;
		buf_printf(c->out, "node %u does not take writes yet; see cluster status on it\n",
			   leader_of(m, p)->node_id);
		return c->elapsed_ms < ACTIVATE_MS ? MESH_PENDING : MESH_FAILED;
	}
	const struct leadership_record *record = leader_of(m, partset_next(goal, 0));
	if (m->primary.is_spread)
		buf_printf(c->out, "%u partitions have a new primary\n", partset_count(goal));
	else
		buf_printf(c->out, "node %u is the primary, in epoch %" PRIu64 "\n",
			   record->node_id, record->term);
	return MESH_DONE;
}

enum mesh_result failover_run(struct mesh *m, const struct mesh_command *c)
{
	unsigned to = 0;
	bool is_forced = false;
	if (!parse(c, &to, &is_forced))
		return MESH_USAGE;
	if (!m->primary.is_on)
		return command_fail(c, "the cluster has writers = any, so every node takes writes "
				       "and there is no primary to replace");
	if (is_forced && m->consensus != NULL)
		return command_fail(c,
				    "--force would break consistency = strong; if the majority is "
				    "lost for good, see cluster recover");
	if (!c->is_first)
		return watch(m, c);
	if (to != 0 && (members_row(m, to) == NULL || member_is_removed(members_row(m, to))))
		return command_fail(c, "node %u is not a member; see cluster status", to);
	if (is_forced && to != 0 && to != m->self.node_id)
		return command_fail(c, "run --force on the node that is to take over, node %u", to);
	if (find_unmoved(m) < BH_PARTITIONS && !partset_is_empty(&m->primary.unchanged) &&
	    elapsed_us(m, m->primary.asked_us) < MOVE_MS * 1000ull && !is_forced)
		return command_fail(c, "another failover is in progress");
	return start(m, c, is_forced ? m->self.node_id : to, is_forced);
}
