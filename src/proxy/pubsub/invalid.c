/* From what shards tell about changed keys to the clients that may hold them.
 *
 * A client must not be told of a change and after it be given the value from before: it would hold
 * that for ever. The shard's ring has both in their order, and push.c keeps it.
 */
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/resp/writer.h"
#include "budget.h"
#include "pubsub/pubsub.h"
#include "session/session.h"

enum { KEEP_BYTES = 1 << 20 };

#define CHANNEL_NAME "__redis__:invalidate"

/* ---- one client ---- */

static void write_keys(struct buf *out, int resp, const struct invalid *v)
{
	if (!v->keys) {
		resp_write_nil(out, resp);
		return;
	}
	resp_write_array_head(out, v->count);
	for (size_t at = 0; at < v->len;) {
		uint32_t len;
		memcpy(&len, v->keys + at, sizeof(len));
		resp_write_bulk(out, v->keys + at + sizeof(len), len);
		at += sizeof(len) + len;
	}
}

/* With RESP2 only a subscriber can be told, and only of what another client has read. */
static void give(struct client *to, const struct invalid *v, bool is_redirected, unsigned shard,
		 enum push_place place)
{
	static struct buf text;
	buf_clear(&text);
	if (to->resp == 3) {
		resp_write_push_head(&text, to->resp, 2);
		resp_write_bulk_str(&text, "invalidate");
	} else if (is_redirected && pubsub_is_on(to)) {
		resp_write_push_head(&text, to->resp, 3);
		resp_write_bulk_str(&text, "message");
		resp_write_bulk_str(&text, CHANNEL_NAME);
	} else {
		return;
	}
	write_keys(&text, to->resp, v);
	push_give(to, &text, shard, place);
	proxy_worked(text.len);
	budget_charge(POOL_PROXY_OUTPUT, text.len);
	buf_trim(&text, KEEP_BYTES);
}

void invalid_redirected(struct client *to, const struct invalid *v)
{
	give(to, v, true, 0, PUSH_LAST);
}

void invalid_broken(struct client *c)
{
	struct buf text = { 0 };
	c->tracking.options |= TRACKING_BROKEN;
	if (c->resp != 3)
		return;
	resp_write_push_head(&text, c->resp, 2);
	resp_write_bulk_str(&text, "tracking-redir-broken");
	resp_write_int(&text, (int64_t)c->tracking.public_redirect);
	push_give(c, &text, 0, PUSH_LAST);
	buf_free(&text);
}

/* To c, or to whom it has chosen for it. */
static void tell(struct client *c, const struct invalid *v, unsigned shard, enum push_place place)
{
	uint64_t id = c->tracking.redirect;
	if (id == 0) {
		give(c, v, false, shard, place);
		return;
	}
	if (id % BH_PROXIES_MAX != proxy.slot) {
		forward_invalid(c, shard, v);
		return;
	}
	struct client *to = client_find(id);
	if (to)
		invalid_redirected(to, v);
	else
		invalid_broken(c);
}

/* ---- before a transaction's CLIENT TRACKING has run ---- */

/* The bytes of a struct invalid follow: one key, or none for all keys. */
struct early {
	uint64_t told; /* the id of the client that has got it already, or 0 */
	uint32_t len;
	uint32_t is_own;
};

static uint64_t recipient_of(const struct client *c)
{
	if (c->tracking.redirect != 0)
		return c->tracking.redirect;
	return c->resp == 3 ? c->id : 0;
}

static void keep_if_early(const struct client *c, const struct invalid *v, bool is_own,
			  bool is_told)
{
	struct buf *kept = proxy.client_hooks->early_invalidations(c);
	if (!kept)
		return;
	const struct early e = { is_told ? recipient_of(c) : 0, (uint32_t)v->len, is_own };
	buf_append(kept, &e, sizeof(e));
	if (v->keys)
		buf_append(kept, v->keys, v->len);
}

static bool has_prefix_of(const struct client *c, const char *key, size_t len)
{
	struct arg *prefixes = pubsub_names(c, CHANNEL_PREFIX);
	bool has = false;
	for (unsigned i = 0; i < pubsub_count(c, CHANNEL_PREFIX) && !has; i++)
		has = prefixes[i].len <= len && memcmp(prefixes[i].ptr, key, prefixes[i].len) == 0;
	mem_free(prefixes);
	return has;
}

void invalid_tell_early(struct client *c, const struct buf *kept)
{
	const uint32_t options = c->tracking.options;
	struct early e;
	for (size_t at = 0; (options & TRACKING_ON) && at < kept->len; at += sizeof(e) + e.len) {
		memcpy(&e, kept->data + at, sizeof(e));
		const char *keys = e.len > 0 ? kept->data + at + sizeof(e) : NULL;
		if (e.told == recipient_of(c) || (e.is_own && (options & TRACKING_NOLOOP)))
			continue;
		if (!keys || !(options & TRACKING_BCAST) ||
		    has_prefix_of(c, keys + sizeof(uint32_t), e.len - sizeof(uint32_t)))
			tell(c, &(struct invalid){ keys, e.len, keys != NULL }, 0, PUSH_LAST);
	}
}

/* ---- all keys ---- */

/* `by` has done it, if not 0, as `shard` tells. */
static void tell_everybody(uint64_t by, unsigned shard, bool with_subscribers)
{
	const struct invalid all = { 0 };
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		uint32_t options = c->tracking.options;
		const bool is_told = (options & TRACKING_ON) &&
				     (with_subscribers || !(options & TRACKING_BCAST));
		keep_if_early(c, &all, false, is_told);
		if (is_told)
			tell(c, &all, shard, c->id == by ? PUSH_BEHIND_CAUSE : PUSH_LAST);
	}
}

void invalid_all(bool with_subscribers)
{
	tell_everybody(0, 0, with_subscribers);
}

void invalid_targets(void)
{
	const struct invalid all = { 0 };
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (c->flags & CLIENT_IS_TARGET)
			invalid_redirected(c, &all);
	}
}

/* All shards tell of a flush, and once is enough: what a client asks for after the first of them
 * has told, every shard runs after its own part of it (PROTOCOLS 3). */
static void take_flush(unsigned shard, const struct message_cause *cause)
{
	static uint64_t last;
	if (cause->order != 0 && cause->order <= last)
		return;
	if (cause->order != 0)
		last = cause->order;
	tell_everybody(cause->client, shard, true);
}

/* ---- keys that were read ---- */

static void take_invalid(unsigned shard, const struct message_cause *cause, const char *key,
			 uint32_t key_len, const char *ids, size_t len)
{
	static struct buf packed;
	buf_clear(&packed);
	buf_append(&packed, &key_len, sizeof(key_len));
	buf_append(&packed, key, key_len);
	const struct invalid v = { packed.data, packed.len, 1 };
	for (size_t at = 0; at + sizeof(uint64_t) <= len; at += sizeof(uint64_t)) {
		uint64_t id;
		memcpy(&id, ids + at, sizeof(id));
		struct client *c = id % BH_PROXIES_MAX == proxy.slot ? client_find(id) : NULL;
		if (!c)
			continue;
		bool is_own = id == cause->client;
		const bool is_loop = is_own && !cause->is_forgotten;
		const uint32_t against = TRACKING_BCAST | (is_loop ? TRACKING_NOLOOP : 0);
		const bool is_told = (c->tracking.options & (TRACKING_ON | against)) == TRACKING_ON;
		if (!is_loop || !(c->tracking.options & TRACKING_NOLOOP))
			keep_if_early(c, &v, is_loop, is_told);
		if (is_told)
			tell(c, &v, shard, is_own ? PUSH_BEHIND_CAUSE : PUSH_IN_ORDER);
	}
	buf_trim(&packed, KEEP_BYTES);
}

/* ---- keys with prefixes ---- */

/* What has changed in this turn. */
struct changed {
	uint64_t client; /* by whom, or 0 */
	uint32_t len;
	uint32_t number; /* in the order of the changes */
	size_t at;       /* of the key in `names` */
};

static struct buf changes, names;

static void take_change(const struct message_cause *cause, const char *key, uint32_t len)
{
	struct changed ch = { .client = cause->client,
			      .len = len,
			      .number = (uint32_t)(changes.len / sizeof(ch)),
			      .at = names.len };
	buf_append(&names, key, len);
	buf_append(&changes, &ch, sizeof(ch));
	proxy_worked(len); /* which limits what one turn collects */
}

static int compare_names(const struct changed *a, const struct changed *b)
{
	uint32_t len = a->len < b->len ? a->len : b->len;
	int order = len ? memcmp(names.data + a->at, names.data + b->at, len) : 0;
	return order ? order : (a->len > b->len) - (a->len < b->len);
}

static int compare(const void *x, const void *y)
{
	const struct changed *a = x, *b = y;
	int order = compare_names(a, b);
	return order ? order : (a->number > b->number) - (a->number < b->number);
}

/* Sorted by name, and of each key its last change; returns how many. */
static size_t sort_changes(struct changed *all, size_t n)
{
	size_t kept = 0;
	qsort(all, n, sizeof(*all), compare);
	for (size_t i = 0; i < n; i++) {
		if (i + 1 == n || compare_names(&all[i], &all[i + 1]) != 0)
			all[kept++] = all[i];
	}
	return kept;
}

static bool is_kept_from(const struct client *c, const struct changed *ch)
{
	const struct arg key = { (const uint8_t *)names.data + ch->at, ch->len };
	return ((c->tracking.options & TRACKING_NOLOOP) && ch->client == c->id) ||
	       ((c->flags & CLIENT_RESTRICTED) && !acl_knows_key(&c->user->rights, &key));
}

/* The keys with the prefix that c is to hear of; NULL: all of them. */
static struct invalid choose(const struct changed *all, size_t n, const struct audience *a,
			     const struct client *c, struct buf *packed)
{
	struct invalid v = { 0 };
	for (size_t i = 0; i < n; i++) {
		const char *name = names.data + all[i].at;
		if (all[i].len < a->len || (a->len && memcmp(name, a->name, a->len) != 0) ||
		    (c && is_kept_from(c, &all[i])))
			continue;
		buf_append(packed, &all[i].len, sizeof(all[i].len));
		buf_append(packed, name, all[i].len);
		v.count++;
	}
	v.keys = packed->data;
	v.len = packed->len;
	return v;
}

static void tell_all(const struct list *subscriptions, const struct changed *all, size_t n,
		     const struct audience *a)
{
	static struct scratch_buf common, own;
	struct invalid v = choose(all, n, a, NULL, scratch_buffer(&common));
	if (v.count == 0)
		return;
	list_each (it, subscriptions) {
		const struct subscription *s = list_container(it, struct subscription, of_audience);
		struct client *c = s->client;
		if (s->state == SUBSCRIPTION_LEAVES)
			continue;
		if (!(c->tracking.options & TRACKING_NOLOOP) && !(c->flags & CLIENT_RESTRICTED)) {
			tell(c, &v, 0, PUSH_LAST);
			continue;
		}
		struct invalid others = choose(all, n, a, c, scratch_buffer(&own));
		if (others.count > 0)
			tell(c, &others, 0, PUSH_LAST);
	}
}

void invalid_step(void)
{
	forward_step();
	if (changes.len == 0)
		return;
	struct changed *all = (void *)changes.data;
	size_t n = sort_changes(all, changes.len / sizeof(*all));
	list_each (it, audience_prefixes()) {
		const struct audience *a = list_container(it, struct audience, patterns);
		tell_all(&a->staying, all, n, a);
		tell_all(&a->changing, all, n, a);
	}
	buf_clear(&changes);
	buf_reset(&names, KEEP_BYTES);
}

void invalid_all_of(const struct audience *a)
{
	const struct invalid all = { 0 };
	const struct list *lists[] = { &a->staying, &a->changing };
	for (unsigned i = 0; i < 2; i++) {
		list_each (it, lists[i])
			tell(list_container(it, struct subscription, of_audience)->client, &all, 0,
			     PUSH_LAST);
	}
}

/* ---- messages ---- */

void invalid_take(unsigned shard, const struct message_head *head, const char *payload, size_t len)
{
	struct message_cause cause;
	const char *rest = payload + head->channel_len;
	len -= head->channel_len;
	if (head->kind == MESSAGE_FORWARDED) {
		forward_take(shard, rest, len);
		return;
	}
	if (len < sizeof(cause) || head->kind > MESSAGE_FLUSHED) {
		log_error("shard %u sent a malformed message", shard);
		return;
	}
	memcpy(&cause, rest, sizeof(cause));
	if (head->kind == MESSAGE_FLUSHED)
		take_flush(shard, &cause);
	else if (head->kind == MESSAGE_CHANGED)
		take_change(&cause, payload, head->channel_len);
	else
		take_invalid(shard, &cause, payload, head->channel_len, rest + sizeof(cause),
			     len - sizeof(cause));
}
