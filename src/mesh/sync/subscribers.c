/* Tells the peers how many clients subscribe to each channel here, and the workers how many do on
 * the peers. Not in cluster mode, whose clients ask every node and add the answers.
 *
 * A count lasts as long as the link or the worker's socket, as the delivery of messages does.
 *
 * Invariant: `remote` is the sum of the links' tables.
 */
#include "sync/sync.h"

#include "bulkhead/crdt/subscribers.h"
#include "transport/transport.h"
#include "util/util.h"

void subscribers_open(struct mesh *m, const struct mesh_config *config)
{
	m->subscribers.is_on = !config->has_routes;
	channel_counts_init(&m->subscribers.own);
	channel_counts_init(&m->subscribers.remote);
}

/* Returns true if a table that counts as so large may take the count. */
static bool fits(struct mesh *m, const struct channel_counts *t, uint64_t bytes,
		 const struct channel_count *c)
{
	if (bytes < memory_share(m, POOL_CHANNEL_COUNTS) || c->clients == 0 ||
	    channel_counts_get(t, c->name) != 0)
		return true;
	events_log(m, true,
		   "there are too many channels: PUBSUB and PUBLISH do not count the subscribers "
		   "of new ones on other nodes, but messages reach them; raise node-memory, "
		   "and run bulkheadctl restart gossip");
	return false;
}

/* ---- peers ---- */

struct origin_link {
	struct subscribers *all;
	struct channel_counts *theirs;
};

static void set_remote(const struct origin_link *o, struct channel_name name, uint64_t clients)
{
	struct subscribers *s = o->all;
	uint64_t others =
		channel_counts_get(&s->remote, name) - channel_counts_get(o->theirs, name);
	channel_counts_set(&s->remote, name, others + clients);
	s->link_bytes -= o->theirs->bytes;
	channel_counts_set(o->theirs, name, clients);
	s->link_bytes += o->theirs->bytes;
}

void subscribers_open_link(struct peer_link *l)
{
	channel_counts_init(&l->subscribers.theirs);
}

void subscribers_on_peer_counts(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct subscribers *s = &m->subscribers;
	const struct origin_link o = { s, &l->subscribers.theirs };
	for (struct channel_count c; subscribers_read(in, &c);) {
		if (s->is_on && wire_require(in, c.clients <= UINT32_MAX) &&
		    fits(m, o.theirs, num_max(s->link_bytes, s->remote.bytes), &c))
			set_remote(&o, c.name, c.clients);
	}
}

static void put_count(const struct channel_count *c, void *out)
{
	subscribers_put(out, c->name, c->clients);
}

void subscribers_send(struct mesh *m, struct peer_link *l)
{
	struct subscribers *s = &m->subscribers;
	struct buf *out = link_out(l);
	if (!s->is_on)
		return;
	channel_reader_open(&s->own, &l->subscribers.reader);
	size_t start = out->len, begin = peer_begin(out, PEER_SUBSCRIBERS), empty = out->len;
	while (flow_room(l) > 0 &&
	       channel_reader_next(&s->own, &l->subscribers.reader, put_count, out))
		;
	wire_end_section(out, begin);
	if (out->len == empty)
		out->len = start;
}

static void drop_remote(const struct channel_count *c, void *origin)
{
	set_remote(origin, c->name, 0);
}

void subscribers_close_link(struct mesh *m, struct peer_link *l)
{
	struct origin_link o = { &m->subscribers, &l->subscribers.theirs };
	channel_reader_close(&m->subscribers.own, &l->subscribers.reader);
	channel_counts_each(o.theirs, drop_remote, &o);
}

/* ---- workers ---- */

struct shard_counts {
	struct channel_counts *table;
	const struct worker_channel *channel;
};

static bool is_of_shard(const struct worker_channel *channel, struct channel_name name)
{
	unsigned p = subscribers_partition(name);
	return p >= channel->first && p < channel->end;
}

static void drop_own(const struct channel_count *c, void *arg)
{
	const struct shard_counts *shard = arg;
	if (is_of_shard(shard->channel, c->name))
		channel_counts_set(shard->table, c->name, 0);
}

static void drop_shard(struct mesh *m, const struct worker_channel *channel)
{
	struct shard_counts shard = { &m->subscribers.own, channel };
	channel_counts_each(shard.table, drop_own, &shard);
}

void subscribers_on_worker_counts(struct mesh *m, struct worker_channel *channel, struct wire *in)
{
	struct channel_counts *own = &m->subscribers.own;
	if (wire_u8(in) != 0)
		drop_shard(m, channel);
	for (struct channel_count c; subscribers_read(in, &c);) {
		if (fits(m, own, own->bytes, &c))
			channel_counts_set(own, c.name, num_min(c.clients, UINT32_MAX));
	}
}

static void put_for_shard(const struct channel_count *c, void *arg)
{
	struct worker_channel *channel = arg;
	if (c->name.kind == CHANNEL_PATTERN || is_of_shard(channel, c->name))
		put_count(c, &channel->chunk);
}

void subscribers_feed(struct mesh *m, struct worker_channel *channel)
{
	struct subscribers *s = &m->subscribers;
	struct channel_subscribers *own = &channel->subscribers;
	if (!s->is_on || !channel_has_room(channel, 2 * WINDOW_BYTES))
		return;
	channel_reader_open(&s->remote, &own->reader);
	buf_clear(&channel->chunk);
	while (channel->chunk.len < CHUNK_BYTES &&
	       channel_reader_next(&s->remote, &own->reader, put_for_shard, channel))
		;
	if (channel->chunk.len >= CHUNK_BYTES)
		wake_in(m, BATCH_US);
	if (channel->chunk.len > 0 || !own->is_asked)
		channel_put(channel, WORKER_SUBSCRIBERS, slice_of_buf(&channel->chunk));
	own->is_asked = true;
}

void subscribers_close_channel(struct mesh *m, struct worker_channel *channel)
{
	channel_reader_close(&m->subscribers.remote, &channel->subscribers.reader);
	channel->subscribers.is_asked = false;
	drop_shard(m, channel);
}
