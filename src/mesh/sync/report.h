#ifndef BULKHEAD_MESH_SYNC_REPORT_H
#define BULKHEAD_MESH_SYNC_REPORT_H

#include "state/mesh.h"

void report_send(struct mesh *m, struct peer_link *l);
void report_on_report(struct mesh *m, struct peer_link *l, struct wire *in);
void report_note_applied(const struct mesh *m, struct peer_link *l, unsigned p);
/* Call it when this node has dropped writes. The watermarks then wait for a peer that has them. */
void report_note_shrunk(const struct mesh *m, struct peer_link *l, unsigned p);
/* Forgets the link's target for the partition, and makes a new one if this node wants it. */
void report_restart(const struct mesh *m, struct peer_link *l, unsigned p);
/* The shard is about to receive a partition that its watermarks did not cover. */
void report_withdraw_watermarks(struct mesh *m, struct worker_channel *channel);
void report_watermarks(struct mesh *m, struct worker_channel *channel, uint64_t membership_hash);
/* Under `appendfsync always`: returns true if the cursor has passed all durable writes, and the
 * next does not become durable. No client has had a reply to those that are left. */
bool report_is_unsynced(const struct mesh *m, const struct cursor *c);

#endif
