/* Messages from the shards' reply rings to the clients that are subscribed.
 *
 * A message is put into the form of each protocol once. A short one is copied for each client; a
 * long one is shared by all of them.
 */
#include <string.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/base/log.h"
#include "bulkhead/resp/writer.h"
#include "budget.h"
#include "proxy.h"
#include "pubsub/audience.h"
#include "pubsub/pubsub.h"
#include "pubsub/push.h"
#include "pubsub/tracking.h"
#include "reply/loan.h"
#include "reply/reply.h"

enum {
	SHARED_BYTES_MIN = 16 << 10,
	KEEP_BYTES = 1 << 20, /* of the buffers below */
};

struct message {
	enum channel_kind kind;
	unsigned shard;
	const char *channel, *bytes;
	uint32_t channel_len;
	size_t len;
	enum push_place place;
};

/* A message as clients with RESP2, and with RESP3, are sent it; made when it is needed. */
struct forms {
	struct buf text[2];
	struct shared *shared[2];
};

/* `pattern` NULL: c is subscribed to the channel itself. */
static void write_form(struct buf *out, int resp, const struct message *m,
		       const struct audience *pattern)
{
	resp_write_push_head(out, resp, pattern ? 4 : 3);
	if (pattern) {
		resp_write_bulk_str(out, "pmessage");
		resp_write_bulk(out, pattern->name, pattern->len);
	} else {
		resp_write_bulk_str(out, m->kind == CHANNEL_SHARD ? "smessage" : "message");
	}
	resp_write_bulk(out, m->channel, m->channel_len);
	resp_write_bulk(out, m->bytes, m->len);
}

static void give(struct client *c, struct forms *f, unsigned i, const struct message *m)
{
	const struct buf *b = &f->text[i];
	if (b->len < SHARED_BYTES_MIN || c->first || c->answering) {
		push_give(c, b, m->shard, m->place);
		return;
	}
	if (!f->shared[i])
		f->shared[i] = shared_create(b->data, b->len);
	output_add(&c->out, chunk_shared(f->shared[i]));
	client_wrote(c);
}

/* False: it does not hear of this shard's messages yet, or any more. */
static bool deliver_to_one(const struct subscription *s, const struct message *m, struct forms *f)
{
	struct client *c = s->client;
	const struct audience *a = s->audience;
	unsigned i = c->resp == 3;
	if (!(s->state == SUBSCRIPTION_STAYS || (s->hears >> m->shard & 1)))
		return false;
	if (f->text[i].len == 0)
		write_form(&f->text[i], c->resp, m, a->kind == CHANNEL_PATTERN ? a : NULL);
	if (s->state == SUBSCRIPTION_JOINS)
		pubsub_hold(c, f->text[i].data, f->text[i].len);
	else
		give(c, f, i, m);
	proxy_worked(f->text[i].len);
	budget_spend(f->text[i].len);
	return true;
}

static uint64_t deliver_to_each(const struct list *subscriptions, const struct message *m,
				struct forms *f)
{
	uint64_t count = 0;
	list_each (it, subscriptions) {
		const struct subscription *s = list_container(it, struct subscription, of_audience);
		count += deliver_to_one(s, m, f);
	}
	return count;
}

static uint64_t deliver(const struct audience *a, const struct message *m)
{
	static struct forms f;
	uint64_t count = deliver_to_each(&a->staying, m, &f);
	count += deliver_to_each(&a->changing, m, &f);
	for (unsigned i = 0; i < 2; i++) {
		buf_clear(&f.text[i]);
		if (f.text[i].cap > KEEP_BYTES)
			buf_free(&f.text[i]);
		shared_unref(f.shared[i]);
		f.shared[i] = NULL;
	}
	return count;
}

static uint64_t deliver_to_all(const struct message *m)
{
	const struct audience *a = audience_find(m->kind, m->channel, m->channel_len);
	uint64_t count = a ? deliver(a, m) : 0;
	if (m->kind != CHANNEL_EXACT)
		return count;
	list_each (it, audience_patterns()) {
		a = list_container(it, struct audience, patterns);
		if (glob_match(a->name, a->len, m->channel, m->channel_len, false))
			count += deliver(a, m);
	}
	return count;
}

uint64_t messages_give(enum channel_kind kind, unsigned shard, const struct arg *channel,
		       const struct arg *message)
{
	const struct message m = {
		.kind = kind,
		.shard = shard,
		.channel = (const char *)channel->ptr,
		.channel_len = channel->len,
		.bytes = (const char *)message->ptr,
		.len = message->len,
		.place = PUSH_LAST, /* no shard tells which replies were made before it */
	};
	return deliver_to_all(&m);
}

/* What a worker wrote: our own mistake if it does not fit, but no reason to die. */
static void take(unsigned shard, const char *payload, size_t len)
{
	struct message_head head;
	memcpy(&head, payload, sizeof(head));
	if (head.kind == CHANNEL_PREFIX || head.channel_len > len - sizeof(head)) {
		log_error("shard %u sent a malformed message", shard);
		return;
	}
	if (head.kind >= CHANNEL_KINDS) {
		invalid_take(shard, &head, payload + sizeof(head), len - sizeof(head));
		return;
	}
	const struct message m = {
		.kind = (enum channel_kind)head.kind,
		.shard = shard,
		.channel = payload + sizeof(head),
		.channel_len = head.channel_len,
		.bytes = payload + sizeof(head) + head.channel_len,
		.len = len - sizeof(head) - head.channel_len,
	};
	(void)deliver_to_all(&m);
}

static bool take_blob(struct shard_link *l, const uint8_t *payload)
{
	static struct buf bytes;
	struct reply_blob blob;
	memcpy(&blob, payload, sizeof(blob));
	buf_clear(&bytes);
	if (blob.len < sizeof(struct message_head) || !loan_is_possible(l, &blob) ||
	    !loan_copy(l, &blob, &bytes))
		return false;
	take(l->index, bytes.data, bytes.len);
	if (bytes.cap > KEEP_BYTES)
		buf_free(&bytes);
	return true;
}

/* Messages are missing here. Who caches keys can be told so. */
static void lose(const struct shard_link *l, const char *why)
{
	audience_close_all(l->index, why);
	invalid_all(true);
	invalid_targets();
}

void messages_take(struct shard_link *l, const struct reply_head *head, const uint8_t *payload)
{
	if (head->kind == REPLY_MESSAGE)
		take(l->index, (const char *)payload, head->len);
	else if (head->kind == REPLY_MESSAGES_LOST)
		lose(l, "this proxy could not keep up with the messages");
	else if (!take_blob(l, payload))
		lose(l, "a cold start discarded the messages");
}

void messages_drained(struct shard_link *l)
{
	if (l->reply_position < l->emptied_at)
		return;
	l->is_emptied = false;
	invalid_all(false); /* subscribers hear of it when the shard knows them again */
}

/* What the old dataset was asked for may still lie in the ring, and must not come after the word
 * that it is gone. */
void messages_shard_is_up(struct shard_link *l)
{
	uint64_t epoch = atomic_load_explicit(&l->page->arena_epoch, memory_order_acquire);
	if (epoch == l->told_epoch)
		return;
	l->told_epoch = epoch;
	audience_forgotten(l->index);
	l->is_emptied = true;
	l->emptied_at = l->has_reader ? reply_reader_tail(&l->reader) : 0;
	messages_drained(l);
}
