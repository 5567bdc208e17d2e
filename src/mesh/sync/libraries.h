#ifndef BULKHEAD_MESH_SYNC_LIBRARIES_H
#define BULKHEAD_MESH_SYNC_LIBRARIES_H

#include "state/mesh.h"

void libraries_on_peer_notice(struct mesh *m, struct peer_link *l, struct wire *in);
void libraries_on_worker_notice(struct mesh *m, struct worker_channel *channel, struct wire *in);
void libraries_send(const struct mesh *m, struct peer_link *l);
void libraries_note_poll(struct mesh *m, struct worker_channel *channel);
/* Returns false while the peer may have libraries that this node is about to hear of. */
bool libraries_are_offered(const struct mesh *m, const struct peer_link *l);
void libraries_step(struct mesh *m, bool is_tick);
void libraries_close_link(struct mesh *m, const struct peer_link *l);
void libraries_close_channel(struct mesh *m, struct worker_channel *channel);
void libraries_free(struct mesh *m);

/* Returns true if the partition's shard has every library that this node has heard of. */
static inline bool libraries_have_arrived(const struct mesh *m, unsigned p)
{
	return (m->libraries.lacking >> m->partition[p].channel->shard & 1) == 0;
}

#endif
