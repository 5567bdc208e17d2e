/* Events as in Redis: an equal one among the newest entries, less than a minute old, is counted
 * there. Names may be as long as their sender likes, so only their beginning is kept.
 */
#include "acl/acl.h"

#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/list.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/acl.h"
#include "report/report.h"
#include "stats/stats.h"

enum { GROUP_MS = 60000, LOOK_BACK = 10, TEXT_MAX = 512 };

struct node {
	struct list link;
	struct acl_entry entry; /* its texts lie in `bytes` */
	struct buf bytes;
};

static struct list entries = { &entries, &entries }; /* newest first */
static uint64_t count, next_id;

static struct arg cut(const struct arg *a)
{
	return (struct arg){ a->ptr, a->len < TEXT_MAX ? a->len : TEXT_MAX };
}

/* Events that are equal but for their time have the same place. */
static int compare_events(const struct acl_entry *a, const struct acl_entry *b)
{
	if (a->reason != b->reason)
		return a->reason < b->reason ? -1 : 1;
	if (a->context != b->context)
		return a->context < b->context ? -1 : 1;
	int order = acl_compare(&a->object, &b->object);
	return order != 0 ? order : acl_compare(&a->user, &b->user);
}

static bool is_equal(const struct acl_entry *a, const struct acl_entry *b)
{
	uint64_t apart = a->updated_ms > b->updated_ms ? a->updated_ms - b->updated_ms
						       : b->updated_ms - a->updated_ms;
	return apart <= GROUP_MS && compare_events(a, b) == 0;
}

static struct node *find(const struct acl_entry *e)
{
	unsigned left = LOOK_BACK;
	list_each (it, &entries) {
		struct node *n = list_container(it, struct node, link);
		if (is_equal(&n->entry, e))
			return n;
		if (--left == 0)
			break;
	}
	return NULL;
}

static void drop(struct node *n)
{
	list_remove(&n->link);
	count--;
	buf_free(&n->bytes);
	mem_free(n);
}

/* Texts go into one piece of memory, which does not move from here on. */
static void set_texts(struct node *n, const struct acl_entry *e)
{
	const struct arg *from[] = { &e->object, &e->user, &e->client };
	struct arg *to[] = { &n->entry.object, &n->entry.user, &n->entry.client };
	struct buf bytes = { 0 };
	buf_reserve(&bytes, (size_t)e->object.len + e->user.len + e->client.len + 1);
	for (size_t i = 0; i < 3; i++) {
		*to[i] = (struct arg){ (const uint8_t *)bytes.data + bytes.len, from[i]->len };
		buf_append(&bytes, from[i]->ptr, from[i]->len);
	}
	buf_free(&n->bytes);
	n->bytes = bytes;
}

static void add(const struct acl_entry *e)
{
	struct node *n = find(e);
	if (!n) {
		n = mem_calloc(1, sizeof(*n));
		n->entry = *e;
		n->entry.id = next_id++ * proxy.page_count + proxy.slot;
		list_init(&n->link);
		count++;
	}
	n->entry.count++;
	n->entry.updated_ms = e->updated_ms;
	set_texts(n, e);
	list_remove(&n->link);
	list_insert(&entries, &n->link);
	while (count > (uint64_t)proxy.settings.acllog_max_len)
		drop(list_container(entries.prev, struct node, link));
}

void acl_log_add(const struct client *c, const struct arg *user, const struct acl_event *event)
{
	struct buf about = { 0 };
	struct acl_entry e = { .created_ms = proxy.now_ms,
			       .updated_ms = proxy.now_ms,
			       .reason = event->reason,
			       .context = event->context,
			       .object = cut(&event->object),
			       .user = cut(user) };
	proxy_stats()->acl_denied[event->reason]++;
	audit_refusal(c, user, event);
	if (c)
		client_describe(c, &about);
	if (about.len > 0)
		e.client = (struct arg){ (const uint8_t *)about.data, (uint32_t)about.len - 1 };
	add(&e);
	buf_free(&about);
}

void acl_log_from_shard(const struct pending *p, const struct reply_head *head,
			const uint8_t *payload)
{
	struct reply_denied denied;
	if (head->len < sizeof(denied) + (uint64_t)head->usec) {
		log_warn("a shard sent a malformed denial");
		return;
	}
	memcpy(&denied, payload, sizeof(denied));
	if (denied.command >= COMMAND__COUNT)
		return;
	const uint32_t user_at = head->len - head->usec;
	struct arg user = { payload + user_at, head->usec };
	if (user.len == 0)
		user = p->client ? p->client->user->name : slow_sender_user(p->sender);
	if (denied.verdict > ACL_DENIED_CHANNEL) {
		audit_refused_option(p->client, &user, &command_table[denied.command]);
		return;
	}
	const char *name = command_table[denied.command].name;
	struct acl_event e = { .reason = ACL_LOG_COMMAND,
			       .context = ACL_LOG_LUA,
			       .object = arg_of_text(name) };
	if (command_table[denied.command].flags & CMD_NEEDS_RULES) /* scripts cannot call these */
		e.context = p->command == denied.command ? ACL_LOG_TOPLEVEL : ACL_LOG_MULTI;
	if (denied.verdict != ACL_DENIED_COMMAND) {
		e.reason = denied.verdict == ACL_DENIED_KEY ? ACL_LOG_KEY : ACL_LOG_CHANNEL;
		e.object = (struct arg){ payload + sizeof(denied),
					 user_at - (uint32_t)sizeof(denied) };
	}
	acl_log_add(p->client, &user, &e);
}

/* ---- all proxies' entries as one list ---- */

static struct {
	struct acl_entry *at;
	size_t len, cap;
} found;

static void push(const struct acl_entry *e)
{
	MEM_MAKE_ROOM(found.at, found.len, found.cap, 64);
	found.at[found.len++] = *e;
}

/* An answer has of each entry the struct, then its texts. */
static void unpack(const struct buf *b)
{
	size_t at = 0;
	while (b->len - at >= sizeof(struct acl_entry)) {
		struct acl_entry e;
		memcpy(&e, b->data + at, sizeof(e));
		at += sizeof(e);
		uint64_t bytes = (uint64_t)e.object.len + e.user.len + e.client.len;
		if (bytes > b->len - at || e.reason > ACL_LOG_AUTH || e.context > ACL_LOG_LUA) {
			log_warn("a proxy sent a malformed ACL log");
			return;
		}
		e.object.ptr = (const uint8_t *)b->data + at;
		e.user.ptr = e.object.ptr + e.object.len;
		e.client.ptr = e.user.ptr + e.user.len;
		push(&e);
		at += bytes;
	}
}

static int newest_first(const void *a, const void *b)
{
	const struct acl_entry *x = a, *y = b;
	if (x->updated_ms != y->updated_ms)
		return x->updated_ms < y->updated_ms ? 1 : -1;
	return x->id < y->id ? 1 : x->id > y->id ? -1 : 0;
}

static int by_event(const void *a, const void *b)
{
	int order = compare_events(a, b);
	return order != 0 ? order : newest_first(a, b);
}

/* Clients of several proxies may have done the same. */
static void merge_equal(void)
{
	size_t kept = 0;
	qsort(found.at, found.len, sizeof(*found.at), by_event);
	for (size_t i = 1; i < found.len; i++) {
		const struct acl_entry *e = &found.at[i];
		struct acl_entry *newer = &found.at[kept];
		if (!is_equal(newer, e)) {
			found.at[++kept] = *e;
			continue;
		}
		newer->count += e->count;
		if (e->created_ms < newer->created_ms)
			newer->created_ms = e->created_ms;
	}
	found.len = kept + 1;
	qsort(found.at, found.len, sizeof(*found.at), newest_first);
}

size_t acl_log_collect(const struct buf *answers, unsigned n, const struct acl_entry **ret)
{
	size_t longest = (size_t)proxy.settings.acllog_max_len;
	found.len = 0;
	list_each (it, &entries)
		push(&list_container(it, struct node, link)->entry);
	for (unsigned i = 0; i < n; i++)
		unpack(&answers[i]);
	if (n > 0 && found.len > 0)
		merge_equal();
	*ret = found.at;
	return found.len < longest ? found.len : longest;
}

/* ---- messages ---- */

void acl_log_answer_get(const struct relay_question *q)
{
	list_each (it, &entries) {
		const struct node *n = list_container(it, struct node, link);
		if (q->answer->len > RELAY_ANSWER_BYTES / 2)
			return;
		buf_append(q->answer, &n->entry, sizeof(n->entry));
		buf_append(q->answer, n->bytes.data, n->bytes.len);
	}
}

void acl_log_answer_reset(const struct relay_question *q)
{
	(void)q;
	while (!list_empty(&entries))
		drop(list_container(entries.next, struct node, link));
}
