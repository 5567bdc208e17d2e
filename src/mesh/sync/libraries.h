#ifndef BULKHEAD_MESH_SYNC_LIBRARIES_H
#define BULKHEAD_MESH_SYNC_LIBRARIES_H

#include "state/mesh.h"

void libraries_on_worker_notice(struct mesh *m, struct worker_channel *channel, struct wire *in);
void libraries_note_poll(struct mesh *m, struct worker_channel *channel);
void libraries_step(struct mesh *m);
void libraries_close_channel(struct mesh *m, struct worker_channel *channel);

/* Returns true if the partition's shard has every library that this node has heard of. */
static inline bool libraries_have_arrived(const struct mesh *m, unsigned p)
{
	return (m->definitions[DEFINITION_LIBRARY].lacking >> m->partition[p].channel->shard & 1) ==
	       0;
}

#endif
