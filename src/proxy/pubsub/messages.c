/* Messages from the shards' reply rings to the clients that are subscribed.
 *
 * A short message is put into the form of each protocol once, and copied for each client. A long
 * one is shared by all clients and patterns, unless it has to wait behind a client's replies.
 */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/base/log.h"
#include "bulkhead/resp/writer.h"
#include "budget.h"
#include "pubsub/pubsub.h"
#include "routing/routing.h"
#include "session/session.h"

enum { KEEP_BYTES = 1 << 20 }; /* of the buffers below */

struct message {
	enum channel_kind kind;
	unsigned shard;
	const char *channel, *bytes;
	uint32_t channel_len;
	size_t len;
	enum push_place place;
};

/* What goes to a client, in this order. Only the head depends on its protocol and pattern. */
enum { PIECE_HEAD, PIECE_CHANNEL, PIECE_BETWEEN, PIECE_MESSAGE, PIECE_END, PIECES };

/* A message as the clients of one audience get it with RESP2, and with RESP3; made when needed. */
struct forms {
	struct buf head[2], whole[2];
	struct push_piece pieces[PIECES];
};

/* Up to the channel's name. */
static void write_head(struct buf *out, int resp, const struct message *m, const struct audience *a)
{
	resp_write_push_head(out, resp, a->kind == CHANNEL_PATTERN ? 4 : 3);
	if (a->kind == CHANNEL_PATTERN) {
		resp_write_bulk_str(out, "pmessage");
		resp_write_bulk(out, a->name, a->len);
	} else {
		resp_write_bulk_str(out, m->kind == CHANNEL_SHARD ? "smessage" : "message");
	}
}

/* The channel's name and the message are shared with all other audiences. */
static void give_pieces(struct client *c, const struct audience *a, const struct message *m,
			struct forms *f)
{
	struct buf *head = &f->head[c->resp == 3];
	if (head->len == 0) {
		write_head(head, c->resp, m, a);
		buf_printf(head, "$%u\r\n", m->channel_len);
	}
	f->pieces[PIECE_HEAD] = (struct push_piece){ .bytes = head->data, .len = head->len };
	push_pieces(c, f->pieces, PIECES);
	shared_unref(f->pieces[PIECE_HEAD].shared);
}

static void give_copy(const struct subscription *s, const struct message *m, struct forms *f)
{
	struct client *c = s->client;
	struct buf *text = &f->whole[c->resp == 3];
	size_t len = s->audience->len + m->channel_len + m->len;
	if (!push_admit(c, len, text->len == 0 ? 2 * len : len))
		return;
	if (text->len == 0) {
		write_head(text, c->resp, m, s->audience);
		resp_write_bulk(text, m->channel, m->channel_len);
		resp_write_bulk(text, m->bytes, m->len);
	}
	if (s->state == SUBSCRIPTION_JOINS) {
		pubsub_hold(c, text->data, text->len);
	} else if (c->first && pubsub_goes_first(s)) {
		buf_append(output_tail(&c->out), text->data, text->len);
		client_wrote(c);
	} else {
		push_give(c, text, m->shard, m->place);
	}
}

static bool is_long(const struct message *m)
{
	return m->channel_len + m->len >= PUSH_SHARED_BYTES_MIN;
}

/* False: it does not hear of this shard's messages yet, or any more. */
static bool deliver_to_one(const struct subscription *s, const struct message *m, struct forms *f)
{
	struct client *c = s->client;
	size_t before = client_owed(c);
	if (!(s->state == SUBSCRIPTION_STAYS || (s->hears >> m->shard & 1)))
		return false;
	if (is_long(m) && s->state != SUBSCRIPTION_JOINS && !c->first && !c->answering)
		give_pieces(c, s->audience, m, f);
	else
		give_copy(s, m, f);
	size_t owed = client_owed(c), added = owed > before ? owed - before : 0;
	proxy_worked(added);
	budget_charge(POOL_PROXY_OUTPUT, added);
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

static uint64_t deliver(const struct audience *a, const struct message *m, struct forms *f)
{
	uint64_t count = deliver_to_each(&a->staying, m, f);
	count += deliver_to_each(&a->changing, m, f);
	for (unsigned i = 0; i < 2; i++) {
		buf_reset(&f->head[i], KEEP_BYTES);
		buf_reset(&f->whole[i], KEEP_BYTES);
	}
	return count;
}

static uint64_t deliver_to_audiences(const struct message *m, struct forms *f)
{
	const struct audience *a = audience_find(m->kind, m->channel, m->channel_len);
	uint64_t count = a ? deliver(a, m, f) : 0;
	if (m->kind != CHANNEL_EXACT)
		return count;
	list_each (it, audience_patterns()) {
		a = list_container(it, struct audience, patterns);
		if (glob_match(a->name, a->len, m->channel, m->channel_len, false))
			count += deliver(a, m, f);
	}
	return count;
}

static uint64_t deliver_to_all(const struct message *m)
{
	static struct forms f;
	char between[sizeof("\r\n$18446744073709551615\r\n")];
	if (!is_long(m))
		return deliver_to_audiences(m, &f);
	size_t len = (size_t)snprintf(between, sizeof(between), "\r\n$%zu\r\n", m->len);
	f.pieces[PIECE_CHANNEL] = (struct push_piece){ .bytes = m->channel, .len = m->channel_len };
	f.pieces[PIECE_BETWEEN] = (struct push_piece){ .bytes = between, .len = len };
	f.pieces[PIECE_MESSAGE] = (struct push_piece){ .bytes = m->bytes, .len = m->len };
	f.pieces[PIECE_END] = (struct push_piece){ .bytes = "\r\n", .len = 2 };
	uint64_t count = deliver_to_audiences(m, &f);
	shared_unref(f.pieces[PIECE_CHANNEL].shared);
	shared_unref(f.pieces[PIECE_MESSAGE].shared);
	memset(f.pieces, 0, sizeof(f.pieces));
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

/* Patterns do not get it: their subscribers expect only what somebody has published. */
void messages_announce_role(void)
{
	static const char channel[] = "__Booksleeve_MasterChanged";
	static struct forms f;
	const struct audience *a = audience_find(CHANNEL_EXACT, channel, sizeof(channel) - 1);
	if (a == NULL)
		return;
	const struct message m = { .kind = CHANNEL_EXACT,
				   .shard = (unsigned)__builtin_ctzll(a->shards),
				   .channel = channel,
				   .channel_len = a->len,
				   .bytes = "*", /* any server may have changed */
				   .len = 1,
				   .place = PUSH_LAST };
	(void)deliver(a, &m, &f);
}

/* The write becomes durable if the disk recovers, so its subscribers must learn that they have
 * missed something. */
static void withhold(const struct message *m)
{
	unsigned closed = 0;
	for (struct client *c;
	     (c = audience_find_hearer(m->kind, m->channel, m->channel_len)) != NULL; closed++)
		client_close(c);
	if (closed > 0)
		log_warn("%u subscribers closed: a message of shard %u could show a change that is "
			 "not on the disk",
			 closed, m->shard);
}

/* What a worker wrote: our own mistake if it does not fit, but no reason to die. */
static void take(unsigned shard, uint16_t flags, const char *payload, size_t len)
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
	if ((flags & (REPLY_IS_UNSAVED | REPLY_IS_UNCHANGED)) == REPLY_IS_UNSAVED)
		withhold(&m);
	else
		(void)deliver_to_all(&m);
}

static bool take_blob(struct shard_link *l, uint16_t flags, const uint8_t *payload)
{
	static struct buf bytes;
	struct reply_blob blob;
	memcpy(&blob, payload, sizeof(blob));
	buf_clear(&bytes);
	if (blob.len < sizeof(struct message_head) || !loan_is_possible(l, &blob) ||
	    !loan_copy(l, &blob, &bytes))
		return false;
	take(l->index, flags, bytes.data, bytes.len);
	buf_trim(&bytes, KEEP_BYTES);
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
	if (head->flags & REPLY_IS_UNCOMMITTED)
		lose(l, "no majority has confirmed the messages");
	else if (head->kind == REPLY_MESSAGE)
		take(l->index, head->flags, (const char *)payload, head->len);
	else if (head->kind == REPLY_MESSAGES_LOST)
		lose(l, "this proxy could not keep up with the messages");
	else if (!take_blob(l, head->flags, payload))
		lose(l, "a cold start discarded the messages");
}

void messages_drained(struct shard_link *l)
{
	if (!shards_has_read_to(l, l->emptied_at))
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
	l->emptied_at = shards_written_tail(l);
	messages_drained(l);
}
