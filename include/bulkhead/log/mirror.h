/* The mirror: a copy of the WAL buffer's unwritten frames in a mapped file (ADR 245).
 *
 * The WAL buffer ends with the last process that maps it, whereas the kernel keeps a file's pages.
 * So the worker copies each frame to the mirror after its commit, which needs no system call, and
 * recovery adds those that the WAL files lack. The file is never synced.
 *
 *   0    struct wal_mirror_head
 *   16   frames from the LSN `begin` on, each with the salt XORed into its checksum
 *
 * Nothing says where the frames end, or whether the file is stale or torn. A frame counts only if
 * its checksum is right for its LSN and for the salt in the newest WAL file. Every recovery draws a
 * new salt, so such a frame was committed at that LSN in the very history that the files hold.
 */
#ifndef BULKHEAD_LOG_MIRROR_H
#define BULKHEAD_LOG_MIRROR_H

#include "bulkhead/log/reader.h"

#define WAL_MIRROR_MAGIC 0x3172726d70484275ull

struct wal_mirror_head {
	uint64_t magic, begin;
};

/* The file is sparse. The maximum holds a full buffer behind as many bytes of written frames. */
#define WAL_MIRROR_BYTES_MIN (SHARDPAGE_LOG_BYTES / 64)
#define WAL_MIRROR_BYTES_MAX (2 * SHARDPAGE_LOG_BYTES + WAL_MIRROR_BYTES_MIN)

/* ---- writing: one thread of one process, which a page fault can make wait for the disk ---- */

struct wal_mirror {
	uint8_t *map; /* NULL: there is no file */
	int fd;
	uint64_t bytes; /* the file's length */
	uint64_t begin; /* as in the file's head */
	uint32_t salt;  /* of the frames from `begin` on; 0: this process has stored none */
	int error;      /* errno of the last failure; nothing is stored until the owner clears it */
};

/* Takes the descriptor of a file of `bytes`, and installs a handler for SIGBUS in front of the
 * present one. Returns 0, or a negative errno with the descriptor closed. */
int wal_mirror_open(struct wal_mirror *m, int fd, uint64_t bytes);
/* Copies the frames before log.end, all of which must be committed, and advances log.mirrored. If
 * that stays behind, only the WAL files can keep them: a frame outside the ring is never copied. */
void wal_mirror_update(struct wal_mirror *m, struct shardpage *page);
/* Returns the space that a burst of writes has taken, unless it still holds unwritten frames. */
void wal_mirror_shrink(struct wal_mirror *m, const struct log_words *log);

/* Returns the LSN before which the frames survive the death of all processes. Any process. */
static inline uint64_t wal_kept_lsn(const struct log_words *log)
{
	const uint64_t mirrored = atomic_load_explicit(&log->mirrored, memory_order_acquire);
	const uint64_t written = atomic_load_explicit(&log->written, memory_order_acquire);
	return mirrored > written ? mirrored : written;
}

/* The same for operations over several shards: returns the key up to which their parts do. */
static inline uint64_t wal_kept_key(const struct log_words *log)
{
	const uint64_t mirrored = atomic_load_explicit(&log->mirrored_key, memory_order_acquire);
	const uint64_t written = atomic_load_explicit(&log->written_key, memory_order_acquire);
	return mirrored > written ? mirrored : written;
}

/* ---- reading: any process, while no worker runs ---- */

/* The frames that only the mirror has, and their place in the newest WAL file. */
struct wal_rescued {
	struct buf frames; /* the caller frees them */
	uint64_t number;
	off_t offset;
};

/* Trusts nothing in the mirror `fd`, and blocks on the disk. Returns 0, or a negative errno with no
 * frames. */
int wal_mirror_read(int fd, const struct wal_files *files, const struct wal_index *index,
		    struct wal_rescued *ret);

#endif
