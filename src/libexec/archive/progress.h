/* The record in LOG_NEW_DIR of what a restore has fetched so far. The caller syncs data before
 * recording it. Calls for different shards or pieces may run in different threads. Functions that
 * return int return 0 or a negative errno. */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_PROGRESS_H
#define BULKHEAD_LIBEXEC_ARCHIVE_PROGRESS_H

#include "manifest.h"

/* The WAL is complete up to `lsn`, where an object of this session ends. 0: nothing is. */
struct wal_progress {
	uint64_t lsn;
	char session[SESSION_BYTES];
};

/* Opens the LOG_NEW_DIR of an interrupted restore of as many shards, or else makes a new one. */
int progress_open(int dir_fd, unsigned shards, int *ret_new_dir, int *ret_fd);
/* Call it before the fetched files are changed. Closes `fd`. */
int progress_remove(int new_dir, int fd);

/* True if the shard's files are from this history and checkpoint; `c` may be NULL. */
bool progress_can_resume(int fd, const struct history *h, unsigned shard,
			 const struct archived_checkpoint *c, uint64_t *ret_lsn);
/* Durably forgets the shard's progress, and records which checkpoint is fetched next. */
int progress_reset(int fd, unsigned shard, const struct archived_checkpoint *c);

bool progress_has_piece(int fd, unsigned shard, uint64_t n);
int progress_add_piece(int fd, unsigned shard, uint64_t n);
int progress_set_wal(int fd, unsigned shard, const struct wal_progress *wal);

#endif
