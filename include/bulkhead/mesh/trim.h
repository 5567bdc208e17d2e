#ifndef BULKHEAD_MESH_TRIM_H
#define BULKHEAD_MESH_TRIM_H

struct mesh;

/* Shrinks the buffers that large messages have left mostly empty. Between steps, about once a
 * second. They count against node-memory, so a full node could otherwise never merge again. */
void mesh_trim(struct mesh *m);

#endif
