/* CLIENT TRACKING … REDIRECT to a client of another proxy: the message goes there through the shard
 * that it came from, whose ring keeps the order.
 */
#include <string.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/wire.h"
#include "pubsub/pubsub.h"
#include "routing/routing.h"
#include "session/session.h"

/* Of messages that wait for room in a ring. */
#define WAITING_BYTES_MAX (16ull << 20)

struct letter {
	struct list link;
	unsigned shard;
	size_t len;
	char bytes[]; /* struct message_forwarded, … */
};

static struct list letters = { &letters, &letters };
static size_t waiting_bytes;

/* ---- sending ---- */

/* Ids of clients that would believe in keys of which they were not told. They are closed when no
 * list of clients is being walked through. */
static struct buf deceived;

static void give_up(uint64_t client)
{
	buf_append(&deceived, &client, sizeof(client));
}

static void close_deceived(void)
{
	for (size_t at = 0; at < deceived.len; at += sizeof(uint64_t)) {
		uint64_t id;
		memcpy(&id, deceived.data + at, sizeof(id));
		struct client *c = client_find(id);
		if (!c)
			continue;
		log_warn("client %llu closed: its tracking messages could not be redirected",
			 (unsigned long long)c->public_id);
		client_close(c);
	}
	buf_clear(&deceived);
}

static void on_answer(struct pending *p, void *arg)
{
	struct letter *l = arg;
	struct message_forwarded head;
	memcpy(&head, l->bytes, sizeof(head));
	mem_free(l);
	if (head.kind == FORWARDED_BROKEN)
		return; /* who asked for it is gone as well, or will be told again */
	struct client *c = client_find(head.from);
	if (p->reply.len < 2 || p->reply.data[0] != ':')
		give_up(head.from);
	else if (p->reply.data[1] == '0' && c && c->tracking.redirect == head.to)
		invalid_broken(c);
}

/* Frees it, or leaves it to the answer. False: there is no room now. */
static bool send(struct letter *l)
{
	const struct request_head head = { .command = COMMAND_shard_forward, .resp = 2 };
	const struct arg argv[] = { { (const uint8_t *)"shard_forward", 13 },
				    { (const uint8_t *)l->bytes, (uint32_t)l->len } };
	l->shard %= proxy.shard_count; /* it may have waited through a reshard */
	struct pending *p = route_to_shard(l->shard, &head, 2, argv);
	if (!p)
		return false;
	p->on_done = on_answer;
	p->on_done_arg = l;
	return true;
}

/* Any shard can pass it on, and one that is away would keep it. */
static unsigned way_through(unsigned shard)
{
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		unsigned s = (shard + i) % proxy.shard_count;
		if (proxy.shards[s].state == SHARD_UP)
			return s;
	}
	return shard;
}

static void post(unsigned shard, const struct message_forwarded *head, const struct invalid *v)
{
	size_t len = sizeof(*head) + v->len;
	if (waiting_bytes + len > WAITING_BYTES_MAX) {
		if (head->kind != FORWARDED_BROKEN)
			give_up(head->from);
		return;
	}
	struct letter *l = mem_calloc(1, sizeof(*l) + len);
	l->shard = way_through(shard);
	l->len = len;
	memcpy(l->bytes, head, sizeof(*head));
	if (v->len > 0)
		memcpy(l->bytes + sizeof(*head), v->keys, v->len);
	if (list_empty(&letters) && send(l))
		return;
	waiting_bytes += len;
	list_append(&letters, &l->link);
}

void forward_step(void)
{
	uint64_t full = 0;
	close_deceived();
	list_each_safe (it, &letters) {
		struct letter *l = list_container(it, struct letter, link);
		if ((full >> l->shard & 1) || !send(l)) {
			full |= 1ull << l->shard;
			continue;
		}
		waiting_bytes -= l->len;
		list_remove(&l->link);
	}
}

void forward_invalid(const struct client *c, unsigned shard, const struct invalid *v)
{
	const struct message_forwarded head = { .to = c->tracking.redirect,
						.from = c->id,
						.kind = v->keys ? FORWARDED_KEYS : FORWARDED_ALL,
						.count = v->count };
	post(shard, &head, v);
}

/* ---- receiving ---- */

/* It comes from another proxy, and its bytes are about to go to a client. */
static bool is_valid(const struct invalid *v)
{
	struct wire in = wire_of((struct slice){ (const uint8_t *)v->keys, v->len });
	uint32_t n = 0;
	for (; in.left > 0; n++)
		(void)wire_section(&in);
	return !in.is_bad && n == v->count;
}

void forward_take(unsigned shard, const char *bytes, size_t len)
{
	struct message_forwarded head;
	if (len < sizeof(head)) {
		log_error("shard %u sent a malformed message", shard);
		return;
	}
	memcpy(&head, bytes, sizeof(head));
	const struct invalid v = { bytes + sizeof(head), len - sizeof(head), head.count },
			     all = { 0 };
	struct client *c = client_find(head.to);
	if (head.kind == FORWARDED_BROKEN) {
		if (c && (c->tracking.options & TRACKING_ON) && c->tracking.redirect == head.from)
			invalid_broken(c);
	} else if (!c) {
		const struct message_forwarded broken = { .to = head.from,
							  .from = head.to,
							  .kind = FORWARDED_BROKEN };
		post(shard, &broken, &all);
	} else if (head.kind == FORWARDED_ALL) {
		invalid_redirected(c, &all);
	} else if (is_valid(&v)) {
		invalid_redirected(c, &v);
	} else {
		log_warn("another proxy sent a malformed message for client %llu",
			 (unsigned long long)head.to);
	}
}
