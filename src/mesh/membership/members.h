#ifndef BULKHEAD_MESH_MEMBERSHIP_MEMBERS_H
#define BULKHEAD_MESH_MEMBERSHIP_MEMBERS_H

#include "state/mesh.h"

typedef void link_destroy_fn(struct mesh *m, struct peer_link *l);

void members_open(struct mesh *m, const struct member_table *saved);
void members_configure(struct mesh *m, const struct mesh_options *options);
/* Ends the links of removed members with `destroy_link`, which belongs to a higher layer. */
void members_tick(struct mesh *m, link_destroy_fn *destroy_link);
/* With this node, without removed ones. */
unsigned members_count(const struct mesh *m);
/* Lists the members that may own partitions, sorted; at most MEMBERS_MAX. */
unsigned members_placed(const struct mesh *m, uint16_t *ret_ids);
/* Returns a hash of the table and of the identities of all members, or 0 unless all members and
 * seeds are connected and the table is saved. */
uint64_t members_hash(const struct mesh *m);
bool members_are_saved(const struct mesh *m);
void members_merge_pins(struct mesh *m, const struct pins *pins);
void members_set_state(struct mesh *m, unsigned node_id, enum member_state state);
void members_put_hello(const struct mesh *m, struct buf *out);
void members_read_hello(struct mesh_stream *s, struct wire *in);
/* Returns false if the handshake must not go on. May end the connection. */
bool members_check(struct mesh *m, struct mesh_stream *s);
/* Returns NULL if there are too many. */
struct peer *members_admit(struct mesh *m, const struct mesh_stream *s);
/* Sends the membership messages. Returns false while the peer must not be sent any data. */
bool members_send(struct mesh *m, struct peer_link *l, bool is_tick);
/* The result of members_send(), without sending. */
bool members_may_send(const struct mesh *m, const struct peer_link *l);
void members_on_rows(struct mesh *m, struct peer_link *l, struct wire *in);
/* A peer has said PEER_BYE_REMOVED. */
void members_on_removed(struct mesh *m);
void members_note_unlink(struct peer_link *l);

/* Returns true if the connection is to an incarnation that has been removed. */
bool members_is_banned(const struct mesh *m, const struct mesh_stream *s);

#endif
