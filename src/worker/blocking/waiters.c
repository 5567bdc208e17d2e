/* Clients that wait for data of this shard (BLPOP and its kind): who they are and for which keys.
 *
 * The table is private memory: a successor knows of nobody. The proxies learn with a record
 * REPLY_IS_WAITING that a command waits, and of which generation of the worker; they send it again
 * to the next one. So a command is in exactly one of three places: in the request ring, in this
 * table, or answered.
 *
 * What happens to keys is heard as a sink of effects, attached while somebody waits. A key to which
 * something has happened is looked at between requests, when no transaction is open: see
 * waiters_serve.c. So a mark that belongs to a transaction that was undone costs a look, no more.
 */
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/replicated.h"
#include "blocking/waiters-local.h"
#include "blocking/blocking.h"

enum {
	WAITERS_MAX = 1 << 20,     /* of a shard */
	WAITER_KEYS_MAX = 1 << 16, /* of one of them */
};

static struct waiters *table(struct worker *w)
{
	if (!w->waiters) {
		w->waiters = mem_calloc(1, sizeof(*w->waiters));
		w->waiters->w = w;
		list_init(&w->waiters->ready);
		list_init(&w->waiters->told);
		list_init(&w->waiters->claiming);
	}
	return w->waiters;
}

static void publish_count(const struct waiters *t)
{
	t->w->page->stats.waiters = t->count;
	t->w->page->stats.awaited_keys = t->keys;
	t->w->page->stats.awaited_group_keys = t->group_keys;
}

/* The fence pairs with the one in a proxy's sleep_word_begin(): either the proxy sees the new time,
 * or this worker sees wants_bell. */
void waiters_publish_told(struct waiters *t)
{
	struct worker *w = t->w;
	const uint64_t before = atomic_load_explicit(&w->page->told_ns, memory_order_relaxed);
	const uint64_t oldest =
		list_empty(&t->told) ? 0
				     : list_container(t->told.next, struct waiter, told)->told_ns;
	if (oldest == before)
		return;
	atomic_store_explicit(&w->page->told_ns, oldest, memory_order_release);
	atomic_thread_fence(memory_order_seq_cst);
	for (unsigned slot = 0; before != 0 && slot < w->proxy_count; slot++) {
		if (atomic_load_explicit(&w->proxypages[slot]->awaited.wants_bell,
					 memory_order_relaxed))
			doorbell_ring(&w->proxy_bells[slot]);
	}
}

/* ---- what happens to keys ---- */

void waiters_mark_ready(struct waiters *t, struct awaited *a)
{
	if (list_empty(&a->ready))
		list_append(&t->ready, &a->ready);
}

static struct awaited **place_of(struct waiters *t, unsigned db, const struct key *k)
{
	struct awaited **at = &t->by_key[k->hash % WAITERS_BUCKETS];
	while (*at && !((*at)->db == db && (*at)->key.len == k->len &&
			memcmp((*at)->bytes, k->ptr, k->len) == 0))
		at = &(*at)->next;
	return at;
}

static void mark_dbs(struct waiters *t, const struct effect *e)
{
	for (unsigned i = 0; i < WAITERS_BUCKETS; i++) {
		for (struct awaited *a = t->by_key[i]; a; a = a->next) {
			if (e->db == EFFECT_ALL_DBS || a->db == e->db ||
			    (e->kind == EFFECT_SWAPDB && a->db == e->offset))
				waiters_mark_ready(t, a);
		}
	}
}

void waiters_mark_all(struct worker *w)
{
	if (w->waiters)
		mark_dbs(w->waiters, &(struct effect){ .db = EFFECT_ALL_DBS });
}

static void mark_key(struct waiters *t, unsigned db, const void *name, size_t len)
{
	struct key k;
	key_init(&k, name, len);
	struct awaited *a = *place_of(t, db, &k);
	if (a)
		waiters_mark_ready(t, a);
}

static void emit(struct effect_sink *sink, const struct effect *e)
{
	struct waiters *t = (struct waiters *)(void *)sink;
	switch (e->kind) {
	case EFFECT_FLUSH:
	case EFFECT_SWAPDB:
		mark_dbs(t, e);
		break;
	case EFFECT_PARTITION_ADOPT:
		mark_dbs(t, &(struct effect){ .db = EFFECT_ALL_DBS });
		break;
	case EFFECT_TTL_SET:
	case EFFECT_LIST_REMOVE:
	case EFFECT_ZSET_REMOVE:
	case EFFECT_ZSET_REMOVE_RANGE:
	case EFFECT_CONSUMER_SET:
	case EFFECT_CONSUMER_REMOVE:
	case EFFECT_PENDING_REMOVE:
		break; /* nobody waits for less */
	case EFFECT_PENDING_SET:
		if (!list_empty(&t->claiming) && !effect_is_hidden(e))
			mark_key(t, e->db, e->key, e->key_len);
		break;
	case EFFECT_LIBRARY_PUT:
	case EFFECT_LIBRARY_REMOVE:
	case EFFECT_LIBRARY_VERSION:
		break; /* no key */
	case EFFECT_KEY_MOVE:
		mark_key(t, e->db, e->key, e->key_len);
		mark_key(t, (unsigned)e->offset, e->member, e->member_len);
		break;
	default:
		if (!effect_is_hidden(e))
			mark_key(t, e->db, e->key, e->key_len);
		break;
	}
	effect_tap_pass(&t->tap, e);
}

/* ---- waiters ---- */

static struct waiter **client_place(struct waiters *t, const struct link *l, uint64_t client)
{
	uint64_t h = client * 0x9e3779b97f4a7c15ull;
	struct waiter **at = &t->by_client[(h >> 32) % WAITERS_BUCKETS];
	while (*at && ((*at)->client != client || (*at)->link != l))
		at = &(*at)->next;
	return at;
}

void waiters_drop_unused(struct waiters *t, struct awaited *a)
{
	if (a->is_served || !list_empty(&a->waits))
		return;
	struct awaited **at = &t->by_key[a->key.hash % WAITERS_BUCKETS];
	while (*at != a)
		at = &(*at)->next;
	*at = a->next;
	list_remove(&a->ready);
	mem_free(a);
	t->keys--;
	publish_count(t);
}

static void leave_key(struct waiters *t, struct wait *wait)
{
	struct awaited *a = wait->awaited;
	list_remove(&wait->of_key);
	if (a->joined == &wait->of_key)
		a->joined = NULL;
	if (wait->waiter->kind == AWAIT_GROUP && --a->groups == 0)
		t->group_keys--;
	/* What was kept for it is others' now. */
	if (wait->waiter->state == WAITER_TOLD) {
		a->told_ns = wait->waiter->told_ns;
		waiters_mark_ready(t, a);
	}
	waiters_drop_unused(t, a);
}

void waiters_remove(struct waiters *t, struct waiter *wt)
{
	struct waiter **at = client_place(t, wt->link, wt->client);
	BH_ASSERT(*at == wt);
	*at = wt->next;
	list_remove(&wt->told);
	list_remove(&wt->claiming);
	for (uint32_t i = 0; i < wt->wait_count; i++)
		leave_key(t, &wt->waits[i]);
	/* If a key is ready, its next waiters take over the time. */
	if (wt->state == WAITER_TOLD && list_empty(&t->ready))
		waiters_publish_told(t);
	mem_free(wt);
	if (--t->count == 0)
		effect_tap_detach(&t->w->shard.sink, &t->tap);
	publish_count(t);
}

static struct awaited *awaited_of(struct waiters *t, unsigned db, const struct key *k)
{
	struct awaited **at = place_of(t, db, k), *a = *at;
	if (a)
		return a;
	a = mem_calloc(1, sizeof(*a) + k->len);
	memcpy(a->bytes, k->ptr, k->len);
	key_init(&a->key, a->bytes, k->len);
	a->db = (uint16_t)db;
	list_init(&a->waits);
	list_init(&a->ready);
	*at = a;
	t->keys++;
	return a;
}

static const struct waiter *waiter_at(struct list *node)
{
	return list_container(node, struct wait, of_key)->waiter;
}

/* Returns the last wait that has not arrived later, or the list's head. Quiet and resent requests
 * come out of order. But each proxy resends its own in order, so the previous place is near. */
static struct list *find_place(struct awaited *a, uint64_t arrival_us)
{
	struct list *at = a->waits.prev;
	if (a->joined && waiter_at(at)->arrival_us > arrival_us)
		at = a->joined;
	while (at != &a->waits && waiter_at(at)->arrival_us > arrival_us)
		at = at->prev;
	while (at->next != &a->waits && waiter_at(at->next)->arrival_us <= arrival_us)
		at = at->next;
	return at;
}

/* A key that the command names twice counts once: the search ends at its first wait. */
static void join_key(struct waiters *t, struct waiter *wt, uint32_t arg)
{
	struct key k;
	key_init(&k, wt->argv[arg].ptr, wt->argv[arg].len);
	struct awaited *a = awaited_of(t, wt->db, &k);
	struct list *before = find_place(a, wt->arrival_us);
	if (before != &a->waits && waiter_at(before) == wt)
		return;
	struct wait *wait = &wt->waits[wt->wait_count++];
	*wait = (struct wait){ .waiter = wt, .awaited = a, .arg = arg };
	list_init(&wait->of_key);
	list_insert(before, &wait->of_key);
	a->joined = &wait->of_key;
	if (wt->kind == AWAIT_GROUP && a->groups++ == 0)
		t->group_keys++;
}

/* ---- arguments ---- */

static uint64_t bytes_of(const struct exec *x)
{
	return x->argc * sizeof(*x->argv) + x->waiting->changes.len + args_bytes(x->argc, x->argv);
}

/* Copies of the arguments, as they are to be read from now on; `at` has room for them. */
static void keep_args(struct waiter *wt, const struct exec *x, uint8_t *at)
{
	const struct buf *changes = &x->waiting->changes;
	wt->argc = x->argc;
	wt->argv = (struct arg *)(void *)at;
	memcpy(wt->argv, x->argv, x->argc * sizeof(*x->argv));
	at += x->argc * sizeof(*x->argv);
	for (size_t i = 0; i < changes->len;) {
		struct exec_change c;
		memcpy(&c, changes->data + i, sizeof(c));
		i += sizeof(c);
		wt->argv[c.arg] = (struct arg){ (const uint8_t *)changes->data + i, c.len };
		i += c.len;
	}
	for (uint32_t i = 0; i < x->argc; i++) {
		memcpy(at, wt->argv[i].ptr, wt->argv[i].len);
		wt->argv[i].ptr = at;
		at += wt->argv[i].len;
	}
}

const char *waiters_refusal(struct worker *w, const struct exec *x)
{
	uint64_t keys = x->waiting->key_count;
	if (keys > WAITER_KEYS_MAX)
		return "ERR the command would wait for too many keys";
	if (w->waiters && w->waiters->count >= WAITERS_MAX)
		return "ERR too many clients are blocked on this shard";
	/* The keys are copied twice, and the proxy keeps the command as well. */
	uint64_t bytes = 3 * bytes_of(x) + keys * sizeof(struct wait);
	bool has_room = bytes < MEMORY_LONG_REPLY_BYTES ? memory_allows_heap(&w->shard, bytes)
							: memory_allows_keeping(&w->shard, bytes);
	return has_room ? NULL : ERR_OOM_NODE;
}

/* It watches for its proxy, which wants to be told again, maybe in another generation. */
static bool renew(struct waiters *t, struct waiter *wt, const struct request_head *head)
{
	if (!waiter_only_watches(wt) || head->command != COMMAND_shard_await)
		return false;
	wt->token = head->token;
	wt->state = WAITER_WAITS;
	list_remove(&wt->told);
	for (uint32_t i = 0; i < wt->wait_count; i++)
		waiters_mark_ready(t, wt->waits[i].awaited);
	return true;
}

void waiters_add(struct worker *w, struct link *l, const struct request_head *head,
		 const struct exec *x)
{
	struct waiters *t = table(w);
	const struct exec_waiting *waiting = x->waiting;
	struct waiter *wt = *client_place(t, l, head->client_id);
	if (wt && renew(t, wt, head))
		return;
	if (wt)
		waiters_remove(t, wt); /* of a proxy that breaks the rules */
	size_t fixed = sizeof(*wt) + waiting->key_count * sizeof(struct wait);
	wt = mem_alloc(fixed + bytes_of(x));
	*wt = (struct waiter){ .link = l,
			       .client = head->client_id,
			       .token = head->token,
			       .arrival_us = request_arrival_us(head, clock_mono_ns()),
			       .cmd = x->cmd,
			       .kind = waiting->kind,
			       .claim_due_ms = waiting->claim_due_ms,
			       .db = (uint16_t)x->db,
			       .resp = (uint8_t)x->resp,
			       .no_touch = x->no_touch };
	list_init(&wt->told);
	list_init(&wt->claiming);
	if (wt->claim_due_ms != 0)
		list_append(&t->claiming, &wt->claiming);
	keep_args(wt, x, (uint8_t *)wt + fixed);
	*client_place(t, l, wt->client) = wt;
	for (uint32_t i = 0; i < waiting->key_count; i++)
		join_key(t, wt, waiting->first_key + i * waiting->key_step);
	if (t->count++ == 0) {
		t->tap.sink.emit = emit;
		effect_tap_attach(&w->shard.sink, &t->tap);
	}
	for (uint32_t i = 0; waiting->is_ready && i < wt->wait_count; i++)
		waiters_mark_ready(t, wt->waits[i].awaited);
	publish_count(t);
}

bool waiters_cancel(struct worker *w, const struct link *l, uint64_t client)
{
	struct waiter *wt = w->waiters ? *client_place(w->waiters, l, client) : NULL;
	if (wt)
		waiters_remove(w->waiters, wt);
	return wt != NULL;
}

void waiters_note_attempt(struct worker *w, const struct link *l, uint64_t client)
{
	struct waiters *t = w->waiters;
	struct waiter *wt = t && !list_empty(&t->told) ? *client_place(t, l, client) : NULL;
	if (!wt || wt->state != WAITER_TOLD)
		return;
	for (uint32_t i = 0; i < wt->wait_count; i++) {
		if (keyspace_find(&w->shard, wt->db, &wt->waits[i].awaited->key))
			return;
	}
	wt->state = WAITER_LATE;
	list_remove(&wt->told);
	if (list_empty(&t->ready))
		waiters_publish_told(t);
}

bool waiters_is_too_early(const struct worker *w, const struct link *l,
			  const struct request_head *head)
{
	if (!(head->flags & REQUEST_EARLY))
		return false;
	const struct waiter *wt = w->waiters ? *client_place(w->waiters, l, head->client_id) : NULL;
	return !wt || wt->state != WAITER_TOLD;
}

void waiters_remove_link(struct worker *w, const struct link *l)
{
	for (unsigned i = 0; w->waiters && i < WAITERS_BUCKETS; i++) {
		struct waiter *next;
		for (struct waiter *wt = w->waiters->by_client[i]; wt; wt = next) {
			next = wt->next;
			if (wt->link == l)
				waiters_remove(w->waiters, wt);
		}
	}
}
