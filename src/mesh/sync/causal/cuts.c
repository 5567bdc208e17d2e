/* Exchanges cuts with one peer.
 *
 * A cut leaves ahead of its deltas, and no delta leaves before a cut includes it: a node with a
 * stalled shard makes no cuts, and must not fill its peers with writes that they cannot use.
 *
 * A cut lists the vectors that changed since the last one, so the receiver reaches them in order.
 * When it has dropped some, or needs one that is made from now on, it asks; the answer lists all.
 *
 * Invariant: asks are numbered upwards, and no cut answers an ask that was not sent.
 */
#include "sync/causal/causal.h"

#include "bulkhead/base/mem.h"
#include "sync/sync.h"
#include "transport/transport.h"
#include "util/containers.h"

/* In the queue, each is followed by a section. */
enum entry_kind { ENTRY_CUT, ENTRY_INCONSISTENT_CUT, ENTRY_MESSAGE };

void causal_open_link(struct mesh *m, struct peer_link *l)
{
	if (m->causal == NULL)
		return;
	l->cuts = mem_calloc(1, sizeof(*l->cuts));
	l->cuts->is_inconsistent = true;
	l->cuts->ask = l->cuts->awaited = l->cuts->broadcast = 1;
	for (unsigned i = 0; i < m->self.shards; i++)
		l->push.cursor[i].limit = l->push.cursor[i].position + 1;
}

/* Returns true if the peer reshards, and all the writes that it has sent are merged. */
static bool has_left_nothing(const struct mesh *m, const struct peer_link *l)
{
	if (!takes_writes_from(m, l))
		return holds_messages_for(m, l);
	if (!holds_messages_for(m, l) || repair_is_catching_up(m, l) ||
	    !partset_is_empty(&m->causal->pending.states.used))
		return false;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct vector *fed = stored_get(&m->partition[p].fed);
		for (const struct span *s = fed->span; s < fed->span + fed->count; s++) {
			if (span_node(s) == l->peer->node_id &&
			    !vector_covers_span(stored_get(&m->partition[p].applied), s))
				return false;
		}
	}
	return true;
}

/* The peer may have lost the writes that it sent, and those must not turn up much later. A reset
 * also drops the other peers' messages. */
void causal_close_link(struct mesh *m, struct peer_link *l)
{
	struct causal *c = m->causal;
	if (c == NULL)
		return;
	if (m->held.bytes > 0 || (m->round.stage != ROUND_IDLE && m->round.items > 0))
		c->pending.needs_reset |= !has_left_nothing(m, l);
	fifo_free(&l->cuts->queue);
	mem_free(l->cuts);
}

/* ---- sending ---- */

/* In strong mode a cut counts even if no vector has changed. */
static bool lacks_index(const struct mesh *m, const struct link_cuts *cuts)
{
	return m->consensus != NULL && cuts->sent_index != m->consensus->log.held;
}

bool cuts_are_due(const struct mesh *m, const struct peer_link *l)
{
	const struct link_cuts *cuts = l->cuts;
	return cuts->asked != 0 && link_has_room(l, OUTPUT_BYTES_MAX) && sends_writes_to(m, l) &&
	       (cuts->asked != cuts->answered || !partset_is_empty(&cuts->changed) ||
		lacks_index(m, cuts));
}

static void put_cut(const struct mesh *m, struct peer_link *l, bool is_inconsistent)
{
	const struct own_cut *own = &m->causal->own;
	struct link_cuts *cuts = l->cuts;
	struct buf *out = link_out(l);
	bool lists_all = cuts->answering != cuts->answered || cuts->has_sent_inconsistent;
	size_t begin = peer_begin(out, PEER_CUT);
	wire_put_u8(out, is_inconsistent);
	wire_put_varint(out, cuts->answering);
	if (m->consensus != NULL) {
		wire_put_varint(out, cuts->sent_index = m->consensus->log.held);
		library_set_put(m, cuts, lists_all, out);
	}
	if (lists_all)
		memset(&cuts->changed, 0xff, sizeof(cuts->changed));
	PARTSET_EACH (p, &cuts->changed) {
		const struct vector *v = stored_get(&own->cut[p]);
		if (v->count == 0)
			continue;
		wire_put_u8(out, p);
		wire_put_vector(out, v);
	}
	wire_end_section(out, begin);
	cuts->answered = cuts->answering;
	cuts->has_sent_inconsistent = is_inconsistent;
}

void cuts_send(struct mesh *m, struct peer_link *l, bool is_inconsistent)
{
	const struct own_cut *own = &m->causal->own;
	struct link_cuts *cuts = l->cuts;
	partset_join(&cuts->changed, &own->changed);
	if (cuts->answering == 0 || !sends_writes_to(m, l) || !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	if (cuts->answering != cuts->answered || is_inconsistent != cuts->has_sent_inconsistent ||
	    (!is_inconsistent && !partset_is_empty(&cuts->changed)) || lacks_index(m, cuts))
		put_cut(m, l, is_inconsistent);
	cuts->changed = (struct partset){ 0 };
	for (unsigned i = 0; i < m->self.shards; i++)
		l->push.cursor[i].limit = own->position[i] + 1;
	l->push.has_more = true;
}

void causal_on_ask(struct peer_link *l, struct wire *in)
{
	uint64_t ask = wire_varint(in);
	if (wire_require(in, l->cuts != NULL && ask > l->cuts->asked))
		l->cuts->asked = ask;
}

/* ---- receiving ---- */

static void enqueue(struct link_cuts *cuts, enum entry_kind kind, struct slice bytes)
{
	struct buf *out = &cuts->queue.buf;
	wire_put_u8(out, kind);
	size_t begin = wire_begin_section(out);
	buf_append(out, bytes.ptr, bytes.len);
	wire_end_section(out, begin);
}

void causal_on_cut(const struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct link_cuts *cuts = l->cuts;
	bool is_inconsistent = wire_u8(in) != 0;
	struct slice cut = wire_take(in, in->left);
	struct wire head = wire_of(cut);
	uint64_t answers = wire_varint(&head), library_bytes = 0;
	if (m->consensus != NULL) {
		(void)wire_varint(&head);
		library_bytes = wire_bytes(&head).len;
	}
	if (!wire_require(in, cuts != NULL && !head.is_bad && answers <= cuts->sent_ask))
		return;
	cuts->is_inconsistent = is_inconsistent;
	cuts->is_overrun |= fifo_len(&cuts->queue) > CUTS_BYTES_MAX + cuts->library_bytes;
	if (library_bytes != 0)
		cuts->library_bytes = library_bytes;
	if (answers < cuts->awaited || cuts->is_overrun || !takes_writes_from(m, l))
		return;
	cuts->awaited = 0;
	enqueue(cuts, is_inconsistent ? ENTRY_INCONSISTENT_CUT : ENTRY_CUT, cut);
}

/* The latest cut includes all that the publisher had seen. */
bool causal_on_publish(struct peer_link *l, struct slice message)
{
	struct link_cuts *cuts = l->cuts;
	if (cuts == NULL)
		return false;
	if (cuts->awaited == 0 && !cuts->is_overrun && fifo_len(&cuts->queue) < CUTS_BYTES_MAX / 2)
		enqueue(cuts, ENTRY_MESSAGE, message);
	return true;
}

bool causal_queues_messages(const struct peer_link *l)
{
	if (l->cuts == NULL)
		return false;
	for (struct wire in = wire_of(fifo_bytes(&l->cuts->queue)); in.left > 0;) {
		if (wire_u8(&in) == ENTRY_MESSAGE)
			return true;
		(void)wire_section(&in);
	}
	return false;
}

void cuts_reset(struct peer_link *l)
{
	struct link_cuts *cuts = l->cuts;
	fifo_free(&cuts->queue);
	cuts->checked = cuts->reached = 0;
	cuts->is_overrun = false;
	cuts->awaited = ++cuts->ask;
}

/* Returns true if `fed` includes the vectors. It only grows, so none is compared twice. */
static bool is_reached(struct mesh *m, struct peer_link *l, struct wire in)
{
	uint64_t len = in.left;
	(void)wire_take(&in, l->cuts->checked);
	while (in.left > 0) {
		struct vector v;
		unsigned p = wire_u8(&in);
		if (!wire_vector(&in, &v)) {
			connection_end(m, l->stream, PEER_BYE_FAILED,
				       "malformed message of type %u", PEER_CUT);
			return false;
		}
		if (!vector_includes(stored_get(&m->partition[p].fed), &v))
			return false;
		l->cuts->checked = len - in.left;
	}
	return true;
}

static void make_safe(struct held *held, struct wire in)
{
	while (in.left > 0) {
		struct vector v;
		unsigned p = wire_u8(&in);
		(void)wire_vector(&in, &v);
		vectors_join(&held->safe, p, &v);
	}
	held->has_news |= held->bytes > 0;
}

/* Returns true if the writes are in the shards, or need no more than a round to get there. */
static bool is_merged(const struct mesh *m, struct wire in)
{
	while (in.left > 0) {
		struct vector v;
		unsigned p = wire_u8(&in);
		(void)wire_vector(&in, &v);
		const struct vector *applied = stored_get(&m->partition[p].applied),
				    *safe = stored_get(&m->held.safe.of[p]);
		for (uint64_t i = 0; i < v.count; i++) {
			if (!vector_covers_span(applied, &v.span[i]) &&
			    !vector_covers_span(safe, &v.span[i]))
				return false;
		}
	}
	return true;
}

/* An inconsistent cut makes nothing safe. It only tells the gate what the peer has. */
static bool pass_cut(struct mesh *m, struct peer_link *l, bool is_inconsistent, struct wire in)
{
	struct causal *c = m->causal;
	uint64_t answers = wire_varint(&in), index = m->consensus != NULL ? wire_varint(&in) : 0;
	const struct slice libraries = m->consensus != NULL ? wire_bytes(&in) : (struct slice){ 0 };
	if (m->consensus != NULL && (is_inconsistent || !replace_is_fed(m)))
		return is_inconsistent;
	if (is_inconsistent && (!c->gate.has_broadcast || answers < l->cuts->broadcast))
		return true;
	if (!is_reached(m, l, in))
		return false;
	if (!is_inconsistent) {
		make_safe(&m->held, in);
	} else if (!is_merged(m, in)) {
		c->gate.wants_flush |= m->held.bytes > 0;
		return false;
	}
	l->cuts->reached = answers;
	if (m->consensus != NULL)
		m->consensus->log.reached = index;
	library_set_reach(m, libraries);
	return true;
}

void cuts_step(struct mesh *m, struct peer_link *l)
{
	struct link_cuts *cuts = l->cuts;
	const struct pending *pending = &m->causal->pending;
	while (fifo_len(&cuts->queue) > 0 && !pending->needs_reset) {
		struct wire in = wire_of(fifo_bytes(&cuts->queue));
		enum entry_kind kind = wire_u8(&in);
		struct slice entry = wire_section(&in);
		if (kind != ENTRY_MESSAGE &&
		    !pass_cut(m, l, kind == ENTRY_INCONSISTENT_CUT, wire_of(entry)))
			break;
		if (kind == ENTRY_MESSAGE && m->held.bytes + entry.len <= pending->limit / 2)
			(void)causal_defer(m, WORKER_PUBLISH, entry);
		cuts->checked = 0;
		fifo_consume(&cuts->queue, fifo_len(&cuts->queue) - in.left);
	}
	if (cuts->is_overrun && fifo_len(&cuts->queue) == 0) {
		cuts->is_overrun = false;
		cuts->awaited = ++cuts->ask;
	}
	if (cuts->sent_ask != cuts->ask && link_has_room(l, OUTPUT_BYTES_MAX)) {
		cuts->sent_ask = cuts->ask;
		link_put_number(l, PEER_CUT_ASK, cuts->sent_ask);
	}
}

/* An inconsistent peer's writes are of no use to an open node until that peer has caught up. */
bool causal_is_source(const struct mesh *m, const struct peer_link *l)
{
	if (m->consensus != NULL)
		return takes_writes_from(m, l) && m->consensus->log.replacement.is_planned;
	return m->causal == NULL || !l->cuts->is_inconsistent ||
	       m->causal->gate.state != MESH_GATE_OPEN;
}
