#include "redirect/redirect.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/mesh/page.h"
#include "reply/reply.h"

#define NO_MAJORITY "this node cannot reach a majority, command not executed"

enum { BACKLOG_SHARE = 4 }; /* 1/n of a shard's backlog may be uncommitted */

static bool is_congested;

/* The shard that last gave up a reply, and its commit position then. */
static struct {
	const struct shard_link *shard;
	uint64_t position;
} stall;

static uint64_t backlog_end(const struct shard_link *l)
{
	return __atomic_load_n(&l->page->replica.end, __ATOMIC_ACQUIRE);
}

void strong_note_uncommitted(const struct shard_link *l)
{
	stall.position = gossippage_committed(proxy.gossip, l->index);
	stall.shard = backlog_end(l) > stall.position ? l : NULL;
}

bool strong_is_stalled(void)
{
	if (stall.shard != NULL &&
	    (stall.shard->page == NULL || /* a reshard has removed it */
	     gossippage_committed(proxy.gossip, stall.shard->index) != stall.position))
		stall.shard = NULL;
	return stall.shard != NULL;
}

void strong_look(void)
{
	uint64_t total = 0;
	is_congested = false;
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		const struct replica_words *words = &proxy.shards[s].page->replica;
		const uint64_t committed = gossippage_committed(proxy.gossip, s),
			       end = backlog_end(&proxy.shards[s]),
			       bytes = end > committed ? end - committed : 0;
		total += bytes;
		/* A write that the backlog lacks reaches the replicas only by a state sync. */
		is_congested |= bytes > words->size / BACKLOG_SHARE ||
				__atomic_load_n(&words->omitted_end, __ATOMIC_RELAXED) > committed;
	}
	is_congested |= total > STRONG_WINDOW_BYTES;
}

bool strong_is_congested(void)
{
	return is_congested;
}

/* Cluster clients ask for the slot map again after CLUSTERDOWN, but not after other errors. */
const char *strong_no_quorum(void)
{
	return cluster_mode(&proxy.settings).has_cluster_protocol ? "CLUSTERDOWN " NO_MAJORITY
								  : "NOQUORUM " NO_MAJORITY;
}

bool strong_covers(const struct command *cmd)
{
	return (cmd->flags & CMD_MAY_REPLICATE) || command_touches_data(cmd);
}

const char *strong_reply_error(const struct pending *p, uint16_t flags)
{
	const struct command *cmd = &command_table[p->command];
	if ((flags & REPLY_IS_RETRY) || !strong_covers(cmd) ||
	    (p->accepts_stale && !(flags & REPLY_IS_UNCOMMITTED)))
		return NULL;
	const bool only_reads = (cmd->flags & CMD_READONLY) ||
				!(cmd->flags & (CMD_WRITE | CMD_SCRIPT | CMD_MAY_REPLICATE));
	if (only_reads) /* it is safe to repeat */
		return strong_no_quorum();
	/* The write has run here. A later primary may commit it or undo it, so WAIT cannot tell. */
	if (p->client != NULL && proxy.may_redirect)
		p->client->written.state = p->is_silent ? WRITTEN_LOST : WRITTEN_REPORTED;
	return ERR_UNCERTAIN;
}

/* The backlog's end is read after the data, so it is at least as late (tests/model/hold.pml). */
bool strong_confirms_read(const struct client *c, uint64_t shards, uint64_t leadership)
{
	/* A replica may be stale, which only a client that has sent READONLY accepts. */
	if (leadership == 0 && !(c->flags & CLIENT_READS_REPLICAS))
		return false;
	const uint64_t now_ms = FAULT_BREAKS("strong.lease") ? 0 : clock_mono_ms();
	for (; shards != 0; shards &= shards - 1) {
		const unsigned s = (unsigned)__builtin_ctzll(shards);
		const uint64_t end = backlog_end(&proxy.shards[s]);
		if (gossippage_commit_state(proxy.gossip, leadership, s, end, now_ms) !=
		    COMMIT_DONE)
			return false;
	}
	return true;
}
