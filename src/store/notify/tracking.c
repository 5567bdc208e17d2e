/* Keys that clients may hold in caches: a dict of names, each with the ids of its clients. */
#include "bulkhead/store/tracking.h"

#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/post.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "keyspace/keyspace-local.h"
#include "types/set/store/set-local.h"

enum {
	BUCKETS_PER_STEP = 24, /* of a dead table */
	KEYS_PER_STEP = 100,   /* that are over the limit */
	KEYS_PER_READ = 2,     /* the same: more than one read adds, so the limit holds */
	TABLE_SLACK = 4096,    /* by which the table may grow with one key */
	TABLE_BLOCKS = 4,
	KEY_OVERHEAD = 64, /* of a tracked key: its header, its set of clients, its slot */
	MEAN_KEYS = 256,   /* the mean length of names follows about so many recent ones */
};

/* Exists while there is a key with clients, or a prefix. */
struct tracking_tap {
	struct effect_tap tap;
	struct shard *sh;
	/* The change that subscribers were told of last: transaction, key, by whom. */
	uint64_t told_tx, told_hash, told_client;
	uint64_t name_bytes; /* of MEAN_KEYS names of mean length */
};

static uint64_t hash_tracked(const void *item)
{
	const struct tracked *t = item;
	return hash_bytes(t->name, t->len);
}

static bool equal_tracked(const void *item, const void *key, size_t len)
{
	const struct tracked *t = item;
	return t->len == len && memcmp(t->name, key, len) == 0;
}

const struct dict_type tracked_dict_type = { .hash = hash_tracked, .equal = equal_tracked };

static struct tracking *tracking_of(const struct shard *sh)
{
	return &keyspace_root_of(sh)->tracking;
}

static void count(struct shard *sh, int64_t keys, int64_t items)
{
	struct shardpage *page = sh->page;
	tx_touch_quiet(sh, &page->tracked_keys, 2 * sizeof(page->tracked_keys));
	page->tracked_keys += (uint64_t)keys;
	page->tracked_items += (uint64_t)items;
}

/* ---- telling ---- */

uint64_t tracking_links_of(const struct shard *sh, uint64_t client)
{
	const uint64_t of_slot = (1ull << BH_RING_GENERATIONS) - 1;
	return sh->links_alive & of_slot << tracking_slot_of(client) * BH_RING_GENERATIONS;
}

static struct message_cause cause_of(const struct shard *sh)
{
	return (struct message_cause){ .client = sh->origin.client, .order = sh->origin.order };
}

static void tell(struct shard *sh, const struct tracked *t, bool is_forgotten)
{
	static struct buf message;
	struct message_cause cause = cause_of(sh);
	uint64_t links = 0;
	cause.is_forgotten = is_forgotten;
	buf_clear(&message);
	buf_append(&message, &cause, sizeof(cause));
	for (uint32_t i = 0; i < t->clients->count; i++) {
		uint64_t client = (uint64_t)intset_at(t->clients, i);
		links |= tracking_links_of(sh, client);
		buf_append(&message, &client, sizeof(client));
	}
	if (links != 0)
		post_add(sh, links, MESSAGE_INVALID, t->name, t->len, message.data, message.len);
}

/* The key's clients are told, and forgotten. */
static void invalidate(struct shard *sh, struct tracked *t, bool is_forgotten)
{
	struct tracking_table *table = tracking_of(sh)->table;
	tell(sh, t, is_forgotten);
	count(sh, -1, -(int64_t)t->clients->count);
	dict_remove(sh, &table->keys, hash_tracked(t), t);
	arena_free(sh, t->clients);
	arena_free(sh, t);
}

/* One of many elements that a command changes is enough to tell. */
static bool is_told(struct tracking_tap *t, uint64_t hash, uint64_t client)
{
	if (t->told_tx == t->sh->tx.id && t->told_hash == hash && t->told_client == client)
		return true;
	t->told_tx = t->sh->tx.id;
	t->told_hash = hash;
	t->told_client = client;
	return false;
}

static void tell_subscribers(struct tracking_tap *t, const struct effect *e, uint64_t hash)
{
	struct shard *sh = t->sh;
	struct message_cause cause = cause_of(sh);
	uint64_t links;
	/* Nobody's doing, even if it was found by a client that asked for the key. */
	if (e->kind == EFFECT_KEY_REMOVE && e->reason == REMOVE_EXPIRED)
		cause.client = 0;
	if (is_told(t, hash, cause.client))
		return;
	if (channels_count_matching(sh, CHANNEL_PREFIX, e->key, e->key_len, &links) > 0)
		post_add(sh, links, MESSAGE_CHANGED, e->key, e->key_len, &cause, sizeof(cause));
}

/* ---- changes ---- */

static struct tracked *find(const struct shard *sh, uint64_t hash, const void *name, uint32_t len)
{
	const struct tracking_table *table = tracking_of(sh)->table;
	return table ? dict_find(&table->keys, &tracked_dict_type, hash, name, len) : NULL;
}

static void key_changed(struct tracking_tap *tap, const struct effect *e)
{
	uint64_t hash = hash_bytes(e->key, e->key_len);
	struct tracked *t = find(tap->sh, hash, e->key, e->key_len);
	if (t)
		invalidate(tap->sh, t, false);
	tell_subscribers(tap, e, hash);
}

static void emit(struct effect_sink *sink, const struct effect *e)
{
	struct tracking_tap *tap = (struct tracking_tap *)(void *)sink;
	/* Of whole databases the mutators tell themselves, for that is for all clients. */
	if (e->partition != EFFECT_ALL_PARTITIONS && !effect_is_hidden(e) &&
	    e->kind != EFFECT_FLUSH && e->kind != EFFECT_PARTITION_ADOPT)
		key_changed(tap, e);
	if (e->kind == EFFECT_KEY_MOVE) {
		const struct effect removal = effect_source_removal(e);
		key_changed(tap, &removal);
	}
	effect_tap_pass(&tap->tap, e);
}

static bool is_wanted(const struct shard *sh)
{
	return tracking_of(sh)->table || keyspace_root_of(sh)->channels.links[CHANNEL_PREFIX] != 0;
}

static void listen(struct shard *sh)
{
	if (sh->tracking)
		return;
	sh->tracking = mem_calloc(1, sizeof(*sh->tracking));
	sh->tracking->sh = sh;
	sh->tracking->tap.sink.emit = emit;
	effect_tap_attach(&sh->sink, &sh->tracking->tap);
}

void tracking_listen(struct shard *sh)
{
	if (is_wanted(sh))
		listen(sh);
}

/* Not in a transaction: who rolls back would find it gone. */
static void stop_listening(struct shard *sh)
{
	if (!sh->tracking || is_wanted(sh))
		return;
	effect_tap_detach(&sh->sink, &sh->tracking->tap);
	mem_free(sh->tracking);
	sh->tracking = NULL;
}

void tracking_flushed(struct shard *sh)
{
	struct tracking *tr = tracking_of(sh);
	struct message_cause cause = cause_of(sh);
	if (tr->table) {
		tx_touch_quiet(sh, tr, sizeof(*tr));
		tx_touch_quiet(sh, &tr->table->next, sizeof(tr->table->next));
		tr->table->next = tr->dead;
		tr->dead = tr->table;
		tr->table = NULL;
		count(sh, -(int64_t)sh->page->tracked_keys, -(int64_t)sh->page->tracked_items);
	}
	if (sh->links_alive != 0)
		post_add(sh, sh->links_alive, MESSAGE_FLUSHED, NULL, 0, &cause, sizeof(cause));
}

/* ---- reading ---- */

static bool has_room(struct shard *sh, const struct key *k, const struct tracked *t)
{
	if (k->len > pool_limit(POOL_TRACKED_KEYS, sh->node_part_bytes) / MEAN_KEYS)
		return false;
	uint64_t bytes = sizeof(struct tracking_table) + sizeof(*t) + k->len + TABLE_SLACK;
	if (t)
		bytes = 2 * arena_usable(sh, t->clients);
	return memory_allows(sh, bytes) && arena_has_room_for_blocks(sh, bytes, TABLE_BLOCKS);
}

static struct tracked *create(struct shard *sh, const struct key *k)
{
	struct tracking *tr = tracking_of(sh);
	if (!tr->table) {
		struct tracking_table *table = arena_alloc(sh, sizeof(*table));
		dict_init(&table->keys);
		table->next = NULL;
		tx_touch_quiet(sh, &tr->table, sizeof(tr->table));
		tr->table = table;
	}
	struct tracked *t = arena_alloc(sh, sizeof(*t) + k->len);
	t->clients = intset_create(sh);
	t->len = k->len;
	memcpy(t->name, k->ptr, k->len);
	dict_insert(sh, &tr->table->keys, &tracked_dict_type, k->hash, t);
	count(sh, 1, 0);
	sh->tracking->name_bytes += k->len - sh->tracking->name_bytes / MEAN_KEYS;
	return t;
}

static void add_client(struct shard *sh, struct tracked *t, uint32_t index, uint64_t client)
{
	struct intset *clients = t->clients;
	intset_insert(sh, &clients, index, (int64_t)client, 0);
	if (clients != t->clients) {
		tx_touch_quiet(sh, &t->clients, sizeof(t->clients));
		t->clients = clients;
	}
	count(sh, 0, 1);
}

void tracking_refuse(struct shard *sh, uint64_t client, const struct key *k)
{
	struct message_cause cause = cause_of(sh);
	char message[sizeof(cause) + sizeof(client)];
	uint64_t links = tracking_links_of(sh, client);
	cause.is_forgotten = 1;
	memcpy(message, &cause, sizeof(cause));
	memcpy(message + sizeof(cause), &client, sizeof(client));
	if (links != 0)
		post_add(sh, links, MESSAGE_INVALID, k->ptr, k->len, message, sizeof(message));
}

/* The size is an estimate, so that it needs no place in the arena. */
static bool is_over(const struct shard *sh)
{
	const struct shardpage *page = sh->page;
	if (sh->limits_tracked_keys && page->tracked_keys > sh->tracked_keys_max)
		return true;
	if (!sh->tracking)
		return false;
	uint64_t each = KEY_OVERHEAD + sh->tracking->name_bytes / MEAN_KEYS;
	return page->tracked_keys * each + page->tracked_items * sizeof(uint64_t) >
	       pool_limit(POOL_TRACKED_KEYS, sh->node_part_bytes);
}

/* Which keys go is left to chance, as in Redis. */
static void keep_limit(struct shard *sh, unsigned n)
{
	for (; n > 0 && is_over(sh); n--)
		invalidate(sh, dict_random(&tracking_of(sh)->table->keys, shard_random(sh)), true);
}

void tracking_add(struct shard *sh, uint64_t client, const struct key *k)
{
	struct tracked *t = find(sh, k->hash, k->ptr, k->len);
	uint32_t index = 0;
	if (t && intset_find(t->clients, (int64_t)client, &index))
		return;
	if (!has_room(sh, k, t)) {
		tracking_refuse(sh, client, k);
		return;
	}
	if (t && t->clients->count == INTSET_COUNT_MAX) {
		invalidate(sh, t, true);
		t = NULL;
	}
	listen(sh);
	if (!t) {
		t = create(sh, k);
		index = 0;
	}
	add_client(sh, t, index, client);
	keep_limit(sh, KEYS_PER_READ);
}

/* ---- upkeep ---- */

static void free_tracked(void *item, void *arg)
{
	struct shard *sh = arg;
	struct tracked *t = item;
	arena_free(sh, t->clients);
	arena_free(sh, t);
}

static void dismantle(struct shard *sh, struct tracking *tr)
{
	struct tracking_table *table = tr->dead;
	bool more = table->keys.table != NULL;
	for (unsigned i = 0; i < BUCKETS_PER_STEP && more; i++)
		(void)dict_shed(sh, &table->keys, free_tracked, sh, &more);
	if (more)
		return;
	tx_touch_quiet(sh, &tr->dead, sizeof(tr->dead));
	tr->dead = table->next;
	arena_free(sh, table);
}

/* So that changes cost nothing again when nobody is interested. */
static void drop_empty_table(struct shard *sh, struct tracking *tr)
{
	tx_touch_quiet(sh, &tr->table, sizeof(tr->table));
	dict_destroy(sh, &tr->table->keys);
	arena_free(sh, tr->table);
	tr->table = NULL;
}

bool tracking_step(struct shard *sh)
{
	struct tracking *tr = tracking_of(sh);
	bool is_empty = tr->table && tr->table->keys.count == 0;
	if (tr->dead || is_empty || is_over(sh)) {
		tx_begin(sh);
		if (tr->dead)
			dismantle(sh, tr);
		if (is_empty)
			drop_empty_table(sh, tr);
		keep_limit(sh, KEYS_PER_STEP);
		tx_commit(sh);
	}
	stop_listening(sh);
	return tr->dead || is_over(sh);
}
