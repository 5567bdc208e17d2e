/* The copies of the logs end in different places, and an earlier time falls between the parts of an
 * operation over several shards. So it is decided as at a start after a power failure what counts
 * (log/parts.h), only that here nothing is taken for final that is behind a checkpoint.
 */
#include <inttypes.h>
#include <stdio.h>
#include <sysexits.h>

#include "archive-local.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/log/parts.h"
#include "bulkhead/log/recovery.h"
#include "bulkhead/store/tx.h"

/* Stamps only grow. Where the clock was ahead once, all that came after it was set right has the
 * time at which it was. */
static void warn_of_clock(const struct restored *log, uint64_t ms)
{
	if (ms > clock_real_ms())
		log_warn("shard %u: the server's clock was once ahead, so later writes have no "
			 "reliable time and are omitted; restore without --to-time to include "
			 "them",
			 log->shard);
}

/* A merge keeps the stamps of a peer's writes, so they are in no order, and a state shows its
 * removals only in its vector. */
uint64_t restore_inspect_frame(const struct wal_view *frame, bool *ret_has_membership)
{
	uint64_t latest = 0;
	struct effect e;

	for (size_t at = 0, n; at < frame->payload_bytes; at += n) {
		n = effect_decode(frame->payload + at, frame->payload_bytes - at, &e);
		if (n == 0)
			break;
		*ret_has_membership |= e.kind == EFFECT_MEMBERSHIP;
		if (e.stamp > latest)
			latest = e.stamp;
		if (e.kind == EFFECT_VECTOR_ADD && e.id.seq > latest)
			latest = e.id.seq;
	}
	return latest != 0 ? tx_stamp_ms(latest) : 0;
}

/* A corrupt frame may have the time of the last intact write, so only an earlier one avoids it. */
static _Noreturn void refuse_corrupt(const struct restored *log, uint64_t lsn, uint64_t intact_ms)
{
	char time[NUM_I64_MAX + 1] = "";

	if (intact_ms != 0)
		snprintf(time, sizeof(time), " %" PRIu64, intact_ms - 1);
	fatal(EX_DATAERR,
	      "the archived WAL of shard %u is corrupt at LSN %" PRIu64
	      ": use --to-time%s to restore to an earlier time",
	      log->shard, lsn, time);
}

/* Up to the first frame that is newer than the time. */
static void survey(struct restored *log, uint64_t time_ms, struct wal_found *found)
{
	const struct wal_file file = { .fd = log->fd, .begin = log->begin };
	enum wal_next next = WAL_LIMIT;
	struct wal_reader r;
	struct wal_view v;
	uint64_t intact_ms = 0;

	found->last_key = log->operation;
	found->end = log->base;
	wal_reader_init(&r, &wal_disk, &file, log->base, log->limit);
	while (log->base < log->limit && (next = wal_read_next(&r, &v)) == WAL_FRAME) {
		bool has_membership = false;
		const uint64_t frame_ms = restore_inspect_frame(&v, &has_membership);

		if (frame_ms > time_ms) {
			warn_of_clock(log, frame_ms);
			log->limit = v.lsn;
			break;
		}
		if (frame_ms > intact_ms)
			intact_ms = frame_ms;
		(void)wal_note_frame(found, &v);
		log->is_of_member |= has_membership;
	}
	if (next != WAL_FRAME && log->base < log->limit && r.lsn != log->limit)
		refuse_corrupt(log, r.lsn, intact_ms);
	wal_reader_fini(&r);
}

void restore_cut(struct restored *logs, unsigned n, uint64_t time_ms)
{
	struct wal_found *found = mem_calloc(n, sizeof(*found));
	uint64_t *limit = mem_calloc(n, sizeof(*limit));

	for (unsigned i = 0; i < n; i++)
		survey(&logs[i], time_ms, &found[i]);
	wal_judge_all(found, n, limit);
	for (unsigned i = 0; i < n; i++) {
		if (limit[i] < logs[i].limit)
			logs[i].limit = limit[i];
		wal_found_fini(&found[i]);
	}
	mem_free(found);
	mem_free(limit);
}
