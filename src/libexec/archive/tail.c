#include "archive-local.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/log/names.h"
#include "bulkhead/store/tx.h"

void tail_open(struct tail *t, int dir_fd, unsigned shard)
{
	char name[LOG_NAME_BYTES];

	*t = (struct tail){ .shard = shard };
	log_shard_dir(name, shard);
	t->dir = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (t->dir < 0)
		fatal(EX_NOINPUT, "cannot open %s: %m", name);
}

static int open_file(void *arg, uint64_t number)
{
	const struct tail *t = arg;

	return log_open_file(t->dir, number, O_RDONLY);
}

/* ---- frames --------------------------------------------------------------------------------- */

uint64_t frame_time_ms(const struct wal_view *frame)
{
	struct effect e;

	if (effect_decode(frame->payload, frame->payload_bytes, &e) == 0)
		return 0;
	return tx_stamp_ms(e.stamp);
}

static struct archived_frame name_frame(const struct wal_view *frame)
{
	struct wal_frame head;

	memcpy(&head, frame->payload - sizeof(head), sizeof(head));
	return (struct archived_frame){ .at = frame->lsn, .crc = head.crc, .is_known = true };
}

/* Frames from a position on, and below another one. */
static struct wal_end read_frames(const struct tail *t, uint64_t from, uint64_t limit,
				  wal_frame_fn *fn, void *arg)
{
	struct wal_files files = t->files;
	struct wal_end end;
	size_t first = 0;

	files.base = from;
	while (first + 1 < t->index.count && t->index.segment[first + 1].begin <= from)
		first++;
	wal_read_segments(&files, &t->index, first, limit, fn, arg, &end);
	return end;
}

static bool take_last(void *arg, const struct wal_view *frame)
{
	struct archived_frame *last = arg;

	*last = name_frame(frame);
	return true;
}

static bool take_time(void *arg, const struct wal_view *frame)
{
	uint64_t *last_ms = arg, ms = frame_time_ms(frame);

	if (ms > *last_ms)
		*last_ms = ms;
	return true;
}

/* ---- a look --------------------------------------------------------------------------------- */

static enum tail_state find_files(struct tail *t, uint64_t base)
{
	struct log_inventory there;
	int err = log_take_inventory(t->dir, 0, &there);

	if (err != 0) {
		log_warn("cannot read the directory of shard %u: %s", t->shard, strerror(-err));
		return TAIL_LATER;
	}
	wal_index_fini(&t->index);
	t->files = (struct wal_files){ .io = &wal_disk,
				       .shard = t->shard,
				       .first = there.log_last > 0 ? there.log_first : 1,
				       .last = there.log_last,
				       .base = base,
				       .open = open_file,
				       .arg = t };
	wal_find_segments(&t->files, &t->index);
	/* One may be removed at this moment. */
	return t->index.end.verdict == WAL_WHOLE ? TAIL_GOOD : TAIL_LATER;
}

/* Does the log have the copy's last frame, with nothing else behind it? */
static enum tail_state check_last(struct tail *t, uint64_t end, const struct archived_frame *last)
{
	struct archived_frame there = { 0 };
	struct wal_end read;

	if (!last->is_known)
		return TAIL_GOOD;
	read = read_frames(t, last->at, end, take_last, &there);
	t->key = read.key;
	if (read.verdict == WAL_NO_DISK)
		return TAIL_LATER;
	return read.lsn == end && there.at == last->at && there.crc == last->crc ? TAIL_GOOD
										 : TAIL_ANOTHER;
}

enum tail_state tail_look(struct tail *t, uint64_t end, const struct archived_frame *last)
{
	uint64_t base = last->is_known ? last->at : end;
	enum tail_state state = find_files(t, base);
	struct wal_end read;

	if (state != TAIL_GOOD)
		return state;
	if (t->index.count == 0 && end == 0) {
		t->final = t->end = 0; /* the server has not begun it yet */
		return TAIL_GOOD;
	}
	if (t->index.count == 0 || t->index.segment[0].begin > base)
		return TAIL_ANOTHER;
	state = check_last(t, end, last);
	if (state != TAIL_GOOD)
		return state;
	read = read_frames(t, end, UINT64_MAX, take_time, &t->last_ms);
	if (read.verdict != WAL_WHOLE && read.verdict != WAL_TORN)
		return TAIL_LATER;
	t->end = read.lsn;
	if (read.lsn > end)
		t->key = read.key;
	t->final = read.stable < read.lsn ? read.stable : read.lsn;
	return TAIL_GOOD;
}

enum tail_state tail_check_boundary(struct tail *t, uint64_t position)
{
	enum tail_state state = find_files(t, position);
	struct archived_frame last;
	struct wal_end read;

	if (state != TAIL_GOOD || position == 0)
		return state;
	if (t->index.count == 0 || t->index.segment[0].begin > position)
		return TAIL_ANOTHER;
	read = read_frames(t, t->index.segment[0].begin, position, take_last, &last);
	if (read.verdict == WAL_NO_DISK)
		return TAIL_LATER;
	return read.lsn == position ? TAIL_GOOD : TAIL_ANOTHER;
}

static bool take_frame(void *arg, const struct wal_view *frame)
{
	struct tail_round *r = arg;

	r->last = name_frame(frame);
	r->to = frame->lsn + frame->bytes;
	(void)take_time(&r->last_ms, frame);
	return r->to - r->from < r->bytes;
}

enum tail_state tail_choose(struct tail *t, uint64_t end, uint64_t bytes, struct tail_round *ret)
{
	struct tail_round r = { .from = end, .bytes = bytes, .to = end };

	(void)read_frames(t, end, t->final, take_frame, &r);
	if (r.to == end)
		return TAIL_LATER;
	*ret = r;
	return TAIL_GOOD;
}

/* ---- bytes ---------------------------------------------------------------------------------- */

static size_t segment_of(const struct tail *t, uint64_t position)
{
	size_t i = t->index.count;

	while (i > 0 && t->index.segment[i - 1].begin > position)
		i--;
	return i; /* + 1 */
}

uint64_t tail_file(const struct tail *t, uint64_t position)
{
	size_t i = segment_of(t, position);

	return i > 0 ? t->index.segment[i - 1].number : 0;
}

int tail_read(const struct tail *t, uint64_t from, uint64_t to, uint64_t max, struct buf *out)
{
	size_t i = segment_of(t, from);
	const struct wal_segment *s = &t->index.segment[i - 1];
	struct wal_file f = { .begin = s->begin, .fd = open_file((void *)(uintptr_t)t, s->number) };
	uint64_t got = 0;
	int err;

	BH_ASSERT(i > 0 && from < to);
	if (f.fd < 0)
		return f.fd;
	if (i < t->index.count && s[1].begin < to)
		to = s[1].begin;
	if (to - from > max)
		to = from + max;
	buf_reserve(out, to - from);
	err = wal_read_all(&wal_disk, f.fd, out->data + out->len, to - from, wal_offset(&f, from),
			   &got);
	close(f.fd);
	out->len += got;
	return err == 0 && got != to - from ? -EIO : err;
}
