/* Logs are copied while they are written: what is final, every few seconds. First the bytes, then
 * the manifest, then the supervisor hears what need not be kept any more. */
#include <errno.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "archive-local.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"

enum {
	ROUND_BYTES = 64 << 20, /* of a shard, until the manifest is written */
	BUFFERED_MS = 1000,     /* what was changed before is in a file */
};

void archiver_send_report(struct archiver *a)
{
	a->report.abi = BH_ABI;
	a->report.shards = a->shards;
	(void)send(ARCHIVE_REPORTS_FD, &a->report, sizeof(a->report), MSG_DONTWAIT | MSG_NOSIGNAL);
}

int archiver_refused(struct archiver *a, int error)
{
	snprintf(a->why, sizeof(a->why), "%s", place_why(a->place));
	return error;
}

static void note_beginning(struct beginnings *b, uint64_t at)
{
	size_t max = sizeof(b->at) / sizeof(b->at[0]);

	if (b->count == max) {
		b->count = max / 2;
		for (size_t i = 0; i < b->count; i++)
			b->at[i] = b->at[2 * i];
	}
	b->at[b->count++] = at;
}

static int copy_bytes(struct archiver *a, unsigned shard, const struct tail_round *round)
{
	struct buf data = { 0 };
	int err = 0;

	for (uint64_t at = round->from; at < round->to && err == 0; at += data.len) {
		char name[OBJECT_NAME_MAX];

		buf_clear(&data);
		err = tail_read(&a->tail[shard], at, round->to, PIECE_BYTES, &data);
		if (err != 0) {
			err = -EAGAIN;
			break;
		}
		name_log(name, a->session, shard, at);
		err = object_put(a->place, name, &data);
		if (err != 0) {
			err = archiver_refused(a, err);
			break;
		}
		a->report.copied += data.len;
		archiver_send_report(a); /* a stop waits while it sees progress */
	}
	buf_free(&data);
	return err;
}

/* *reached_ms: the copy has all that the shard did until then. */
static int copy_shard(struct archiver *a, unsigned shard, uint64_t *reached_ms)
{
	struct history *h = archiver_history(a);
	struct tail *t = &a->tail[shard];
	struct tail_round round;
	const uint64_t end = history_end(h, shard);
	const uint64_t filed_ms = clock_real_ms() - (a->has_ended ? 0 : BUFFERED_MS);
	int err;

	switch (tail_look(t, end, &h->last[shard])) {
	case TAIL_LATER:
		return -EAGAIN;
	case TAIL_ANOTHER:
		log_warn("the WAL of shard %u does not continue where its archived copy ends",
			 shard);
		a->is_joined = false;
		return -EAGAIN;
	case TAIL_GOOD:
		break;
	}
	if (a->has_ended)
		t->final = t->end;
	if (t->end == end)
		*reached_ms = filed_ms;
	if (t->final <= end)
		return 0;
	/* The store may still complete a PUT that has failed, even after its retry. So the retry
	 * writes the same bytes under the same names. */
	round = a->failed[shard];
	if (round.to == 0 && tail_choose(t, end, ROUND_BYTES, &round) != TAIL_GOOD)
		return -EAGAIN;
	err = copy_bytes(a, shard, &round);
	a->failed[shard] = err != 0 ? round : (struct tail_round){ 0 };
	if (err != 0)
		return err;
	history_add_log(h, shard, end, round.to, a->session);
	note_beginning(&a->beginnings[shard], end);
	h->last[shard] = round.last;
	a->has_changed = true;
	*reached_ms = filed_ms;
	if (round.to != t->end && round.last_ms < *reached_ms)
		*reached_ms = round.last_ms;
	return 0;
}

int archiver_write_manifest(struct archiver *a)
{
	struct history *h = archiver_history(a);
	struct buf text = { 0 };
	int err;

	a->has_changed = true; /* until the store has confirmed it */
	manifest_write(&a->manifest, &text);
	err = place_put(a->place, MANIFEST_NAME, &text, a->version);
	buf_free(&text);
	if (err == -ESTALE) {
		a->is_joined = false;
		snprintf(a->why, sizeof(a->why),
			 "another archiver has written to the archive (%.300s); if this "
			 "repeats, two servers share one archive",
			 place_why(a->place));
		return err;
	}
	if (err != 0)
		return archiver_refused(a, err);
	a->has_changed = false;
	a->has_written = true;
	a->report.is_restorable = history_has(h, UINT64_MAX);
	a->report.waiting = 0;
	for (unsigned i = 0; i < a->shards; i++) {
		uint64_t end = history_end(h, i);
		uint64_t needed = h->last[i].is_known ? h->last[i].at : end;

		a->report.needed[i] = tail_file(&a->tail[i], needed);
		if (a->tail[i].end > end)
			a->report.waiting += a->tail[i].end - end;
	}
	return 0;
}

/* A history cannot restore a time before its beginning, so such a time is not reported. */
static void report_reached(struct archiver *a, const struct history *h)
{
	const uint64_t begin_ms = history_begin(h);

	a->is_before_begin = begin_ms > h->reached_ms && begin_ms <= clock_real_ms();
	if (!a->is_before_begin || a->has_ended)
		a->report.reached_ms = h->reached_ms;
}

bool archiver_receive_member(struct archiver *a)
{
	struct archive_member next;
	ssize_t n;

	while ((n = recv(ARCHIVE_REPORTS_FD, &next, sizeof(next), MSG_DONTWAIT | MSG_PEEK)) ==
	       sizeof(next))
		(void)recv(ARCHIVE_REPORTS_FD, &a->member, sizeof(a->member), MSG_DONTWAIT);
	return n < 0 && errno == EAGAIN;
}

/* Of the time that the history gains, all before the member last became current is an absence. */
static void advance(struct archiver *a, struct history *h, uint64_t reached_ms)
{
	(void)archiver_receive_member(a);
	if (a->member.node_id != 0) {
		h->node_id = a->member.node_id;
		h->is_partial |= a->member.is_partial != 0;
		history_add_absence(h, (struct absence){
					       h->reached_ms,
					       MIN(reached_ms, a->member.current_since_ms) });
	}
	h->reached_ms = reached_ms;
}

int archiver_copy_logs(struct archiver *a, bool *ret_has_more)
{
	struct history *h = archiver_history(a);
	int err = archiver_read_escrow(a);

	/* Before the files are read, so that it says no more than they have. */
	(void)archiver_receive_member(a);
	uint64_t reached_ms = a->member.written_until_ms;

	*ret_has_more = false;
	a->looked_ms = clock_mono_ms();
	for (unsigned i = 0; i < a->shards && err == 0; i++) {
		uint64_t shard_ms = 0;

		err = copy_shard(a, i, &shard_ms);
		if (err == 0 && archiver_is_owing(a, i))
			shard_ms = 0; /* a restore would cut the others there */
		if (shard_ms < reached_ms)
			reached_ms = shard_ms;
		*ret_has_more |= err == 0 && history_end(h, i) < a->tail[i].final;
	}
	if (err != 0)
		return err;
	/* Not if it was noted by a clock that has been set back since. */
	if (reached_ms > h->reached_ms || (reached_ms != 0 && h->reached_ms > clock_real_ms())) {
		advance(a, h, reached_ms);
		a->has_changed = true; /* also on an idle server: a restore goes by the manifest */
	}
	a->has_changed |= history_has(h, UINT64_MAX) && !a->report.is_restorable;
	if (a->has_changed || !a->has_written)
		err = archiver_write_manifest(a);
	if (err == 0)
		report_reached(a, h);
	return err;
}

int archiver_keep_up(struct archiver *a)
{
	bool has_more;

	if (!a->is_joined || clock_mono_ms() - a->looked_ms < a->interval_ms)
		return 0;
	return archiver_copy_logs(a, &has_more);
}
