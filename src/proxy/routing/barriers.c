#include "routing/routing.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/mesh/page.h"
#include "holds.h"
#include "reply/reply.h"

enum { DEFINITION_PATIENCE_MS = 1000 };

struct held_reply {
	struct list link;
	struct pending *pending;
	struct write_position position;
	uint64_t until_ms;
};

static struct list held = { &held, &held }; /* oldest first */

void barriers_want(uint64_t since_us)
{
	if (since_us <= proxy.page->barrier_wanted_us)
		return;
	proxy.page->barrier_wanted_us = since_us;
	peer_wait_ring_gossip();
}

bool barriers_have_passed(uint64_t since_us)
{
	return since_us < proxy.gossip->barrier_us;
}

struct barrier_writes {
	struct write_position position;
	uint64_t backlogs[];
};

struct barrier_writes *barriers_mark_writes(void)
{
	if (!proxy.has_primary || cluster_mode(&proxy.settings).has_one_role)
		return NULL;
	struct barrier_writes *w = mem_alloc(sizeof(*w) + proxy.shard_count * sizeof(uint64_t));
	for (unsigned i = 0; i < proxy.shard_count; i++)
		w->backlogs[i] = atomic_load(&proxy.shards[i].page->replica.committed_own);
	w->position =
		(struct write_position){ .backlogs = w->backlogs, .shards = proxy.shard_count };
	proxypage_add_peer_waits(proxy.page, 1);
	peer_wait_ring_gossip();
	return w;
}

bool barriers_peers_have(const struct barrier_writes *w)
{
	return gossippage_is_acked(proxy.gossip, &w->position);
}

void barriers_forget_writes(struct barrier_writes *w)
{
	if (w)
		proxypage_add_peer_waits(proxy.page, -1);
	mem_free(w);
}

void barriers_on_definition(struct pending *p, void *arg)
{
	(void)arg;
	if (!p->client || p->is_silent || p->reply.len == 0 || p->reply.data[0] == '-')
		return;
	struct held_reply *h = mem_alloc(sizeof(*h));
	h->pending = pending_defer_reply(p);
	h->position = (struct write_position){
		.definitions.libraries = proxy.shards[0].page->replica.libraries_stamp,
	};
	h->until_ms = clock_mono_ms() + DEFINITION_PATIENCE_MS;
	list_append(&held, &h->link);
	proxypage_add_peer_waits(proxy.page, 1);
	peer_wait_ring_gossip();
}

/* In strong mode the reply waits for a majority anyway, and only the primary searches. */
bool barriers_concern(const struct command *cmd)
{
	if (proxy.gossip == NULL || cluster_mode(&proxy.settings).has_consensus)
		return false;
	if (cmd->traits & TRAIT_DEFINES)
		return (cmd->acl & ACL_SEARCH) || proxy.shards[0].page->search.index_count > 0;
	return cmd->parent == COMMAND_function && (cmd->flags & CMD_WRITE);
}

void barriers_watch_reply(struct client *c, const struct command *cmd,
			  void (*on_done)(struct pending *, void *))
{
	struct pending *p = c->last;
	if (p != NULL && p->command == cmd->id && p->state == PENDING_OPEN && p->on_done == NULL)
		p->on_done = on_done;
}

/* The time limit is for a gossip process or a peer that does not run. */
static bool must_wait(const struct held_reply *h)
{
	return !gossippage_is_acked(proxy.gossip, &h->position) && proxy.mono_ms < h->until_ms &&
	       !proxy.is_stopping && !hold_is_on(HOLD_RESHARD);
}

void barriers_step(void)
{
	while (!list_empty(&held)) {
		struct held_reply *h = list_container(held.next, struct held_reply, link);
		if (must_wait(h))
			return;
		list_remove(&h->link);
		proxypage_add_peer_waits(proxy.page, -1);
		pending_finish(h->pending);
		mem_free(h);
	}
}
