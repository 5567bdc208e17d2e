#include "routing/barriers.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/mesh/page.h"
#include "holds.h"
#include "reply/pending.h"
#include "routing/peer_wait.h"

struct held_reply {
	struct list link;
	struct pending *pending;
	uint64_t since_us;
};

static struct list held = { &held, &held }; /* oldest first */

void barriers_want(enum barrier_kind kind, uint64_t since_us)
{
	if (since_us <= proxy.page->barrier_wanted_us[kind])
		return;
	proxy.page->barrier_wanted_us[kind] = since_us;
	peer_wait_ring_gossip();
}

bool barriers_have_passed(enum barrier_kind kind, uint64_t since_us)
{
	return since_us < proxy.gossip->barrier_us[kind];
}

void barriers_on_definition(struct pending *p, void *arg)
{
	(void)arg;
	if (!p->client || p->is_silent || p->reply.len == 0 || p->reply.data[0] != '+')
		return;
	struct held_reply *h = mem_alloc(sizeof(*h));
	h->pending = pending_defer_reply(p);
	h->since_us = clock_mono_ns() / 1000;
	list_append(&held, &h->link);
	barriers_want(BARRIER_DEFINITIONS, h->since_us);
}

/* In strong mode the reply waits for a majority anyway, and only the primary searches. */
bool barriers_concern(const struct command *cmd)
{
	return proxy.gossip != NULL && !cluster_mode(&proxy.settings).has_consensus &&
	       ((cmd->acl & ACL_SEARCH) || proxy.shards[0].page->search.index_count > 0);
}

void barriers_watch_reply(struct client *c, const struct command *cmd,
			  void (*on_done)(struct pending *, void *))
{
	struct pending *p = c->last;
	if (p != NULL && p->command == cmd->id && p->state == PENDING_OPEN && p->on_done == NULL)
		p->on_done = on_done;
}

/* The time limit is for a gossip process that does not run. */
static bool must_wait(const struct held_reply *h)
{
	return !barriers_have_passed(BARRIER_DEFINITIONS, h->since_us) &&
	       proxy.mono_ms < h->since_us / 1000 + BARRIER_DEFINITIONS_MS && !proxy.is_stopping &&
	       !hold_is_on(HOLD_RESHARD);
}

void barriers_step(void)
{
	while (!list_empty(&held)) {
		struct held_reply *h = list_container(held.next, struct held_reply, link);
		if (must_wait(h))
			return;
		list_remove(&h->link);
		pending_finish(h->pending);
		mem_free(h);
	}
}
