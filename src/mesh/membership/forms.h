#ifndef BULKHEAD_MESH_MEMBERSHIP_FORMS_H
#define BULKHEAD_MESH_MEMBERSHIP_FORMS_H

#include "state/mesh.h"

/* What the members ask for, as of one step. */
struct form_policy {
	enum { FORMS_STAY, FORMS_TO_PLAIN, FORMS_TO_MERGEABLE } goal;
	unsigned conversions; /* that may still begin */
};

struct form_policy forms_policy(const struct mesh *m);
/* For a partition that this node writes: returns true if it should be plain. */
bool forms_choose(const struct mesh *m, struct form_policy *policy, unsigned p);
/* A worker could not convert a partition. */
void forms_note_refusal(struct mesh *m, unsigned p, enum refusal refusal);

/* Returns true if this node or a peer has a plain partition. */
bool forms_has_plain(const struct mesh *m);
/* Returns true if this node has one, and no peer a later copy of it. */
bool forms_need_primary(const struct mesh *m);
/* Another cluster asks to merge. Returns false while the partitions have yet to be converted. */
bool forms_admit_merge(struct mesh *m);

void forms_send(const struct mesh *m, struct peer_link *l);
void forms_on_wish(struct link_forms *forms, struct wire *in);
/* Returns true if every node that is connected has its partitions in mergeable form. */
bool forms_permit_writers(const struct mesh *m);

#endif
