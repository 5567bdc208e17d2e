/* The clients of this proxy as CLIENT LIST and CLIENT KILL see them. */
#include "report/report.h"

#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/num.h"
#include "multi/transaction.h"
#include "proxy.h"
#include "pubsub/pubsub.h"
#include "session/session.h"

/* Redis' letters; N for a client without any. */
static const char *flag_letters(const struct client *c, char dst[16])
{
	const struct {
		char letter;
		bool is_on;
	} flags[] = {
		{ 'O', c->flags & CLIENT_MONITOR },
		{ 'S', c->flags & CLIENT_TAKES_RDB },
		{ 'M', c->user == &loader_user },
		{ 'P', pubsub_is_on(c) },
		{ 'x', transaction_length(c) >= 0 },
		{ 'b', c->wait != WAIT_NONE && c->wait != WAIT_PARKED },
		{ 't', c->tracking.options & TRACKING_ON },
		{ 'R', c->tracking.options & TRACKING_BROKEN },
		{ 'B', c->tracking.options & TRACKING_BCAST },
		{ 'c', c->flags & CLIENT_CLOSE_AFTER_REPLY },
		{ 'A', c->flags & CLIENT_CLOSING },
		{ 'U', c->is_unix },
		{ 'r', c->flags & CLIENT_READS_REPLICAS },
		{ 'e', c->flags & CLIENT_NO_EVICT },
		{ 'T', c->flags & CLIENT_NO_TOUCH },
	};
	char *at = dst;
	for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
		if (flags[i].is_on)
			*at++ = flags[i].letter;
	}
	*at = 0;
	return at == dst ? "N" : dst;
}

static const char *event_letters(const struct client *c)
{
	bool reads = ev_is_active(&c->reader), writes = ev_is_active(&c->writer);
	return reads && writes ? "rw" : reads ? "r" : writes ? "w" : "";
}

/* What has been received for commands that have not run. A large argument on its way is in memory
 * of its own, but counts as a part of the query buffer until it is complete, as in Redis. */
struct received {
	size_t bytes, room;
	size_t args; /* bytes of large arguments that are complete */
};

static struct received received(const struct client *c)
{
	const struct resp_parser *p = &c->parser;
	struct received r = { .bytes = resp_parser_unparsed(p, c->in.len - c->in_at),
			      .room = c->in.cap - c->in.len };
	size_t want;
	for (size_t i = 0; i < p->big_count; i++)
		r.args += p->bigs[i].len;
	if (resp_parser_big_cursor(p, &want)) {
		r.args -= p->bigs[p->big_count - 1].len;
		r.room += want;
	}
	return r;
}

void client_describe(const struct client *c, struct buf *out)
{
	char letters[16];
	uint64_t now = proxy.mono_ms;
	struct received r = received(c);
	const size_t feed_bytes = proxy.client_hooks->feed_bytes(c);
	buf_printf(out, "id=%llu addr=%s laddr=%s fd=%d name=%s age=%llu idle=%llu flags=%s db=%u",
		   (unsigned long long)c->public_id, c->peer, c->local, c->fd, c->name,
		   (unsigned long long)(now - c->created_ms) / 1000,
		   (unsigned long long)(now - c->active_ms) / 1000, flag_letters(c, letters),
		   c->db);
	buf_printf(out, " sub=%u psub=%u ssub=%u multi=%lld watch=%lld",
		   pubsub_count(c, CHANNEL_EXACT), pubsub_count(c, CHANNEL_PATTERN),
		   pubsub_count(c, CHANNEL_SHARD), (long long)transaction_length(c),
		   (long long)c->watch.keys);
	buf_printf(out, " qbuf=%zu qbuf-free=%zu argv-mem=%zu", r.bytes, r.room, r.args);
	buf_printf(out,
		   " multi-mem=%zu rbs=%zu rbp=%zu obl=%zu oll=%u omem=%zu tot-mem=%zu events=%s",
		   transaction_bytes(c), c->out.tail.cap, c->out.tail.len, output_bytes(&c->out),
		   c->pending_count, c->pending_bytes + feed_bytes, client_memory(c) + feed_bytes,
		   event_letters(c));
	buf_printf(out, " cmd=%s user=%.*s redir=%lld resp=%d lib-name=%s lib-ver=%s\n",
		   c->last_command ? c->last_command->name : "NULL", (int)c->user->name.len,
		   (const char *)c->user->name.ptr, (long long)tracking_redirect(c), c->resp,
		   c->lib_name, c->lib_ver);
}

/* ---- filters ---- */

static bool is_text(const struct client_condition *k, const void *text, size_t len)
{
	return k->len == len && memcmp(k->text, text, len) == 0;
}

static bool is_string(const struct client_condition *k, const char *text)
{
	return is_text(k, text, strlen(text));
}

/* An IPv6 address may be given with or without its brackets. */
static bool is_ip_of(const struct client_condition *k, const char *address)
{
	const char *colon = strrchr(address, ':');
	size_t len = colon ? (size_t)(colon - address) : 0;
	return is_text(k, address, len) ||
	       (len >= 2 && address[0] == '[' && is_text(k, address + 1, len - 2));
}

static bool has_letters(const struct client_condition *k, const char *letters)
{
	for (uint32_t i = 0; i < k->len; i++) {
		if (!memchr(letters, k->text[i], strlen(letters)))
			return false;
	}
	return true;
}

static bool meets(const struct client *c, enum client_property property,
		  const struct client_condition *k, const uint64_t *ids)
{
	char letters[16];
	switch (property) {
	case PROPERTY_ID:
		return bsearch(&c->public_id, ids, k->number, sizeof(*ids), num_compare_u64) !=
		       NULL;
	case PROPERTY_TYPE:
		if (c->flags & CLIENT_TAKES_RDB)
			return k->number == CLIENT_TYPE_REPLICA;
		if (c->user == &loader_user)
			return k->number == CLIENT_TYPE_MASTER;
		return k->number == (pubsub_is_on(c) ? CLIENT_TYPE_PUBSUB : CLIENT_TYPE_NORMAL);
	case PROPERTY_DB:
		return k->number == c->db;
	case PROPERTY_AGE:
		return (proxy.mono_ms - c->created_ms) / 1000 >= k->number;
	case PROPERTY_IDLE:
		return (proxy.mono_ms - c->active_ms) / 1000 >= k->number;
	case PROPERTY_ADDR:
		return is_string(k, c->peer);
	case PROPERTY_LADDR:
		return is_string(k, c->local);
	case PROPERTY_IP:
		return is_ip_of(k, c->peer);
	case PROPERTY_USER:
		return is_text(k, c->user->name.ptr, c->user->name.len);
	case PROPERTY_NAME:
		return k->len > 0 && is_string(k, c->name);
	case PROPERTY_LIB_NAME:
		return k->len > 0 && is_string(k, c->lib_name);
	case PROPERTY_LIB_VER:
		return k->len > 0 && is_string(k, c->lib_ver);
	case PROPERTY_FLAGS:
		return has_letters(k, flag_letters(c, letters));
	default:
		return has_letters(k, c->flags & CLIENT_CAPA_REDIRECT ? "r" : "");
	}
}

/* Returns true if the client only remains for its requests in flight or its last replies. */
static bool is_gone(const struct client *c)
{
	return c->is_dismissed || (c->is_unreachable && (c->flags & CLIENT_CLOSE_AFTER_REPLY));
}

static bool fits(const struct client_filter *f, const struct client *c)
{
	const uint64_t *excluded = f->ids + f->is[PROPERTY_ID].number;
	for (unsigned p = 0; p < PROPERTY__COUNT; p++) {
		if ((f->is[p].is_given && !meets(c, p, &f->is[p], f->ids)) ||
		    (f->is_not[p].is_given && meets(c, p, &f->is_not[p], excluded)))
			return false;
	}
	return c->public_id != f->skip_id && !is_gone(c) &&
	       (c->is_sentinel || !f->is_for_sentinels);
}

void client_list(const struct client_filter *f, struct buf *out)
{
	list_each (it, &proxy.clients) {
		const struct client *c = list_container(it, struct client, all);
		if (out->len > RELAY_ANSWER_BYTES / 2)
			break;
		if (fits(f, c))
			client_describe(c, out);
	}
}

uint64_t client_kill(const struct client_filter *f, struct client *self)
{
	uint64_t n = 0;
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (!fits(f, c))
			continue;
		n++;
		if (c == self)
			client_end(c);
		else
			client_dismiss(c);
	}
	return n;
}

/* ---- messages ---- */

static bool is_filter(const struct client_filter *f, size_t len)
{
	if (len < sizeof(*f))
		return false;
	uint64_t ids = (len - sizeof(*f)) / sizeof(f->ids[0]);
	for (unsigned p = 0; p < PROPERTY__COUNT; p++) {
		if (f->is[p].len > sizeof(f->is[p].text) ||
		    f->is_not[p].len > sizeof(f->is[p].text))
			return false;
	}
	return f->is[PROPERTY_ID].number <= ids &&
	       f->is_not[PROPERTY_ID].number <= ids - f->is[PROPERTY_ID].number;
}

void client_list_answer(const struct relay_question *q)
{
	const struct client_filter *f = (const void *)q->bytes;
	if (!is_filter(f, q->len)) {
		log_warn("proxy %u sent a malformed CLIENT LIST request", q->from);
		return;
	}
	client_list(f, q->answer);
}

void client_kill_answer(const struct relay_question *q)
{
	const struct client_filter *f = (const void *)q->bytes;
	if (!is_filter(f, q->len)) {
		log_warn("proxy %u sent a malformed CLIENT KILL", q->from);
		return;
	}
	uint64_t n = client_kill(f, NULL);
	buf_append(q->answer, &n, sizeof(n));
}
