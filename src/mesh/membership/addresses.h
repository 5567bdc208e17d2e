#ifndef BULKHEAD_MESH_MEMBERSHIP_ADDRESSES_H
#define BULKHEAD_MESH_MEMBERSHIP_ADDRESSES_H

#include "state/mesh.h"

void seeds_configure(struct mesh *m, const struct mesh_options *options);
void seeds_restore(struct mesh *m, const struct member_table *saved);
void seeds_describe(const struct mesh *m, struct member_table *ret);
void seeds_tick(struct mesh *m);
struct address *seeds_find(const struct mesh *m, const char *text);
/* Returns the seed with that text, which may be new, or NULL if there are too many. */
struct address *seeds_add(struct mesh *m, const char *text);
/* Returns true if the seed may lead to a member that is not connected. */
bool address_is_pending(const struct mesh *m, const struct address *a);
/* Ends an attempt to connect; an established link stays. */
void address_abandon(struct mesh *m, struct address *a);
void address_note_hello(struct mesh *m, struct address *a, const struct identity *remote);
void addresses_note_link(struct mesh *m, struct peer *peer, const struct identity *remote);

#endif
