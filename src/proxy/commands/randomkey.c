/* RANDOMKEY: a shard is chosen with the weight of its keys and asked for one; a shard whose keys
 * have all expired meanwhile answers nil, and the next one is asked. The reply is nil only if
 * every shard is known to have no key.
 */

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "session/session.h"

struct random_ask {
	struct pending *reply; /* the client's */
	unsigned db;
	int resp;
	bool accepts_stale;
	uint64_t asked; /* shards that had nothing */
};

static void on_answer(struct pending *p, void *arg);

static uint64_t keys_of(unsigned db, uint64_t except, unsigned shard)
{
	if (except >> shard & 1 || shards_refusal(shard))
		return 0;
	bool is_behind = proxy.shards[shard].state != SHARD_UP || shards_is_behind(shard) ||
			 cluster_mode(&proxy.settings).holds_replies;
	uint64_t keys = proxy.shards[shard].page->keys[db];
	return keys == 0 && is_behind ? 1 : keys;
}

/* A shard chosen with the weight of its keys in `db`, none of `except`; -1: none has any. */
static int choose_shard(unsigned db, uint64_t except)
{
	static struct rng rng;
	static bool is_seeded;
	uint64_t weight[BH_SHARDS_MAX], total = 0;
	if (!is_seeded) {
		uint64_t seed;
		rand_bytes(&seed, sizeof(seed));
		rng_seed(&rng, seed);
		is_seeded = true;
	}
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		weight[s] = keys_of(db, except, s);
		total += weight[s];
	}
	if (total == 0)
		return -1;
	uint64_t at = rng_below(&rng, total);
	unsigned s = 0;
	while (at >= weight[s])
		at -= weight[s++];
	return (int)s;
}

/* If the shard is given up, the client hears of it through its own pending. */
static void wait_for(struct random_ask *a, unsigned shard)
{
	if (a->reply)
		a->reply->shard_mask = 1ull << shard;
}

static bool ask(struct random_ask *a, unsigned shard)
{
	const struct arg name = arg_of_text("shard_randomkey");
	const struct request_head head = { .command = COMMAND_shard_randomkey,
					   .db = (uint16_t)a->db,
					   .resp = (uint8_t)a->resp };
	struct pending *p = route_to_shard(shard, &head, 1, &name);
	if (!p)
		return false;
	p->accepts_stale = a->accepts_stale;
	p->on_done = on_answer;
	p->on_done_arg = a;
	a->asked |= 1ull << shard;
	wait_for(a, shard);
	return true;
}

static bool is_nil(const struct buf *reply)
{
	struct resp_head head;
	return resp_read_head(reply->data, reply->len, &head) == RESP_READ_DONE && head.is_nil;
}

static void on_answer(struct pending *p, void *arg)
{
	struct random_ask *a = arg;
	int shard = is_nil(&p->reply) ? choose_shard(a->db, a->asked) : -1;
	if (shard >= 0 && ask(a, (unsigned)shard))
		return;
	const char *error = shard >= 0          ? "TRYAGAIN a shard's queue of requests is full"
			    : is_nil(&p->reply) ? shards_first_refusal(route_all_shards())
						: NULL;
	if (pending_wants_reply(a->reply) && error) {
		resp_write_error(&a->reply->reply, error);
	} else if (pending_wants_reply(a->reply)) {
		buf_append(&a->reply->reply, p->reply.data, p->reply.len);
		a->reply->big = p->big;
		p->big = NULL;
	}
	pending_finish(a->reply);
	mem_free(a);
}

void proxy_randomkey(struct client *c, uint32_t argc, const struct arg *argv)
{
	const int shard = choose_shard(c->db, 0);
	const char *error = shard < 0 ? shards_first_refusal(route_all_shards()) : NULL;
	(void)argc;
	(void)argv;
	if (error) {
		client_error(c, error);
		return;
	}
	if (shard < 0) {
		resp_write_nil(client_reply(c), c->resp);
		client_reply_end(c);
		return;
	}

	struct random_ask *a = mem_calloc(1, sizeof(*a));
	a->db = c->db;
	a->resp = c->resp;
	a->accepts_stale = (c->flags & CLIENT_READS_REPLICAS) != 0;
	if (!ask(a, (unsigned)shard)) {
		mem_free(a);
		c->waits_for = (unsigned)shard;
		client_park(c);
		return;
	}
	a->reply = pending_create(c, c->last_command, 1);
	wait_for(a, (unsigned)shard);
}
