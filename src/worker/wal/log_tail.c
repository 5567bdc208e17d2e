/* Reads the end of the WAL while the worker runs, for a former primary's unsent writes.
 *
 * The supervisor opens the files, newest first, while the worker serves. They are then read in one
 * go, and the buffer after them, since a failing disk is one of the causes of a failover.
 */
#include <unistd.h>

#include "bulkhead/crdt/replica.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/replicated.h"
#include "wal/log-local.h"
#include "wal/log.h"

#define TAIL_BYTES (64ull << 20) /* at least so much is read, if the files have it */

struct reading {
	struct worker *w;
	wal_frame_fn *visit;
	void *arg;
};

static struct wal_start start;

void log_tail_note_cut(const struct worker *w, uint64_t lsn)
{
	const struct shard *sh = &w->shard;
	start = (struct wal_start){ .lsn = replicated_membership(sh) != 0 ? lsn : 0 };
	for (unsigned p = partition_first(w->index, w->shards);
	     start.lsn != 0 && p < partition_first(w->index + 1, w->shards); p++) {
		const struct vector *v = replicated_vector(sh, p);
		for (const struct span *s = v->span; s < v->span + v->count; s++) {
			if (stamp_node(s->last) == sh->arena->root->member.node_id)
				start.own_last[p] = s->last;
		}
	}
}

const struct wal_start *log_tail_start(void)
{
	return &start;
}

static void close_files(struct log_tail *tail)
{
	while (tail->count > 0)
		close(tail->file[--tail->count].fd);
	tail->stage = TAIL_CLOSED;
}

void log_tail_take(struct worker_log *log, uint64_t number, int fd)
{
	struct log_tail *tail = &log->tail;
	struct wal_file file = { .fd = fd, .number = number };
	enum wal_head_state state = WAL_HEAD_BAD;
	uint32_t shards;
	uint64_t stable;
	bool goes_on = fd >= 0 && wal_read_head(&wal_disk, &file, log->w->index, &state, &shards,
						&stable) == 0;
	if (goes_on && state == WAL_HEAD_GOOD) {
		tail->file[tail->count++] = file;
		goes_on = tail->count < LOG_TAIL_FILES_MAX &&
			  file.begin + TAIL_BYTES > log->w->page->log.end;
	} else if (fd >= 0) {
		close(fd);
	}
	if (goes_on && number > 1)
		log_send(log, LOG_READ, number - 1);
	else
		tail->stage = TAIL_OPEN;
}

/* A file ends where a later one begins. */
static void read_file(const struct reading *r, const struct log_tail *tail, unsigned i,
		      uint64_t limit)
{
	struct wal_reader reader;
	struct wal_view frame;
	for (unsigned later = 0; later < i; later++)
		limit = tail->file[later].begin < limit ? tail->file[later].begin : limit;
	if (tail->file[i].begin >= limit)
		return;
	wal_reader_init(&reader, &wal_disk, &tail->file[i], tail->file[i].begin, limit);
	while (wal_read_next(&reader, &frame) == WAL_FRAME && r->visit(r->arg, &frame))
		crashpage_beat(r->w->crash);
	wal_reader_fini(&reader);
}

/* Only this thread overwrites or releases the buffer. */
static void read_buffer(const struct reading *r, uint64_t from)
{
	const uint64_t end = r->w->page->log.end;
	struct buf bytes = { 0 };
	struct wal_view frame;
	while (from + bytes.len < end) {
		const void *piece;
		const uint64_t len =
			wal_piece(r->w->page, r->w->log->wal.spill, from + bytes.len, end, &piece);
		buf_append(&bytes, piece, len);
	}
	for (uint64_t at = 0; at < bytes.len; at += frame.bytes) {
		if (!wal_frame_read(bytes.data + at, bytes.len - at, from + at, &frame) ||
		    !r->visit(r->arg, &frame))
			break;
	}
	buf_free(&bytes);
}

bool log_read_tail(void *worker, wal_frame_fn *visit, void *arg)
{
	const struct reading r = { worker, visit, arg };
	struct log_tail *tail = &r.w->log->tail;
	/* In this order, because the writer may move on to the next file. */
	const uint64_t written = r.w->page->log.written, newest = r.w->page->log.file;
	if (tail->stage == TAIL_OPEN && tail->newest != newest)
		close_files(tail);
	if (tail->stage == TAIL_CLOSED) {
		tail->newest = newest;
		tail->stage = TAIL_OPENING;
		log_send(r.w->log, LOG_READ, newest);
	}
	if (tail->stage != TAIL_OPEN ||
	    (r.w->log->wal.spill == NULL && wal_find_spilled(r.w->page).bytes > 0))
		return false;
	for (unsigned i = tail->count; i-- > 0;)
		read_file(&r, tail, i, written);
	close_files(tail);
	read_buffer(&r, written);
	return true;
}
