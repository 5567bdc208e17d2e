/* Turns the cuts of a primary's WALs (log/cut.h) into positions in its backlogs. The workers take
 * no part, so a busy or absent one holds up nothing unless it lacks its part of an operation.
 *
 * Invariant: `latest` is a cut and never goes back. The earlier cuts ascend to it.
 */
#include "sync/prefix/prefix.h"

#include "bulkhead/base/panic.h"
#include "transport/transport.h"

struct backlog_section {
	uint64_t lsn, position;
	struct log_point point;
};

static const struct log_words *words_of(void *channels, unsigned shard)
{
	return &((const struct worker_channel *)channels)[shard].page->log;
}

/* A crashed worker may not have told the WAL's writer of its last frames. */
void live_cuts_take(const struct worker_channel *channels, unsigned shards, uint64_t abandoned,
		    struct wal_live_cut *ret)
{
	const struct wal_peers peers = { .shards = shards,
					 .of = words_of,
					 .arg = (void *)channels };
	uint64_t has_key[BH_SHARDS_MAX] = { 0 };
	for (unsigned i = 0; i < shards && abandoned != 0; i++)
		has_key[i] = abandoned >> i & 1
				     ? UINT64_MAX
				     : load_acquire(&channels[i].page->log.committed_key);
	wal_cut_take(&peers, abandoned != 0 ? has_key : NULL, ret);
	for (unsigned i = 0; i < shards; i++) {
		if (channels[i].crash.is_stopped)
			ret->end[i] = UINT64_MAX;
	}
}

void live_cuts_note_record(struct shard_sections *s, uint64_t position,
			   const struct backlog_record *record)
{
	if (position != s->read)
		return;
	s->read += record->bytes;
	if (record->lsn != s->lsn)
		s->frame_position = position;
	s->lsn = record->lsn;
	if (record->kind != BACKLOG_SECTION || record->payload.len != sizeof(struct log_point))
		return;
	struct backlog_section section = { record->lsn, s->frame_position, { 0 } };
	memcpy(&section.point, record->payload.ptr, sizeof(section.point));
	buf_append(&s->list.buf, &section, sizeof(section));
}

/* Reads what the scan of the shard has not passed. If that is overwritten, so is some write that
 * the peers lack, and they learn of the gap. */
static void read_rest(struct shard_sections *s, struct worker_channel *channel)
{
	struct backlog_record record;
	struct wire rest;
	while (s->read < channel->committed) {
		if (channel_has_only_merged(channel, s->read)) {
			s->read = channel->committed;
			return;
		}
		if (!channel_read_backlog(channel, s->read, CHUNK_BYTES, &record, &rest)) {
			fifo_free(&s->list);
			s->frame_position = s->read = channel->committed;
			return;
		}
		do
			live_cuts_note_record(s, s->read, &record);
		while (backlog_next(&rest, &record));
	}
}

static struct backlog_section section_at(const struct fifo *list, size_t index)
{
	struct backlog_section section;
	memcpy(&section, fifo_bytes(list).ptr + index * sizeof(section), sizeof(section));
	return section;
}

/* Returns the end of the last section at or below the point, and forgets the sections up to there.
 * Those that the backlog has lost go too, so a cut that stands still takes bounded memory. */
static uint64_t pass_sections(struct shard_sections *s, uint64_t end, struct log_point point,
			      uint64_t oldest)
{
	size_t count = fifo_len(&s->list) / sizeof(struct backlog_section);
	uint64_t position = s->read;
	for (; count > 0; count--) {
		const struct backlog_section last = section_at(&s->list, count - 1);
		if (last.position < oldest ||
		    (last.lsn < end && !wal_point_is_below(point, last.point)))
			break;
		position = last.position;
	}
	fifo_consume(&s->list, count * sizeof(struct backlog_section));
	return position;
}

static const uint64_t *earlier_cut(const struct live_cuts *cuts, unsigned shards, size_t index)
{
	return (const uint64_t *)(const void *)fifo_bytes(&cuts->earlier).ptr + index * shards;
}

static size_t count_earlier(const struct live_cuts *cuts, unsigned shards)
{
	return fifo_len(&cuts->earlier) / (shards * sizeof(uint64_t));
}

/* Returns how many bytes lie between the two, or UINT64_MAX if `to` is somewhere before `from`. */
static uint64_t distance(const uint64_t *from, const uint64_t *to, unsigned shards)
{
	uint64_t bytes = 0;
	for (unsigned i = 0; i < shards; i++) {
		if (to[i] < from[i])
			return UINT64_MAX;
		bytes += to[i] - from[i];
	}
	return bytes;
}

static bool is_overwritten(const uint64_t *cut, const struct worker_channel *channels,
			   unsigned shards)
{
	for (unsigned i = 0; i < shards; i++) {
		if (cut[i] < load_acquire(&channels[i].page->replica.begin))
			return true;
	}
	return false;
}

static void keep_latest(struct live_cuts *cuts, const struct worker_channel *channels,
			unsigned shards)
{
	const size_t count = count_earlier(cuts, shards);
	if (count > 0 &&
	    distance(earlier_cut(cuts, shards, count - 1), cuts->latest, shards) < CHUNK_BYTES)
		return;
	while (fifo_len(&cuts->earlier) > 0 &&
	       is_overwritten(earlier_cut(cuts, shards, 0), channels, shards))
		fifo_consume(&cuts->earlier, shards * sizeof(uint64_t));
	buf_append(&cuts->earlier.buf, cuts->latest, shards * sizeof(uint64_t));
}

bool live_cuts_advance(struct live_cuts *cuts, struct worker_channel *channels, unsigned shards,
		       const struct wal_live_cut *cut)
{
	bool has_moved = false;
	for (unsigned i = 0; i < shards; i++) {
		struct shard_sections *s = &cuts->sections[i];
		read_rest(s, &channels[i]);
		const uint64_t position =
			pass_sections(s, cut->end[i], cut->point,
				      load_acquire(&channels[i].page->replica.begin));
		has_moved |= position > cuts->latest[i];
		cuts->latest[i] = num_max(cuts->latest[i], position);
		BH_ASSERT(cuts->latest[i] <= s->read);
	}
	if (has_moved)
		keep_latest(cuts, channels, shards);
	return has_moved;
}

const uint64_t *live_cuts_choose(const struct live_cuts *cuts, unsigned shards,
				 const uint64_t *from, uint64_t bytes)
{
	const uint64_t to_latest = distance(from, cuts->latest, shards);
	const uint64_t *chosen = cuts->latest;
	if (to_latest == UINT64_MAX)
		return NULL;
	for (size_t i = count_earlier(cuts, shards); i-- > 0;) {
		const uint64_t *cut = earlier_cut(cuts, shards, i);
		const uint64_t to_cut = distance(from, cut, shards);
		if (distance(from, chosen, shards) <= bytes || to_cut == 0 || to_cut == UINT64_MAX)
			break;
		chosen = cut;
	}
	return chosen;
}
