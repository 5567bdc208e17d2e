/* A server's log continues the history whose last frames it has: in their places, with nothing
 * behind them that is not copied. A log that has not is another one, and begins a history of its
 * own: a new server, one that was restored to an earlier time, or has another number of shards. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "archive-local.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/log/rule.h"

static void begin_session(struct archiver *a)
{
	uint8_t random[(SESSION_BYTES - 1) / 2];

	rand_bytes(random, sizeof(random));
	num_format_hex(a->session, random, sizeof(random));
	if (a->compresses)
		a->session[0] = SESSION_COMPRESSED;
}

static int read_manifest(struct archiver *a)
{
	struct buf text = { 0 };
	const char *why;
	int err;

	a->version[0] = '\0';
	manifest_fini(&a->manifest);
	err = place_get(a->place, MANIFEST_NAME, &text, a->version);
	if (err == 0) {
		why = manifest_read(&a->manifest, text.data, text.len);
		if (why) {
			snprintf(a->why, sizeof(a->why), "the archive's manifest %s", why);
			err = -EBADMSG;
		}
	} else if (err == -ENOENT) {
		err = notes_miss_archive(a);
	} else {
		err = archiver_refused(a, err);
	}
	buf_free(&text);
	return err;
}

/* Of a shard without a frame that was copied: has it the checkpoint that the history has, or as
 * little? */
static int has_same_begin(struct archiver *a, const struct history *h, unsigned shard, bool *ret)
{
	const struct archived_checkpoint *last = history_checkpoint(h, shard, UINT64_MAX);
	struct archived_checkpoint own = { 0 };
	int fd, err = archiver_open_checkpoint(a, shard, &fd, &own);

	if (err != 0)
		return err;
	if (fd >= 0)
		close(fd);
	if (last)
		*ret = fd >= 0 && own.cut == last->cut && own.bytes == last->bytes &&
		       own.begun_ms == last->begun_ms;
	else
		*ret = fd < 0 && h->begins_empty[shard];
	return 0;
}

/* Another log's position may be in the middle of a frame of this one, and look like damage. */
static enum tail_state look_at_end(struct tail *t, const struct history *h)
{
	const struct archived_frame *last = &h->last[t->shard];
	uint64_t end = history_end(h, t->shard);
	enum tail_state state = last->is_known ? TAIL_GOOD : tail_check_boundary(t, end);

	return state == TAIL_GOOD ? tail_look(t, end, last) : state;
}

static int is_continued(struct archiver *a, const struct history *h, bool *ret)
{
	bool has_frame = false;
	bool is_same = h->shards == a->shards && strcmp(h->colocate, colocate_current.text) == 0;
	int err = 0;

	*ret = false;
	for (unsigned i = 0; i < h->shards && is_same; i++) {
		enum tail_state state = look_at_end(&a->tail[i], h);

		if (state == TAIL_LATER)
			return -EAGAIN;
		is_same = state == TAIL_GOOD;
		has_frame |= h->last[i].is_known;
	}
	for (unsigned i = 0; i < h->shards && is_same && !has_frame && err == 0; i++)
		err = has_same_begin(a, h, i, &is_same);
	*ret = is_same && err == 0;
	return err;
}

/* From the newest checkpoint on, whose copy begins next. Unless that is a reshard's, the history
 * begins now. */
static int begin_shard(struct archiver *a, struct history *h, unsigned shard)
{
	struct archived_checkpoint c = { 0 };
	int fd, err = archiver_open_checkpoint(a, shard, &fd, &c);

	if (err != 0)
		return err;
	h->begins_empty[shard] = fd < 0;
	if (fd < 0 || c.begun_ms >= a->rewritten_ms)
		h->begun_ms = clock_real_ms();
	if (fd >= 0)
		close(fd);
	history_add_log(h, shard, c.cut, c.cut, a->session);
	/* What it covers may have been removed meanwhile, and it too. */
	return tail_look(&a->tail[shard], c.cut, &h->last[shard]) == TAIL_GOOD ? 0 : -EAGAIN;
}

static int begin_history(struct archiver *a)
{
	struct history *h = manifest_add(&a->manifest, a->shards, a->switched_ms);
	int err = 0;

	memcpy(h->colocate, colocate_current.text, sizeof(h->colocate));
	a->mine = a->manifest.histories - 1;
	for (unsigned i = 0; i < a->shards && err == 0; i++)
		err = begin_shard(a, h, i);
	if (err != 0) {
		history_fini(h);
		a->manifest.histories--;
		return err;
	}
	log_info("archive: this WAL continues no existing timeline; starting history %zu",
		 a->mine + 1);
	a->has_changed = true;
	return 0;
}

/* By the open directories, because a reshard may have given their names to others. */
static bool use_rule(const struct archiver *a)
{
	for (unsigned i = 0; i < a->shards; i++) {
		if (wal_use_rule_of_shard(a->tail[i].dir))
			return true;
	}
	return false;
}

int archiver_join(struct archiver *a)
{
	bool is_mine = false;
	int err = read_manifest(a);

	if (err == 0 && !use_rule(a))
		err = -EAGAIN; /* no worker has written a file yet */
	/* Another history may have the same positions, and is removed at another time. */
	begin_session(a);
	archiver_drop_checkpoint(a);
	memset(a->failed, 0, sizeof(a->failed));
	memset(a->beginnings, 0, sizeof(a->beginnings));
	for (a->mine = a->manifest.histories; err == 0 && a->mine > 0 && !is_mine;)
		err = is_continued(a, &a->manifest.history[--a->mine], &is_mine);
	if (err == 0 && !is_mine)
		err = a->only_continues ? -ESRCH : begin_history(a);
	a->is_joined = err == 0;
	if (err == 0)
		err = notes_begin_session(a);
	a->is_joined &= err == 0;
	if (a->is_joined && is_mine)
		log_info("archive: continuing history %zu", a->mine + 1);
	return err;
}
