/* Keeps a new node from taking the data of a removed one (ADR 168).
 *
 * A new node knows no removals, and a node that was forgotten in its absence does not know of its
 * own. So from its first peers with data, a new node reads only the member table. It reads on when
 * every member that it can reach has sent its table, and the links that those ban have ended.
 *
 *   DUE ─> ON ─> OVER       the node knew no member at its start, and has no peer's writes yet
 *
 * Invariant: a node that takes a removed node's writes has reached no member that knew of the
 * removal within PEER_DOWN_US. Its log and health say so when it learns of it.
 */
#include "membership/membership.h"

void vetting_init(struct mesh *m)
{
	m->members.vetting.stage = m->members.table.rows == 1 ? VETTING_DUE : VETTING_OVER;
}

void vetting_open(struct mesh *m, struct peer_link *l)
{
	struct vetting *v = &m->members.vetting;
	if (v->stage == VETTING_DUE && origins_have_foreign_writes(m, &m->origins))
		v->stage = VETTING_OVER;
	l->is_vetted =
		v->stage != VETTING_OVER && origins_have_foreign_writes(m, &l->stream->origins);
	if (l->is_vetted && v->stage == VETTING_DUE)
		*v = (struct vetting){ VETTING_ON, m->now.mono_us };
}

void vetting_step(struct mesh *m)
{
	struct vetting *v = &m->members.vetting;
	if (v->stage != VETTING_ON)
		return;
	bool awaits_table = reach_expects_link(m);
	for (unsigned i = 0; i < m->links; i++) {
		if (members_is_banned(m, m->link[i]->stream))
			return; /* the link ends once the table is saved */
		awaits_table |= !m->link[i]->has_members;
	}
	if (awaits_table && elapsed_us(m, v->began_us) < PEER_DOWN_US)
		return;
	v->stage = VETTING_DUE; /* if those peers have gone, the next are the first */
	for (unsigned i = 0; i < m->links; i++) {
		if (!m->link[i]->is_vetted)
			continue;
		m->link[i]->peer->trusted_ms = m->now.wall_ms;
		v->stage = VETTING_OVER;
	}
	wake_in(m, 0);
}
