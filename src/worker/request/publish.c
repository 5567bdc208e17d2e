/* Makes committed replies visible, and wakes their proxies. */
#include "request/request.h"

#include "memory/memory.h"
#include "wal/wal.h"

static bool may_show(struct worker *w, struct link *l, uint64_t *applied, uint64_t *reply_tail)
{
	if (w->hold.is_on)
		return hold_shows(w, l, applied, reply_tail);
	return !w->log || log_shows(w, l, applied, reply_tail);
}

void serve_publish(struct worker *w, struct link *l)
{
	const struct link_position *pos = link_position(w, l);
	uint64_t applied = pos->applied, tail = pos->reply_tail;
	if ((l->published_applied == applied && l->published_tail == tail) ||
	    !may_show(w, l, &applied, &tail))
		return;
	replication_flush(w);     /* WAIT after a reply covers the request */
	upkeep_publish_memory(w); /* INFO after a reply shows what the request did */
	l->published_tail = tail;
	l->published_applied = applied;
	reply_ring_publish(w->replies, l->slot, l->index, tail);
	reply_ring_consume(w->replies, l->slot, l->index, applied);
}

void serve_publish_all(struct worker *w)
{
	for (unsigned i = 0; i < w->links_used; i++) {
		struct link *l = &w->links[i];
		if (l->in_use && l->is_ready && !l->is_dead)
			serve_publish(w, l);
	}
}

static void ring_for_published(struct worker *w, struct link *l)
{
	if (l->is_dead ||
	    (l->belled_applied == l->published_applied && l->belled_tail == l->published_tail))
		return;
	l->belled_applied = l->published_applied;
	l->belled_tail = l->published_tail;
	doorbell_ring(&w->proxy_bells[l->slot]);
}

void serve_announce(struct worker *w, struct link *l)
{
	serve_publish(w, l);
	ring_for_published(w, l);
}

void serve_ring_for_published(struct worker *w)
{
	for (unsigned i = 0; i < w->links_used; i++) {
		if (w->links[i].in_use && w->links[i].is_ready)
			ring_for_published(w, &w->links[i]);
	}
}
