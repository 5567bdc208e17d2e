/* Keeps published messages whole while a reshard replaces a node's workers and gossip (ADR 126).
 *
 *   node                          peer
 *   its last messages, ASK   ──▶  notes its cursors, and sends no more messages
 *   delivers what came before ◀── HELD
 *   … the switch, and a new link …
 *                            ◀──  HELD
 *   RESUME                   ──▶  rewinds its cursors
 *
 * Only the peer remembers anything across the switch. Its backlogs are the queue, so their size and
 * HOLD_US limit what it holds.
 *
 * Invariant: no message before a noted position is sent again, and none after it has been sent.
 */
#include "sync/sync.h"

#include "bulkhead/mesh/messages.h"
#include "membership/membership.h"
#include "sync/causal/causal.h"
#include "sync/prefix/prefix.h"

enum {
	SETTLE_US = SILENCE_US,
	CATCH_UP_US = 2000 * 1000, /* for which messages wait for the writes before them */
	HOLD_US = RESTART_GRACE_US + 2 * CATCH_UP_US,
};

static void put_step(struct peer_link *l, enum peer_hold step, uint64_t number)
{
	const size_t begin = peer_begin(link_out(l), PEER_HOLD);
	wire_put_u8(link_out(l), step);
	wire_put_varint(link_out(l), number);
	wire_end_section(link_out(l), begin);
}

/* ---- the peer ---- */

/* Returns 0 unless the link carries this node's messages. Those of a former term may never have
 * been committed. */
static uint64_t sending_term(const struct mesh *m, const struct peer_link *l)
{
	if (m->consensus == NULL)
		return 1;
	return sends_writes_to(m, l) ? m->consensus->log.term : 0;
}

static void hold(const struct mesh *m, struct peer_link *l)
{
	struct peer_messages *held = &l->peer->messages;
	if (m->now.mono_us >= held->until_us) {
		held->term = sending_term(m, l);
		for (unsigned i = 0; i < m->self.shards; i++)
			held->position[i] = l->push.cursor[i].published;
	}
	held->until_us = m->now.mono_us + HOLD_US;
}

static void resume(const struct mesh *m, struct peer_link *l)
{
	struct peer_messages *held = &l->peer->messages;
	const bool is_valid = m->now.mono_us < held->until_us && held->term != 0 &&
			      held->term == sending_term(m, l);
	held->until_us = 0;
	for (unsigned i = 0; i < m->self.shards && is_valid; i++) {
		struct cursor *c = &l->push.cursor[i];
		c->published = num_max(held->position[i],
				       load_acquire(&m->channel[i].page->replica.begin));
		c->position = num_min(c->position, c->published);
		l->push.has_more = true;
	}
}

/* The link's end would drop the messages that wait for a cut, or in strong mode for a round. */
static void answer(const struct mesh *m, struct peer_link *l)
{
	if (l->messages.is_answered || !holds_messages_for(m, l) || causal_queues_messages(l) ||
	    (m->consensus != NULL && takes_writes_from(m, l) && causal_defers_messages(m)))
		return;
	put_step(l, PEER_HOLD_HELD, l->messages.requested);
	l->messages.is_answered = true;
}

void messages_on_hold(const struct mesh *m, struct peer_link *l, struct wire *in)
{
	const unsigned step = wire_u8(in);
	const uint64_t number = wire_varint(in);
	if (!wire_require(in, step <= PEER_HOLD_RESUME))
		return;
	if (step == PEER_HOLD_ASK) {
		hold(m, l);
		l->messages.requested = number;
		l->messages.is_answered = false;
	} else if (step == PEER_HOLD_HELD) {
		l->messages.confirmed = number;
		l->messages.is_withheld = true;
	} else {
		resume(m, l);
	}
}

/* ---- the node that pauses ---- */

static void note_backlog_ends(struct mesh *m)
{
	for (unsigned i = 0; i < m->self.shards; i++)
		m->messages.end[i] = load_acquire(&m->channel[i].page->replica.committed);
}

void mesh_set_paused(struct mesh *m, bool is_paused)
{
	const bool is_first_step = m->tick_us == 0;
	if (is_paused && is_first_step) {
		m->messages.follows_switch = true;
		note_backlog_ends(m);
	}
	m->messages.is_paused = is_paused;
}

void mesh_hold_messages(struct mesh *m)
{
	struct messages *own = &m->messages;
	own->stage = MESSAGES_ASKED;
	own->number++;
	own->asked_us = 0;
	note_backlog_ends(m);
}

bool mesh_has_settled_messages(const struct mesh *m)
{
	return m->messages.stage == MESSAGES_SETTLED;
}

static bool has_sent_own(const struct mesh *m, const struct peer_link *l)
{
	for (unsigned i = 0; i < m->self.shards && sends_writes_to(m, l); i++) {
		if (l->push.cursor[i].published < m->messages.end[i] || l->push.unsent.len > 0)
			return false;
	}
	return true;
}

/* Returns true once all peers hold their messages, and the earlier ones have left gossip. */
static bool ask_peers(struct mesh *m)
{
	const uint64_t number = m->messages.number;
	bool are_held = true;
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		if (l->messages.asked != number && has_sent_own(m, l))
			put_step(l, PEER_HOLD_ASK, l->messages.asked = number);
		if (reach_hears(m, l))
			are_held &= l->messages.confirmed == number && !causal_queues_messages(l);
	}
	return are_held && !causal_defers_messages(m) && intake_is_idle(m);
}

/* Returns true once each worker has handled all that it was sent by that time. */
static bool poll_workers(struct mesh *m, uint64_t since_us)
{
	bool have_answered = true;
	for (unsigned i = 0; i < m->self.shards; i++) {
		m->channel[i].wants_poll |= m->channel[i].polled_us < since_us;
		have_answered &= m->channel[i].answered_us >= since_us;
	}
	return have_answered;
}

/* Follows the last messages until the workers have passed them to the proxies. */
static void settle(struct mesh *m)
{
	struct messages *own = &m->messages;
	const struct round *round = m->causal != NULL ? &m->round : NULL;
	const struct cut_log *log = m->consensus != NULL ? &m->consensus->log : NULL;
	if (own->asked_us == 0)
		own->asked_us = m->now.mono_us;
	if (own->stage == MESSAGES_ASKED && ask_peers(m)) {
		own->stage = MESSAGES_IN_ROUND;
		own->round = round != NULL ? round->number : 0;
	}
	if (own->stage == MESSAGES_IN_ROUND &&
	    (round == NULL || round->stage == ROUND_IDLE || round->number > own->round)) {
		own->stage = MESSAGES_UNCOMMITTED;
		own->cut_index = log != NULL ? log->held : 0;
	}
	if (own->stage == MESSAGES_UNCOMMITTED &&
	    (log == NULL || log->committed >= own->cut_index)) {
		own->stage = MESSAGES_IN_WORKERS;
		own->fed_us = m->now.mono_us;
	}
	if ((own->stage == MESSAGES_IN_WORKERS && poll_workers(m, own->fed_us)) ||
	    !own->is_paused || elapsed_us(m, own->asked_us) > SETTLE_US)
		own->stage = MESSAGES_SETTLED;
}

/* Returns true if the peer's messages would be delivered, and after its earlier writes. */
static bool is_receptive(const struct mesh *m, const struct peer_link *l)
{
	if (m->consensus != NULL && !takes_writes_from(m, l))
		return m->consensus->log.is_leading || m->consensus->log.source != NULL;
	if (m->causal != NULL && (l->cuts->awaited != 0 || m->causal->pending.needs_reset))
		return false;
	return l->messages.asked != 0 || !repair_is_catching_up(m, l) ||
	       elapsed_us(m, l->stream->opened_us) > CATCH_UP_US;
}

/* A primary in strong mode serves again as soon as a majority follows it. A slower replica would
 * drop its first messages, so each gets them when it asks. */
static void hold_for_replica(struct mesh *m, struct peer_link *l)
{
	struct messages *own = &m->messages;
	struct peer_messages *held = &l->peer->messages;
	const uint64_t term = sending_term(m, l);
	if (own->first_term == 0)
		own->first_term = term;
	if (term == 0 || term != own->first_term || held->term == term ||
	    elapsed_us(m, m->created_us) > HOLD_US)
		return;
	*held = (struct peer_messages){ .until_us = m->now.mono_us + HOLD_US, .term = term };
	memcpy(held->position, own->end, sizeof(own->end));
	l->messages.is_answered = false;
}

void messages_step(struct mesh *m)
{
	if (m->messages.stage != MESSAGES_SETTLED)
		settle(m);
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		if (m->consensus != NULL && m->messages.follows_switch)
			hold_for_replica(m, l);
		answer(m, l);
		if (l->messages.is_withheld && !m->messages.is_paused && is_receptive(m, l)) {
			put_step(l, PEER_HOLD_RESUME, 0);
			l->messages.is_withheld = false;
		}
	}
}
