/* The objects that hold WALs and checkpoints. The name of one begins with its session, which says
 * whether it is stored as it is or as one zstd frame (ADR 91). Sizes and data here are always the
 * uncompressed ones. Errors and blocking are as in place.h. */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_OBJECT_H
#define BULKHEAD_LIBEXEC_ARCHIVE_OBJECT_H

#include "manifest.h"
#include "place.h"

enum { PIECE_BYTES = 16 << 20 }; /* of a log or checkpoint in one object, and in memory */

enum { OBJECT_NAME_MAX = 96 };

/* The object of a session's log that begins at this position; the next one begins where it ends. */
void name_log(char name[OBJECT_NAME_MAX], const char *session, unsigned shard, uint64_t at);
/* Piece number n of a checkpoint: PIECE_BYTES, or what is left. */
void name_checkpoint(char name[OBJECT_NAME_MAX], const struct archived_checkpoint *c, uint64_t n);

/* The same data always gives the same object, so that a request can be repeated. */
int object_put(struct place *p, const char *name, const struct buf *data);

/* Replaces what place_get() has read by the data. A corrupt object leaves the buffer empty. */
void object_unpack(const char *name, struct buf *data);

/* Reads a compressed object to find out. The size of a corrupt one may be given as 0. */
int object_size(struct place *p, const char *name, uint64_t *ret);

#endif
