/* Commands that a proxy does without the shard's worker.
 *
 * GET is answered from the shard's arena (PROTOCOLS 3, store/reader.h). Legal only if this
 * connection has nothing in flight that any shard might still execute, and if every multi published
 * before the request arrived is done there. Anything unusual is the owner's business. The owner
 * is told of these reads in batches, so that LRU and LFU know the keys are in use.
 *
 * PUBLISH is done here if nobody else's clients are subscribed to anything of that shard: then this
 * proxy knows all who get the message, and gives messages their order. What any shard has sent here
 * before must have been given to them already.
 */
#include <string.h>

#include "bulkhead/base/scratch.h"
#include "bulkhead/resp/writer.h"
#include "direct.h"
#include "proxy.h"
#include "pubsub/message_order.h"
#include "pubsub/pubsub.h"
#include "reply/reply.h"
#include "routing/batch.h"
#include "routing/route.h"
#include "routing/shards.h"

enum { MESSAGE_MAX = 16 << 10 }; /* longer ones are counted against the node's memory first */
enum { IDLE_TOLD_S = 60 };       /* a key that was not used for so long, as its owner believes */
/* A batch is sent at this size, so that it fits any ring. */
enum { SAMPLE_BYTES = 4096 };

void direct_flush_samples(struct shard_link *l)
{
	struct request_source keys[SAMPLE_KEYS];
	const char *at = l->sample.data;
	unsigned n = l->sample_count;
	if (!n)
		return;
	for (unsigned i = 0; i < n; i++) {
		uint32_t len;
		memcpy(&len, at, sizeof(len));
		keys[i] = (struct request_source){ .data = at + sizeof(len), .len = len };
		at += sizeof(len) + len;
	}
	struct request_head head = {
		.kind = REQUEST_SAMPLE,
		.command = COMMAND_get,
		.shards = 1ull << l->index,
		.argc = n,
		.db = (uint8_t)l->sample_db,
		.resp = 2,
		.order = shards_horizon(l->index),
		.body_bytes = (uint32_t)request_body_bytes(keys, n),
	};
	/* A full ring means that the owner has more important things to do: the sample is dropped.
	 * */
	if (head.body_bytes <= request_inline_body_max(&l->writer) &&
	    request_writer_leaves(&l->writer, request_record_bytes(head.body_bytes),
				  BATCH_MARKER_ROOM) &&
	    request_writer_put(&l->writer, &head, keys, NULL))
		batch_submit(l);
	l->sample_count = 0;
	buf_clear(&l->sample);
}

/* Eviction needs every read that can change a key's access word. Under other policies, only OBJECT
 * IDLETIME shows it, and a sample will do. */
static bool should_report(struct shard_link *l, uint32_t idle_s)
{
	switch (proxy.settings.maxmemory_policy) {
	case POLICY_ALLKEYS_LFU:
	case POLICY_VOLATILE_LFU:
		return true;
	case POLICY_ALLKEYS_LRU:
	case POLICY_VOLATILE_LRU:
		return idle_s > 0;
	default:
		return idle_s >= IDLE_TOLD_S ||
		       (idle_s > 0 && ++l->sample_skip % SAMPLE_EVERY == 0);
	}
}

static void sample(struct shard_link *l, unsigned db, const struct arg *key, uint32_t idle_s)
{
	if (!should_report(l, idle_s))
		return;
	if (l->sample_count && l->sample_db != db)
		direct_flush_samples(l);
	l->sample_db = db;
	buf_append(&l->sample, &key->len, sizeof(key->len));
	buf_append(&l->sample, key->ptr, key->len);
	if (++l->sample_count == SAMPLE_KEYS || l->sample.len >= SAMPLE_BYTES)
		direct_flush_samples(l);
}

static bool evicts_by_access(void)
{
	int policy = proxy.settings.maxmemory_policy;
	return policy == POLICY_ALLKEYS_LRU || policy == POLICY_VOLATILE_LRU ||
	       policy == POLICY_ALLKEYS_LFU || policy == POLICY_VOLATILE_LFU;
}

void direct_sample_foreign(const struct client *c, const struct command *cmd, uint32_t argc,
			   const struct arg *argv)
{
	static struct scratch room;
	if ((cmd->where != RUN_HOME && cmd->where != RUN_SCRIPT) || !evicts_by_access() ||
	    (c->flags & CLIENT_NO_TOUCH) || proxy.shard_count == 1)
		return;
	struct key_ref *keys = scratch_take(&room, argc * sizeof(*keys));
	int n = command_keys(cmd, argc, argv, keys, argc);
	if (n < 2 || (uint32_t)n > argc)
		return;
	unsigned home = command_home(argv, keys, n, proxy.shard_count);
	for (int i = 0; i < n; i++) {
		const struct arg *key = &argv[keys[i].index];
		unsigned s = route_shard_of(key->ptr, key->len);
		if (s != home && proxy.shards[s].state == SHARD_UP && key->len <= SAMPLE_BYTES)
			sample(&proxy.shards[s], c->db, key, IDLE_TOLD_S);
	}
}

static bool get(struct client *c, const struct arg *arg)
{
	/* With appendfsync always an answer waits for the disk, and the shard knows how long. */
	if ((c->flags & (CLIENT_MONITOR | CLIENT_TRACKS)) ||
	    (proxy.settings.appendonly && proxy.settings.appendfsync == FSYNC_ALWAYS))
		return false;
	struct key k;
	key_init(&k, arg->ptr, arg->len);
	unsigned s = partition_shard(k.partition, proxy.shard_count);
	struct shard_link *l = &proxy.shards[s];
	if (l->state != SHARD_UP || c->busy_shards != 0)
		return false;
	struct proxy_stats *st = proxy_stats();
	buf_clear(&proxy.scratch);
	uint32_t idle_s;
	enum read_result r = arena_read_string(&l->view, c->db, &k, shards_horizon(s), proxy.now_ms,
					       &proxy.scratch, &idle_s);
	bool is_event = (proxy.settings.notify_keyspace_events & NOTIFY_MISS) != 0;
	if (r == READ_ASK || (r != READ_FOUND && is_event)) {
		st->direct_read_misses++;
		return false;
	}
	st->direct_reads++;
	proxy.page->direct_reads[s]++;
	struct buf *out = client_reply(c);
	if (r == READ_FOUND) {
		st->keyspace_hits++;
		resp_write_bulk(out, proxy.scratch.data, proxy.scratch.len);
	} else {
		st->keyspace_misses++;
		resp_write_nil(out, c->resp);
	}
	client_reply_end(c);
	if (r == READ_FOUND && !(c->flags & CLIENT_NO_TOUCH))
		sample(l, c->db, arg, idle_s);
	return true;
}

/* ---- PUBLISH ---- */

/* Has everything that the shard has posted for clients of this proxy reached them? What is
 * committed counts, for another publisher may have its answer before the message can be seen in
 * this ring. */
static bool has_all_messages(const struct shard_link *l)
{
	unsigned index = (unsigned)(proxy.link_generation % BH_RING_GENERATIONS);
	const struct link_position *sent = &l->page->link[proxy.slot][index];
	const struct link_backlog *waiting = &l->page->backlog[proxy.slot][index];
	return __atomic_load_n(&waiting->first, __ATOMIC_ACQUIRE) == NULL &&
	       __atomic_load_n(&waiting->is_lost, __ATOMIC_ACQUIRE) == 0 &&
	       __atomic_load_n(&sent->reply_tail, __ATOMIC_RELAXED) == l->reply_position;
}

static bool others_listen(const struct shard_link *l, enum channel_kind kind)
{
	uint64_t own = 1ull << (proxy.slot * BH_RING_GENERATIONS +
				proxy.link_generation % BH_RING_GENERATIONS);
	uint64_t links;
	return !arena_read_listeners(&l->view, kind, &links) || (links & ~own) != 0;
}

static bool publish(struct client *c, enum channel_kind kind, const struct arg *argv)
{
	unsigned s = route_shard_of(argv[1].ptr, argv[1].len);
	struct shard_link *l = &proxy.shards[s];
	if (proxy.settings.node_id != 0)
		return false; /* peers get it from the worker */
	if (c->first || l->state != SHARD_UP || argv[1].len + argv[2].len > MESSAGE_MAX ||
	    others_listen(l, kind) ||
	    (kind == CHANNEL_EXACT && others_listen(l, CHANNEL_PATTERN)) || !has_all_messages(l) ||
	    !message_order_is_idle())
		return false;
	uint64_t count = messages_give(kind, s, &argv[1], &argv[2]);
	resp_write_int(client_reply(c), (int64_t)count);
	client_reply_end(c);
	return true;
}

bool direct_run(struct client *c, const struct command *cmd, const struct arg *argv)
{
	switch (cmd->id) {
	case COMMAND_get:
		/* A read of a longer key could not be reported to the worker. */
		return argv[1].len < REQUEST_INLINE_MAX && get(c, &argv[1]);
	case COMMAND_publish:
		return publish(c, CHANNEL_EXACT, argv);
	case COMMAND_spublish:
		return publish(c, CHANNEL_SHARD, argv);
	default:
		return false;
	}
}
