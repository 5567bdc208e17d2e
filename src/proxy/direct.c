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
#include "direct/direct.h"
#include "multi/transaction.h"
#include "pubsub/pubsub.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "routing/batch.h"
#include "routing/routing.h"

enum { MESSAGE_MAX = 16 << 10 }; /* longer ones are counted against the node's memory first */
enum { IDLE_TOLD_S = 60 };       /* a key that was not used for so long, as its owner believes */
/* A batch is sent at this size, so that it fits any ring. */
enum { SAMPLE_BYTES = 4096 };
/* Nobody waits for samples, so the worker is woken only for this many bytes, or by the timer. */
enum { QUIET_SAMPLE_BYTES = 8192 };
enum { READ_TRIES = 3 };
/* No command is added to replies of this length, which their client may have to read first. */
enum { TOGETHER_BYTES = 16 << 10 };
/* Of all long replies in one turn. The others go through the worker, and are sent in slices. */
enum { TURN_LONG_BYTES = 4 << 20 };
/* Likewise of all slow handlers in one turn, for which the proxy's other clients wait. */
enum { TURN_SLOW_NS = 1000 * 1000 };

/* Direct reads in progress, which share one snapshot. The arrays have an element for each key. */
struct read {
	const struct read_lookup *keys;
	unsigned count;
	uint64_t shards;
	bool is_transaction; /* all calls are answered, at one time, or none is */
	uint64_t seq[KEYED_KEYS_MAX];
	struct read_entry entries[KEYED_KEYS_MAX];
	const struct read_entry *found[KEYED_KEYS_MAX]; /* NULL: absent */
};

static struct read reading;

struct turn_account {
	uint64_t turn, spent;
};

static struct turn_account long_bytes, slow_ns;

static uint64_t spent_in_turn(struct turn_account *a)
{
	if (a->turn != proxy.turns)
		*a = (struct turn_account){ .turn = proxy.turns };
	return a->spent;
}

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
		.db = (uint16_t)l->sample_db,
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

static void sample(struct shard_link *l, unsigned db, const struct arg *key)
{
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
		if (s != home && proxy.shards[s].state == SHARD_UP &&
		    key->len < REQUEST_INLINE_MAX && should_report(&proxy.shards[s], 1))
			sample(&proxy.shards[s], c->db, key);
	}
}

/* ---- reads ---- */

/* Shortens r->count to the keys that may be read.
 *
 * The horizons are read after all sequence locks. A transaction that one shard has executed was
 * published before that, so it is within the horizons of the others (tests/model/snapshot.pml).
 * Likewise, a round that one shard has merged was staged on the others (crdt/round.h). */
static void begin_snapshot(struct read *r, bool needs_sync)
{
	uint64_t shards = 0, queued = 0;
	unsigned n = 0;
	for (; n < r->count; n++) {
		const struct read_lookup *l = &r->keys[n];
		const uint64_t bit = 1ull << l->shard;
		if (!(shards & bit)) {
			if (proxy.shards[l->shard].state != SHARD_UP)
				break;
			shards |= bit;
			queued |= queued_has_any(l->shard) ? bit : 0;
		}
		if (((queued & bit) && queued_has(QUEUED_WRITE, l->shard, &l->key)) ||
		    !arena_read_begin(l->view, l->key.partition, &r->seq[n]) ||
		    (needs_sync && unsynced_has(l->view->page, &l->key)))
			break;
	}
	r->shards = shards;
	for (; shards != 0; shards &= shards - 1) {
		const unsigned shard = (unsigned)__builtin_ctzll(shards);
		if (shards_is_readable(shard))
			continue;
		r->shards &= ~(1ull << shard);
		for (unsigned i = 0; i < n; i++)
			n = r->keys[i].shard == shard ? i : n;
	}
	r->count = n;
}

static inline bool is_snapshot_valid(const struct read *r, const struct keyed_call *call)
{
	const uint64_t *seq = &r->seq[call->keys - r->keys];
	for (unsigned i = 0; i < call->key_count; i++) {
		if (!arena_read_is_valid(call->keys[i].view, call->keys[i].key.partition, seq[i]))
			return false;
	}
	return true;
}

static bool may_copy(const struct answer *a, uint64_t left)
{
	uint64_t bytes = a->out->len + left;
	if (reading.is_transaction || spent_in_turn(&long_bytes) + bytes > TURN_LONG_BYTES ||
	    !is_snapshot_valid(&reading, a->call))
		return false;
	/* Where memory is short, the worker decides who gets it. */
	return bytes <= a->out->cap ||
	       (!budget_is_tight() && budget_allows(POOL_DIRECT_REPLY, 2 * bytes));
}

/* Returns how many of the first keys need no worker. */
static unsigned find_entries(struct read *r, unsigned db)
{
	unsigned n = arena_read_entries(r->keys, r->count, db, proxy.now_ms, r->entries, r->found);
	for (unsigned i = 0; i < n && (proxy.settings.notify_keyspace_events & NOTIFY_MISS); i++)
		n = r->found[i] == NULL ? i : n;
	return n;
}

/* A slow read must be the last of those that are timed together (command_time_share()). */
static inline bool write_reply(const struct answer *a, bool *ret_was_slow)
{
	const struct answer_kind *kind = answer_kind_of(a->call->cmd);
	if (!kind->is_timed)
		return kind->write(a);
	if (spent_in_turn(&slow_ns) >= TURN_SLOW_NS)
		return false;
	const uint64_t begin_ns = clock_mono_ns();
	const bool is_written = kind->write(a);
	const uint64_t ns = clock_mono_ns() - begin_ns;
	*ret_was_slow = ns > COMMAND_SHARE_MAX_US * 1000ull;
	slow_ns.spent += *ret_was_slow ? ns : 0;
	return is_written;
}

enum ending { ENDS_FULL, ENDS_ASK, ENDS_TORN };

/* Appends the replies of the first calls, from a consistent snapshot, and returns their number. */
static unsigned build_replies(struct read *r, const struct client *c,
			      const struct keyed_call *calls, unsigned n, struct answer *a,
			      enum ending *ret)
{
	const struct cluster_mode mode = cluster_mode(&proxy.settings);
	r->keys = calls->keys;
	r->count = (unsigned)(calls[n - 1].keys - r->keys) + calls[n - 1].key_count;
	const bool has_several_keys = r->count > (r->is_transaction ? 1 : n);
	begin_snapshot(r, mode.holds_replies && !mode.replies_need_majority);
	/* At an earlier time, a key could look alive whose deadline has removed another. */
	if (has_several_keys)
		proxy.now_ms = clock_real_ms();
	const unsigned found = find_entries(r, c->db);
	const size_t empty_len = a->out->len;
	unsigned done = 0;
	*ret = ENDS_FULL;
	/* TTL reads the clock, by which the keys after it may have expired. */
	const uint64_t found_ms = proxy.now_ms;
	bool was_slow = false;
	for (unsigned key = 0;
	     done < n && !was_slow && a->out->len < TOGETHER_BYTES && proxy.now_ms == found_ms;
	     done++) {
		const struct keyed_call *call = a->call = &calls[done];
		const size_t before = a->out->len;
		a->argc = call->argc;
		a->argv = call->argv;
		a->entries = &r->found[key];
		key += call->key_count;
		const bool is_built = key <= found && write_reply(a, &was_slow);
		const bool is_torn = key <= r->count && !is_snapshot_valid(r, call);
		if (is_built && !is_torn)
			continue;
		*ret = is_torn && a->out->len <= ANSWER_SHORT_BYTES ? ENDS_TORN : ENDS_ASK;
		long_bytes.spent += a->out->len > ANSWER_SHORT_BYTES ? a->out->len : 0;
		a->out->len = before;
		break;
	}
	if (!r->is_transaction || (done == n && proxy.now_ms == found_ms))
		return done;
	*ret = proxy.now_ms != found_ms ? ENDS_TORN : *ret;
	a->out->len = empty_len;
	return 0;
}

static bool may_be_compressed(const struct read_entry *e)
{
	return e != NULL &&
	       e->encoding == (e->type == TYPE_STRING ? ENCODING_COMPRESSED : ENCODING_HASHTABLE);
}

/* The worker hears of every read of a compressed value, because enough of them make it plain. */
static void count_reads(const struct client *c, const struct read *r,
			const struct keyed_call *calls, unsigned n)
{
	struct proxy_stats *st = proxy_stats();
	const bool has_expanded = codec_stats.expansions > 0;
	const bool counts_every_read = settings_evict_by_frequency(&proxy.settings);
	const struct read_entry *const *found = r->found;
	uint64_t hits = 0;
	for (const struct keyed_call *call = calls; call < calls + n; call++) {
		uint64_t shards = 0;
		for (const struct read_lookup *l = call->keys; l < call->keys + call->key_count;
		     l++) {
			const struct read_entry *e = *found++;
			proxy.page->direct_reads[l->shard] += !(shards >> l->shard & 1);
			shards |= 1ull << l->shard;
			hits += e != NULL;
			const bool was_expanded = has_expanded && may_be_compressed(e);
			if (e != NULL && (e->idle_s > 0 || counts_every_read || was_expanded) &&
			    answer_kind_of(call->cmd)->is_access && !(c->flags & CLIENT_NO_TOUCH) &&
			    (was_expanded || should_report(&proxy.shards[l->shard], e->idle_s)))
				sample(&proxy.shards[l->shard], c->db,
				       &(struct arg){ l->key.ptr, l->key.len });
		}
	}
	if (has_expanded) {
		st->expansions += codec_stats.expansions;
		st->expand_ns += codec_stats.expand_ns;
		codec_stats = (struct codec_stats){ 0 };
	}
	st->direct_reads += n;
	st->keyspace_hits += hits;
	st->keyspace_misses += (uint64_t)(found - r->found) - hits;
}

bool direct_may_read(const struct client *c)
{
	return (c->busy_shards == 0 || FAULT_BREAKS("direct.own_writes")) &&
	       !(c->flags & (CLIENT_MONITOR | CLIENT_TRACKS));
}

static unsigned read_calls(struct client *c, const struct keyed_call *calls, unsigned n,
			   bool is_transaction)
{
	struct read *r = &reading;
	struct answer a = { .resp = c->resp, .out = &proxy.scratch, .may_copy = may_copy };
	const bool needs_majority = cluster_mode(&proxy.settings).replies_need_majority;
	const uint64_t leadership = needs_majority ? gossippage_leadership(proxy.gossip) : 0;
	enum ending ending = ENDS_TORN;
	unsigned done = 0;
	buf_clear(a.out);
	r->is_transaction = is_transaction;
	if (is_transaction) {
		transaction_write_queued(a.out, n);
		resp_write_array_head(a.out, n);
	}
	for (unsigned try = 0; try < READ_TRIES && done == 0 && ending == ENDS_TORN; try++)
		done = build_replies(r, c, calls, n, &a, &ending);
	if (!torn_is_unchanged() ||
	    (needs_majority && !strong_confirms_read(c, r->shards, leadership)))
		done = 0;
	if (a.out->len > ANSWER_SHORT_BYTES) {
		long_bytes.spent += a.out->len;
		proxy_worked(a.out->len);
	}
	if (done > 0) {
		c->last_reply_bytes = a.out->len / done;
		client_reply_buf(c, a.out);
		count_reads(c, r, calls, done);
	}
	buf_reset(a.out, 2 * ANSWER_SHORT_BYTES);
	return done;
}

FAULT_FUNCTION unsigned direct_read(struct client *c, const struct keyed_call *calls, unsigned n)
{
	return read_calls(c, calls, n, false);
}

FAULT_FUNCTION bool direct_read_transaction(struct client *c, const struct keyed_call *calls,
					    unsigned n)
{
	return read_calls(c, calls, n, true) == n;
}

static bool read_alone(struct client *c, const struct command *cmd, uint32_t argc,
		       const struct arg *argv)
{
	static struct read_lookup keys[KEYED_KEYS_MAX];
	struct key_ref refs[KEYED_KEYS_MAX];
	if (!direct_may_read(c) || argc - 1 > KEYED_KEYS_MAX)
		return false;
	/* A read of a longer key could not be reported to the worker. */
	for (uint32_t i = 1; i < argc; i++) {
		if (argv[i].len >= REQUEST_INLINE_MAX)
			return false;
	}
	const int count = command_keys(cmd, argc, argv, refs, KEYED_KEYS_MAX);
	if (count <= 0)
		return false;
	for (int i = 0; i < count; i++)
		route_locate(&keys[i], &argv[refs[i].index]);
	const struct keyed_call call = { cmd, argv, argc, (uint32_t)count, keys, false };
	if (direct_read(c, &call, 1) == 1)
		return true;
	proxy_stats()->direct_read_misses++;
	return false;
}

/* ---- PUBLISH ---- */

/* Has everything that the shard has posted for clients of this proxy reached them? What is
 * committed counts, for another publisher may have its answer before the message can be seen in
 * this ring. */
static bool has_all_messages(const struct shard_link *l)
{
	unsigned index = proxy_ring_index();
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
	uint64_t own = 1ull << (proxy.slot * BH_RING_GENERATIONS + proxy_ring_index());
	uint64_t links;
	return !arena_read_listeners(&l->view, kind, &links) || (links & ~own) != 0;
}

static bool publish(struct client *c, const struct keyed_call *call)
{
	const enum channel_kind kind =
		call->cmd->id == COMMAND_spublish ? CHANNEL_SHARD : CHANNEL_EXACT;
	const struct arg *argv = call->argv;
	const unsigned s = call->keys->shard;
	struct shard_link *l = &proxy.shards[s];
	if (cluster_mode(&proxy.settings).is_member || l->page->feed.id != 0)
		return false; /* peers and Redis replicas get it from the worker */
	if (audience_is_changing(s) || queued_has(QUEUED_WRITE, s, &call->keys->key))
		return false;
	if (c->first || l->state != SHARD_UP || argv[1].len + argv[2].len > MESSAGE_MAX ||
	    !knows_all_listeners(l) || others_listen(l, kind) ||
	    (kind == CHANNEL_EXACT && others_listen(l, CHANNEL_PATTERN)) || !has_all_messages(l) ||
	    !message_order_is_idle())
		return false;
	reply_int(c, (int64_t)messages_give(kind, s, &argv[1], &argv[2]));
	return true;
}

unsigned direct_publish(struct client *c, const struct keyed_call *calls, unsigned n)
{
	unsigned done = 0;
	while (done < n && publish(c, &calls[done]))
		done++;
	return done;
}

bool direct_run(struct client *c, const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	struct read_lookup channel;
	if (cmd->where != RUN_CHANNEL)
		return read_alone(c, cmd, argc, argv);
	route_locate(&channel, &argv[1]);
	return publish(c, &(struct keyed_call){ cmd, argv, argc, 1, &channel, false });
}
