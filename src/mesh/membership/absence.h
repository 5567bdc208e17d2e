/* Tells the workers which members are away, so that they can drop history (ADR 82). */
#ifndef BULKHEAD_MESH_MEMBERSHIP_ABSENCE_H
#define BULKHEAD_MESH_MEMBERSHIP_ABSENCE_H

#include "state/mesh.h"

/* Returns the earliest last contact with a member that has no link and is not away yet; 0 if there
 * was none with it, and UINT64_MAX without such a member. */
uint64_t absence_contact_ms(const struct mesh *m);
/* Sends WORKER_MEMBERS where it has changed. */
void absence_tick(struct mesh *m);

#endif
