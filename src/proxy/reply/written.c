#include "reply/reply.h"

#include "bulkhead/mesh/page.h"

static uint64_t taken_loss_ms;

static uint64_t undeclared_writes(void)
{
	uint64_t sum = 0;
	for (unsigned i = 0; i < proxy.shard_count; i++)
		sum += atomic_load(&proxy.shards[i].page->replica.undeclared_writes);
	return sum;
}

void written_add_undeclared(struct written *w)
{
	struct mesh_routes routes;
	if (!w->has_scripts || w->undeclared_writes == undeclared_writes())
		return;
	const struct partset held = gossippage_routes(proxy.gossip, &routes) != 0
					    ? routes.node[0].receives
					    : partset_all();
	partset_join(&w->recent, &held);
}

static bool is_hit(const struct written *w, const struct gossip_loss *loss)
{
	if (loss->found_ms <= w->reviewed_ms)
		return false;
	/* The page has only the latest loss of a partition, and the client may have missed two. */
	return w->answered_us >= loss->kept_us || loss->previous_ms > w->reviewed_ms;
}

__attribute__((noinline)) static void review(struct written *w, uint64_t latest_ms)
{
	written_add_undeclared(w);
	struct partset all = w->recent;
	partset_join(&all, &w->earlier);
	PARTSET_EACH (p, &all) {
		if (w->state == WRITTEN_SOUND && is_hit(w, &proxy.gossip->losses.of[p]))
			w->state = WRITTEN_LOST;
	}
	w->reviewed_ms = latest_ms;
}

bool written_is_lost(struct written *w)
{
	const uint64_t latest_ms = proxy.may_redirect ? proxy.gossip->losses.latest_ms : 0;
	if (latest_ms != w->reviewed_ms)
		review(w, latest_ms);
	return w->state != WRITTEN_SOUND;
}

void written_note(struct written *w, const struct partset *partitions, bool is_script)
{
	if (written_is_lost(w) && w->state == WRITTEN_REPORTED)
		*w = (struct written){ .reviewed_ms = w->reviewed_ms };
	w->answered_us = WRITTEN_UNANSWERED;
	partset_join(&w->recent, partitions);
	if (is_script && !w->has_scripts) {
		w->has_scripts = true;
		w->undeclared_writes = undeclared_writes();
	}
}

bool written_has_untracked_loss(void)
{
	return proxy.gossip != NULL && !proxy.may_redirect &&
	       proxy.gossip->losses.latest_ms != taken_loss_ms;
}

uint64_t written_take_untracked_loss(void)
{
	taken_loss_ms = proxy.gossip->losses.latest_ms;
	return taken_loss_ms;
}
