/* The worker's part in the repair of a shard from its peers (mesh/shard_repair.c): it gives the
 * empty directory its first files.
 *
 * These are an empty checkpoint and a WAL file without frames, so the usual recovery follows. The
 * checkpoint covers all cross-shard transactions so far. Otherwise the other shards would take
 * theirs for incomplete at the next start, and truncate their WALs.
 */
#include <errno.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/checkpoint.h"
#include "bulkhead/store/tx.h"
#include "wal/log-local.h"

enum { FIRST_FILE = 1 };

bool log_is_replaced(struct worker_log *log)
{
	if (!clockpage_is_repairing(log->w->clock, log->w->index) || log->files.last != 0)
		return false;
	const int fd = log_ask(log, LOG_CHECKPOINT, UINT64_MAX, NULL);
	if (fd >= 0)
		close(fd);
	return fd == -ENOENT;
}

static int write_checkpoint(struct worker_log *log, uint64_t lsn)
{
	const int fd = log_ask(log, LOG_CHECKPOINT_NEW, 0, NULL);
	if (fd < 0)
		return fd;
	struct buf out = { 0 };
	struct checkpoint *c = checkpoint_begin(&log->w->shard, log->w->shards);
	while (checkpoint_step(c, lsn, CHECKPOINT_FOLLOW_BYTES, CHECKPOINT_BLOCK_BYTES, &out) ==
	       CHECKPOINT_GOES_ON)
		;
	checkpoint_end(c);
	const int err = wal_write_all(&wal_disk, fd, out.data, out.len, 0);
	buf_free(&out);
	return io_sync_and_close(fd, err);
}

static int write_header(struct worker_log *log, uint64_t lsn)
{
	const struct wal_file file = { .fd = log_ask(log, LOG_NEXT, 0, NULL),
				       .number = FIRST_FILE,
				       .begin = lsn };
	if (file.fd < 0)
		return file.fd;
	int err = wal_write_rule(&wal_disk, &file);
	if (err == 0)
		err = wal_write_head(&wal_disk, &file, log->w->index, log->w->shards);
	return io_sync_and_close(file.fd, err);
}

static int write_files(struct worker_log *log, uint64_t lsn)
{
	int err = write_checkpoint(log, lsn);
	if (err != 0)
		return err;
	const int dir = log_ask(log, LOG_CHECKPOINT_KEEP, FIRST_FILE, NULL);
	return dir < 0 ? dir : io_sync_and_close(dir, write_header(log, lsn));
}

void log_begin_empty(struct worker_log *log, uint64_t key)
{
	struct worker *w = log->w;
	struct log_words *l = &w->page->log;
	/* LSNs must not go back. The gap tells the archive that this is another WAL. */
	const uint64_t lsn = l->end + WAL_FIRST_POSITION;
	w->page->has_lost_writes = true;
	l->applying = l->deadly = l->deaths = 0;
	atomic_store_explicit(&l->is_doubtful, 0, memory_order_relaxed);
	wal_begin(&log->writer, &(struct wal_file){ .fd = -1 },
		  &(struct wal_end){ .lsn = lsn, .stable = lsn, .key = key });
	tx_check_reset(&w->shard);
	const int err = write_files(log, lsn);
	if (err != 0)
		fatal(EX_IOERR, "cannot create the new files of shard %u: %s", w->index,
		      strerror(-err));
	log->files.first = log->files.last = FIRST_FILE;
	log_info("shard %u: starting empty, to copy its data from the peers", w->index);
}
