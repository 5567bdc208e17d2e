/* One request ring: its number, its position, and the violations of its proxy. */

#include <string.h>

#include "bulkhead/base/log.h"
#include "bulkhead/ipc/procfd.h"
#include "request/request.h"

struct link_position *link_position(struct worker *w, const struct link *l)
{
	return &w->page->link[l->slot][l->index];
}

unsigned links_number(const struct link *l)
{
	return l->slot * BH_RING_GENERATIONS + l->index;
}

struct link *links_by_number(struct worker *w, unsigned number)
{
	for (unsigned i = 0; i < w->links_used; i++) {
		if (w->links[i].in_use && links_number(&w->links[i]) == number)
			return &w->links[i];
	}
	return NULL;
}

static void accuse(struct worker *w, const struct link *l)
{
	struct control_proxy_dead msg = { .slot = l->slot, .generation = l->generation };
	(void)control_send(PROCFD_CONTROL, w->generation, CONTROL_LINK_VIOLATION, &msg, sizeof(msg),
			   NULL, 0, -1);
}

void link_accuse(struct worker *w, struct link *l, const char *why)
{
	if (l->is_accused)
		return;
	l->is_accused = true;
	log_error("proxy %u generation %llu violated the ring protocol: %s; disconnecting it",
		  l->slot, (unsigned long long)l->generation, why);
	accuse(w, l);
}

void link_broken(struct worker *w, struct link *l, const char *why)
{
	link_accuse(w, l, why);
	l->is_broken = true;
	w->has_broken_links = true;
	if (!l->is_dead)
		w->shard.links_alive &= ~(1ull << links_number(l));
	if (!l->is_dead) /* else the slot may have a live generation by now */
		w->live_proxies &= ~(1ull << l->slot);
}

void link_report(struct worker *w, unsigned slot, const char *why)
{
	for (unsigned i = 0; i < w->links_used; i++) {
		const struct link *l = &w->links[i];
		if (!l->in_use || l->slot != slot || l->is_dead || l->is_broken)
			continue;
		log_error("proxy %u generation %llu: %s", slot, (unsigned long long)l->generation,
			  why);
		accuse(w, l);
	}
}

/* Nobody reads a dead proxy's ring, and an earlier worker may have released its pages. */
void link_flag(struct worker *w, const struct link *l, uint64_t from, uint64_t to, uint16_t flags)
{
	if (!l->is_dead)
		reply_ring_flag(w->replies, l->slot, l->index, from, to, flags);
}

void link_hold(struct link *l, struct held_replies now)
{
	struct held_replies *last = l->held_count > 0 ? &l->held[l->held_count - 1] : NULL;
	if (last && last->applied == now.applied && last->reply_tail == now.reply_tail)
		return;
	if (l->held_count < WORKER_HELD_MAX)
		last = &l->held[l->held_count++];
	*last = now;
}

bool link_release(struct link *l, unsigned count, uint64_t *ret_applied, uint64_t *ret_reply_tail)
{
	if (count == 0)
		return false;
	*ret_applied = l->held[count - 1].applied;
	*ret_reply_tail = l->held[count - 1].reply_tail;
	l->held_count -= count;
	memmove(l->held, l->held + count, l->held_count * sizeof(l->held[0]));
	return true;
}
