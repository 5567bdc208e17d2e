/* bulkhead-export --reshard: builds the shards of an online reshard (ipc/reshard.h). Every failure
 * ends the process, and the supervisor discards what it has built. */
#ifndef BULKHEAD_LIBEXEC_EXPORT_BUILDER_H
#define BULKHEAD_LIBEXEC_EXPORT_BUILDER_H

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/shardpage.h"

/* ---- builder.c ---- */

_Noreturn void builder_run(void);

/* ---- builder_files.c: the checkpoints in wal.new. Without open, the others do nothing. ---- */

void builder_files_open(int dir_fd, unsigned shards, uint64_t disk_reserve);
/* Appends to a shard's checkpoint, which is synced in the background. */
void builder_files_write(unsigned shard, const struct buf *bytes);
/* Returns true if builder_files_sync() would have little to do. */
bool builder_files_are_current(void);
/* Blocks until all files are durable. */
void builder_files_sync(void);

/* ---- builder_pages.c ---- */

struct page_set {
	unsigned count;
	struct shardpage *page[BH_SHARDS_MAX];
};

/* Fills in the new shardpages from the old ones, which no longer change, so that their workers can
 * start warm. */
void builder_pages_carry(const struct page_set *old, const struct page_set *new);

#endif
