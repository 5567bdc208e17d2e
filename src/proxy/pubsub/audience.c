#include "pubsub/pubsub.h"

#include <string.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/channels.h"
#include "routing/routing.h"
#include "session/session.h"

enum {
	BATCH_BYTES = 16 << 10, /* of one request; a longer name has one of its own */
	BATCH_NAMES = 1024,
	FEW = 64, /* audiences that are told of at once */
};

static struct table audiences, subscriptions;
static struct list untold_ones = { &untold_ones, &untold_ones };
static unsigned untold_count;
static uint64_t unregistered = UINT64_MAX; /* shards whose subscribed_epoch is to be published */
static unsigned batches_in_flight[BH_SHARDS_MAX];
static uint64_t batches_sent;
static bool has_unflushed; /* changes since the last audience_flush() */
static struct list patterns = { &patterns, &patterns }, prefixes = { &prefixes, &prefixes };

/* ---- audiences ---- */

/* Keyspace events come from the shard of the key. */
static bool is_of_events(const char *name, uint32_t len)
{
	static const char space[] = "__keyspace@", event[] = "__keyevent@";
	return len >= sizeof(space) - 1 && (memcmp(name, space, sizeof(space) - 1) == 0 ||
					    memcmp(name, event, sizeof(event) - 1) == 0);
}

/* For a pattern, only the text in front of its first special character is compared. */
static bool may_hear_events(const struct audience *a)
{
	static const char common[] = "__key";
	if (a->kind != CHANNEL_PATTERN)
		return a->kind == CHANNEL_EXACT && is_of_events(a->name, a->len);
	uint32_t i = 0;
	while (i < a->len && common[i] != '\0' && a->name[i] == common[i])
		i++;
	return common[i] == '\0' || (i < a->len && memchr("*?[\\", a->name[i], 4) != NULL);
}

static void count_event_audience(const struct audience *a, int change)
{
	if (may_hear_events(a))
		proxy.page->event_audiences = proxy.page->event_audiences + (uint64_t)change;
}

uint64_t audience_shards(enum channel_kind kind, const void *name, uint32_t len)
{
	if (kind == CHANNEL_PATTERN || kind == CHANNEL_PREFIX ||
	    (kind == CHANNEL_EXACT && is_of_events(name, len)))
		return route_all_shards();
	return 1ull << route_shard_of(name, len);
}

static uint64_t hash_of(enum channel_kind kind, const void *name, uint32_t len)
{
	return hash_bytes(name, len) + kind;
}

struct audience *audience_find(enum channel_kind kind, const void *name, uint32_t len)
{
	struct table_node *node = table_find(&audiences, hash_of(kind, name, len));
	for (; node; node = table_find_next(node)) {
		struct audience *a = list_container(node, struct audience, node);
		if (a->kind == kind && a->len == len && memcmp(a->name, name, len) == 0)
			return a;
	}
	return NULL;
}

const struct list *audience_patterns(void)
{
	return &patterns;
}

const struct list *audience_prefixes(void)
{
	return &prefixes;
}

static struct audience *create(enum channel_kind kind, const void *name, uint32_t len)
{
	struct audience *a = mem_calloc(1, sizeof(*a) + len);
	a->kind = kind;
	a->len = len;
	memcpy(a->name, name, len);
	a->shards = audience_shards(kind, name, len);
	a->bytes = subscription_bytes_for(len, a->shards);
	list_init(&a->untold_ones);
	list_init(&a->patterns);
	list_init(&a->staying);
	list_init(&a->changing);
	table_add(&audiences, &a->node, hash_of(kind, name, len));
	count_event_audience(a, 1);
	if (kind == CHANNEL_PATTERN)
		list_append(&patterns, &a->patterns);
	else if (kind == CHANNEL_PREFIX)
		list_append(&prefixes, &a->patterns);
	return a;
}

static void add_untold(struct audience *a)
{
	has_unflushed = true;
	if (!list_empty(&a->untold_ones))
		return;
	list_append(&untold_ones, &a->untold_ones);
	untold_count++;
}

static void remove_untold(struct audience *a)
{
	untold_count -= !list_empty(&a->untold_ones);
	list_remove(&a->untold_ones);
}

/* It has something to tell, or waits for an answer, or is of no use any more. */
static void consider(struct audience *a)
{
	if (a->untold != 0)
		add_untold(a);
	if (a->untold != 0 || a->batches != 0 || !list_empty(&a->staying) ||
	    !list_empty(&a->changing))
		return;
	table_remove(&audiences, &a->node);
	count_event_audience(a, -1);
	remove_untold(a);
	list_remove(&a->patterns);
	mem_free(a);
}

/* ---- subscriptions ---- */

static uint64_t pair_hash(const struct client *c, const struct audience *a)
{
	uint64_t h = (c->id + 1) * 0x9e3779b97f4a7c15ull ^ a->node.hash;
	return h ^ h >> 29;
}

struct subscription *subscription_find_any(const struct client *c, enum channel_kind kind,
					   const void *name, uint32_t len)
{
	const struct audience *a = audience_find(kind, name, len);
	struct table_node *node = a ? table_find(&subscriptions, pair_hash(c, a)) : NULL;
	for (; node; node = table_find_next(node)) {
		struct subscription *s = list_container(node, struct subscription, node);
		if (s->client == c && s->audience == a)
			return s;
	}
	return NULL;
}

struct subscription *subscription_find(const struct client *c, enum channel_kind kind,
				       const void *name, uint32_t len)
{
	struct subscription *s = subscription_find_any(c, kind, name, len);
	return s && s->state != SUBSCRIPTION_LEAVES ? s : NULL;
}

size_t subscription_bytes_for(uint32_t len, uint64_t shards)
{
	enum { SHARD_OVERHEAD = 64 };
	return sizeof(struct subscription) + sizeof(struct audience) + len +
	       (size_t)__builtin_popcountll(shards) * (SHARD_OVERHEAD + len);
}

size_t subscription_bytes(const struct subscription *s)
{
	return s->audience->bytes;
}

/* Its shards are to hear of it, one after the other. */
static void change(struct subscription *s, enum subscription_state state)
{
	struct audience *a = s->audience;
	s->state = state;
	s->changed_at = batches_sent;
	s->untold = s->unanswered = a->untold = a->shards;
	list_remove(&s->of_audience);
	list_append(&a->changing, &s->of_audience);
	a->clients += state == SUBSCRIPTION_JOINS ? 1u : -1u;
	consider(a);
}

static struct subscription *subscription_create(struct client *c, enum channel_kind kind,
						const void *name, uint32_t len)
{
	struct audience *a = audience_find(kind, name, len);
	if (!a)
		a = create(kind, name, len);
	struct subscription *s = mem_calloc(1, sizeof(*s));
	s->client = c;
	s->audience = a;
	list_init(&s->of_client);
	list_init(&s->of_audience);
	table_add(&subscriptions, &s->node, pair_hash(c, a));
	return s;
}

struct subscription *subscription_join(struct client *c, enum channel_kind kind, const void *name,
				       uint32_t len)
{
	struct subscription *s = subscription_create(c, kind, name, len);
	change(s, SUBSCRIPTION_JOINS);
	return s;
}

struct subscription *subscription_restore(struct client *c, enum channel_kind kind,
					  const void *name, uint32_t len)
{
	struct subscription *s = subscription_create(c, kind, name, len);
	s->state = SUBSCRIPTION_STAYS;
	s->hears = s->audience->shards;
	list_append(&s->audience->staying, &s->of_audience);
	s->audience->clients++;
	return s;
}

void subscription_leave(struct subscription *s)
{
	change(s, SUBSCRIPTION_LEAVES);
}

void subscription_end(struct subscription *s)
{
	struct audience *a = s->audience;
	if (s->state != SUBSCRIPTION_LEAVES) {
		a->clients--;
		a->untold = a->shards;
	}
	table_remove(&subscriptions, &s->node);
	list_remove(&s->of_audience);
	list_remove(&s->of_client);
	mem_free(s);
	consider(a);
}

/* One shard has answered. */
static void answered(struct subscription *s, uint64_t shard)
{
	s->unanswered &= ~shard;
	s->hears = s->state == SUBSCRIPTION_JOINS ? s->hears | shard : s->hears & ~shard;
	if (s->unanswered != 0)
		return;
	struct client *c = s->client;
	if (s->state == SUBSCRIPTION_JOINS) {
		s->state = SUBSCRIPTION_STAYS;
		list_remove(&s->of_audience);
		list_append(&s->audience->staying, &s->of_audience);
	} else {
		pubsub_forget(s);
		subscription_end(s);
	}
	pubsub_changed(c);
}

/* ---- telling shards ---- */

/* A request, until it is answered. */
struct batch {
	unsigned shard, count;
	uint64_t number;  /* batches_sent, with this one */
	struct buf names; /* until it is sent */
	struct audience *audiences[BATCH_NAMES];
};

static bool is_change_told(const struct subscription *s, const struct batch *b)
{
	return (s->unanswered >> b->shard & 1) && s->changed_at < b->number;
}

/* The shard has no memory for a new name. */
static void refuse(struct audience *a, const struct batch *b)
{
	for (struct list *it = a->changing.next; it != &a->changing;) {
		struct subscription *s = list_container(it, struct subscription, of_audience);
		it = it->next;
		if (s->state != SUBSCRIPTION_JOINS || !is_change_told(s, b))
			continue;
		log_warn("client %llu closed: no memory for its subscription",
			 (unsigned long long)s->client->id);
		client_close(s->client); /* ends it, and others of its */
		it = a->changing.next;
	}
}

static void settle(struct audience *a, const struct batch *b, bool is_known, bool is_refused)
{
	const uint64_t shard = 1ull << b->shard;
	if (is_refused)
		refuse(a, b);
	list_each_safe (it, &a->changing) {
		struct subscription *s = list_container(it, struct subscription, of_audience);
		if (is_known && is_change_told(s, b))
			answered(s, shard);
	}
	a->asked &= ~shard;
	a->batches--; /* not before: it keeps the audience from being freed */
	if (!is_known)
		a->untold |= shard;
	/* Untold again: the shard has started cold since it gave this answer. */
	if (is_known && (a->unheard & ~a->untold & shard)) {
		a->unheard &= ~shard;
		invalid_all_of(a);
	}
	consider(a);
}

static void on_answer(struct pending *p, void *arg)
{
	static const char no_memory[] = "-OOM ";
	struct batch *b = arg;
	bool is_known = p->reply.len > 0 && p->reply.data[0] == '+';
	bool is_refused = p->reply.len >= sizeof(no_memory) - 1 &&
			  memcmp(p->reply.data, no_memory, sizeof(no_memory) - 1) == 0;
	for (unsigned i = 0; i < b->count; i++)
		settle(b->audiences[i], b, is_known, is_refused);
	batches_in_flight[b->shard]--;
	mem_free(b);
}

static void note_told(struct audience *a, uint64_t shard)
{
	a->untold &= ~shard;
	a->asked |= shard;
	a->batches++;
	list_each (it, &a->changing)
		list_container(it, struct subscription, of_audience)->untold &= ~shard;
}

/* False: not now. Frees the batch, or leaves it to its answer. */
static bool send(struct batch *b)
{
	const struct request_head head = { .command = COMMAND_shard_subscribe, .resp = 2 };
	const struct arg argv[] = { { (const uint8_t *)"shard_subscribe", 15 },
				    { (const uint8_t *)b->names.data, (uint32_t)b->names.len } };
	struct pending *p = route_to_shard(b->shard, &head, 2, argv);
	buf_free(&b->names);
	if (!p) {
		mem_free(b);
		return false;
	}
	p->on_done = on_answer;
	p->on_done_arg = b;
	b->number = ++batches_sent;
	batches_in_flight[b->shard]++;
	for (unsigned i = 0; i < b->count; i++)
		note_told(b->audiences[i], 1ull << b->shard);
	return true;
}

static struct batch *add(struct batch *b, unsigned shard, struct audience *a)
{
	struct channel_told told = { .kind = a->kind, .len = a->len, .clients = a->clients };
	if (!b)
		b = mem_calloc(1, sizeof(*b));
	b->shard = shard;
	b->audiences[b->count++] = a;
	buf_append(&b->names, &told, sizeof(told));
	buf_append(&b->names, a->name, a->len);
	return b;
}

/* Returns the shards to tell now. Changes of one name usually gather while a request is unanswered.
 * Those of a prefix always do, because `unheard` relies on that. */
static uint64_t due_shards(const struct audience *a, bool is_flush)
{
	return is_flush && a->kind != CHANNEL_PREFIX ? a->untold : a->untold & ~a->asked;
}

static void tell(unsigned shard, bool is_flush)
{
	struct batch *b = NULL;
	bool is_full = false;
	list_each (it, &untold_ones) {
		struct audience *a = list_container(it, struct audience, untold_ones);
		if (!(due_shards(a, is_flush) >> shard & 1))
			continue;
		b = add(b, shard, a);
		if (b->count < BATCH_NAMES && b->names.len < BATCH_BYTES)
			continue;
		is_full = !send(b);
		b = NULL;
		if (is_full)
			break;
	}
	if (b)
		(void)send(b);
}

/* A shard sends all its messages here until it learns that it knows all subscriptions. */
static void publish_registered(uint64_t shards)
{
	for (; shards != 0; shards &= shards - 1) {
		const unsigned shard = (unsigned)__builtin_ctzll(shards);
		const uint64_t epoch = proxy.shards[shard].told_epoch;
		if (epoch == 0 || batches_in_flight[shard] > 0)
			continue;
		proxy.page->subscribed_epoch[shard] = epoch;
		unregistered &= ~(1ull << shard);
	}
}

static void tell_all(bool is_flush)
{
	uint64_t shards = 0;
	list_each (it, &untold_ones) {
		const struct audience *a = list_container(it, struct audience, untold_ones);
		shards |= due_shards(a, is_flush);
	}
	publish_registered(unregistered & route_all_shards() & ~shards);
	for (; shards != 0; shards &= shards - 1)
		tell((unsigned)__builtin_ctzll(shards), is_flush);
	list_each_safe (it, &untold_ones) {
		struct audience *a = list_container(it, struct audience, untold_ones);
		if (a->untold == 0)
			remove_untold(a);
	}
}

void audience_step(void)
{
	tell_all(false);
}

void audience_flush(void)
{
	if (has_unflushed)
		tell_all(true);
	has_unflushed = false;
}

bool audience_is_changing(unsigned shard)
{
	return batches_in_flight[shard] > 0;
}

bool audience_is_told(void)
{
	return untold_count == 0;
}

void audience_tell_now(void)
{
	if (untold_count <= FEW)
		audience_step();
}

/* ---- shards that forget ---- */

void audience_forgotten(unsigned shard)
{
	unregistered |= 1ull << shard;
	for (uint64_t i = 0; i < audiences.used; i++) {
		for (struct table_node *n = table_bucket(&audiences, i); n; n = n->next) {
			struct audience *a = list_container(n, struct audience, node);
			if (!(a->shards >> shard & 1) || a->clients == 0)
				continue;
			a->untold |= 1ull << shard;
			if (a->kind == CHANNEL_PREFIX)
				a->unheard |= 1ull << shard;
			add_untold(a);
		}
	}
}

void audience_reroute(void)
{
	unregistered = UINT64_MAX;
	for (uint64_t i = 0; i < audiences.used; i++) {
		for (struct table_node *n = table_bucket(&audiences, i); n; n = n->next) {
			struct audience *a = list_container(n, struct audience, node);
			a->shards = a->untold = audience_shards(a->kind, a->name, a->len);
			a->unheard = 0;
			list_each (it, &a->staying)
				list_container(it, struct subscription, of_audience)->hears =
					a->shards;
			list_each (it, &a->changing) {
				struct subscription *s =
					list_container(it, struct subscription, of_audience);
				s->untold = s->unanswered = a->shards;
			}
			add_untold(a);
		}
	}
}

static struct client *first_of(const struct audience *a)
{
	const struct list *l = list_empty(&a->staying) ? &a->changing : &a->staying;
	return list_empty(l) ? NULL
			     : list_container(l->next, struct subscription, of_audience)->client;
}

struct client *audience_find_hearer(enum channel_kind kind, const void *channel, uint32_t len)
{
	const struct audience *a = audience_find(kind, channel, len);
	struct client *c = a ? first_of(a) : NULL;
	if (c || kind != CHANNEL_EXACT)
		return c;
	list_each (it, audience_patterns()) {
		a = list_container(it, struct audience, patterns);
		if (first_of(a) && glob_match(a->name, a->len, channel, len, false))
			return first_of(a);
	}
	return NULL;
}

static struct client *find_listener(unsigned shard)
{
	for (uint64_t i = 0; i < audiences.used; i++) {
		for (struct table_node *n = table_bucket(&audiences, i); n; n = n->next) {
			const struct audience *a = list_container(n, struct audience, node);
			bool is_heard = a->kind != CHANNEL_PREFIX && (a->shards >> shard & 1);
			struct client *c = is_heard ? first_of(a) : NULL;
			if (c)
				return c;
		}
	}
	return NULL;
}

void audience_close_all(unsigned shard, const char *why)
{
	unsigned n = 0;
	for (struct client *c; (c = find_listener(shard)) != NULL; n++)
		client_close(c); /* its subscriptions end with it, and the table changes */
	if (n > 0)
		log_warn("%u subscribers closed: %s of shard %u", n, why, shard);
}
