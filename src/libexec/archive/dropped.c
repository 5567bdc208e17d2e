/* A replica drops a partition before it loads the new copy from its redo file (ADR 171). The
 * partition is missing from its PARTITION_DROP until its vector grows again, or until the shard has
 * a whole cut.
 *
 * Only the WAL shows that: in a checkpoint, a dropped partition looks like an empty one. A member
 * without a partition counts as absent (manifest.h), so a restore point in an absence is built from
 * a checkpoint before that absence, as far as the archive has one.
 */
#include "archive-local.h"

#include <sys/param.h>

#include "bulkhead/effect/effect.h"
#include "bulkhead/store/tx.h"

enum { MERGING = BH_PARTITIONS, CAUSES }; /* of missing data, after the partitions */

const struct archived_checkpoint *dropped_choose_checkpoint(const struct download *d,
							    unsigned shard)
{
	const struct absence *absence = d->absence;
	uint64_t time_ms = d->request->time_ms;

	if (absence && !d->request->accepts_loss)
		time_ms = MIN(time_ms, MAX(absence->from_ms, history_begin(d->history)));
	return history_checkpoint(d->history, shard, time_ms);
}

static void note_frame(const struct wal_view *frame, uint64_t dropped_ms[CAUSES])
{
	struct effect e;

	for (size_t at = 0, n; at < frame->payload_bytes; at += n) {
		n = effect_decode(frame->payload + at, frame->payload_bytes - at, &e);
		if (n == 0)
			break;
		if (e.kind == EFFECT_CUT && e.count == 0)
			memset(dropped_ms, 0, CAUSES * sizeof(*dropped_ms));
		/* A merge in place has begun (crdt/diff/unfinished.c). */
		if (e.kind == EFFECT_CUT && e.count != 0 && e.id.ms == 0 &&
		    dropped_ms[MERGING] == 0)
			dropped_ms[MERGING] = tx_stamp_ms(e.stamp);
		if (e.partition >= BH_PARTITIONS)
			continue;
		if (e.kind == EFFECT_VECTOR_ADD)
			dropped_ms[e.partition] = 0;
		else if (e.kind == EFFECT_PARTITION_DROP && dropped_ms[e.partition] == 0)
			dropped_ms[e.partition] = tx_stamp_ms(e.stamp);
	}
}

/* Returns the shard's earliest such drop after `from_ms`, or UINT64_MAX. */
static uint64_t find_drop(const struct restored *log, uint64_t from_ms)
{
	const struct wal_file file = { .fd = log->fd, .begin = log->begin };
	uint64_t dropped_ms[CAUSES] = { 0 }, earliest_ms = UINT64_MAX;
	struct wal_reader reader;
	struct wal_view frame;

	wal_reader_init(&reader, &wal_disk, &file, log->base, log->limit);
	while (log->base < log->limit && wal_read_next(&reader, &frame) == WAL_FRAME)
		note_frame(&frame, dropped_ms);
	wal_reader_fini(&reader);
	for (unsigned p = 0; p < CAUSES; p++) {
		if (dropped_ms[p] > from_ms)
			earliest_ms = MIN(earliest_ms, dropped_ms[p]);
	}
	return earliest_ms;
}

uint64_t dropped_since_ms(const struct download *d)
{
	const struct history *h = d->history;
	const struct absence *absence = d->absence;
	uint64_t earliest_ms = UINT64_MAX;

	/* Under a replication factor, a member that is not absent drops what has moved away. */
	if (h->node_id == 0 || (h->is_partial && !absence))
		return 0;
	for (unsigned i = 0; i < h->shards; i++) {
		const uint64_t ms = find_drop(&d->log[i], h->is_partial ? absence->from_ms : 0);

		earliest_ms = MIN(earliest_ms, ms);
	}
	return earliest_ms != UINT64_MAX ? earliest_ms : 0;
}
