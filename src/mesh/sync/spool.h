#ifndef BULKHEAD_MESH_SYNC_SPOOL_H
#define BULKHEAD_MESH_SYNC_SPOOL_H

#include "state/mesh.h"

/* Reserves the spool until the partition's attempt ends. Returns false if it is in use. */
bool spool_reserve(struct mesh *m, unsigned p);
/* Returns true if the partition's attempt has reserved it. */
bool spool_is_reserved(const struct mesh *m, unsigned p);
/* Appends to the diff with that id. After the last bytes, the spool goes on without the source. */
void spool_append(struct mesh *m, uint64_t id, struct slice bytes, bool is_last);
/* Gives up a diff that is incomplete. */
void spool_cancel(struct mesh *m);
/* Discards what has been appended for the partition. */
void spool_start_over(struct mesh *m, unsigned p);
/* Returns true while so much waits for the disk that the partition must get no more. */
bool spool_is_behind(const struct mesh *m, unsigned p);

/* Returns true from the partition's last bytes until its diff is merged. */
bool spool_is_merging(const struct mesh *m, unsigned p);
/* Returns true if the partition can take no delta, and no state but a diff. */
bool spool_blocks(const struct mesh *m, unsigned p);
/* Returns true if the node may hold writes that its vectors do not show, and that outlast links. */
bool spool_has_writes(const struct mesh *m);

void spool_on_answer(struct mesh *m, const struct worker_channel *channel, struct wire *in);
void spool_on_unfinished(struct mesh *m, const struct worker_channel *channel, struct wire *in);
void spool_close_channel(struct mesh *m, const struct worker_channel *channel);
void spool_step(struct mesh *m);

#endif
