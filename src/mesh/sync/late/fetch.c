/* Repair fetches the late states for a case (case.c), which holds them until they are judged. */
#include "sync/late/fetch.h"

#include "sync/late/terms.h"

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
