/* Says whether a replica's data is that of a cut, and remembers it in the member table.
 *
 *   WHOLE ──a segment is complete──▶ LOADING ──▶ WHOLE
 *     │                                 │ the file is lost, or its writes do not fit
 *     └──a shard fails in a round──▶  TORN ──it has just the writes of a peer's cut──▶ WHOLE
 *
 * A shard that is reloaded without its last writes tears the node too.
 * A node without data has nothing to protect, so it becomes torn instead of writing a segment.
 *
 * A node that is not whole shows no partition that may differ from a cut, acknowledges nothing and
 * is no source for its peers. A torn one leads only if an operator forces it to.
 *
 * Invariant: the table says WHOLE only if the WALs have a cut.
 */
#include "sync/prefix/prefix.h"

#include "bulkhead/mesh/torn.h"
#include "transport/transport.h"
#include "util/util.h"

void integrity_set(struct mesh *m, enum data_state state)
{
	struct integrity *own = &m->integrity;
	own->state = state;
	own->is_mending = own->has_lsn = false;
	if (m->members.table.was_empty)
		own->ack_version = ++m->members.version;
	m->members.table.was_empty = false;
	if (state == DATA_WHOLE || state == m->members.table.data_state ||
	    FAULT_BREAKS("prefix.restart"))
		return;
	m->members.table.data_state = state;
	own->members_version = ++m->members.version;
}

bool integrity_is_recorded(const struct mesh *m)
{
	return !m->members.is_stored || m->members.saved_version >= m->integrity.members_version;
}

bool integrity_may_acknowledge(const struct mesh *m)
{
	return m->integrity.state == DATA_WHOLE &&
	       (!m->members.is_stored || m->members.saved_version >= m->integrity.ack_version);
}

bool integrity_blocks(const struct mesh *m, unsigned p)
{
	return m->integrity.state == DATA_TORN && prefix_follows(m, p) && !integrity_is_recorded(m);
}

struct partset integrity_unsound(const struct mesh *m)
{
	const struct partset led = led_partitions(m);
	if (m->integrity.state == DATA_TORN || m->loading.stage == LOAD_SCANNING)
		return partset_without(partset_all(), &led);
	return m->loading.segment.goals.used;
}

/* Strong mode shows nothing of a shard while it has uncommitted writes. If those are being
 * replaced, its readers wait for a copy, and not for a majority. */
static void close_uncommitted(const struct mesh *m, struct partset *closed)
{
	const struct replacement *r = &m->consensus->log.replacement;
	if (partset_is_empty(&r->due) && partset_is_empty(&r->filed))
		return;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct worker_channel *channel = m->partition[p].channel;
		if (m->consensus->commit.position[channel->shard] < channel->committed)
			partset_add(closed, p);
	}
}

struct partset mesh_closed_partitions(const struct mesh *m)
{
	if (m->catch_up.serves_while_syncing || FAULT_BREAKS("prefix.read"))
		return (struct partset){ 0 };
	struct partset closed = integrity_unsound(m);
	partset_join(&closed, &m->divergence.partitions);
	partset_join(&closed, &m->redo.segment.replaced.used);
	if (m->consensus != NULL)
		close_uncommitted(m, &closed);
	return closed;
}

static void record_whole(struct mesh *m, struct integrity *own)
{
	bool is_durable = true;
	for (unsigned i = 0; i < m->self.shards; i++) {
		struct worker_channel *channel = &m->channel[i];
		if (!channel->is_ready) {
			own->has_lsn = false; /* its successor may never get there */
			return;
		}
		if (!own->has_lsn) {
			own->lsn[i] = channel->vectors_lsn;
			channel_put(channel, WORKER_CLOSE_WAL, (struct slice){ 0 });
		}
		is_durable &= channel_durable_lsn(channel) >= own->lsn[i];
	}
	own->has_lsn = true;
	if (!is_durable)
		return;
	m->members.table.data_state = DATA_WHOLE;
	own->members_version = ++m->members.version;
}

void integrity_note_leading(struct mesh *m)
{
	if (m->integrity.state != DATA_TORN)
		return;
	events_log(m, true,
		   "this node is the primary, and may lack writes that came before others that it "
		   "has");
	m->integrity.lost_us = m->now.mono_us;
	integrity_set(m, DATA_WHOLE);
}

/* Strong mode has its gate for partial data, and other modes have no cuts. */
void integrity_step(struct mesh *m)
{
	struct integrity *own = &m->integrity;
	if (own->state == DATA_TORN && !prefix_follows_any(m))
		integrity_set(m, DATA_WHOLE);
	if (own->state == DATA_WHOLE && m->members.table.data_state != DATA_WHOLE)
		record_whole(m, own);
}
