/* Repair fetches the late states for a case (case.c), which holds them until they are judged. On
 * the late node it fetches the primary's copy, for a withdrawal (withdraw.c).
 *
 * The states of a joint round stay held until it ends, and count as fed only if it merges them. */
#include "sync/late/fetch.h"

#include "sync/late/displaced.h"
#include "sync/late/terms.h"
#include "util/events.h"

bool late_is_surveyed(const struct late *c, unsigned p)
{
	return c->stray_rule == STRAYS_SURVEY && partset_has(&c->surveyed, p);
}

bool late_awaits_state(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	const struct late *c = &m->late;
	return c->link == l && c->is_judged && partset_has(&c->open, p) &&
	       !partset_has(&c->held, p) && !partset_has(&c->withdrawn, p) &&
	       !late_is_surveyed(c, p) && terms_is_peer_late(m, l, p);
}

bool late_needs_one_transaction(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	const struct late *c = &m->late;
	return late_awaits_state(m, l, p) && c->extent != UNSENT_TRUSTED &&
	       (c->extent != UNSENT_ALL || partset_has(&c->list.rejected, p) ||
		partset_has(&c->list.spanned, p));
}

void late_drop_state(struct late *c, unsigned p)
{
	partset_remove(&c->held, p);
	c->held_bytes -= c->state[p].len;
	buf_free(&c->state[p]);
}

bool late_takes_state(struct mesh *m, struct peer_link *l, const struct vector *v,
		      struct buf *state)
{
	struct late *c = &m->late;
	const unsigned p = (uint8_t)state->data[0];
	if (!terms_apply(m) || !vector_is_late(v, stored_get(&m->partition[p].fed)))
		return terms_hold_vector(m, p, v);
	if (!late_awaits_state(m, l, p))
		return true;
	buf_append(&c->state[p], state->data, state->len);
	c->held_bytes += state->len;
	partset_add(&c->held, p);
	partset_add(&c->outdated, p);
	partset_remove(&l->repair.got_state, p); /* a second fetch is not due to the backlog */
	return true;
}

bool late_begin_round(struct mesh *m)
{
	if (m->late.stage != LATE_READY)
		return false;
	m->late.stage = LATE_MERGING;
	return true;
}

void late_take_items(struct mesh *m, unsigned shard, struct buf *out)
{
	struct late *c = &m->late;
	PARTSET_RANGE (p, &c->joint, m->channel[shard].first, m->channel[shard].end) {
		wire_put_u8(out, WORKER_STATE_PUT);
		wire_put_bytes(out, slice_of_buf(&c->state[p]));
		c->held_bytes -= c->state[p].len;
		buf_free(&c->state[p]);
	}
}

void late_end_round(struct mesh *m, bool is_merged)
{
	struct late *c = &m->late;
	if (c->stage != LATE_MERGING)
		return;
	PARTSET_EACH (p, &c->joint) {
		if (!is_merged && partset_has(&m->paused, p)) /* until the state is merged */
			stored_join(&m->partition[p].repair.refused,
				    stored_get(&c->link->report.latest[p]));
		late_drop_state(c, p);
	}
	m->parts.is_complete = false;
	c->has_merged |= is_merged;
	c->is_releasing = false;
	c->stage = LATE_FETCHING;
	m->is_repair_due = true;
	wake_in(m, 0);
}

/* The texts share the queue of the definitions (displaced.c). */
void late_save_doubts(struct mesh *m, unsigned p, struct slice text)
{
	if (text.len == 0)
		return;
	events_log(
		m, true,
		"this node saves the keys of partition %u that may have unsent writes, since the "
		"primary can neither merge nor list those",
		p);
	displaced_queue_text(m, text);
}

bool late_is_saving(const struct mesh *m)
{
	return m->displaced.due.len > 0 || m->displaced.text.len > 0;
}
