/* The escrow: what shards that stand still owe to operations which others have logged (ADR 28).
 *
 * A log is not final behind an operation that another shard lacks (log/parts.h). If that shard is
 * down or busy, its parts lie in the request rings, for nobody knows how long. Then they are copied
 * to a file, LOG_DIR/escrow, which says:
 *
 *   every operation that shard s has logged with a key up to kept[s] is, on each shard that takes
 *   part, in the log on the disk, or here
 *
 * So these are final: a start does not cut them off, and has each shard run what is here and not in
 * its log. A newer escrow says all that an older one did, and one of an earlier life of the node
 * asks for nothing. Keys are those of the logs. The model is tests/model/escrow.pml.
 *
 *   0     struct escrow_head
 *   …     for each part a struct escrow_part and its commands (command/redo.h); those of one shard
 *         in the order of their keys
 *
 * Any process. What reads or writes blocks on the disk, and returns 0 or a negative errno; -EBADMSG
 * is damage.
 */
#ifndef BULKHEAD_LOG_ESCROW_H
#define BULKHEAD_LOG_ESCROW_H

#include "bulkhead/base/buf.h"
#include "bulkhead/log/parts.h"

struct escrow_head {
	uint64_t magic;
	uint64_t key;     /* no key in here is larger */
	uint64_t made_ms; /* wall clock: what the commands take for now */
	uint64_t kept[BH_SHARDS_MAX];
	uint64_t owed[BH_SHARDS_MAX]; /* key of the shard's last part; 0: it has none */
	uint64_t bytes;               /* of the parts */
	uint32_t parts_crc, crc;      /* CRC-32C of these, and of everything before this word */
};
_Static_assert(sizeof(struct escrow_head) == 1064, "part of files");

struct escrow_part {
	uint64_t key, shards; /* of the operation */
	uint64_t shard;       /* that owes it */
	uint64_t bytes;       /* of its commands; 0: the shard was only read */
};

/* Zeros: there is none. The owner frees `parts`. */
struct escrow {
	struct escrow_head head;
	struct buf parts;
};

/* Copies the part. Its key is larger than that of the shard's last one. */
void escrow_add(struct escrow *e, const struct escrow_part *part, const void *commands);
/* The next part of the shard with a key above `after`; *at is 0 at first. Returns its commands,
 * which lie in the escrow; NULL: there is none. */
const void *escrow_next(const struct escrow *e, unsigned shard, uint64_t after, size_t *at,
			struct escrow_part *ret);
/* Does the log, whose last operation has this key, reach to where the shard's parts go on? If not,
 * it was damaged. */
static inline bool escrow_fits(const struct escrow *e, unsigned shard, uint64_t last_key)
{
	return e->head.owed[shard] == 0 || last_key >= e->head.kept[shard];
}
/* Takes the operations that are final by the escrow out of what wal_judge() is to decide about. */
void escrow_spare(const struct escrow *e, unsigned shard, struct wal_found *found);

/* Takes the place of the one in this directory, in one step, and is on the disk afterwards. */
int escrow_save(struct escrow *e, int dir_fd);
/* From a file, which it closes; or from the negative errno of who could not open it, of which
 * -ENOENT is no failure. After a failure *ret is none. */
int escrow_read(int fd, bool with_parts, struct escrow *ret);

#endif
