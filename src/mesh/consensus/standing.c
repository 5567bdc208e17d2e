/* PEER_STANDING: a node's role, promise and voters, sent whole whenever any of it changes. It takes
 * the place of Raft's requests and answers for votes. A node that knows everybody's standing can
 * also tell whether it would win, which is the pre-vote.
 *
 * Invariant: a primary's standing and base precede its cuts, deltas and heartbeats on a link, so
 * the receiver knows their epoch.
 */
#include "consensus/standing.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/store/tx.h"
#include "consensus/ballot.h"
#include "consensus/source.h"
#include "membership/version.h"
#include "state/lookup.h"
#include "sync/causal/log.h"

enum { IS_FREE = 1, CAN_LEAD = 2, IS_UNANIMOUS = 4, IS_BEHIND = 8 };

struct peer_link *standing_link(const struct mesh *m, unsigned node_id)
{
	struct peer_link *l = link_of_node(m, node_id);
	bool is_heard = l != NULL && l->consensus.has_arrived && l->primary.echo_us != 0 &&
			elapsed_us(m, l->primary.echo_us) < GRANT_TRUSTED_US;
	return is_heard ? l : NULL;
}

bool standing_is_free(const struct mesh *m)
{
	const struct consensus *c = m->consensus;
	if (c->role >= ROLE_ELECTED)
		return elapsed_us(m, c->leased_us) > SILENCE_US;
	return m->now.mono_us >= c->granted_until_us || ballot_of(m)->voters.epoch == 0 ||
	       FAULT_BREAKS("strong.grant");
}

uint64_t standing_stamps_ahead_ms(const struct mesh *m)
{
	uint64_t stamp_ms = 0;
	for (unsigned i = 0; i < m->self.shards; i++) {
		const uint64_t stamp = __atomic_load_n(&m->channel[i].page->hlc, __ATOMIC_RELAXED);
		stamp_ms = max_u64(stamp_ms, tx_stamp_ms(stamp));
	}
	return stamp_ms > m->now.wall_ms + CLOCK_SET_BACK_MS ? stamp_ms - m->now.wall_ms : 0;
}

bool standing_is_healthy(const struct mesh *m)
{
	const struct primary *pr = &m->primary;
	const struct voters *voters = &ballot_of(m)->voters;
	return (voters->epoch == 0 || voters_have(voters, m->self.node_id)) && !log_is_partial(m) &&
	       !m->consensus->log.replacement.is_refused && pr->sickness == NULL &&
	       !pr->host.is_stopping && !pr->host.is_restarting && !m->members.table.is_read_only;
}

bool standing_can_lead(const struct mesh *m)
{
	return standing_is_healthy(m) && standing_stamps_ahead_ms(m) == 0;
}

bool standing_is_behind(const struct mesh *m)
{
	const struct cut_log *log = &m->consensus->log;
	if (log_is_partial(m))
		return true;
	if (log->source == NULL)
		return false;
	PARTSET_EACH (p, &log->source->report.behind) {
		if (partset_has(&m->paused, p) ||
		    elapsed_us(m, log->source->report.target[p].since_us) > STALL_US)
			return true;
	}
	return !partset_is_empty(&log->replacement.due);
}

/* ---- sending ---- */

static struct standing own_standing(const struct mesh *m, const struct peer_link *l)
{
	const struct consensus *c = m->consensus;
	struct standing s = {
		.role = c->role == ROLE_ELECTED ? ROLE_CANDIDATE : c->role,
		.epoch = c->saved.epoch,
		.vote = c->saved.vote,
		.recall = ballot_recall(m),
		.is_free = standing_is_free(m),
		.can_lead = standing_can_lead(m),
		.is_behind = standing_is_behind(m),
		.is_unanimous = c->role == ROLE_PRIMARY && c->is_unanimous,
		.successor = c->successor,
		.reason = c->reason,
		.members_digest = c->saved.voters.epoch == 0 ? m->members.digest : 0,
		.voters = c->saved.voters,
		.witness = l->consensus.witness,
	};
	if (!ballot_is_promised(m))
		s.role = ROLE_REPLICA;
	if (s.is_free)
		s.cut = c->log.cut;
	return s;
}

static void put_standing(struct buf *out, const struct standing *s)
{
	const uint64_t flags = s->is_free * IS_FREE | s->can_lead * CAN_LEAD |
			       s->is_unanimous * IS_UNANIMOUS | s->is_behind * IS_BEHIND;
	const uint64_t fields[] = {
		s->role,
		s->epoch,
		s->vote,
		s->recall,
		flags,
		s->cut.epoch,
		s->cut.index,
		s->successor,
		s->reason,
		s->members_digest,
		s->witness.epoch,
		s->witness.cut.epoch,
		s->witness.cut.index,
		s->voters.epoch,
		s->voters.version,
		s->voters.loss_epoch,
		s->voters.count,
	};
	for (size_t i = 0; i < sizeof(fields) / sizeof(*fields); i++)
		wire_put_varint(out, fields[i]);
	for (unsigned i = 0; i < s->voters.count; i++)
		wire_put_varint(out, s->voters.id[i]);
}

static void put_message(struct peer_link *l, enum peer_type type, const struct buf *fields)
{
	size_t begin = peer_begin(link_out(l), type);
	buf_append(link_out(l), fields->data, fields->len);
	wire_end_section(link_out(l), begin);
}

/* The replica fetches by repair what is in the backlog so far. */
static void begin_leading(struct mesh *m, struct peer_link *l)
{
	const struct cut_log *log = &m->consensus->log;
	BH_ASSERT(!sends_writes_to(m, l) && l->consensus.sent.len > 0);
	BH_ASSERT(log->held != 0); /* the first cut completes the base */
	put_message(l, PEER_BASE, &log->base);
	l->consensus.led_epoch = log->epoch;
	l->consensus.accepted = l->consensus.sent_commit = l->consensus.sent_stamp = 0;
	l->ack.goal_index = 0;
	for (unsigned i = 0; i < m->self.shards; i++) {
		const uint64_t position = m->causal->round.position[i];
		l->push.cursor[i] = (struct cursor){ .position = position,
						     .live = position,
						     .limit = position + 1 };
	}
}

void standing_send(struct mesh *m, struct peer_link *l)
{
	const struct consensus *c = m->consensus;
	if (l->consensus.version == c->version || !c->log.is_known || !c->has_saved ||
	    !version_is_spoken(m, l, PEER_VERSION_3))
		return;
	const struct standing s = own_standing(m, l);
	struct buf fields = { 0 };
	put_standing(&fields, &s);
	if (!slice_equals(slice_of_buf(&fields), slice_of_buf(&l->consensus.sent)))
		put_message(l, PEER_STANDING, &fields);
	buf_free(&l->consensus.sent);
	l->consensus.sent = fields;
	l->consensus.version = c->version;
	if (s.role == ROLE_PRIMARY && l->consensus.led_epoch != c->log.epoch)
		begin_leading(m, l);
}

/* ---- receiving ---- */

static uint64_t read_up_to(struct wire *in, uint64_t max)
{
	const uint64_t number = wire_varint(in);
	return wire_require(in, number <= max) ? number : 0;
}

static struct cut_id read_cut(struct wire *in)
{
	const uint64_t epoch = read_up_to(in, PRIMARY_EPOCH_MAX);
	return (struct cut_id){ epoch, wire_varint(in) };
}

static void read_voters(struct wire *in, struct voters *v)
{
	v->epoch = read_up_to(in, PRIMARY_EPOCH_MAX);
	v->version = wire_varint(in);
	v->loss_epoch = read_up_to(in, PRIMARY_EPOCH_MAX);
	v->count = read_up_to(in, VOTERS_ROOM);
	(void)wire_require(in, (v->count == 0) == (v->epoch == 0));
	for (unsigned i = 0; i < v->count; i++) {
		v->id[i] = (uint16_t)read_up_to(in, NODE_ID_MAX);
		(void)wire_require(in, v->id[i] > (i > 0 ? v->id[i - 1] : 0));
	}
}

static void read_standing(struct wire *in, struct standing *s)
{
	s->role = (enum consensus_role)read_up_to(in, ROLE_PRIMARY);
	s->epoch = read_up_to(in, PRIMARY_EPOCH_MAX);
	s->vote = (unsigned)read_up_to(in, NODE_ID_MAX);
	s->recall = (enum recall)read_up_to(in, RECALL_ALL);
	const uint64_t flags = wire_varint(in);
	s->is_free = flags & IS_FREE;
	s->can_lead = flags & CAN_LEAD;
	s->is_behind = flags & IS_BEHIND;
	s->is_unanimous = flags & IS_UNANIMOUS;
	s->cut = read_cut(in);
	s->successor = (unsigned)read_up_to(in, NODE_ID_MAX);
	s->reason = (enum primary_reason)read_up_to(in, REASON__COUNT - 1);
	s->members_digest = wire_varint(in);
	s->witness.epoch = read_up_to(in, PRIMARY_EPOCH_MAX);
	s->witness.cut = read_cut(in);
	read_voters(in, &s->voters);
	(void)wire_require(in, s->role == ROLE_REPLICA || s->epoch != 0);
}

void standing_on_standing(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct consensus *c = m->consensus;
	struct link_consensus *own = &l->consensus;
	struct standing s = { 0 };
	read_standing(in, &s);
	if (in->is_bad)
		return;
	if (s.role != ROLE_PRIMARY || s.epoch != own->standing.epoch) {
		own->has_base = false;
		own->stamp = own->committed = own->granted_stamp = own->sent_accepted = 0;
		own->fresh_ask = own->fresh_index = 0;
		if (c->log.source == l)
			source_follow(m, NULL, 0);
	}
	own->standing = s;
	own->has_arrived = c->is_due = true;
	l->peer->consensus.witness.epoch = max_u64(l->peer->consensus.witness.epoch, s.epoch);
	c->witness.epoch = max_u64(c->witness.epoch, s.witness.epoch);
	if (cut_precedes(c->witness.cut, s.witness.cut))
		c->witness.cut = s.witness.cut;
}

void standing_on_base(struct mesh *m, struct peer_link *l, struct wire *in)
{
	const struct slice fields = wire_take(in, in->left);
	if (!wire_require(in, l->consensus.standing.role == ROLE_PRIMARY))
		return;
	buf_clear(&l->consensus.base);
	buf_append(&l->consensus.base, fields.ptr, fields.len);
	l->consensus.has_base = m->consensus->is_due = true;
}
