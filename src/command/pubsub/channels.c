/* Publish and subscribe, as far as it runs in shards: a channel belongs to the shard that a key of
 * its name would lie on. */
#include <string.h>

#include "bulkhead/command/channels.h"
#include "bulkhead/command/overtaken.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/channel_counts.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/post_client.h"
#include "bulkhead/store/replicated.h"
#include "exec/exec-local.h"
#include "exec/exec.h"
#include "util/util.h"

enum {
	LONG_MESSAGE_BYTES = 16 << 10, /* from here on memory is asked for first */
	NAME_ECHO_MAX = 128,
};

static bool owns(const struct exec *x, enum channel_kind kind, const void *name, uint32_t len)
{
	return channels_are_everywhere(kind) || exec_owner(x, name, len) == x->sh->index;
}

static uint64_t count_on_peers(const struct exec *x, enum channel_kind kind, const struct arg *name)
{
	const struct channel_counts *tables = x->sh->recording.subscribers;
	const struct channel_name wanted = { kind, name->len, name->ptr };
	return tables != NULL ? channel_counts_get(&tables[kind], wanted) : 0;
}

static void each_on_peers(const struct exec *x, enum channel_kind kind, channel_count_fn *visit,
			  void *arg)
{
	if (x->sh->recording.subscribers != NULL)
		channel_counts_each(&x->sh->recording.subscribers[kind], visit, arg);
}

static bool is_subscribed_here(const struct exec *x, struct channel_name name)
{
	uint64_t links;
	return channels_count(x->sh, name.kind, name.ptr, name.len, &links) != 0;
}

/* ---- PUBLISH ---- */

/* It is copied for each proxy with subscribers, of which there are few. */
static bool may_publish(struct exec *x, uint64_t len)
{
	uint64_t copies = 2 + (uint64_t)__builtin_popcountll(x->sh->links_alive);
	if (len < LONG_MESSAGE_BYTES || memory_allows(x->sh, copies * len))
		return true;
	exec_error(x, ERR_OOM_NODE);
	return false;
}

struct receivers {
	const struct arg *channel;
	uint64_t count;
};

static void add_if_matching(const struct channel_count *pattern, void *arg)
{
	struct receivers *r = arg;
	if (glob_match((const char *)pattern->name.ptr, pattern->name.len,
		       (const char *)r->channel->ptr, r->channel->len, false))
		r->count += pattern->clients;
}

/* A transaction's messages enter the backlog together, at its commit. Returns false if one more of
 * that size would not fit; otherwise counts it. */
static bool fits_backlog(const struct shard *sh, uint64_t bytes)
{
	enum { RECORD_BYTES = 64 }; /* more than the headers of a message */
	static struct {
		const struct shard *sh;
		uint64_t tx, bytes;
	} sent;
	bytes += RECORD_BYTES + (sent.sh == sh && sent.tx == sh->tx.begun_id ? sent.bytes : 0);
	if (bytes > sh->page->replica.size / 2)
		return false;
	sent.sh = sh;
	sent.tx = sh->tx.begun_id;
	sent.bytes = bytes;
	return true;
}

/* Returns how many clients of peers will get the message, or -1 if it is too long for them. */
static int64_t forward(struct exec *x, enum channel_kind kind)
{
	const struct arg *channel = &x->argv[1], *message = &x->argv[2];
	if (!replicated_is_recording(x->sh))
		return 0;
	if (!fits_backlog(x->sh, (uint64_t)channel->len + message->len) ||
	    !x->sh->recording.recorder->published(x->sh, kind, channel->ptr, channel->len,
						  message->ptr, message->len))
		return -1;
	struct receivers r = { channel, count_on_peers(x, kind, channel) };
	if (kind == CHANNEL_EXACT)
		each_on_peers(x, CHANNEL_PATTERN, add_if_matching, &r);
	return (int64_t)r.count;
}

static void publish(struct exec *x, enum channel_kind kind)
{
	const struct arg *channel = &x->argv[1], *message = &x->argv[2];
	if (!owns(x, kind, channel->ptr, channel->len)) {
		x->is_foreign = true; /* of a proxy that breaks the rules */
		return;
	}
	if (!may_publish(x, message->len))
		return;
	const int64_t on_peers = forward(x, kind);
	if (on_peers < 0) {
		exec_error(x, "ERR the message is too long to reach the other nodes: the limit is "
			      "16 MiB, and for all messages of a transaction half of a shard's "
			      "part of 'peer-backlog-size'");
		return;
	}
	const struct post_message posted = { kind, channel->len, channel->ptr, message->ptr,
					     message->len };
	resp_write_int(x->reply, on_peers + (int64_t)post_from_client(x->sh, &posted));
}

void run_publish(struct exec *x)
{
	publish(x, CHANNEL_EXACT);
}

void run_spublish(struct exec *x)
{
	publish(x, CHANNEL_SHARD);
}

/* ---- what proxies tell ---- */

struct told {
	struct channel_told head;
	const uint8_t *name;
};

/* False: the end, or nonsense, which x->is_foreign tells. */
static bool next_told(struct exec *x, uint32_t *at, struct told *ret)
{
	const struct arg *a = &x->argv[1];
	if (*at == a->len)
		return false;
	x->is_foreign |= a->len - *at < sizeof(ret->head);
	if (x->is_foreign)
		return false;
	memcpy(&ret->head, a->ptr + *at, sizeof(ret->head));
	*at += (uint32_t)sizeof(ret->head);
	ret->name = a->ptr + *at;
	x->is_foreign |= ret->head.len > a->len - *at || ret->head.kind >= CHANNEL_KINDS;
	if (x->is_foreign)
		return false;
	*at += ret->head.len;
	return true;
}

/* Is there memory for the names that are new? */
static bool may_remember(struct exec *x)
{
	struct told t;
	uint64_t bytes = 0, names = 0;
	for (uint32_t at = 0; next_told(x, &at, &t);) {
		enum channel_kind kind = (enum channel_kind)t.head.kind;
		if (t.head.clients == 0 ||
		    channels_get(x->sh, x->link, kind, t.name, t.head.len) != 0)
			continue;
		bytes += channels_bytes_for(t.head.len);
		names++;
	}
	if (names == 0 ||
	    (memory_allows(x->sh, bytes) && arena_has_room_for_blocks(x->sh, bytes, 4 * names)))
		return true;
	exec_error(x, ERR_OOM_NODE);
	return false;
}

void run_shard_subscribe(struct exec *x)
{
	struct told t;
	x->is_foreign |= x->link >= BH_LINKS_MAX; /* in a transaction */
	if (x->is_foreign || !may_remember(x) || x->is_foreign)
		return;
	for (uint32_t at = 0; next_told(x, &at, &t);) {
		enum channel_kind kind = (enum channel_kind)t.head.kind;
		channels_set(x->sh, x->link, kind, t.name, t.head.len, t.head.clients,
			     owns(x, kind, t.name, t.head.len));
	}
	tracking_listen(x->sh);
	resp_write_ok(x->reply);
}

/* ---- PUBSUB ---- */

struct listing {
	struct exec *x;
	enum channel_kind kind;
	struct glob pattern;
	bool has_pattern;
	uint64_t count;
	bool is_full;
};

static void list_name(struct listing *l, const uint8_t *name, uint32_t len)
{
	if (l->is_full || !owns(l->x, l->kind, name, len))
		return;
	if (l->has_pattern && !glob_matches(&l->pattern, name, len))
		return;
	l->is_full = !exec_may_reply(l->x, len);
	if (l->is_full)
		return;
	resp_write_bulk(l->x->reply, name, len);
	l->count++;
}

static void list_one(const struct channel *c, void *arg)
{
	list_name(arg, c->name, c->len);
}

static void list_remote(const struct channel_count *c, void *arg)
{
	struct listing *l = arg;
	if (!is_subscribed_here(l->x, c->name))
		list_name(l, c->name.ptr, c->name.len);
}

static void list(struct exec *x, enum channel_kind kind)
{
	struct listing l = { .x = x, .kind = kind };
	size_t at = x->reply->len;
	if (x->argc > 3) {
		int len = x->argv[1].len < NAME_ECHO_MAX ? (int)x->argv[1].len : NAME_ECHO_MAX;
		exec_errorf(x,
			    "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try "
			    "PUBSUB HELP.",
			    len, (const char *)x->argv[1].ptr);
		return;
	}
	l.has_pattern = x->argc == 3;
	if (l.has_pattern && !pattern_read(x, &x->argv[2], false, &l.pattern))
		return;
	if (overtaken_is_watching)
		overtaken_note_listing(x, kind, l.has_pattern ? &x->argv[2] : NULL);
	channels_each(x->sh, kind, list_one, &l);
	each_on_peers(x, kind, list_remote, &l);
	glob_fini(&l.pattern);
	if (!l.is_full)
		resp_insert_head(x->reply, at, 2, '*', l.count);
}

void run_pubsub_channels(struct exec *x)
{
	list(x, CHANNEL_EXACT);
}

void run_pubsub_shardchannels(struct exec *x)
{
	list(x, CHANNEL_SHARD);
}

/* Names of other shards count 0 here: their own shards count them. */
static void count_each(struct exec *x, enum channel_kind kind)
{
	uint64_t links;
	resp_write_array_head(x->reply, 2 * (size_t)(x->argc - 2));
	for (uint32_t i = 2; i < x->argc; i++) {
		const struct arg *a = &x->argv[i];
		uint64_t n = 0;
		if (overtaken_is_watching)
			overtaken_note_count(kind, a);
		if (owns(x, kind, a->ptr, a->len))
			n = channels_count(x->sh, kind, a->ptr, a->len, &links) +
			    count_on_peers(x, kind, a);
		if (!exec_may_reply(x, a->len))
			return;
		resp_write_bulk(x->reply, a->ptr, a->len);
		resp_write_int(x->reply, (int64_t)n);
	}
}

void run_pubsub_numsub(struct exec *x)
{
	count_each(x, CHANNEL_EXACT);
}

void run_pubsub_shardnumsub(struct exec *x)
{
	count_each(x, CHANNEL_SHARD);
}

static void add_one(const struct channel *c, void *arg)
{
	struct listing *l = arg;
	(void)c;
	l->count++;
}

static void add_remote(const struct channel_count *c, void *arg)
{
	struct listing *l = arg;
	l->count += !is_subscribed_here(l->x, c->name);
}

/* Every shard knows all patterns. */
void run_pubsub_numpat(struct exec *x)
{
	struct listing l = { .x = x };
	if (overtaken_is_watching)
		overtaken_note_listing(x, CHANNEL_PATTERN, NULL);
	channels_each(x->sh, CHANNEL_PATTERN, add_one, &l);
	each_on_peers(x, CHANNEL_PATTERN, add_remote, &l);
	resp_write_int(x->reply, (int64_t)l.count);
}
