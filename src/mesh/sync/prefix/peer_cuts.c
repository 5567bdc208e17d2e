/* Knows a cut of each peer that includes all the writes that the peer has sent.
 *
 * Each message of the primary's live stream ends at a cut, so its deltas are all that has to be
 * added. Repair works per partition. So after a replay, a copy or a gap in the stream, the receiver
 * asks the sender for its vectors.
 *
 * In cluster mode each primary has a history of its own. A peer's cut then has the partitions that
 * it leads, and those without a primary that this node hears. So no primary's writes wait for
 * another's.
 *
 * Invariant: `held.safe` is a union of cuts, which is a cut, and `fed` includes it.
 */
#include "sync/prefix/prefix.h"

#include "membership/membership.h"
#include "state/lookup.h"
#include "sync/diverged/diverged.h"

/* Between two requests to a peer; and between those that nothing but time calls for. */
enum { ASK_US = 2 * BATCH_US, REFRESH_US = 4 * TICK_US };
enum { FLAG_IS_TORN = 2 }; /* release 0.4.0 also has a flag 1, with the same consequence */

void peer_cut_add(struct peer_cut *cut, unsigned p, const struct span *span)
{
	stored_add(&cut->of[p], span);
	partset_add(&cut->open, p);
}

static void join(struct peer_cut *cut, unsigned p, const struct vector *v)
{
	stored_join(&cut->of[p], v);
	partset_add(&cut->open, p);
}

/* An answer may have writes beyond a cut. If its sender's stream brings those, it also brings the
 * rest of their cut. A repair from another peer does not. */
void peer_cuts_note_repair(struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++)
		m->link[i]->cut.must_ask = true;
}

void peer_cuts_add_copy(struct mesh *m, struct peer_link *l, unsigned p, const struct vector *v)
{
	join(&l->cut, p, v);
	peer_cuts_note_repair(m);
}

void peer_cut_free(struct peer_cut *cut)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		stored_free(&cut->of[p]);
}

/* ---- receiving ---- */

bool peer_cuts_concern(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	if (!prefix_applies(m) || !m->primary.is_spread ||
	    partset_has(&l->primary.stance.writing, p))
		return true;
	const struct peer_link *primary = link_of_node(m, m->members.table.primary[p].node_id);
	return prefix_follows(m, p) &&
	       !(reach_hears(m, primary) && partset_has(&primary->primary.stance.writing, p));
}

/* Release 0.4.0 answers only with the writes of transactions, so its report is added. */
void peer_cuts_on_answer(const struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct peer_cut *cut = &l->cut;
	if (!wire_require(in, cut->is_asking))
		return;
	cut->is_asking = false;
	cut->is_torn = wire_u8(in) != 0;
	while (in->left > 0) {
		struct vector v;
		const unsigned p = wire_u8(in);
		if (!wire_vector(in, &v))
			return;
		join(cut, p, &v);
	}
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		join(cut, p, peer_latest(l, p));
		if (peer_is_torn(l, p) || !peer_cuts_concern(m, l, p))
			stored_free(&cut->of[p]);
	}
}

static bool is_useless(const struct peer_link *l)
{
	return l->cut.is_torn && partset_is_empty(&l->primary.stance.writing);
}

void peer_cuts_reach(struct mesh *m, struct peer_link *l)
{
	struct peer_cut *cut = &l->cut;
	if (partset_is_empty(&cut->open) || cut->must_ask || cut->is_asking || is_useless(l))
		return;
	PARTSET_EACH (p, &cut->open) {
		if (!stored_includes(&m->partition[p].fed, &cut->of[p]))
			return;
	}
	PARTSET_EACH (p, &cut->open) {
		if (stored_get(&cut->of[p])->count > 0 || peer_cuts_concern(m, l, p))
			vectors_join(&m->held.safe, p, stored_get(&cut->of[p]));
	}
	cut->open = (struct partset){ 0 };
	m->held.has_news |= m->held.bytes > 0;
}

void peer_cuts_forget(struct mesh *m)
{
	vectors_free(&m->held.safe);
	for (unsigned i = 0; i < m->links; i++)
		m->link[i]->cut.open = partset_all();
}

/* This node waits for a stalled shard only while another one leads. */
static bool can_send_rest(const struct mesh *m, const struct peer_link *l)
{
	if (is_useless(l) || !reach_hears(m, l) ||
	    elapsed_us(m, l->stream->received_us) > SILENCE_US)
		return false;
	PARTSET_EACH (p, &l->cut.open) {
		if (stored_includes(&m->partition[p].fed, &l->cut.of[p]))
			continue;
		if ((terms_differ(m, l, p) && !terms_has_diverged(m, l, p)) ||
		    (is_primary(m, p) && report_shard(l, p)->is_stalled))
			return false;
	}
	return true;
}

static bool is_in_a_cut(const struct mesh *m, unsigned p, const struct span *s,
			struct peer_link *const *links, unsigned count)
{
	bool is_in = vector_covers_span(stored_get(&m->held.safe.of[p]), s) ||
		     (m->integrity.state != DATA_TORN &&
		      vector_covers_span(stored_get(&m->partition[p].applied), s));
	for (unsigned i = 0; i < count && !is_in; i++)
		is_in = vector_covers_span(stored_get(&links[i]->cut.of[p]), s);
	return is_in;
}

static bool are_in_cuts(const struct mesh *m, const struct partset *partitions,
			struct peer_link *const *links, unsigned count)
{
	PARTSET_EACH (p, partitions) {
		const struct vector *fed = stored_get(&m->partition[p].fed);
		for (const struct span *s = fed->span; s < fed->span + fed->count; s++) {
			if (!is_in_a_cut(m, p, s, links, count))
				return false;
		}
	}
	return true;
}

bool peer_cuts_are_complete(const struct mesh *m, const struct partset *partitions)
{
	return are_in_cuts(m, partitions, NULL, 0);
}

bool peer_cuts_can_complete(const struct mesh *m, const struct partset *partitions)
{
	struct peer_link *senders[MESH_PEERS_MAX];
	unsigned count = 0;
	for (unsigned i = 0; i < m->links; i++) {
		if (can_send_rest(m, m->link[i]))
			senders[count++] = m->link[i];
	}
	PARTSET_EACH (p, partitions) { /* a large delta counts as fed only with its last piece */
		const struct large_delta *large = &m->intake.large[p];
		bool is_coming = large->received == 0;
		for (unsigned i = 0; i < count; i++)
			is_coming |=
				vector_covers(stored_get(&senders[i]->cut.of[p]), large->stamp);
		if (!is_coming && !vector_covers(stored_get(&m->partition[p].fed), large->stamp))
			return false;
	}
	return are_in_cuts(m, partitions, senders, count);
}

static void ask(struct mesh *m, struct peer_link *l)
{
	struct peer_cut *cut = &l->cut;
	const bool is_lost = m->integrity.state == DATA_TORN || m->intake.unnamed_us != 0;
	const bool is_due = (cut->is_torn || is_lost) && elapsed_us(m, cut->asked_us) > REFRESH_US;
	if (cut->is_asking || !(is_due || (cut->must_ask && prefix_follows_any(m))))
		return;
	if (elapsed_us(m, cut->asked_us) < ASK_US) {
		wake_in(m, ASK_US - elapsed_us(m, cut->asked_us));
		return;
	}
	link_put(l, PEER_CUT_GET, (struct slice){ 0 });
	cut->must_ask = false;
	cut->is_asking = true;
	cut->asked_us = m->now.mono_us;
}

/* ---- answering ---- */

void peer_cuts_on_request(const struct mesh *m, struct peer_cut *cut, struct wire *in)
{
	if (!wire_require(in, !cut->owes_answer))
		return;
	cut->owes_answer = true;
	for (unsigned i = 0; i < m->self.shards; i++)
		cut->awaited[i] = load_acquire(&m->channel[i].page->replica.committed);
}

/* A shard that is down has all its writes in the backlog, or else those are lost (push.c). */
static bool has_scanned(const struct worker_channel *channel, uint64_t cut, uint64_t awaited)
{
	if (!channel->is_ready)
		return channel->has_reported && (!channel->crash.is_stopped ||
						 channel->scanned >= channel->crash.backlog_end);
	return cut >= awaited && channel->scanned >= cut;
}

/* Returns true once this node's vectors include a cut with all that it had when it was asked. */
static bool knows_own_cut(struct mesh *m, const struct peer_cut *cut)
{
	if (!prefix_applies(m))
		return true;
	if (!partset_is_empty(&m->intake.in_round) && m->integrity.state == DATA_WHOLE)
		return false;
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (!has_scanned(&m->channel[i], m->live_cuts.latest[i], cut->awaited[i])) {
			wake_in(m, m->channel[i].is_ready ? BATCH_US : TICK_US);
			return false;
		}
	}
	return true;
}

static void answer(struct mesh *m, struct peer_link *l)
{
	const bool is_whole = m->integrity.state == DATA_WHOLE;
	if (!l->cut.owes_answer)
		return;
	const struct partset led = led_partitions(m);
	if ((is_whole || !partset_is_empty(&led)) && !knows_own_cut(m, &l->cut))
		return;
	struct buf *out = link_out(l);
	const size_t begin = peer_begin(out, PEER_CUT_VECTORS);
	wire_put_u8(out, is_whole ? 0 : FLAG_IS_TORN);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct mesh_partition *part = &m->partition[p];
		const bool is_held = prefix_has_writes(m) && !partset_has(&led, p);
		if (!is_whole && !partset_has(&led, p))
			continue;
		wire_put_u8(out, p);
		wire_put_vector(out, stored_get(is_held ? &part->applied : &part->fed));
	}
	wire_end_section(out, begin);
	l->cut.owes_answer = false;
}

void peer_cuts_step(struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		if (m->link[i]->members_version == 0)
			continue;
		answer(m, m->link[i]);
		ask(m, m->link[i]);
	}
}
