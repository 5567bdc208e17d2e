/* Lets every node evict as if it had seen all reads (ADR 87).
 *
 * Reads are passed on as they come, and dropped where a link or a worker is busy. A node that has
 * loaded or been sent a partition takes all its keys for new, so once it has caught up it copies
 * their history from a peer: one partition and one message at a time.
 *
 * Invariant: reads are not sent while deltas keep waiting for the link.
 */
#include "sync/sync.h"

#include "membership/membership.h"
#include "state/lookup.h"
#include "transport/transport.h"

enum { ANSWER_US = 5 * 1000 * 1000 };

void accesses_open(struct mesh *m, const struct mesh_config *config)
{
	if (config->catch_up == MESH_CAUGHT_UP)
		m->accesses.known = partset_all();
}

/* ---- reads ---- */

static void send_reads(struct peer_link *l, struct wire in)
{
	struct buf *out = link_out(l);
	size_t start = out->len, begin = peer_begin(out, PEER_ACCESSES), empty = out->len;
	for (struct access a; access_read(&in, &a);) {
		if (partset_has(&l->ownership.wants, a.partition))
			access_put(out, &a);
	}
	wire_end_section(out, begin);
	if (out->len == empty)
		out->len = start;
}

void accesses_on_worker_reads(struct mesh *m, struct wire *in)
{
	const struct wire reads = wire_of(wire_take(in, in->left));
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		if (members_may_send(m, l) && flow_takes_hints(m, l))
			send_reads(l, reads);
	}
}

static void feed_workers(struct mesh *m, struct wire *in, bool is_copy)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		buf_clear(&m->channel[i].chunk);
		wire_put_u8(&m->channel[i].chunk, is_copy);
	}
	for (struct access a; access_read(in, &a);)
		access_put(&m->partition[a.partition].channel->chunk, &a);
	for (unsigned i = 0; i < m->self.shards; i++) {
		struct worker_channel *channel = &m->channel[i];
		if (channel->chunk.len > 1 && channel_has_room(channel, 4 * WINDOW_BYTES))
			channel_put(channel, WORKER_ACCESSES, slice_of_buf(&channel->chunk));
	}
}

void accesses_on_peer_reads(struct mesh *m, struct wire *in)
{
	feed_workers(m, in, false);
}

/* ---- a copy for a peer ---- */

void accesses_on_peer_get(struct mesh *m, struct peer_link *l, struct wire *in)
{
	const struct access_position at = access_position_read(in);
	struct worker_channel *channel = m->partition[at.partition].channel;
	if (in->is_bad || !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	if (!partset_has(&m->accesses.known, at.partition) || !members_may_send(m, l) ||
	    !channel_has_room(channel, 4 * WINDOW_BYTES)) {
		link_put(l, PEER_ACCESSES_COPY, (struct slice){ 0 });
		return;
	}
	buf_clear(&channel->chunk);
	wire_put_varint(&channel->chunk, l->peer->node_id);
	access_position_put(&channel->chunk, at);
	channel_put(channel, WORKER_ACCESSES_GET, slice_of_buf(&channel->chunk));
}

void accesses_on_worker_copy(struct mesh *m, struct wire *in)
{
	uint64_t node_id = wire_varint(in);
	const struct slice copy = wire_take(in, in->left);
	struct peer_link *l = node_id <= NODE_ID_MAX ? link_of_node(m, (unsigned)node_id) : NULL;
	if (l != NULL && members_may_send(m, l) && link_has_room(l, OUTPUT_BYTES_MAX))
		link_put(l, PEER_ACCESSES_COPY, copy);
}

/* ---- a copy for this node ---- */

static void finish_partition(struct accesses *a)
{
	partset_add(&a->known, a->position.partition);
	partset_remove(&a->due, a->position.partition);
	a->source_id = a->tried = 0;
}

void accesses_on_peer_copy(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct accesses *a = &m->accesses;
	bool is_awaited = a->asked_us != 0 && l->peer->node_id == a->source_id;
	if (in->left == 0) {
		a->source_id = is_awaited ? 0 : a->source_id;
		return;
	}
	const struct access_position next = access_position_read(in);
	if (!is_awaited || next.partition != a->position.partition) {
		(void)wire_take(in, in->left);
		return;
	}
	feed_workers(m, in, true);
	a->position = next;
	a->asked_us = 0;
	if (next.db == BH_MEMBER_DBS)
		finish_partition(a);
}

static void find_due(struct mesh *m)
{
	struct accesses *a = &m->accesses;
	const struct ownership *own = &m->ownership;
	const struct partset held = partset_without(own->factor != 0 ? own->serves : partset_all(),
						    &m->catch_up.missing);
	a->due = a->is_wanted ? partset_without(held, &a->known) : (struct partset){ 0 };
	a->known = partset_without(held, &a->due);
}

/* Returns NULL if all links have been tried. */
static struct peer_link *next_source(struct mesh *m)
{
	struct accesses *a = &m->accesses;
	while (a->tried < m->links) {
		struct peer_link *l = m->link[a->tried++];
		if (partset_has(&l->ownership.wants, a->position.partition))
			return l;
	}
	return NULL;
}

/* Returns the link to ask next, or NULL if nothing is left to copy. */
static struct peer_link *choose_source(struct mesh *m)
{
	struct accesses *a = &m->accesses;
	while (!partset_is_empty(&a->due)) {
		if (!partset_has(&a->due, a->position.partition)) {
			a->position.partition = partset_next(&a->due, 0);
			a->source_id = a->tried = 0;
		}
		struct peer_link *l = link_of_node(m, a->source_id);
		if (l == NULL) {
			a->position =
				(struct access_position){ .partition = a->position.partition };
			l = next_source(m);
		}
		if (l != NULL)
			return l;
		finish_partition(a);
	}
	return NULL;
}

void accesses_step(struct mesh *m, bool is_tick)
{
	struct accesses *a = &m->accesses;
	if (is_tick)
		find_due(m);
	if (a->asked_us != 0) {
		if (link_of_node(m, a->source_id) != NULL && elapsed_us(m, a->asked_us) < ANSWER_US)
			return;
		a->asked_us = a->source_id = 0;
	}
	struct peer_link *l = choose_source(m);
	if (l == NULL)
		return;
	a->source_id = l->peer->node_id;
	if (!members_may_send(m, l) || !link_has_room(l, OUTPUT_BYTES_MAX) ||
	    !channel_has_room(m->partition[a->position.partition].channel, 2 * WINDOW_BYTES))
		return;
	size_t begin = peer_begin(link_out(l), PEER_ACCESSES_GET);
	access_position_put(link_out(l), a->position);
	wire_end_section(link_out(l), begin);
	a->asked_us = m->now.mono_us;
}
