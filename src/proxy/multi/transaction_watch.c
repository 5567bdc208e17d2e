/* WATCH. The shards keep the watched keys (store/watch.h), and EXEC tells them how many to expect.
 */
#include "multi/transaction-local.h"

#include <string.h>

#include "bulkhead/base/list.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "budget.h"
#include "reply/reply.h"
#include "routing/routing.h"

enum {
	WATCHED_MAX = 1 << 20,
	GROUPED_KEYS_MAX = 32, /* of a WATCH: its coordinator compares each with the others */
	/* INFO misses a watch until its worker wakes, which is worth it only for a client that
	 * watches this often. */
	FREQUENT_WATCHES = 16,
};

/* A rollback removes new watchers, but not the keys that were added to older ones. */
bool transaction_watch_may_be_grouped(const struct client *c, uint32_t argc)
{
	return !c->transaction && c->watch.shards == 0 && argc - 1 <= GROUPED_KEYS_MAX;
}

struct watcher_id transaction_watcher(uint64_t client)
{
	return (struct watcher_id){ client, 0, proxy.slot, proxy.link_generation };
}

struct watcher_id transaction_watcher_of(const struct client *c)
{
	struct watcher_id id = transaction_watcher(c->id);
	id.serial = c->watch.ended;
	return id;
}

/* Keeps a watcher on its shards while a WATCH or EXEC of it may be sent again. The client may go on
 * with its next watcher meanwhile. */
struct watch_hold {
	struct watcher_id id;
	uint64_t shards; /* set when the client lets go */
	unsigned holders;
};

static struct watch_hold *hold_watcher(struct client *c)
{
	if (!c->watch.hold) {
		c->watch.hold = mem_alloc(sizeof(*c->watch.hold));
		*c->watch.hold =
			(struct watch_hold){ .id = transaction_watcher_of(c), .holders = 1 };
	}
	c->watch.hold->holders++;
	return c->watch.hold;
}

static void release_watcher(struct pending *p, void *arg)
{
	struct watch_hold *hold = arg;
	(void)p;
	if (--hold->holders > 0)
		return;
	transaction_forget_watcher(&hold->id, hold->shards);
	mem_free(hold);
}

void transaction_hold_watcher(struct client *c)
{
	c->last->on_done = release_watcher;
	c->last->on_done_arg = hold_watcher(c);
}

/* What a WATCH has answered: keys that it has added; -1: an error. */
static int64_t count_watched(const struct buf *reply)
{
	struct resp_head head;
	bool is_count = resp_read_head(reply->data, reply->len, &head) == RESP_READ_DONE &&
			head.type == ':';
	return is_count ? head.value : -1;
}

static void on_watched(struct pending *p, void *arg)
{
	int64_t keys = count_watched(&p->reply);
	struct client *c = p->client;
	/* UNWATCH may have come right behind it. */
	if (c && c->watch.ended == (uintptr_t)arg) {
		c->watch.has_failed |= keys < 0;
		c->watch.keys += keys < 0 ? 0 : keys;
		c->watch.bytes += keys < 0 ? 0 : (uint64_t)keys * c->watch.key_bytes;
	}
	if (!c || keys < 0)
		return;
	buf_clear(&p->reply);
	resp_write_ok(&p->reply);
}

static void on_member_watched(struct pending *p, void *arg)
{
	const struct watch_hold *hold = arg;
	on_watched(p, (void *)(uintptr_t)hold->id.serial);
	release_watcher(p, arg);
}

/* One client cannot fill the node. The shards refuse what several clients ask for together. */
static const char *watch_refusal(const struct client *c, uint32_t keys, uint64_t bytes)
{
	if (c->watch.keys + keys >= WATCHED_MAX)
		return "ERR too many watched keys";
	return budget_allows(POOL_WATCHED_KEYS, c->watch.bytes + bytes) ? NULL : ERR_OOM_NODE;
}

static void watch_on(struct client *c, uint64_t shards)
{
	proxy_stats()->watching_clients += c->watch.shards == 0;
	c->watch.shards |= shards;
}

/* c's last request is the WATCH. */
static void note_sent(struct client *c, uint64_t shards, uint32_t keys, uint64_t bytes)
{
	proxy.page->commands[COMMAND_watch].calls++;
	watch_on(c, shards);
	c->watch.named += keys;
	c->watch.key_bytes = bytes / keys;
	if (c->watch.times < FREQUENT_WATCHES)
		c->watch.times++;
	c->last->on_done = c->last->again ? on_member_watched : on_watched;
	c->last->on_done_arg = c->last->again ? hold_watcher(c) : (void *)c->watch.ended;
}

bool transaction_send_watch(struct route_sender *s, struct client *c, const struct keyed_call *call,
			    bool is_alone)
{
	const struct command *cmd = &command_table[COMMAND_shard_watch];
	const unsigned shard = call->keys->shard;
	const uint64_t bytes = WATCH_KEY_OVERHEAD + call->argv[1].len;
	const uint32_t resting =
		is_alone && !c->first && c->watch.shards == 0 && c->watch.times == FREQUENT_WATCHES
			? quiet_resting(shard)
			: 0;
	const struct early_watch w = { transaction_watcher_of(c), proxy.now_ms, resting - 1 };
	const struct arg argv[] = { call->argv[0],
				    { (const uint8_t *)&w, resting ? sizeof(w) : sizeof(w.id) },
				    call->argv[1] };
	const uint32_t body_bytes = route_body_bytes(3, argv);
	if (watch_refusal(c, 1, bytes) || !route_prepare(s, c, cmd, shard, body_bytes))
		return false;
	const bool is_quiet = resting != 0 && route_is_unordered(s, shard);
	route_write(s, c, cmd, shard, 3, argv, body_bytes, is_quiet);
	note_sent(c, 1ull << shard, 1, bytes);
	if (is_quiet && quiet_is_resting(shard, resting)) {
		resp_write_int(&c->last->reply, 1);
		pending_answer_early(c->last);
	}
	return true;
}

enum dispatch_result transaction_watch(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct watcher_id id = transaction_watcher_of(c);
	const struct pending *before = c->last;
	uint64_t shards = 0, bytes = 0;
	for (uint32_t i = 1; i < argc; i++) {
		shards |= 1ull << route_shard_of(argv[i].ptr, argv[i].len);
		bytes += WATCH_KEY_OVERHEAD + argv[i].len;
	}
	const char *text = watch_refusal(c, argc - 1, bytes);
	if (text) {
		watch_on(c, shards);
		c->watch.has_failed = true;
		proxy.page->commands[COMMAND_watch].rejected++;
		client_error(c, text);
		return DISPATCH_DONE;
	}
	struct arg *all = mem_alloc((argc + 1) * sizeof(*all));
	all[0] = argv[0];
	all[1] = (struct arg){ (const uint8_t *)&id, sizeof(id) };
	memcpy(&all[2], &argv[1], (argc - 1) * sizeof(*all));
	enum dispatch_result r = route(c, &command_table[COMMAND_shard_watch], argc + 1, all);
	mem_free(all);
	if (r == DISPATCH_DONE && c->last != before && c->last->state != PENDING_DONE)
		note_sent(c, shards, argc - 1, bytes); /* it was neither parked nor refused */
	return r;
}

/* Shards that have not been told yet, because their rings were full. */
struct unwatch {
	struct list link;
	struct watcher_id id;
	uint64_t shards;
};
static struct list unwatches = { &unwatches, &unwatches };

/* Returns the shards that could not be told. */
static uint64_t tell(const struct watcher_id *id, uint64_t shards)
{
	const struct request_head head = { .command = COMMAND_shard_unwatch, .resp = 2 };
	const struct arg argv[] = { { (const uint8_t *)"shard_unwatch", 13 },
				    { (const uint8_t *)id, sizeof(*id) } };
	uint64_t left = 0;
	for (; shards != 0; shards &= shards - 1) {
		unsigned shard = (unsigned)__builtin_ctzll(shards);
		if (!route_to_shard(shard, &head, 2, argv))
			left |= 1ull << shard;
	}
	return left;
}

void transaction_forget_watcher(const struct watcher_id *id, uint64_t shards)
{
	uint64_t left = tell(id, shards);
	if (left == 0)
		return;
	struct unwatch *u = mem_calloc(1, sizeof(*u));
	u->id = *id;
	u->shards = left;
	list_append(&unwatches, &u->link);
}

void transaction_unwatch(struct client *c)
{
	const struct watcher_id id = transaction_watcher_of(c);
	struct watch_hold *hold = c->watch.hold;
	uint64_t shards = c->watch.shards;
	proxy_stats()->watching_clients -= shards != 0;
	c->watch.shards = 0;
	c->watch.keys = c->watch.named = 0;
	c->watch.bytes = 0;
	c->watch.has_failed = false;
	c->watch.ended++;
	c->watch.hold = NULL;
	if (hold) {
		hold->shards = shards;
		release_watcher(NULL, hold);
	} else {
		transaction_forget_watcher(&id, shards);
	}
}

void transaction_step(void)
{
	list_each_safe (it, &unwatches) {
		struct unwatch *u = list_container(it, struct unwatch, link);
		u->shards = tell(&u->id, u->shards & route_all_shards());
		if (u->shards != 0)
			continue;
		list_remove(&u->link);
		mem_free(u);
	}
}
