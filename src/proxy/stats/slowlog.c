/* The slow log of this proxy's clients.
 *
 * A command that one shard runs comes with the reply as a REPLY_SLOW record. Of one that several
 * shards run none knows the whole: the proxy keeps its command line until all have answered. Ids
 * are unique over the proxies: a proxy gives out every page_count-th number, which with one proxy
 * is every number, as in Redis.
 *
 * As in Redis 8.8, only a new entry trims the log, and slowlog-max-len 0 admits none. A proxy
 * cannot trim the others' logs, so each entry keeps the limit under which it was added, and a
 * reader of the merged list applies that to the older ones.
 */
#include "stats/stats.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/arg.h"
#include "budget.h"
#include "util/util.h"

struct node {
	struct list link;
	struct slow_entry entry;
	struct buf line;
	char peer[64];
	char name[CLIENT_NAME_MAX];
};

/* An entry in an answer: this, then peer, name and line. */
struct packed {
	uint64_t id, time_us, usec;
	uint32_t peer_len, name_len, line_len;
	uint32_t max_len;
};

/* An entry in the answer to SLOWLOG LEN. */
struct mark {
	uint64_t id, time_us, max_len;
};

static struct list log_entries = { &log_entries, &log_entries }; /* newest first */
static uint64_t count, next_id, log_bytes;

static void drop(struct node *n)
{
	list_remove(&n->link);
	count--;
	log_bytes -= sizeof(*n) + n->line.cap;
	buf_free(&n->line);
	mem_free(n);
}

struct slow_sender {
	unsigned refs;
	uint32_t user_len;
	char user[ACL_NAME_MAX];
	char peer[64];
	char name[CLIENT_NAME_MAX];
};

struct slow_sender *slow_sender_create(const struct client *c)
{
	struct slow_sender *sender = mem_alloc(sizeof(*sender));
	sender->refs = 1;
	memcpy(sender->peer, c->peer, sizeof(sender->peer));
	memcpy(sender->name, c->name, sizeof(sender->name));
	sender->user_len = c->user->name.len;
	memcpy(sender->user, c->user->name.ptr, sender->user_len);
	return sender;
}

struct slow_sender *slow_sender_ref(struct slow_sender *sender)
{
	sender->refs++;
	return sender;
}

struct arg slow_sender_user(const struct slow_sender *sender)
{
	return sender ? (struct arg){ (const uint8_t *)sender->user, sender->user_len }
		      : (struct arg){ 0 };
}

const char *slow_sender_peer(const struct slow_sender *sender)
{
	return sender ? sender->peer : "";
}

void slow_sender_unref(struct slow_sender *sender)
{
	if (sender && --sender->refs == 0)
		mem_free(sender);
}

/* Takes over `line`. `time_us` may be 0 for the present. */
static void add(const char *peer, const char *name, uint64_t usec, uint64_t time_us,
		struct buf line)
{
	struct list *newer = &log_entries;
	while (time_us != 0 && newer->next != &log_entries &&
	       list_container(newer->next, struct node, link)->entry.time_us > time_us)
		newer = newer->next;
	struct node *n = mem_calloc(1, sizeof(*n));
	n->entry.id = next_id++ * proxy.page_count + proxy.slot;
	n->entry.time_us = time_us != 0 ? time_us : clock_real_us();
	n->entry.usec = usec;
	n->entry.max_len = (uint32_t)proxy.settings.slowlog_max_len;
	snprintf(n->peer, sizeof(n->peer), "%s", peer);
	snprintf(n->name, sizeof(n->name), "%s", name);
	n->entry.peer = n->peer;
	n->entry.name = n->name;
	n->line = line;
	n->entry.line = (const uint8_t *)line.data;
	n->entry.line_len = line.len;
	list_insert(newer, &n->link);
	count++;
	log_bytes += sizeof(*n) + line.cap;

	const uint64_t max_len = n->entry.max_len;
	while (count > max_len || (!budget_allows(POOL_SLOWLOG, log_bytes) && count > 1))
		drop(list_container(log_entries.prev, struct node, link));
}

static void pack(struct buf *line, const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	struct redacted r;
	slow_pack(line, argc, redact(&r, cmd, argc, argv));
	redact_end(&r);
}

void slowlog_add(const struct client *c, uint64_t usec, const struct command *cmd, uint32_t argc,
		 const struct arg *argv)
{
	const int64_t slow = proxy.settings.slowlog_log_slower_than;
	if (slow < 0 || usec < (uint64_t)slow || (cmd->flags & CMD_SKIP_SLOWLOG) ||
	    proxy.settings.slowlog_max_len == 0)
		return;
	struct buf line = { 0 };
	pack(&line, cmd, argc, argv);
	add(c->peer, c->name, usec, c->exec_time_us, line);
}

void slowlog_keep(struct pending *p, const struct command *cmd, uint32_t argc,
		  const struct arg *argv)
{
	if (!(cmd->flags & CMD_SKIP_SLOWLOG))
		pack(&p->line, cmd, argc, argv);
}

static void add_packed(const char *peer, const char *name, uint64_t usec, uint64_t time_us,
		       const void *line, size_t len)
{
	if (proxy.settings.slowlog_max_len == 0)
		return;
	struct buf copy = { 0 };
	buf_append(&copy, line, len);
	add(peer, name, usec, time_us, copy);
}

static void add_sent(const struct pending *p, uint64_t usec, const void *line, size_t len)
{
	const char *peer = p->client ? p->client->peer : p->sender ? p->sender->peer : "";
	const char *name = p->client ? p->client->name : p->sender ? p->sender->name : "";
	add_packed(peer, name, usec, p->client ? p->client->exec_time_us : 0, line, len);
}

void slowlog_from_shard(const struct pending *p, const struct reply_head *head,
			const uint8_t *payload)
{
	if (!slow_is_valid(payload, head->len))
		log_warn("a shard sent a malformed slow-log entry");
	else if (head->flags & REPLY_OF_SCRIPT) /* nobody is connected */
		add_packed("", "", head->usec, p->client ? p->client->exec_time_us : 0, payload,
			   head->len);
	else
		add_sent(p, head->usec, payload, head->len);
}

void slowlog_several(const struct pending *p)
{
	int64_t slow = proxy.settings.slowlog_log_slower_than;
	if (slow >= 0 && p->usec >= (uint64_t)slow && p->line.len > 0)
		add_sent(p, p->usec, p->line.data, p->line.len);
}

/* ---- all proxies' entries as one list ---- */

static struct {
	struct slow_entry *at;
	size_t len, cap;
} found;

static void push(const struct slow_entry *e)
{
	MEM_MAKE_ROOM(found.at, found.len, found.cap, 64);
	found.at[found.len++] = *e;
}

/* Peer and name are stored with their terminators. */
static bool is_text(const uint8_t *p, uint32_t len)
{
	return len > 0 && memchr(p, 0, len) == p + len - 1;
}

static void unpack(const struct buf *b)
{
	size_t at = 0;
	while (b->len - at >= sizeof(struct packed)) {
		struct packed head;
		memcpy(&head, b->data + at, sizeof(head));
		at += sizeof(head);
		const uint8_t *p = (const uint8_t *)b->data + at;
		uint64_t bytes = (uint64_t)head.peer_len + head.name_len + head.line_len;
		if (bytes > b->len - at || !is_text(p, head.peer_len) ||
		    !is_text(p + head.peer_len, head.name_len) ||
		    !slow_is_valid(p + head.peer_len + head.name_len, head.line_len)) {
			log_warn("a proxy sent a malformed slow log");
			return;
		}
		struct slow_entry e = { .id = head.id,
					.time_us = head.time_us,
					.usec = head.usec,
					.max_len = head.max_len,
					.peer = (const char *)p,
					.name = (const char *)p + head.peer_len,
					.line = p + head.peer_len + head.name_len,
					.line_len = head.line_len };
		push(&e);
		at += bytes;
	}
}

static void unpack_marks(const struct buf *b)
{
	struct mark m;
	for (size_t at = 0; b->len - at >= sizeof(m); at += sizeof(m)) {
		memcpy(&m, b->data + at, sizeof(m));
		push(&(struct slow_entry){
			.id = m.id, .time_us = m.time_us, .max_len = (uint32_t)m.max_len });
	}
}

bool slowlog_parse_count(uint32_t argc, const struct arg *argv, uint64_t *ret)
{
	enum { DEFAULT_COUNT = 10 };
	int64_t n = DEFAULT_COUNT;
	if (argc > 3 || (argc == 3 && !arg_int(&argv[2], -1, INT64_MAX, &n)))
		return false;
	*ret = n < 0 ? UINT64_MAX : (uint64_t)n;
	return true;
}

static int newest_first(const void *a, const void *b)
{
	const struct slow_entry *x = a, *y = b;
	if (x->time_us != y->time_us)
		return x->time_us < y->time_us ? 1 : -1;
	return x->id < y->id ? 1 : x->id > y->id ? -1 : 0;
}

/* Returns how many of the found entries no newer one has trimmed, at most `max`. */
static size_t merge(const struct buf *answers, unsigned n, uint64_t max,
		    void (*read_answer)(const struct buf *))
{
	found.len = 0;
	list_each (it, &log_entries) {
		if (found.len == max)
			break;
		push(&list_container(it, struct node, link)->entry);
	}
	for (unsigned i = 0; i < n; i++)
		read_answer(&answers[i]);
	if (n > 0 && found.len > 0)
		qsort(found.at, found.len, sizeof(*found.at), newest_first);
	size_t end = MIN(found.len, max);
	for (size_t i = 0; n > 0 && i < end; i++)
		end = MIN(end, i + found.at[i].max_len);
	return end;
}

size_t slowlog_collect(const struct buf *answers, unsigned n, uint64_t max,
		       const struct slow_entry **ret)
{
	const size_t len = merge(answers, n, max, unpack);
	*ret = found.at;
	return len;
}

uint64_t slowlog_len(const struct buf *answers, unsigned n)
{
	return n == 0 ? count : merge(answers, n, UINT64_MAX, unpack_marks);
}

/* ---- messages ---- */

void slowlog_answer_get(const struct relay_question *q)
{
	uint64_t max;
	if (q->len != sizeof(max))
		return;
	memcpy(&max, q->bytes, sizeof(max));
	list_each (it, &log_entries) {
		const struct node *n = list_container(it, struct node, link);
		struct packed head = { .id = n->entry.id,
				       .time_us = n->entry.time_us,
				       .usec = n->entry.usec,
				       .max_len = n->entry.max_len,
				       .peer_len = (uint32_t)strlen(n->peer) + 1,
				       .name_len = (uint32_t)strlen(n->name) + 1,
				       .line_len = (uint32_t)n->line.len };
		if (max-- == 0 || q->answer->len > RELAY_ANSWER_BYTES / 2)
			return;
		buf_append(q->answer, &head, sizeof(head));
		buf_append(q->answer, n->peer, head.peer_len);
		buf_append(q->answer, n->name, head.name_len);
		buf_append(q->answer, n->line.data, n->line.len);
	}
}

void slowlog_answer_len(const struct relay_question *q)
{
	list_each (it, &log_entries) {
		const struct slow_entry *e = &list_container(it, struct node, link)->entry;
		buf_append(q->answer, &(struct mark){ e->id, e->time_us, e->max_len },
			   sizeof(struct mark));
	}
}

void slowlog_answer_reset(const struct relay_question *q)
{
	const uint64_t now_us = clock_real_us(); /* the clock may have been set back */
	uint64_t until_us = 0;
	if (q->len == sizeof(until_us))
		memcpy(&until_us, q->bytes, q->len);
	list_each_safe (it, &log_entries) {
		struct node *n = list_container(it, struct node, link);
		if (until_us == 0 || n->entry.time_us <= until_us || n->entry.time_us > now_us)
			drop(n);
	}
}
