/* Checkpoints are copied where a restore would otherwise take longer for the log than for data: the
 * first one at once, later ones when as much log has been copied behind the last. They go piece by
 * piece between the rounds of the logs, which matter more. A file stays readable when the server
 * has replaced it meanwhile.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "archive-local.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/log/names.h"
#include "bulkhead/log/recovery.h"

#define LOG_BYTES_MIN (256ull << 20)
/* Fetching an object of the log takes as long as so many bytes more. */
#define OBJECT_BYTES (1ull << 20)

static int damaged(struct archiver *a, unsigned shard, const char *why)
{
	snprintf(a->why, sizeof(a->why),
		 "the newest checkpoint of shard %u is corrupt: %s; run bulkheadctl checkpoint "
		 "to write a new one",
		 shard, why);
	return -EBADMSG;
}

int archiver_open_checkpoint(struct archiver *a, unsigned shard, int *ret_fd,
			     struct archived_checkpoint *ret)
{
	const struct tail *t = &a->tail[shard];
	struct checkpoint_facts facts;
	struct checkpoint_file file;
	struct log_inventory there;
	char name[LOG_NAME_BYTES];
	int fd;

	*ret_fd = -1;
	if (log_take_inventory(t->dir, UINT64_MAX, &there) != 0)
		return -EAGAIN;
	if (there.checkpoint_last == 0)
		return 0;
	log_file_name(name, there.checkpoint_last, CHECKPOINT_SUFFIX);
	fd = openat(t->dir, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NOCTTY);
	if (fd < 0)
		return -EAGAIN;
	if (checkpoint_file_init(&file, &wal_disk, fd) != 0 || !checkpoint_peek(&file, &facts)) {
		close(fd);
		return damaged(a, shard, "it is truncated");
	}
	*ret = (struct archived_checkpoint){
		.shard = shard,
		.cut = facts.cut,
		.bytes = file.size,
		.begun_ms = facts.begun_ms,
		.operation = facts.operation,
	};
	memcpy(ret->session, a->session, sizeof(ret->session));
	*ret_fd = fd;
	return 0;
}

int archiver_read_escrow(struct archiver *a)
{
	int err = escrow_read(log_open_name(a->dir_fd, LOG_DIR "/" ESCROW_NAME, O_RDONLY), false,
			      &a->escrow);

	return err != 0 ? -EAGAIN : 0;
}

bool archiver_is_owing(struct archiver *a, unsigned shard)
{
	struct archived_checkpoint c = { 0 };
	int fd;

	if (a->tail[shard].key >= a->escrow.head.owed[shard])
		return false;
	if (archiver_open_checkpoint(a, shard, &fd, &c) == 0 && fd >= 0)
		close(fd);
	return c.operation < a->escrow.head.owed[shard];
}

void archiver_drop_checkpoint(struct archiver *a)
{
	if (a->copying.is_active)
		close(a->copying.fd);
	a->copying.is_active = false;
}

/* ---- which one ------------------------------------------------------------------------------ */

/* What a restore would have to fetch behind the checkpoint, as bytes. Of a log that grows slowly
 * each round makes an object. */
static uint64_t work_behind(const struct archiver *a, unsigned shard,
			    const struct archived_checkpoint *last)
{
	const struct history *h = archiver_history(a);
	uint64_t bytes = history_end(h, shard) - (last ? last->cut : 0);
	uint64_t since_ms = last ? last->taken_ms : h->begun_ms;

	if (bytes > 0 && h->reached_ms > since_ms)
		bytes += (h->reached_ms - since_ms) / a->interval_ms * OBJECT_BYTES;
	return bytes;
}

static bool is_due(const struct archiver *a, unsigned shard)
{
	const struct history *h = archiver_history(a);
	const struct archived_checkpoint *last = history_checkpoint(h, shard, UINT64_MAX);
	uint64_t behind = work_behind(a, shard, last);

	if (!last)
		return !h->begins_empty[shard] || behind >= LOG_BYTES_MIN;
	return behind >= LOG_BYTES_MIN && behind >= last->bytes;
}

/* How far all logs have been written by now, and when that was at the latest. The checkpoint has to
 * wait while one of them lacks what it may hold the other half of. */
static int note_reach(struct archiver *a, struct copying *copying)
{
	const struct history *h = archiver_history(a);

	if (archiver_read_escrow(a) != 0)
		return -EAGAIN;
	copying->c.taken_ms = clock_real_ms();
	for (unsigned i = 0; i < a->shards; i++) {
		struct tail *t = &a->tail[i];

		if (tail_look(t, history_end(h, i), &h->last[i]) != TAIL_GOOD)
			return -EAGAIN;
		if (archiver_is_owing(a, i))
			copying->is_active = false;
		copying->reach[i] = t->end;
		if (t->last_ms > copying->c.taken_ms)
			copying->c.taken_ms = t->last_ms;
	}
	if (copying->c.begun_ms < a->rewritten_ms)
		copying->c.taken_ms = a->switched_ms;
	return 0;
}

static int begin_one(struct archiver *a, unsigned shard)
{
	const struct archived_checkpoint *last =
		history_checkpoint(archiver_history(a), shard, UINT64_MAX);
	struct copying new = { .is_active = true };
	int err = archiver_open_checkpoint(a, shard, &new.fd, &new.c);

	if (err != 0 || new.fd < 0)
		return err;
	if (new.c.begun_ms == a->damaged_ms[shard])
		err = damaged(a, shard, "checksum mismatch");
	else if (!last || new.c.cut > last->cut)
		err = note_reach(a, &new);
	else
		new.is_active = false; /* the server has made none since */
	if (err == 0 && new.is_active)
		err = notes_begin_checkpoint(a, &new.c);
	if (err != 0 || !new.is_active)
		close(new.fd);
	else
		a->copying = new;
	return err;
}

/* One that is damaged does not keep the others from being copied. */
static int begin(struct archiver *a)
{
	char flaw[ARCHIVE_WHY_MAX] = "";
	int err = 0;

	for (unsigned i = 0; i < a->shards && !a->copying.is_active && err == 0; i++) {
		if (is_due(a, i))
			err = begin_one(a, i);
		if (err == -EBADMSG) {
			memcpy(flaw, a->why, sizeof(flaw));
			err = 0;
		}
	}
	if (err == 0 && !a->copying.is_active)
		memcpy(a->flaw, flaw, sizeof(flaw));
	return err;
}

/* ---- copying -------------------------------------------------------------------------------- */

static int read_piece(struct archiver *a, struct buf *data)
{
	struct copying *c = &a->copying;
	uint64_t bytes = c->c.bytes - c->done, got = 0;
	int err;

	if (bytes > PIECE_BYTES)
		bytes = PIECE_BYTES;
	buf_reserve(data, bytes);
	err = wal_read_all(&wal_disk, c->fd, data->data, bytes, (off_t)c->done, &got);
	data->len = got;
	return err == 0 && got == bytes && checkpoint_sum_add(&c->sum, data->data, data->len)
		       ? 0
		       : -EBADMSG;
}

/* A later checkpoint at the same LSN must not get the names of this one's pieces, which a late
 * request could still replace or delete. A new session has new names, and removes the pieces. */
static void give_up(struct archiver *a)
{
	a->damaged_ms[a->copying.c.shard] = a->copying.c.begun_ms;
	if (a->copying.has_used_names)
		a->is_joined = false;
	archiver_drop_checkpoint(a);
}

static int copy_piece(struct archiver *a)
{
	struct copying *c = &a->copying;
	struct checkpoint_sum before = c->sum;
	struct buf data = { 0 };
	char name[OBJECT_NAME_MAX];
	int err = read_piece(a, &data);

	if (err != 0) {
		give_up(a);
		err = 0;
	} else {
		name_checkpoint(name, &c->c, c->done / PIECE_BYTES);
		c->has_used_names = true;
		err = object_put(a->place, name, &data);
		if (err != 0) {
			c->sum = before;
			err = archiver_refused(a, err);
		} else {
			c->done += data.len;
			a->report.copied += data.len;
		}
	}
	buf_free(&data);
	return err;
}

/* An object of the log, from which on a restore reads it. */
static uint64_t find_log(const struct archiver *a, const struct archived_checkpoint *c)
{
	const struct beginnings *b = &a->beginnings[c->shard];
	const struct history *h = archiver_history(a);
	uint64_t at = 0;

	for (size_t i = 0; i < h->logs; i++) {
		if (h->log[i].shard == c->shard && h->log[i].from <= c->cut)
			at = h->log[i].from;
	}
	for (size_t i = 0; i < b->count; i++) {
		if (b->at[i] <= c->cut && b->at[i] > at)
			at = b->at[i];
	}
	return at;
}

static bool is_reached(const struct archiver *a)
{
	for (unsigned i = 0; i < a->shards; i++) {
		if (history_end(archiver_history(a), i) < a->copying.reach[i])
			return false;
	}
	return true;
}

static int finish(struct archiver *a)
{
	struct copying *c = &a->copying;

	if (!is_reached(a))
		return 0; /* the logs' next rounds bring that */
	c->c.log_at = find_log(a, &c->c);
	history_add_checkpoint(archiver_history(a), &c->c);
	a->beginnings[c->c.shard].count = 0;
	archiver_drop_checkpoint(a);
	return archiver_write_manifest(a);
}

int archiver_copy_checkpoint(struct archiver *a, bool *ret_has_more)
{
	struct copying *c = &a->copying;
	int err = 0;

	if (!c->is_active)
		err = begin(a);
	*ret_has_more = false;
	if (err != 0 || !c->is_active)
		return err;
	if (c->done < c->c.bytes)
		err = copy_piece(a);
	else
		err = finish(a);
	*ret_has_more = err == 0 && (!c->is_active || c->done < c->c.bytes || is_reached(a));
	return err;
}
