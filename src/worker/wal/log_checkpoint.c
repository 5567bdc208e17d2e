/* The dataset comes from the newest checkpoint that is good; the log goes on behind it.
 *
 * Where a file is damaged, the next older one will do if the log still reaches back to it: that is
 * so when the server ended before it had removed what the newer one covers.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/recovery.h"
#include "worker-local.h"
#include "wal/log-local.h"

#define REMEDY "; restore a backup or discard the shard, as described in RECOVERY.md"

enum { SHOW_EVERY_BYTES = 1 << 20 };
/* Places in a checkpoint, as log_begin_apply() knows them. */
#define IN_CHECKPOINT (1ull << 63)

struct loading {
	struct worker_log *log;
	struct checkpoint_reader reader;
	struct checkpoint_file file;
	uint64_t begun_ms, shown_at;
};

static void before_block(void *arg, uint64_t at)
{
	struct loading *ld = arg;
	log_begin_apply(ld->log, IN_CHECKPOINT | at);
	if (at - ld->shown_at < SHOW_EVERY_BYTES)
		return;
	ld->shown_at = at;
	log_show_progress(ld->log, "checkpoint", at, ld->file.size);
}

static enum checkpoint_read read_file(struct loading *ld, int fd)
{
	int err = checkpoint_file_init(&ld->file, &wal_disk, fd);
	ld->file.before_block = before_block;
	ld->file.arg = ld;
	ld->begun_ms = clock_mono_ms();
	checkpoint_reader_init(&ld->reader, &ld->log->w->shard);
	enum checkpoint_read state = checkpoint_load(&ld->reader, &ld->file);
	if (err != 0 || ld->file.error != 0)
		log_refuse_files(ld->log, err != 0 ? -err : ld->file.error,
				 "the checkpoint cannot be read: %s",
				 strerror(err != 0 ? -err : ld->file.error));
	if (state != CHECKPOINT_COMPLETE || ld->reader.facts.shard == ld->log->w->index)
		return state;
	ld->reader.why = "it belongs to another shard";
	return CHECKPOINT_DAMAGED;
}

static void take_facts(struct loading *ld, struct wal_files *files)
{
	const struct checkpoint_facts *f = &ld->reader.facts;
	struct checkpoint_words *c = &ld->log->w->page->checkpoint;
	files->base = c->cut = f->cut;
	files->operation = f->operation;
	c->bytes = ld->file.size;
	if (c->saved_ms == 0)
		c->saved_ms = f->begun_ms;
	log_info("loaded the checkpoint: %" PRIu64 " keys, %" PRIu64 " bytes in %" PRIu64 " ms",
		 f->keys, ld->file.size, clock_mono_ms() - ld->begun_ms);
}

/* False: it is damaged, and the shard is empty again. */
static bool load_file(struct worker_log *log, int fd, uint64_t number, struct wal_files *files)
{
	struct worker *w = log->w;
	struct loading ld = { .log = log };
	enum checkpoint_read state = read_file(&ld, fd);
	close(fd);
	log_end_apply(log);
	if (state == CHECKPOINT_NO_ROOM)
		fatal(EX_CONFIG, "the data of shard %u does not fit into its memory", w->index);
	if (state == CHECKPOINT_COMPLETE) {
		take_facts(&ld, files);
		return true;
	}
	log_error("wal/shard-%u/%012" PRIu64 ".checkpoint is corrupt at offset %" PRIu64 ": %s",
		  w->index, number, ld.file.at, ld.reader.why);
	if (log->damaged == 0) {
		log->damaged = number;
		log->damaged_at = ld.file.at;
	}
	worker_format(w);
	return false;
}

void log_load_checkpoint(struct worker_log *log, struct wal_files *files)
{
	uint64_t before = UINT64_MAX;
	struct control_log told;
	int fd;
	crashpage_set_phase(log->w->crash, CRASH_PHASE_LOADING);
	log->w->page->checkpoint.first_file = files->first;
	while ((fd = log_ask(log, LOG_CHECKPOINT, before, &told)) >= 0) {
		if (load_file(log, fd, told.number, files)) {
			/* Of what it covers, something may have been removed, and something not. */
			files->first = told.number;
			log->w->page->checkpoint.first_file = told.number;
			return;
		}
		before = told.number;
	}
	if (fd != -ENOENT)
		log_refuse_files(log, -fd, "the checkpoint cannot be opened: %s", strerror(-fd));
}

void log_check_reach(const struct worker_log *log, const struct wal_files *files,
		     struct wal_index *index)
{
	bool is_there = index->count > 0;
	/* Without a checkpoint nothing has ever been removed. */
	bool is_new = !is_there && files->base == 0 && files->first <= 1 && log->damaged == 0;
	/* No damage that could be cut off: every start would stop there again. */
	if (index->end.verdict == WAL_DAMAGED)
		log_refuse_files(log, 0,
				 "wal/shard-%u/%012" PRIu64
				 ".log has the wrong shard, file number or "
				 "format version in its header" REMEDY,
				 log->w->index, index->end.number);
	if (index->end.verdict != WAL_WHOLE || is_new ||
	    (is_there && index->segment[0].begin <= files->base))
		return;
	if (log->damaged != 0)
		log_refuse_files(log, 0,
				 "wal/shard-%u/%012" PRIu64
				 ".checkpoint is corrupt at offset %" PRIu64 ", "
				 "and the WAL does not reach back to an older one" REMEDY,
				 log->w->index, log->damaged, log->damaged_at);
	if (index->is_first_damaged && (files->base != 0 || files->first == 1)) {
		index->count = 0;
		index->end = (struct wal_end){ .verdict = WAL_DAMAGED, .number = files->first };
		return;
	}
	log_refuse_files(log, 0,
			 "the oldest WAL files of shard %u are missing: expected LSN %" PRIu64
			 ", found "
			 "%" PRIu64 REMEDY,
			 log->w->index, files->base, is_there ? index->segment[0].begin : 0);
}
