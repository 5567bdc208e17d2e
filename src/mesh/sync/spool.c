/* Receives a large diff to disk, and then feeds it to the worker, which merges it in place
 * (crdt/diff.h). One partition uses the file at a time.
 *
 *   record:  FILE_VERSION u8 | partition u8 | id u64 | bytes of the diff; none in the last record
 *
 * The file records no progress. The worker knows whether it has begun the diff with that id, and
 * merging twice does no harm. If the file is lost, the partition is compared with a peer again. The
 * model is tests/model/spool.pml.
 *
 * Invariant: the partition changes only after the whole diff is durable, and the file is emptied
 * only after the merged partition is. So a merge that has begun needs no peer to end.
 */
#include "sync/sync.h"

#include "bulkhead/base/panic.h"
#include "membership/membership.h"
#include "state/lookup.h"
#include "transport/transport.h"
#include "util/util.h"

enum {
	FILE_VERSION = 2, /* strong mode of release 0.4.0 had the versions 1 and 3 */
	RECORD_BYTES = 4 * CHUNK_BYTES,
	/* For the requests that proxies have admitted. The worker refuses any that come later. */
	HOLD_US = 20 * 1000,
};

static struct worker_channel *channel_of(const struct mesh *m)
{
	return m->partition[m->spool.partition].channel;
}

static void release(struct mesh *m)
{
	struct spool *s = &m->spool;
	const bool is_empty = s->stage == SPOOL_RECEIVING && s->file.end == 0 && s->file.error == 0;
	fifo_free(&s->unwritten);
	buf_free(&s->file.job.bytes);
	*s = (struct spool){ .stage = SPOOL_FREE, .unfinished = s->unfinished };
	if (!is_empty)
		records_clear(&s->file);
	m->releasable = partset_all();
	m->is_repair_due = true;
}

bool spool_is_merging(const struct mesh *m, unsigned p)
{
	const struct spool *s = &m->spool;
	return s->partition == p && (s->stage == SPOOL_SYNCING || s->stage == SPOOL_MERGING);
}

bool spool_blocks(const struct mesh *m, unsigned p)
{
	return spool_is_merging(m, p) || partset_has(&m->spool.unfinished, p);
}

bool spool_has_writes(const struct mesh *m)
{
	const struct spool *s = &m->spool;
	return s->stage == SPOOL_SCANNING || spool_is_merging(m, s->partition) ||
	       !partset_is_empty(&s->unfinished);
}

static void pause_partition(struct mesh *m, enum refusal refusal)
{
	const unsigned p = m->spool.partition;
	repair_pause(m, p, refusal, stored_get(&m->partition[p].repair.goal), true);
}

/* ---- receiving ---- */

bool spool_reserve(struct mesh *m, unsigned p)
{
	struct spool *s = &m->spool;
	if (s->stage != SPOOL_FREE)
		return false;
	s->stage = SPOOL_RECEIVING;
	s->partition = p;
	s->attempt = m->partition[p].repair.attempt;
	return true;
}

bool spool_is_reserved(const struct mesh *m, unsigned p)
{
	return m->spool.stage == SPOOL_RECEIVING && !m->spool.is_cancelled &&
	       m->spool.attempt == m->partition[p].repair.attempt;
}

bool spool_is_behind(const struct mesh *m, unsigned p)
{
	return spool_is_reserved(m, p) && fifo_len(&m->spool.unwritten) > RECORD_BYTES;
}

void spool_append(struct mesh *m, uint64_t id, struct slice bytes, bool is_last)
{
	struct spool *s = &m->spool;
	BH_ASSERT(s->stage == SPOOL_RECEIVING);
	s->id = id;
	buf_append(&s->unwritten.buf, bytes.ptr, bytes.len);
	if (is_last)
		s->stage = SPOOL_SYNCING;
}

void spool_cancel(struct mesh *m)
{
	m->spool.is_cancelled |= m->spool.stage == SPOOL_RECEIVING;
}

void spool_start_over(struct mesh *m, unsigned p)
{
	struct spool *s = &m->spool;
	if (!spool_is_reserved(m, p))
		return;
	fifo_free(&s->unwritten);
	s->is_stale = true;
}

static void write_record(struct mesh *m, struct spool *s)
{
	const uint64_t len = num_min(fifo_len(&s->unwritten), RECORD_BYTES);
	struct buf *record = &channel_of(m)->chunk;
	buf_clear(record);
	wire_put_u8(record, FILE_VERSION);
	wire_put_u8(record, s->partition);
	wire_put_u64(record, s->id);
	buf_append(record, fifo_bytes(&s->unwritten).ptr, len);
	records_append(&s->file, slice_of_buf(record));
	if (len > 0)
		fifo_consume(&s->unwritten, len);
	s->has_end = len == 0;
}

static void receive(struct mesh *m, struct spool *s)
{
	if (s->is_cancelled ||
	    (s->stage == SPOOL_RECEIVING && !spool_is_reserved(m, s->partition))) {
		release(m);
	} else if (s->file.error != 0) {
		events_log(m, true,
			   "cannot write bulkhead.rollback: %s; this node keeps its data, and "
			   "catches up once a retry succeeds",
			   strerror(s->file.error));
		pause_partition(m, REFUSAL_DISK);
		release(m);
	} else if (s->is_stale) {
		s->is_stale = false;
		records_clear(&s->file);
	} else if (fifo_len(&s->unwritten) > 0 || (s->stage == SPOOL_SYNCING && !s->has_end)) {
		write_record(m, s);
	} else if (s->stage == SPOOL_SYNCING && records_sync(&s->file)) {
		s->stage = SPOOL_MERGING;
		s->step = SPOOL_STEP_HOLD;
	} else {
		return;
	}
	wake_in(m, 0);
}

/* ---- merging ---- */

/* Reads the record at `offset`. While scanning, that tells the partition and the id. */
static enum record_result read_record(struct spool *s, struct slice *ret)
{
	struct slice record;
	s->next = s->offset;
	const enum record_result result = records_read(&s->file, &s->next, &record);
	if (result != RECORD_READ)
		return result;
	struct wire in = wire_of(record);
	const unsigned version = wire_u8(&in), partition = wire_u8(&in);
	const uint64_t id = wire_u64(&in);
	if (in.is_bad || version != FILE_VERSION || (s->stage != SPOOL_SCANNING && id != s->id))
		return RECORD_MISSING;
	s->partition = partition;
	s->id = id;
	*ret = wire_take(&in, in.left);
	return RECORD_READ;
}

static void start_over(struct spool *s)
{
	s->stage = SPOOL_MERGING;
	s->step = SPOOL_STEP_BEGIN;
	s->offset = 0;
	s->awaits_worker = false;
}

static void scan(struct mesh *m, struct spool *s)
{
	struct slice bytes;
	const enum record_result result = read_record(s, &bytes);
	if (result == RECORD_READ)
		start_over(s);
	else if (result == RECORD_MISSING)
		release(m);
}

static void give_up(struct mesh *m, const char *cause)
{
	events_log(m, true,
		   "cannot merge bulkhead.rollback: %s; clients wait until a peer has sent "
		   "partition %u again",
		   cause, m->spool.partition);
	release(m);
}

static void feed(struct mesh *m, struct spool *s)
{
	struct worker_channel *channel = channel_of(m);
	struct slice bytes = { 0 };
	if (s->awaits_worker || !channel->is_ready)
		return;
	if (m->now.mono_us < s->due_us || channel_waits_for_disk(m, channel)) {
		wake_in(m, BATCH_US);
		return;
	}
	while (bytes.len == 0 && (s->step == SPOOL_STEP_REMOVE || s->step == SPOOL_STEP_MERGE)) {
		const enum record_result result = read_record(s, &bytes);
		if (result == RECORD_MISSING)
			give_up(m, s->file.error != 0 ? strerror(s->file.error) : "it is corrupt");
		if (result != RECORD_READ)
			return;
		if (bytes.len == 0) {
			s->step++;
			s->offset = 0;
		}
	}
	buf_clear(&channel->chunk);
	wire_put_u8(&channel->chunk, s->partition);
	wire_put_u64(&channel->chunk, s->id);
	wire_put_u8(&channel->chunk, s->step);
	buf_append(&channel->chunk, bytes.ptr, bytes.len);
	channel_put(channel, WORKER_SPOOL, slice_of_buf(&channel->chunk));
	s->awaits_worker = true;
}

static void advance(struct mesh *m, struct spool *s)
{
	switch (s->step) {
	case SPOOL_STEP_HOLD:
		s->due_us = m->now.mono_us + HOLD_US;
		s->step++;
		break;
	case SPOOL_STEP_BEGIN:
		events_log(m, false, "clients wait while partition %u is merged from disk",
			   s->partition);
		s->step++;
		break;
	case SPOOL_STEP_REMOVE:
	case SPOOL_STEP_MERGE:
		s->offset = s->next;
		break;
	default:
		events_log(m, false, "partition %u is merged", s->partition);
		s->stage = SPOOL_SETTLING;
		channel_of(m)->wants_poll = true;
		repair_retry_now(m, s->partition);
	}
}

void spool_on_answer(struct mesh *m, const struct worker_channel *channel, struct wire *in)
{
	struct spool *s = &m->spool;
	const unsigned refusal = wire_u8(in);
	const uint64_t lsn = wire_u64(in);
	if (!wire_require(in,
			  s->awaits_worker && channel == channel_of(m) && refusal < REFUSAL__COUNT))
		return;
	s->awaits_worker = false;
	s->lsn = lsn;
	if (refusal == REFUSAL_NONE) {
		advance(m, s);
	} else if (refusal == REFUSAL_GAP) {
		s->stage = SPOOL_SETTLING; /* it may have finished for an earlier process */
	} else if (s->step <= SPOOL_STEP_BEGIN) {
		pause_partition(m, refusal);
		release(m);
	} else if (refusal == REFUSAL_MALFORMED) {
		give_up(m, refusal_text(refusal));
	} else {
		pause_partition(m, refusal);
		s->due_us = m->now.mono_us + TICK_US;
	}
}

/* A new worker may have lost any part of the merge with its WAL's tail. */
void spool_close_channel(struct mesh *m, const struct worker_channel *channel)
{
	if (m->spool.stage >= SPOOL_MERGING && channel == channel_of(m))
		start_over(&m->spool);
	spool_on_unfinished(m, channel, &(struct wire){ 0 });
}

/* ---- a partition whose file is lost ---- */

void spool_on_unfinished(struct mesh *m, const struct worker_channel *channel, struct wire *in)
{
	for (unsigned p = channel->first; p < channel->end; p++)
		partset_remove(&m->spool.unfinished, p);
	while (in->left > 0) {
		const unsigned p = wire_u8(in);
		if (wire_require(in, m->partition[p].channel == channel))
			partset_add(&m->spool.unfinished, p);
	}
}

static bool may_be_on_a_member(const struct mesh *m, unsigned p)
{
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (!l->report.has_arrived || report_shard(l, p)->is_stalled ||
		    !stored_includes(&m->partition[p].applied, &l->report.latest[p]))
			return true;
	}
	return members_hash(m) == 0;
}

static void abandon_hopeless(struct mesh *m, struct spool *s)
{
	PARTSET_EACH (p, &s->unfinished) {
		if (may_be_on_a_member(m, p))
			continue;
		events_log(m, true,
			   "partition %u keeps a part of a state sync: neither bulkhead.rollback "
			   "nor any member has the rest",
			   p);
		s->stage = SPOOL_MERGING;
		s->step = SPOOL_STEP_ABANDON;
		s->partition = p;
		return;
	}
}

void spool_step(struct mesh *m)
{
	struct spool *s = &m->spool;
	if (s->stage == SPOOL_NO_FILE || s->file.state != FILE_IDLE)
		return;
	if (s->stage == SPOOL_SCANNING)
		scan(m, s);
	else if (s->stage == SPOOL_FREE)
		abandon_hopeless(m, s);
	else if (s->stage <= SPOOL_SYNCING)
		receive(m, s);
	else if (s->stage == SPOOL_MERGING)
		feed(m, s);
	else if (channel_durable_lsn(channel_of(m)) >= s->lsn)
		release(m);
	else
		wake_in(m, BATCH_US); /* no event tells of the sync's end */
}
