#include "bulkhead/log/recovery.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "checkpoint-local.h"

enum { READ_CHUNK = 1 << 20, FREE_US = 10000 };

/* What a server has removed and freed since its checkpoint may be many times what it ever held at
 * once. */
static void free_removed(struct shard *sh)
{
	while (lazyfree_step(sh, FREE_US))
		;
}

/* ---- a checkpoint's file ---- */

int checkpoint_file_init(struct checkpoint_file *f, const struct wal_io *io, int fd)
{
	struct stat st;
	*f = (struct checkpoint_file){ .io = io, .fd = fd };
	if (fstat(fd, &st) != 0)
		return -errno;
	f->size = (uint64_t)st.st_size;
	return 0;
}

struct window {
	struct buf data;
	uint64_t done; /* bytes of it that were read */
};

/* Has `needs` bytes from the next block on in memory, and some more. False: there are not so
 * many. */
static bool fill(struct checkpoint_file *f, struct window *w, uint64_t needs)
{
	uint64_t have = w->data.len - w->done, got = 0;
	uint64_t missing = needs > have ? needs - have : 1;
	uint64_t want = missing > READ_CHUNK ? missing : READ_CHUNK;
	uint64_t left = f->size - f->at - have;
	if (missing > left)
		return false;
	if (want > left)
		want = left;
	if (w->done > 0 && have > 0)
		memmove(w->data.data, w->data.data + w->done, have);
	w->data.len = have;
	w->done = 0;
	buf_reserve(&w->data, want);
	f->error =
		-wal_read_all(f->io, f->fd, w->data.data + have, want, (off_t)(f->at + have), &got);
	w->data.len += got;
	return got > 0;
}

static enum checkpoint_read read_blocks(struct checkpoint_reader *r, struct checkpoint_file *f,
					struct window *w)
{
	enum checkpoint_read state = CHECKPOINT_READ;
	while (state == CHECKPOINT_READ) {
		size_t used = 0;
		if (f->before_block)
			f->before_block(f->arg, f->at);
		if (f->is_full)
			return CHECKPOINT_NO_ROOM;
		do {
			state = checkpoint_read(r, w->data.data + w->done, w->data.len - w->done,
						&used);
		} while (state == CHECKPOINT_SHORT && fill(f, w, r->needs));
		if (state == CHECKPOINT_READ || state == CHECKPOINT_COMPLETE)
			free_removed(r->sh);
		if (state != CHECKPOINT_READ)
			break;
		w->done += used;
		f->at += used;
	}
	if (state != CHECKPOINT_SHORT)
		return state;
	r->why = f->error != 0 ? strerror(f->error) : "it is truncated";
	return CHECKPOINT_DAMAGED;
}

enum checkpoint_read checkpoint_load(struct checkpoint_reader *r, struct checkpoint_file *f)
{
	struct window w = { 0 };
	f->at = 0;
	f->error = 0;
	enum checkpoint_read state = read_blocks(r, f, &w);
	buf_free(&w.data);
	return state;
}

static bool read_at(const struct checkpoint_file *f, void *p, uint64_t bytes, uint64_t at)
{
	uint64_t got;
	return f->size >= bytes && wal_read_all(f->io, f->fd, p, bytes, (off_t)at, &got) == 0 &&
	       got == bytes;
}

bool checkpoint_peek(const struct checkpoint_file *f, struct checkpoint_facts *ret)
{
	struct checkpoint_head first;
	struct {
		struct note note;
		struct note_end end;
	} last;
	if (!read_at(f, &first, sizeof(first), 0) || first.note.kind != NOTE_BEGIN ||
	    first.begin.magic != CHECKPOINT_MAGIC ||
	    !read_at(f, &last, sizeof(last), f->size - sizeof(last)) || last.note.zero != 0 ||
	    last.note.kind != NOTE_END || last.note.bytes != sizeof(last.end))
		return false;
	*ret = (struct checkpoint_facts){ .shard = first.begin.shard,
					  .shards = first.begin.shards,
					  .begun_ms = first.begin.begun_ms,
					  .cut = last.end.cut,
					  .operation = last.end.operation,
					  .keys = last.end.keys };
	return true;
}

bool checkpoint_is_of_member(int fd)
{
	struct checkpoint_head first;
	uint8_t record[128];
	struct effect e;
	if (pread(fd, &first, sizeof(first), 0) != sizeof(first))
		return false;
	const ssize_t n =
		pread(fd, record, sizeof(record),
		      (off_t)(offsetof(struct checkpoint_head, begin) + first.note.bytes));
	return n > 0 && effect_decode(record, (size_t)n, &e) > 0 && e.kind == EFFECT_MEMBERSHIP;
}

/* ---- frames ---- */

/* Another's partitions are not touched by what happened to whole databases here. */
bool wal_apply_to_all(struct shard *sh, const struct effect *e, unsigned first, unsigned last)
{
	bool has_all = first == 0 && last == BH_PARTITIONS - 1;
	if (e->kind == EFFECT_FLUSH && !has_all)
		mut_flush_partitions(sh, e->db, first, last);
	else if (e->kind == EFFECT_SWAPDB && !has_all)
		mut_swapdb_partitions(sh, e->db, (unsigned)e->offset, first, last);
	else
		return effect_apply(sh, e);
	return true;
}

/* What recovery must not go by: several effects share a stamp, and keys take theirs elsewhere. */
static bool seems_applied(const struct shard *sh, const struct effect *e)
{
	struct key k;
	key_init(&k, e->key, e->key_len);
	const struct entry *entry = keyspace_find(sh, e->db, &k);
	return entry != NULL && entry->stamp >= e->stamp;
}

static const char *apply_effects(struct shard *sh, const struct wal_view *frame, unsigned first,
				 unsigned last)
{
	const uint8_t *at = frame->payload, *end = at + frame->payload_bytes;
	while (at < end) {
		struct effect e;
		size_t n = effect_decode(at, (size_t)(end - at), &e);
		if (n == 0)
			return "a record with a valid checksum " UNKNOWN_RECORD;
		at += n;
		bool is_for_all = e.partition == EFFECT_ALL_PARTITIONS;
		if (!is_for_all && (e.partition < first || e.partition > last))
			continue;
		if (!is_for_all && FAULT_BREAKS("log.stamps") && seems_applied(sh, &e))
			continue;
		if (is_for_all ? !wal_apply_to_all(sh, &e, first, last) : !effect_apply(sh, &e))
			return "a record is inconsistent with earlier records";
	}
	return NULL;
}

const char *wal_apply(struct shard *sh, const struct wal_view *frame, unsigned first_partition,
		      unsigned last_partition)
{
	tx_begin(sh);
	const char *why = apply_effects(sh, frame, first_partition, last_partition);
	if (why)
		tx_rollback(sh);
	else
		tx_commit(sh);
	free_removed(sh);
	return why;
}

/* ---- what operations over several shards there are ---- */

/* A batch is found by its first frame, and again by its last one. */
static void note_part(struct wal_found *found, const struct wal_view *frame, uint64_t key,
		      uint64_t shards)
{
	const uint64_t end = frame->shards != 0 ? frame->lsn + frame->bytes : UINT64_MAX;
	struct log_part *last = found->count > 0 ? &found->part[found->count - 1] : NULL;
	if (last && last->end == UINT64_MAX)
		last->end = last->key == key ? end : frame->lsn;
	if (last && last->key == key)
		return;
	MEM_MAKE_ROOM(found->part, found->count, found->cap, 64);
	found->part[found->count++] =
		(struct log_part){ .begin = frame->lsn, .end = end, .key = key, .shards = shards };
}

bool wal_note_frame(void *arg, const struct wal_view *frame)
{
	struct wal_found *found = arg;
	const struct wal_opening *o = &frame->opening;
	found->last_key = frame->key;
	found->end = frame->lsn + frame->bytes;
	if (frame->has_opening)
		wal_sections_add(&found->sections, frame->lsn, o->point, o->needs, o->need_count);
	if (frame->shards != 0)
		note_part(found, frame, frame->key, frame->shards);
	else if (o->batch_shards != 0)
		note_part(found, frame, o->point.key, o->batch_shards);
	return true;
}

static bool note_floor(void *arg, const struct wal_view *frame)
{
	struct log_point *floor = arg;
	if (frame->has_opening)
		*floor = frame->opening.point;
	return true;
}

/* Returns the point of the last section that begins below `stable`, which the other shards' writes
 * before it are kept for. The survey has read the segments from number `from` on. */
static struct log_point find_floor(const struct wal_files *files, const struct wal_index *index,
				   size_t from, const struct wal_sections *s, uint64_t stable)
{
	struct log_point floor = { 0 };
	struct wal_end end;
	for (size_t i = 0; i < s->count && s->section[i].begin < stable; i++)
		floor = s->section[i].point;
	for (; from > 0 && index->segment[from].shards > 1 && (floor.key | floor.count) == 0;
	     from--)
		wal_read_segments(files, index, from - 1, index->segment[from].begin, note_floor,
				  &floor, &end);
	return floor;
}

struct wal_end wal_survey(const struct wal_files *files, const struct wal_index *index,
			  struct wal_found *found)
{
	struct wal_end end = { 0 };
	size_t from = index->count;
	while (from > 0) {
		found->count = found->sections.count = found->sections.need_count = 0;
		wal_read_segments(files, index, --from, UINT64_MAX, wal_note_frame, found, &end);
		if (end.lsn > end.begin && end.stable >= end.begin)
			break;
	}
	found->end = end.lsn;
	found->complete = index->complete;
	found->floor = find_floor(files, index, from, &found->sections, end.stable);
	size_t kept = 0;
	for (size_t i = 0; i < found->count; i++) {
		if (found->part[i].end > end.stable)
			found->part[kept++] = found->part[i];
	}
	found->count = kept;
	return end;
}
