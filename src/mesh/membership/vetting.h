#ifndef BULKHEAD_MESH_MEMBERSHIP_VETTING_H
#define BULKHEAD_MESH_MEMBERSHIP_VETTING_H

#include "state/mesh.h"

/* After the member table has been opened. */
void vetting_init(struct mesh *m);
void vetting_open(struct mesh *m, struct peer_link *l);
/* After the input of a step. */
void vetting_step(struct mesh *m);

static inline bool vetting_is_on(const struct mesh *m)
{
	return m->members.vetting.stage == VETTING_ON;
}

/* Returns true while the link's further messages must stay unread. `l` may be NULL. */
static inline bool vetting_holds_input(const struct mesh *m, const struct peer_link *l)
{
	return vetting_is_on(m) && l != NULL && l->is_vetted && l->has_members;
}

#endif
