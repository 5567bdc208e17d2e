/* The stable watermark waits for the members in the table, and promises that no older write will
 * arrive. Two kinds of nodes are not in the table and can still hold such writes (ADR 216):
 *
 *   a removed node      whose writes a new node has copied
 *   an unknown member   one that only nodes with lost disks knew of
 *
 * Nothing tells that either exists until its data appears, so this file reports that moment.
 *
 * Such writes merge, unless a *blind* merge of epochs has covered their dots (crdt/maintain.c). A
 * node that may hold some then saves the partition's keys, before it takes the merged span.
 *
 * Invariant: a partition's `settled_ms` is 0, or it has lost no write since it got that watermark.
 */
#include "membership/membership.h"

#include "bulkhead/crdt/term.h"
#include "bulkhead/store/tx.h"
#include "state/lookup.h"
#include "transport/transport.h"
#include "util/util.h"

static void note_table(struct mesh *m, unsigned shard, uint64_t stable_ms)
{
	const struct member_table *table = &m->members.table;
	struct awaited *awaited = &m->members.awaited[shard];
	awaited->version = m->members.version;
	awaited->rows = table->rows;
	awaited->stable_ms = stable_ms;
	for (unsigned i = 0; i < table->rows; i++)
		awaited->is_member[i] = !member_is_removed(&table->row[i]);
}

void unawaited_init(struct mesh *m)
{
	for (unsigned i = 0; i < BH_SHARDS_MAX; i++)
		note_table(m, i, 0);
}

void unawaited_note_stable(struct mesh *m, const struct worker_channel *channel)
{
	note_table(m, channel->shard, channel->stable_ms);
	/* A node that has never met another promises nothing. In strong mode only the primary's
	 * history counts. */
	if (m->members.table.rows == 1 || m->consensus != NULL)
		return;
	for (unsigned p = channel->first; p < channel->end; p++)
		m->partition[p].settled_ms =
			partset_has(&m->ownership.wants, p) ? channel->stable_ms : 0;
}

bool unawaited_has_settled(const struct mesh *m)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (m->members.awaited[i].version != m->members.version)
			return false;
	}
	return true;
}

static bool is_awaited(const struct mesh *m, const struct awaited *awaited, unsigned node_id)
{
	const unsigned number = m->members.row_number[node_id];
	return number != 0 && awaited->is_member[number - 1];
}

static void show_in_health(struct mesh *m, unsigned node_id)
{
	m->members.revived = (struct revival){ node_id, m->now.mono_us };
}

/* A node that has just met its first members has sent them nothing, so the epoch is of an earlier
 * data directory. The present one is younger, whatever the clock showed at its creation. */
void unawaited_note_lost_epoch(struct mesh *m, uint64_t epoch_start_ms)
{
	struct members *ms = &m->members;
	if (ms->awaited[0].rows > 1 || ms->table.incarnation == 0 ||
	    ms->table.incarnation > epoch_start_ms || member_is_removed(members_self(m)))
		return;
	ms->table.incarnation = epoch_start_ms + 1;
	ms->version++;
}

/* ---- blind merges ---- */

/* Returns true if `merged` is of a blind merge that `ours` lacks, and covers a span of it that
 * `seen` does not. Any other merge begins where a span does that all members had. */
static bool hides_writes(const struct vector *ours, const struct span *merged,
			 const struct vector *seen)
{
	bool may_hide = false;
	for (uint64_t i = 0; i < ours->count && merged->first_ms < merged->epoch_start_ms; i++) {
		const struct span *s = &ours->span[i];
		if (!span_covers(merged, s->last))
			continue;
		if (s->first_ms <= merged->first_ms)
			return false;
		may_hide |= s->epoch_start_ms < merged->epoch_start_ms &&
			    (seen == NULL || !vector_covers_span(seen, s));
	}
	return may_hide;
}

static bool is_merged_blindly(const struct vector *ours, const struct vector *theirs)
{
	for (const struct span *s = theirs->span; s < theirs->span + theirs->count; s++) {
		if (span_term(s) == 0 && hides_writes(ours, s, NULL))
			return true;
	}
	return false;
}

static bool is_unsaved(const struct mesh *m, unsigned p)
{
	return !m->partition[p].is_saved && m->consensus == NULL &&
	       m->partition[p].channel->has_reported;
}

bool unawaited_blocks_vector(const struct mesh *m, unsigned p, const struct vector *v)
{
	return is_merged_blindly(stored_get(&m->partition[p].fed), v) && is_unsaved(m, p);
}

/* A merge is a delta without operations, whose context shows what its origin had. */
bool unawaited_blocks_delta(const struct mesh *m, const struct delta *delta)
{
	const struct vector *fed = stored_get(&m->partition[delta->partition].fed);
	return delta->ops.len == 0 && span_term(&delta->span) == 0 &&
	       hides_writes(fed, &delta->span, &delta->context) && is_unsaved(m, delta->partition);
}

bool unawaited_must_save(const struct mesh *m, unsigned p)
{
	for (unsigned i = 0; i < m->links; i++) {
		if (unawaited_blocks_vector(m, p, peer_latest(m->link[i], p)))
			return true;
	}
	return false;
}

void unawaited_note_saved(struct mesh *m, unsigned p)
{
	m->partition[p].is_saved = true;
	partset_add(&m->releasable, p);
	events_log(m, true,
		   "this node has saved its data in unsent/, since it may have writes that their "
		   "origin has lost and that can no longer be merged");
}

/* ---- writes ---- */

/* Returns true if the span's epoch is of a data directory that the id's last removal has banned. */
static bool is_banned(const struct mesh *m, const struct member *row, const struct span *s)
{
	const struct peer *peer = members_peer(m, row->node_id);
	return member_is_removed(row) ||
	       s->epoch_start_ms < num_max(row->removed_ms, peer != NULL ? peer->incarnation : 0);
}

/* Returns true if no watermark has waited for the span's last write. A node that joins may bring
 * its own writes of any age, such as its standalone data. This node's writes are left to the peers,
 * since its watermark can advance before the worker has reported them. */
static bool is_unawaited(const struct mesh *m, const struct mesh_partition *partition,
			 const struct span *s)
{
	const struct awaited *awaited = &m->members.awaited[partition->channel->shard];
	const struct member *row = members_row(m, stamp_node(s->last));
	if (row == NULL || row == members_self(m) || row >= m->members.table.row + awaited->rows ||
	    span_term(s) != 0)
		return false;
	if (!is_awaited(m, awaited, row->node_id))
		return is_banned(m, row, s);
	return tx_stamp_ms(s->last) < partition->settled_ms;
}

void unawaited_note_vector(struct mesh *m, unsigned p, const struct vector *v)
{
	struct mesh_partition *partition = &m->partition[p];
	const struct vector *old = stored_get(&partition->applied);
	if (partition->is_saved && is_merged_blindly(old, v))
		partition->is_saved = false;
	const bool is_new_copy = m->ownership.factor != 0 && old->count == 0;
	if (is_new_copy || !partset_has(&m->ownership.wants, p) || !vector_includes(v, old))
		partition->settled_ms = 0;
	for (uint64_t i = 0; i < v->count && partition->settled_ms != 0; i++) {
		const struct span *s = &v->span[i];
		if ((i < old->count && old->span[i].last == s->last) ||
		    !is_unawaited(m, partition, s) || vector_covers(old, s->last))
			continue;
		events_log(m, true,
			   "writes of node %u have arrived that the cluster no longer waited for; "
			   "a removed or unknown member had kept them",
			   stamp_node(s->last));
		show_in_health(m, stamp_node(s->last));
	}
}

/* ---- unknown members ---- */

static bool has_known_writes(const struct mesh *m, const struct mesh_stream *s)
{
	for (unsigned i = 0; i < m->members.awaited[0].rows; i++) {
		const unsigned node_id = m->members.table.row[i].node_id;
		if (node_id != s->remote.node_id && nodeset_has(&s->origins.seen, node_id))
			return true;
	}
	return false;
}

/* A node tells whether it had standalone data once its shards have loaded. */
static enum acquaintance judge_data(const struct mesh *m, const struct mesh_stream *s)
{
	if (has_known_writes(m, s))
		return ACQUAINTANCE_UNKNOWN;
	return nodeset_has(&s->origins.with_data, s->remote.node_id) ||
			       nodeset_has(&s->origins.without_data, s->remote.node_id)
		       ? ACQUAINTANCE_KNOWN
		       : ACQUAINTANCE_LOADING;
}

/* A node that joins now has no data at its first HELLO, because it meets all members first. */
enum acquaintance unawaited_judge(const struct mesh *m, const struct mesh_stream *s)
{
	const struct awaited *awaited = &m->members.awaited[0];
	if (m->consensus != NULL || awaited->rows == 1 || is_awaited(m, awaited, s->remote.node_id))
		return ACQUAINTANCE_KNOWN;
	return judge_data(m, s);
}

/* Returns the latest time that some member's stable watermark is known to have passed. Merged
 * epochs show that also after a restart. */
static uint64_t latest_stable_ms(const struct mesh *m)
{
	uint64_t latest_ms = 0;
	for (unsigned i = 0; i < m->self.shards; i++)
		latest_ms = num_max(latest_ms, m->members.awaited[i].stable_ms);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct vector *v = stored_get(&m->partition[p].applied);
		for (const struct span *s = v->span; s < v->span + v->count; s++) {
			if (s->first_ms < s->epoch_start_ms)
				latest_ms = num_max(latest_ms, s->epoch_start_ms);
		}
	}
	return latest_ms;
}

unsigned unawaited_report_member(struct mesh *m)
{
	for (struct peer *peer = m->peer; peer < m->peer + m->peer_slots; peer++) {
		if (peer->node_id == 0)
			continue;
		if (peer->acquaintance == ACQUAINTANCE_LOADING && peer->link != NULL)
			peer->acquaintance = judge_data(m, peer->link->stream);
		if (peer->acquaintance != ACQUAINTANCE_UNKNOWN || !channels_have_reported(m))
			continue;
		peer->acquaintance = ACQUAINTANCE_KNOWN;
		if (peer->incarnation >= latest_stable_ms(m))
			continue;
		events_log(m, true,
			   "node %u has data that the cluster no longer waited for; no remaining "
			   "member knew of that node, so keys may differ until they are audited",
			   peer->node_id);
		show_in_health(m, peer->node_id);
		return peer->node_id;
	}
	return 0;
}
