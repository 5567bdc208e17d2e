/* The clients of this proxy as CLIENT LIST and CLIENT KILL see them. */
#include "report/client_registry.h"

#include <string.h>

#include "bulkhead/base/log.h"
#include "multi/transaction.h"
#include "proxy.h"
#include "pubsub/pubsub.h"
#include "pubsub/tracking.h"
#include "session/session.h"

/* Redis' letters; N for a client without any. */
static const char *flag_letters(const struct client *c, char dst[16])
{
	char *at = dst;
	if (c->flags & CLIENT_MONITOR)
		*at++ = 'O';
	if (c->flags & CLIENT_TAKES_RDB)
		*at++ = 'S';
	if (pubsub_is_on(c))
		*at++ = 'P';
	if (c->flags & (CLIENT_BLOCKED | CLIENT_PAUSED | CLIENT_WAITING))
		*at++ = 'b';
	if (c->tracking.options & TRACKING_ON)
		*at++ = 't';
	if (c->tracking.options & TRACKING_BROKEN)
		*at++ = 'R';
	if (c->tracking.options & TRACKING_BCAST)
		*at++ = 'B';
	if (c->flags & CLIENT_CLOSE_AFTER_REPLY)
		*at++ = 'c';
	if (c->flags & CLIENT_CLOSING)
		*at++ = 'A';
	if (c->is_unix)
		*at++ = 'U';
	if (c->flags & CLIENT_READS_REPLICAS)
		*at++ = 'r';
	if (c->flags & CLIENT_NO_EVICT)
		*at++ = 'e';
	if (c->flags & CLIENT_NO_TOUCH)
		*at++ = 'T';
	if (at == dst)
		*at++ = 'N';
	*at = 0;
	return dst;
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
	buf_printf(out, "id=%llu addr=%s laddr=%s fd=%d name=%s age=%llu idle=%llu flags=%s db=%u",
		   (unsigned long long)c->id, c->peer, c->local, c->fd, c->name,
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
		   c->pending_count, c->pending_bytes, client_memory(c), event_letters(c));
	buf_printf(out, " cmd=%s user=%.*s redir=%lld resp=%d lib-name=%s lib-ver=%s\n",
		   c->last_command ? c->last_command->name : "NULL", (int)c->user->name.len,
		   (const char *)c->user->name.ptr, (long long)tracking_redirect(c), c->resp,
		   c->lib_name, c->lib_ver);
}

static bool is_of_type(const struct client *c, uint32_t type)
{
	switch (type) {
	case CLIENT_TYPE_ANY:
		return true;
	case CLIENT_TYPE_NORMAL:
		return !pubsub_is_on(c);
	case CLIENT_TYPE_PUBSUB:
		return pubsub_is_on(c);
	default:
		return false;
	}
}

static bool is_listed(const struct client_list_filter *f, uint64_t id)
{
	for (uint32_t i = 0; i < f->id_count; i++) {
		if (f->ids[i] == id)
			return true;
	}
	return f->id_count == 0;
}

void client_list(const struct client_list_filter *f, struct buf *out)
{
	list_each (it, &proxy.clients) {
		const struct client *c = list_container(it, struct client, all);
		if (out->len > RELAY_ANSWER_BYTES / 2)
			break;
		if (is_of_type(c, f->type) && is_listed(f, c->id))
			client_describe(c, out);
	}
}

static bool fits(const struct client_kill_filter *f, const struct client *c)
{
	return (f->id == 0 || f->id == c->id) && f->skip_id != c->id && is_of_type(c, f->type) &&
	       (!f->addr[0] || strcmp(f->addr, c->peer) == 0) &&
	       (!f->laddr[0] || strcmp(f->laddr, c->local) == 0) &&
	       (proxy.mono_ms - c->created_ms) / 1000 >= f->age_s &&
	       (f->user_len == 0 || (f->user_len == c->user->name.len &&
				     memcmp(f->user, c->user->name.ptr, f->user_len) == 0));
}

uint64_t client_kill(const struct client_kill_filter *f, struct client *self)
{
	uint64_t n = 0;
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (!fits(f, c))
			continue;
		n++;
		if (c == self)
			c->flags |= CLIENT_CLOSE_AFTER_REPLY;
		else
			client_close(c);
	}
	return n;
}

/* ---- messages ---- */

void client_list_answer(unsigned from, const uint8_t *question, size_t len, struct buf *out)
{
	const struct client_list_filter *f = (const void *)question;
	if (len < sizeof(*f) || (len - sizeof(*f)) / sizeof(f->ids[0]) < f->id_count) {
		log_warn("proxy %u sent a malformed CLIENT LIST request", from);
		return;
	}
	client_list(f, out);
}

void client_kill_answer(unsigned from, const uint8_t *question, size_t len, struct buf *out)
{
	struct client_kill_filter f = { 0 };
	if (len == sizeof(f))
		memcpy(&f, question, sizeof(f));
	if (len != sizeof(f) || f.user_len > sizeof(f.user)) {
		log_warn("proxy %u sent a malformed CLIENT KILL", from);
		return;
	}
	f.addr[sizeof(f.addr) - 1] = f.laddr[sizeof(f.laddr) - 1] = 0;
	uint64_t n = client_kill(&f, NULL);
	buf_append(out, &n, sizeof(n));
}
