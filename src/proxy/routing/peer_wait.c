#include "routing/routing.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/mesh/page.h"
#include "reply/reply.h"
#include "session/session.h"

#define ERR_LOST \
	"UNCERTAIN another node has taken over by a failover, so this connection's last writes " \
	"may be lost"

struct peer_wait {
	int64_t wanted;
	bool is_durable;
	uint64_t client;
	struct written written;
	struct feed_status feed; /* on a standalone node, which counts its Redis replicas */
	unsigned count; /* the highest so far: a peer may acknowledge and then disconnect */
	struct write_position position;
	uint64_t backlogs[];
};

static uint32_t waits;
static int gossip_bell = -1;

void peer_wait_attach(int bell)
{
	gossip_bell = bell;
}

void peer_wait_ring_gossip(void)
{
	if (gossip_bell >= 0)
		doorbell_kick(gossip_bell);
}

/* Peers acknowledge lazily unless gossip asks them not to. One ring covers the next waits too, but
 * no worker wakes gossip for a changed library. */
static void hasten_acks(struct definition_position definitions)
{
	static uint64_t due_ms, libraries;
	if (gossip_bell < 0 || (clock_mono_ms() < due_ms && definitions.libraries == libraries))
		return;
	due_ms = clock_mono_ms() + MESH_URGENT_ACKS_MS / 2;
	libraries = definitions.libraries;
	doorbell_kick(gossip_bell);
}

struct peer_wait *peer_wait_create(struct client *c, int64_t wanted, bool is_durable)
{
	struct peer_wait *w = mem_calloc(1, sizeof(*w) + proxy.shard_count * sizeof(uint64_t));
	written_add_undeclared(&c->written);
	c->written.has_scripts = false;
	w->wanted = wanted;
	w->is_durable = is_durable;
	w->client = c->id;
	w->written = c->written;
	if (!proxy.may_redirect) /* a primary leads all partitions, so one stands for them */
		partset_add(&w->written.recent, 0);
	if (proxy.gossip == NULL)
		w->feed = feed_status(feed_node());
	if (is_durable) /* what an earlier WAIT has counted may not be on disk */
		partset_join(&w->written.recent, &w->written.earlier);
	for (unsigned i = 0; i < proxy.shard_count; i++)
		w->backlogs[i] = atomic_load(&proxy.shards[i].page->replica.committed_own);
	w->position = (struct write_position){ w->backlogs, proxy.shard_count,
					       definition_position_now(proxy.shards[0].page,
								       proxy.clock) };
	waits++;
	proxypage_add_peer_waits(proxy.page, 1);
	hasten_acks(w->position.definitions);
	return w;
}

void peer_wait_destroy(struct peer_wait *w)
{
	if (w == NULL)
		return;
	struct client *c = client_find(w->client);
	if (c != NULL && !w->is_durable) {
		partset_join(&c->written.earlier, &c->written.recent);
		c->written.recent = (struct partset){ 0 };
		c->written.earlier_count = w->count;
	}
	waits--;
	proxypage_add_peer_waits(proxy.page, -1);
	mem_free(w);
}

static unsigned count_acks(const struct peer_wait *w, const struct partset *partitions)
{
	return gossippage_count_acks(proxy.gossip, &w->position, partitions);
}

static unsigned count_now(const struct peer_wait *w)
{
	const struct written *written = &w->written;
	if (w->is_durable)
		return gossippage_count_durable(proxy.gossip, &w->position, &written->recent);
	if (partset_is_empty(&written->earlier))
		return count_acks(w, &written->recent);
	unsigned earlier = count_acks(w, &written->earlier);
	unsigned recent = count_acks(w, &written->recent);
	if (earlier < written->earlier_count)
		earlier = written->earlier_count;
	return partset_is_empty(&written->recent) || earlier < recent ? earlier : recent;
}

/* A replica of a later feed has got the writes with its RDB file. */
static unsigned count_redis_replicas(const struct peer_wait *w)
{
	const uint64_t id = feed_status(feed_node()).id;
	struct feed_replica r;
	unsigned count = 0;
	for (unsigned at = 0; feed_next_replica(feed_node(), &at, &r);) {
		const uint64_t cuts = w->is_durable ? r.durable_cuts : r.cuts;
		count += r.state == FEED_ONLINE && r.id == id && cuts != 0 &&
			 (id != w->feed.id || cuts >= w->feed.cuts);
	}
	return count;
}

/* Returns a number that changes with each acknowledgement. */
static uint64_t redis_acks_version(void)
{
	struct feed_replica r;
	uint64_t sum = 0;
	for (unsigned at = 0; feed_next_replica(feed_node(), &at, &r);)
		sum += r.state == FEED_ONLINE ? r.connected_ns + r.cuts + r.durable_cuts : 0;
	return sum;
}

unsigned peer_wait_count(struct peer_wait *w)
{
	unsigned count = proxy.gossip != NULL ? count_now(w) : count_redis_replicas(w);
	if (count > w->count && !written_has_untracked_loss())
		w->count = count;
	return w->count;
}

int64_t peer_wait_wanted(const struct peer_wait *w)
{
	return w->wanted;
}

bool peer_wait_is_over(struct peer_wait *w)
{
	return peer_wait_count(w) >= w->wanted || written_is_lost(&w->written);
}

const char *peer_wait_error(struct peer_wait *w)
{
	(void)peer_wait_count(w);
	if (!written_is_lost(&w->written))
		return NULL;
	struct client *c = client_find(w->client);
	if (c != NULL)
		c->written.state = WRITTEN_REPORTED;
	return ERR_LOST;
}

bool peer_wait_has_news(void)
{
	static uint64_t seen;
	if (waits == 0)
		return false;
	uint64_t before = seen;
	seen = proxy.gossip != NULL ? atomic_load(&proxy.gossip->acks_version)
				    : redis_acks_version();
	return seen != before;
}
