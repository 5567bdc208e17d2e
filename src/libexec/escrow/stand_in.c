/* A worker that died has left its last frames in the log buffer, or unsynced in the file. Its
 * successor sees to them; but that may not come for a minute, or until an operator does.
 *
 * The lock of the shard's directory says who writes the log: a worker has it from before it touches
 * the page until it is dead. The open transaction is left as it is, for the successor.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/log/buffer.h"
#include "bulkhead/log/names.h"
#include "bulkhead/log/reader.h"
#include "bulkhead/log/rule.h"
#include "bulkhead/log/writer.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/undo_spill.h"

bool has_log(const struct agent *a, unsigned shard)
{
	const struct shardpage *page = a->shard[shard].page;
	return page->magic == SHARDPAGE_MAGIC && page->abi == BH_ABI &&
	       page->log.number == a->order.log && page->log.is_complete;
}

/* Will the successor commit what is open, as worker/crossshard/fence_recover.c does? */
static bool is_decided(const struct agent *a, unsigned shard)
{
	const struct fence_words *own = &a->shard[shard].page->fence;
	uint64_t word = fence_ready(own);
	enum fence_state state = fence_state_of(word);
	uint64_t home = state == FENCE_HOME ? shard : own->home;
	return (state == FENCE_HOME || state == FENCE_PREPARED) && home < a->order.shards &&
	       fence_verdict(&a->shard[home].page->fence, fence_key_of(word)) == FENCE_COMMIT;
}

static int open_log(void *arg, uint64_t number)
{
	const struct agent_shard *s = arg;
	return log_open_file(s->dir, number, O_RDWR);
}

static int map_spill(const struct agent_shard *s, struct wal_writer *w)
{
	const int fd = log_open_name(s->dir, SPILL_NAME, O_RDONLY);
	if (fd < 0)
		return fd;
	w->spill = spill_map(fd, false);
	const int err = w->spill != NULL ? 0 : -errno;
	close(fd);
	return err;
}

static int write_rest(struct agent_shard *s, struct wal_writer *w)
{
	struct wal_files files = { .io = w->io, .shard = w->shard, .open = open_log, .arg = s };
	struct log_inventory there;
	int err = log_take_inventory(s->dir, 0, &there);
	if (err != 0)
		return err;
	files.first = there.log_first;
	files.last = there.log_last;
	if (!wal_use_rule_of_shard(s->dir))
		return -ENODATA;
	err = wal_resume_newest(w, &files);
	if (err == 0 && w->is_spoiled) {
		w->spare.fd = log_open_next(s->dir, files.last, &w->spare.number);
		err = w->spare.fd < 0 ? w->spare.fd : 0;
	}
	if (err == 0 && wal_find_spilled(s->page).bytes > 0)
		err = map_spill(s, w);
	if (err == 0)
		err = wal_write_committed(w);
	return err == 0 ? wal_sync(w) : err;
}

static void save_rest(struct agent *a, unsigned shard)
{
	struct agent_shard *s = &a->shard[shard];
	struct wal_writer w = { .page = s->page,
				.io = &wal_disk,
				.shard = shard,
				.shards = a->order.shards,
				.segment_bytes = UINT64_MAX,
				.dir_fd = s->dir,
				.file.fd = -1,
				.spare.fd = -1 };
	int err = write_rest(s, &w);
	s->has_refused = err != 0;
	if (err != 0)
		log_warn("shard %u has no worker, and the end of its WAL cannot be written: %s",
			 shard, strerror(-err));
	else
		log_info("shard %u has no worker: the end of its WAL is now synced", shard);
	if (w.file.fd >= 0)
		close(w.file.fd);
	if (w.spare.fd >= 0)
		close(w.spare.fd);
	if (w.spill != NULL)
		munmap((void *)(uintptr_t)w.spill, SPILL_FILE_BYTES_MAX);
}

static uint64_t settled_word(struct shardpage *page, const void *word, bool commits)
{
	uint64_t now;
	memcpy(&now, word, sizeof(now));
	return commits ? now : tx_word_before(page, word);
}

/* The other shards acknowledge writes that follow these, so a handover needs the backlog too. */
static void publish(struct shardpage *page, bool commits)
{
	struct replica_words *backlog = &page->replica;
	if (page->is_recovering) {
		backlog->committed = settled_word(page, &backlog->end, commits);
		backlog->committed_own = settled_word(page, &backlog->own_end, commits);
	}
	wal_hand_over(&page->log, settled_word(page, &page->log.end, commits),
		      settled_word(page, &page->log.last_key, commits));
}

/* Publishes nothing new if the undo records in the spill file cannot be read. */
static void publish_with_undo(const struct agent_shard *s, bool commits)
{
	const struct spill_range undo = undo_spill_find(s->page);
	if (commits || undo.bytes == 0) {
		publish(s->page, commits);
		return;
	}
	const int fd = log_open_name(s->dir, SPILL_NAME, O_RDONLY);
	if (fd < 0)
		return;
	uint8_t *base = spill_file_covers(fd, undo) ? spill_map(fd, false) : NULL;
	close(fd);
	if (base == NULL)
		return;
	undo_spill_use(base);
	publish(s->page, false);
	undo_spill_use(NULL);
	munmap(base, SPILL_FILE_BYTES_MAX);
}

bool stand_in(struct agent *a, unsigned shard)
{
	struct agent_shard *s = &a->shard[shard];
	struct log_words *log = &s->page->log;
	if (!has_log(a, shard) || flock(s->dir, LOCK_EX | LOCK_NB) != 0)
		return false;
	publish_with_undo(s, is_decided(a, shard) || FAULT_BREAKS("escrow.undo"));
	if (log->synced == log->committed)
		log->disk_key = log->committed_key;
	else if (!s->has_refused)
		save_rest(a, shard);
	(void)flock(s->dir, LOCK_UN);
	return true;
}
