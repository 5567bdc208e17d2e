/* How this node leaves the cluster. Only its row and `is_read_only` are saved; after a restart the
 * rest begins again.
 *
 *   1. Its row says leaving, so its partitions move to other owners.
 *   2. It becomes read-only.
 *   3. It polls each worker once more. Those vectors are the goal.
 *   4. Each active peer that it hears, and at least one, reaches the goal and confirms that this is
 *      durable. A peer that is leaving too confirms nothing.
 *   5. Its row says left. A peer saves that and closes the link.
 *
 * Invariant: the node has a goal only while it is read-only, so the goal includes all its writes.
 */
#include "membership/membership.h"

#include "state/lookup.h"
#include "transport/transport.h"
#include "util/containers.h"

/* For cross-shard writes that a proxy had admitted before the node became read-only.
 * Longer than LEAVING_GRACE_MS (ipc/clockpage.h). */
enum { DRAIN_US = 500 * 1000 };

void leave_reset(struct mesh *m)
{
	struct leave *leave = &m->members.leave;
	for (unsigned p = 0; p < BH_PARTITIONS && leave->has_goal; p++)
		stored_free(&leave->goal[p]);
	leave->has_goal = false;
	leave->read_only_us = 0;
}

static void take_goal(struct mesh *m)
{
	struct leave *leave = &m->members.leave;
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct worker_channel *channel = &m->channel[i];
		if (!channel->is_ready || channel->answered_us < leave->read_only_us + DRAIN_US)
			return;
	}
	/* In strong mode the voters have all that is committed, and the rest may be undone. */
	const bool has_own_writes = m->consensus == NULL && !FAULT_BREAKS("members.handover");
	for (unsigned p = 0; p < BH_PARTITIONS && has_own_writes; p++)
		stored_set(&leave->goal[p], stored_get(&m->partition[p].applied));
	leave->has_goal = true;
	leave->round++;
}

unsigned leave_missing(const struct mesh *m, const struct peer_link *l)
{
	unsigned count = 0;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		count += !stored_includes(&l->report.latest[p], &m->members.leave.goal[p]);
	return count;
}

bool leave_is_receiver(const struct mesh *m, const struct peer_link *l)
{
	return reach_hears(m, l) && members_row(m, l->peer->node_id)->state == MEMBER_ACTIVE;
}

bool leave_is_confirmed(const struct mesh *m, const struct peer_link *l)
{
	return l->leave.asked == m->members.leave.round &&
	       (durable_is_confirmed(l, l->leave.request) || FAULT_BREAKS("members.durable"));
}

static bool is_handed_over(const struct mesh *m)
{
	unsigned receivers = 0;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (!leave_is_receiver(m, l))
			continue;
		if (!leave_is_confirmed(m, l))
			return false;
		receivers++;
	}
	return receivers > 0;
}

void leave_tick(struct mesh *m)
{
	struct members *ms = &m->members;
	enum member_state state = members_self(m)->state;
	bool is_ready = state == MEMBER_LEAVING && ownership_is_empty(m);
	bool is_read_only = is_ready || state > MEMBER_LEAVING;
	ms->version += is_read_only != ms->table.is_read_only;
	ms->table.is_read_only = is_read_only;
	if (!is_ready)
		leave_reset(m);
	else if (ms->leave.read_only_us == 0)
		ms->leave.read_only_us = members_are_saved(m) ? m->now.mono_us : 0;
	else if (!ms->leave.has_goal)
		take_goal(m);
	else if (is_handed_over(m))
		members_set_state(m, m->self.node_id, MEMBER_LEFT);
}

void leave_send(const struct mesh *m, struct peer_link *l)
{
	const struct leave *leave = &m->members.leave;
	if (leave->has_goal && l->leave.asked != leave->round && leave_missing(m, l) == 0) {
		l->leave.asked = leave->round;
		l->leave.request = durable_ask(l);
	}
}
