/* Commands that a proxy does without the shard's worker.
 *
 * Simple reads are answered from the shards' arenas (PROTOCOLS 3, store/reader.h), provided that
 * the connection has no request in flight, this proxy has queued no write to the keys, and the
 * shards have executed every published cross-shard transaction that could change them. With
 * `appendfsync always`, the keys must also be durable. Anything unusual is left to the worker.
 * Reads are reported to it in batches, so that LRU and LFU know that the keys are in use.
 *
 * A long value is copied once this way, and three times through the worker. But any write to its
 * partition spoils the copy, so the snapshot is checked after each piece, and there is one attempt.
 *
 * PUBLISH is done here if nobody else's clients are subscribed to anything of that shard: then this
 * proxy knows all who get the message, and gives messages their order. What any shard has sent here
 * before must have been given to them already.
 */
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/log/unsynced.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/resp/writer.h"
#include "budget.h"
#include "direct.h"
#include "direct/answer.h"
#include "direct/lookahead.h"
#include "proxy.h"
#include "pubsub/audience.h"
#include "pubsub/message_order.h"
#include "pubsub/pubsub.h"
#include "redirect/strong.h"
#include "redirect/torn.h"
#include "reply/reply.h"
#include "routing/batch.h"
#include "routing/group.h"
#include "routing/queued.h"
#include "routing/route.h"
#include "routing/shards.h"
#include "session/session.h"

enum { MESSAGE_MAX = 16 << 10 }; /* longer ones are counted against the node's memory first */
enum { IDLE_TOLD_S = 60 };       /* a key that was not used for so long, as its owner believes */
/* A batch is sent at this size, so that it fits any ring. */
enum { SAMPLE_BYTES = 4096 };
/* Nobody waits for samples, so the worker is woken only for this many bytes, or by the timer. */
enum { QUIET_SAMPLE_BYTES = 8192 };
enum { READ_ARGS_MAX = 128, READ_TRIES = 3 };
/* Of all long replies in one turn. The others go through the worker, and are sent in slices. */
enum { TURN_LONG_BYTES = 4 << 20 };

/* A direct read in progress. The arrays have an element for each key. */
struct read {
	unsigned count;
	uint64_t shards;
	bool needs_sync;
	uint64_t seq[READ_ARGS_MAX];
	struct read_lookup lookups[READ_ARGS_MAX];
	struct read_entry entries[READ_ARGS_MAX];
	const struct read_entry *found[READ_ARGS_MAX]; /* NULL: absent */
};

static struct read reading;

static struct {
	uint64_t turn, bytes;
} long_replies;

static void wake_for_samples(struct shard_link *l)
{
	if (l->quiet_sample_bytes > 0)
		proxy.bells_due |= 1ull << l->index;
	l->quiet_sample_bytes = 0;
}

static void flush_samples(struct shard_link *l)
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
	    request_writer_put(&l->writer, &head, keys))
		batch_submit_quietly(l);
	l->quiet_sample_bytes += request_record_bytes(head.body_bytes);
	if (l->quiet_sample_bytes >= QUIET_SAMPLE_BYTES)
		wake_for_samples(l);
	l->sample_count = 0;
	buf_clear(&l->sample);
}

void direct_flush_samples(void)
{
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		flush_samples(&proxy.shards[s]);
		wake_for_samples(&proxy.shards[s]);
		proxy.shards[s].sample_skip = 0;
	}
}

/* Eviction needs every read that can change a key's access word. Under other policies, only OBJECT
 * IDLETIME shows it, and a sample will do once there are many reads. */
static bool should_report(struct shard_link *l, uint32_t idle_s)
{
	switch (proxy.settings.maxmemory_policy) {
	case POLICY_ALLKEYS_LFU:
	case POLICY_VOLATILE_LFU:
		return true;
	case POLICY_ALLKEYS_LRU:
	case POLICY_VOLATILE_LRU:
		return idle_s > 0;
	case POLICY_ALLKEYS_LRM:
	case POLICY_VOLATILE_LRM:
		return false;
	default:
		return idle_s >= IDLE_TOLD_S ||
		       (idle_s > 0 &&
			(++l->sample_skip <= SAMPLE_KEYS || l->sample_skip % SAMPLE_EVERY == 0));
	}
}

static void sample(struct shard_link *l, unsigned db, const struct arg *key, uint32_t idle_s)
{
	if (!should_report(l, idle_s))
		return;
	if (l->sample_count && l->sample_db != db)
		flush_samples(l);
	l->sample_db = db;
	buf_append(&l->sample, &key->len, sizeof(key->len));
	buf_append(&l->sample, key->ptr, key->len);
	if (++l->sample_count == SAMPLE_KEYS || l->sample.len >= SAMPLE_BYTES)
		flush_samples(l);
}

void direct_sample_foreign(const struct client *c, const struct command *cmd, uint32_t argc,
			   const struct arg *argv)
{
	static struct scratch room;
	const bool is_wanted =
		cmd->id == COMMAND_mget || ((cmd->where == RUN_HOME || cmd->where == RUN_SCRIPT) &&
					    settings_evict_by_access(&proxy.settings));
	if (!is_wanted || (c->flags & CLIENT_NO_TOUCH) || proxy.shard_count == 1)
		return;
	struct key_ref *keys = scratch_take(&room, argc * sizeof(*keys));
	int n = command_keys(cmd, argc, argv, keys, argc);
	if (n < 2 || (uint32_t)n > argc)
		return;
	unsigned home = group_runner(c, command_home(argv, keys, n, proxy.shard_count));
	for (int i = 0; i < n; i++) {
		const struct arg *key = &argv[keys[i].index];
		unsigned s = route_shard_of(key->ptr, key->len);
		if (s != home && proxy.shards[s].state == SHARD_UP && key->len < REQUEST_INLINE_MAX)
			sample(&proxy.shards[s], c->db, key, 1);
	}
}

/* ---- reads ---- */

/* The horizons are read after all sequence locks. A transaction that one shard has executed was
 * published before that, so it is within the horizons of the others (tests/model/snapshot.pml).
 * Likewise, a round that one shard has merged was staged on the others (crdt/round.h). */
static bool begin_snapshot(struct read *r)
{
	for (unsigned i = 0; i < r->count; i++) {
		const struct read_lookup *l = &r->lookups[i];
		if (!arena_read_begin(l->view, l->key.partition, &r->seq[i]))
			return false;
		if (r->needs_sync && unsynced_has(l->view->page, &l->key))
			return false;
	}
	for (uint64_t left = r->shards; left != 0; left &= left - 1) {
		if (!shards_is_readable((unsigned)__builtin_ctzll(left)))
			return false;
	}
	return true;
}

static bool is_snapshot_valid(const struct read *r)
{
	for (unsigned i = 0; i < r->count; i++) {
		const struct read_lookup *l = &r->lookups[i];
		if (!arena_read_is_valid(l->view, l->key.partition, r->seq[i]))
			return false;
	}
	return true;
}

static bool may_copy(const struct answer *a, uint64_t left)
{
	if (long_replies.turn != proxy.turns) {
		long_replies.turn = proxy.turns;
		long_replies.bytes = 0;
	}
	uint64_t bytes = a->out->len + left;
	if (long_replies.bytes + bytes > TURN_LONG_BYTES || !is_snapshot_valid(&reading))
		return false;
	/* Where memory is short, the worker decides who gets it. */
	return bytes <= a->out->cap ||
	       (!budget_is_tight() && budget_allows(POOL_DIRECT_REPLY, 2 * bytes));
}

static bool find_entries(struct read *r, unsigned db)
{
	bool is_miss_an_event = (proxy.settings.notify_keyspace_events & NOTIFY_MISS) != 0;
	for (unsigned i = 0; i < r->count; i++) {
		const struct read_lookup *l = &r->lookups[i];
		enum read_result result =
			arena_read_entry(l->view, db, &l->key, proxy.now_ms, &r->entries[i]);
		if (result == READ_ASK || (result == READ_ABSENT && is_miss_an_event))
			return false;
		r->found[i] = result == READ_FOUND ? &r->entries[i] : NULL;
	}
	return true;
}

/* Leaves a reply from a consistent snapshot in a->out, or returns false. */
static bool build_reply(struct read *r, unsigned db, const struct answer_kind *kind,
			const struct answer *a)
{
	for (unsigned try = 0; try < READ_TRIES && begin_snapshot(r); try++) {
		/* At an earlier time, a key could look alive whose deadline has removed another. */
		if (r->count > 1)
			proxy.now_ms = clock_real_ms();
		buf_clear(a->out);
		bool is_built = find_entries(r, db) && kind->write(a);
		if (is_snapshot_valid(r))
			return is_built;
		if (a->out->len > ANSWER_SHORT_BYTES)
			break;
	}
	return false;
}

static void count_read(const struct client *c, const struct read *r, bool is_access)
{
	struct proxy_stats *st = proxy_stats();
	st->direct_reads++;
	for (uint64_t left = r->shards; left != 0; left &= left - 1)
		proxy.page->direct_reads[__builtin_ctzll(left)]++;
	for (unsigned i = 0; i < r->count; i++) {
		const struct read_lookup *l = &r->lookups[i];
		st->keyspace_hits += r->found[i] != NULL;
		st->keyspace_misses += r->found[i] == NULL;
		if (r->found[i] && is_access && !(c->flags & CLIENT_NO_TOUCH))
			sample(&proxy.shards[l->shard], c->db,
			       &(struct arg){ l->key.ptr, l->key.len }, r->found[i]->idle_s);
	}
}

static bool may_read(const struct client *c, uint32_t argc, const struct arg *argv)
{
	if ((c->busy_shards != 0 && !FAULT_BREAKS("direct.own_writes")) ||
	    (c->flags & (CLIENT_MONITOR | CLIENT_TRACKS)) || argc - 1 > READ_ARGS_MAX)
		return false;
	/* A read of a longer key could not be reported to the worker. */
	for (uint32_t i = 1; i < argc; i++) {
		if (argv[i].len >= REQUEST_INLINE_MAX)
			return false;
	}
	return true;
}

static bool read_directly(struct client *c, const struct command *cmd, uint32_t argc,
			  const struct arg *argv)
{
	struct read *r = &reading;
	const struct answer_kind *kind = answer_kind_of(cmd);
	if (!may_read(c, argc, argv))
		return false;
	r->count = cmd->last_key == 1 ? 1 : argc - 1;
	r->shards = 0;
	lookahead_keys(c, &argv[1], r->count, r->lookups);
	for (unsigned i = 0; i < r->count; i++) {
		const struct read_lookup *l = &r->lookups[i];
		if (!l->view || queued_has(QUEUED_WRITE, l->shard, &l->key))
			return false;
		r->shards |= 1ull << l->shard;
	}
	const struct answer a = { argc, argv, c->resp, r->found, &proxy.scratch, may_copy };
	const struct cluster_mode mode = cluster_mode(&proxy.settings);
	const bool needs_majority = mode.replies_need_majority;
	r->needs_sync = mode.holds_replies && !needs_majority;
	const uint64_t leadership = needs_majority ? gossippage_leadership(proxy.gossip) : 0;
	bool is_answered = build_reply(r, c->db, kind, &a) && torn_is_unchanged() &&
			   (!needs_majority || strong_confirms_read(c, r->shards, leadership));
	if (a.out->len > ANSWER_SHORT_BYTES) {
		long_replies.bytes += a.out->len;
		proxy_worked(a.out->len);
	}
	if (is_answered) {
		c->last_reply_bytes = a.out->len;
		client_reply_buf(c, a.out);
		count_read(c, r, kind->is_access);
	} else {
		proxy_stats()->direct_read_misses++;
	}
	buf_clear(a.out);
	if (a.out->cap > 2 * ANSWER_SHORT_BYTES)
		buf_free(a.out);
	return is_answered;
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

/* After a cold start, the arena lacks a proxy's subscriptions until that has sent them again. */
static bool knows_all_listeners(const struct shard_link *l)
{
	for (unsigned i = 0; i < proxy.page_count; i++) {
		if (proxy.pages[i]->subscribed_epoch[l->index] != l->page->arena_epoch)
			return false;
	}
	return true;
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
	struct key channel;
	key_init(&channel, argv[1].ptr, argv[1].len);
	unsigned s = partition_shard(channel.partition, proxy.shard_count);
	struct shard_link *l = &proxy.shards[s];
	if (cluster_mode(&proxy.settings).is_member || l->page->feed.id != 0)
		return false; /* peers and Redis replicas get it from the worker */
	if (audience_is_changing(s) || queued_has(QUEUED_WRITE, s, &channel))
		return false;
	if (c->first || l->state != SHARD_UP || argv[1].len + argv[2].len > MESSAGE_MAX ||
	    !knows_all_listeners(l) || others_listen(l, kind) ||
	    (kind == CHANNEL_EXACT && others_listen(l, CHANNEL_PATTERN)) || !has_all_messages(l) ||
	    !message_order_is_idle())
		return false;
	uint64_t count = messages_give(kind, s, &argv[1], &argv[2]);
	resp_write_int(client_reply(c), (int64_t)count);
	client_reply_end(c);
	return true;
}

bool direct_run(struct client *c, const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	switch (cmd->id) {
	case COMMAND_publish:
		return publish(c, CHANNEL_EXACT, argv);
	case COMMAND_spublish:
		return publish(c, CHANNEL_SHARD, argv);
	default:
		return read_directly(c, cmd, argc, argv);
	}
}
