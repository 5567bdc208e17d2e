/* Watched keys: two chained tables over the same items, by key and by watcher. */
#include "bulkhead/store/watch.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/watch_keys.h"

enum { BUCKETS = 4096, KEY_BUCKETS_MIN = 4096 };

struct watch {
	struct watch *next_of_key, **place; /* in its bucket, and the pointer to it there */
	struct watch *next_of_watcher;
	struct watcher *watcher;
	struct key key; /* over `bytes` */
	uint16_t db;
	bool existed;     /* when it was first watched; an expired key did not */
	bool was_expired; /* it was there, but over */
	uint8_t bytes[];
};

struct watcher {
	struct watcher *next; /* in its bucket */
	struct watcher *next_marked, *next_new;
	struct watcher_id id;
	struct watch *first;
	int64_t count;  /* calls of watch_add() */
	uint64_t bytes; /* of its watches */
	bool claims;    /* what it watches: watch_claim() */
	bool is_dirty;
	bool is_marked; /* by the open transaction */
};

struct watch_table {
	struct effect_tap tap;
	struct shard *sh;
	uint64_t watchers;
	struct watcher *marked, *created; /* by the open transaction */
	struct watch **by_key;
	uint64_t watches, key_buckets; /* a power of two, not less than the watches */
	struct watcher *by_id[BUCKETS];
};

/* An empty table, because a busy shard's only watcher may come and go with every EXEC. */
static struct watch_table *spare;

/* ---- changes ---- */

static void mark(struct watch_table *t, struct watcher *w)
{
	if (w->is_dirty || w->is_marked)
		return;
	w->is_marked = true;
	w->next_marked = t->marked;
	t->marked = w;
}

static bool is_about(const struct watch *w, unsigned db, const struct key *k)
{
	return w->db == db && w->key.len == k->len && memcmp(w->bytes, k->ptr, k->len) == 0;
}

static struct watch **bucket_of_key(const struct watch_table *t, const struct key *k)
{
	return &t->by_key[k->hash & (t->key_buckets - 1)];
}

/* As in Redis, consumer groups, XSETID and XCFGSET do not abort EXEC. MIGRATE has to see them. */
static bool is_ignored(const struct watch *w, const struct effect *e)
{
	return effect_visibility(e->kind) == EFFECT_UNWATCHED && w->existed && !w->watcher->claims;
}

static void key_changed(struct watch_table *t, const struct effect *e)
{
	struct key k;
	key_init(&k, e->key, e->key_len);
	for (struct watch *w = *bucket_of_key(t, &k); w; w = w->next_of_key) {
		bool is_known = w->was_expired && e->kind == EFFECT_KEY_REMOVE &&
				e->reason == REMOVE_EXPIRED;
		if (is_about(w, e->db, &k) && !is_known && !is_ignored(w, e))
			mark(t, w->watcher);
	}
}

static bool is_there(const struct shard *sh, unsigned db, const struct key *k)
{
	const struct entry *e = keyspace_find(sh, db, k);
	return e && !entry_is_expired(e, shard_expiry_ms(sh));
}

/* A flush changes the keys that were there, a swap or an adoption also those that are there now. */
static void dbs_changed(struct watch_table *t, const struct effect *e)
{
	for (uint64_t i = 0; i < t->key_buckets; i++) {
		for (struct watch *w = t->by_key[i]; w; w = w->next_of_key) {
			bool is_meant = e->db == EFFECT_ALL_DBS || w->db == e->db;
			bool changed = w->existed && (e->partition == EFFECT_ALL_PARTITIONS ||
						      e->partition == w->key.partition);
			if (e->kind == EFFECT_SWAPDB) {
				is_meant = w->db == e->db || w->db == e->offset;
				changed |= is_there(t->sh, w->db, &w->key);
			}
			if (e->kind == EFFECT_PARTITION_ADOPT) {
				is_meant = e->partition == w->key.partition;
				changed |= is_there(t->sh, w->db, &w->key);
			}
			if (is_meant && changed)
				mark(t, w->watcher);
		}
	}
}

static void emit(struct effect_sink *sink, const struct effect *e)
{
	struct watch_table *t = (struct watch_table *)(void *)sink;
	if (e->kind == EFFECT_FLUSH || e->kind == EFFECT_SWAPDB ||
	    e->kind == EFFECT_PARTITION_ADOPT)
		dbs_changed(t, e);
	else if (e->partition != EFFECT_ALL_PARTITIONS && !effect_is_hidden(e))
		key_changed(t, e);
	if (e->kind == EFFECT_KEY_MOVE) {
		const struct effect removal = effect_source_removal(e);
		key_changed(t, &removal);
	}
	effect_tap_pass(&t->tap, e);
}

static void forget_keys(struct watch_table *t, struct watcher *watcher);

/* A dirty watcher needs its keys no more, so that the next change of a key does not meet it. */
static void settle_marks(struct watch_table *t, bool is_committed)
{
	while (t->marked) {
		struct watcher *w = t->marked;
		t->marked = w->next_marked;
		w->is_marked = false;
		w->is_dirty |= is_committed;
		if (is_committed && !w->claims)
			forget_keys(t, w);
	}
}

const struct watcher *watch_savepoint(const struct shard *sh)
{
	return sh->watches ? sh->watches->marked : NULL;
}

void watch_restore(struct shard *sh, const struct watcher *savepoint)
{
	struct watch_table *t = sh->watches;
	for (; t && t->marked != savepoint; t->marked = t->marked->next_marked)
		t->marked->is_marked = false;
}

/* ---- who watches ---- */

static uint64_t bucket_of_id(const struct watcher_id *id)
{
	uint64_t h = (id->client * 0x9e3779b97f4a7c15ull + id->slot) ^ id->serial;
	h += (uint64_t)id->generation << 8;
	return (h ^ h >> 32) % BUCKETS;
}

static struct watcher **place_of(struct watch_table *t, const struct watcher_id *id)
{
	struct watcher **at = &t->by_id[bucket_of_id(id)];
	while (*at && memcmp(&(*at)->id, id, sizeof(*id)) != 0)
		at = &(*at)->next;
	return at;
}

static struct watch_table *table_of(struct shard *sh)
{
	if (sh->watches)
		return sh->watches;
	struct watch_table *t = spare;
	spare = NULL;
	if (!t) {
		t = mem_calloc(1, sizeof(*t));
		t->key_buckets = KEY_BUCKETS_MIN;
		t->by_key = mem_calloc(t->key_buckets, sizeof(struct watch *));
	}
	t->sh = sh;
	t->tap = (struct effect_tap){ .sink.emit = emit };
	sh->watches = t;
	effect_tap_attach(&sh->sink, &t->tap);
	return t;
}

void watch_touch(struct shard *sh, unsigned db, const struct key *k)
{
	struct watch_table *t = sh->watches;
	for (struct watch *w = t ? *bucket_of_key(t, k) : NULL; w; w = w->next_of_key) {
		if (is_about(w, db, k))
			mark(t, w->watcher);
	}
}

static bool is_watched(const struct watch_table *t, unsigned db, const struct key *k)
{
	const struct watch *w = *bucket_of_key(t, k);
	while (w && !is_about(w, db, k))
		w = w->next_of_key;
	return w != NULL;
}

static void link_key(struct watch_table *t, struct watch *w)
{
	w->place = bucket_of_key(t, &w->key);
	w->next_of_key = *w->place;
	if (w->next_of_key)
		w->next_of_key->place = &w->next_of_key;
	*w->place = w;
}

/* Walks both chains side by side, so that the shorter one ends the search. */
static bool has_watch(const struct watch_table *t, const struct watcher *watcher, unsigned db,
		      const struct key *k)
{
	const struct watch *of_key = *bucket_of_key(t, k), *own = watcher->first;
	for (; of_key && own; of_key = of_key->next_of_key, own = own->next_of_watcher) {
		if ((of_key->watcher == watcher && is_about(of_key, db, k)) || is_about(own, db, k))
			return true;
	}
	return false;
}

static void make_room(struct watch_table *t)
{
	if (t->watches < t->key_buckets)
		return;
	struct watch **old = t->by_key;
	uint64_t old_buckets = t->key_buckets;
	t->key_buckets *= 2;
	t->by_key = mem_calloc(t->key_buckets, sizeof(struct watch *));
	for (uint64_t i = 0; i < old_buckets; i++) {
		while (old[i]) {
			struct watch *w = old[i];
			old[i] = w->next_of_key;
			link_key(t, w);
		}
	}
	mem_free(old);
}

bool watch_add(struct shard *sh, const struct watcher_id *id, unsigned db, const struct key *k,
	       uint64_t since_ms)
{
	struct watch_table *t = table_of(sh);
	struct watcher **at = place_of(t, id), *watcher = *at;
	if (!watcher) {
		watcher = mem_calloc(1, sizeof(*watcher));
		watcher->id = *id;
		*at = watcher;
		t->watchers++;
		if (sh->tx.is_open) {
			watcher->next_new = t->created;
			t->created = watcher;
		}
	}
	make_room(t);
	watcher->count++;
	if (has_watch(t, watcher, db, k))
		return false;
	sh->page->stats.watched_keys += !is_watched(t, db, k);
	struct watch *w = mem_calloc(1, sizeof(*w) + k->len);
	const struct entry *e = keyspace_find(sh, db, k);
	memcpy(w->bytes, k->ptr, k->len);
	key_init(&w->key, w->bytes, k->len);
	w->db = (uint16_t)db;
	w->was_expired = e && entry_is_expired(e, MIN(since_ms, shard_expiry_ms(sh)));
	w->existed = e && !w->was_expired;
	w->watcher = watcher;
	w->next_of_watcher = watcher->first;
	watcher->first = w;
	watcher->bytes += WATCH_KEY_OVERHEAD + k->len;
	link_key(t, w);
	t->watches++;
	return true;
}

bool watch_claim(struct shard *sh, const struct watcher_id *id, unsigned db, const struct key *k,
		 bool *ret_is_new)
{
	struct watch_table *t = table_of(sh);
	for (const struct watch *w = *bucket_of_key(t, k); w; w = w->next_of_key) {
		if (is_about(w, db, k) && w->watcher->claims &&
		    memcmp(&w->watcher->id, id, sizeof(*id)) != 0)
			return false;
	}
	*ret_is_new = watch_add(sh, id, db, k, sh->now_ms);
	(*place_of(t, id))->claims = true;
	return true;
}

uint64_t watch_bytes(const struct shard *sh, const struct watcher_id *id)
{
	const struct watcher *watcher = sh->watches ? *place_of(sh->watches, id) : NULL;
	return watcher ? watcher->bytes : 0;
}

bool watch_any_key(const struct shard *sh, const struct watcher_id *id,
		   bool (*matches)(const struct key *k))
{
	const struct watcher *watcher = sh->watches ? *place_of(sh->watches, id) : NULL;
	const struct watch *w = watcher ? watcher->first : NULL;
	while (w && !matches(&w->key))
		w = w->next_of_watcher;
	return w != NULL;
}

bool watch_is_committed(const struct shard *sh, const struct watcher_id *id)
{
	const struct watcher *watcher = sh->watches ? *place_of(sh->watches, id) : NULL;
	const struct watcher *created = watcher ? sh->watches->created : NULL;
	while (created && created != watcher)
		created = created->next_new;
	return watcher && !created;
}

int64_t watch_look(struct shard *sh, const struct watcher_id *id)
{
	struct watcher *watcher = sh->watches ? *place_of(sh->watches, id) : NULL;
	if (!watcher)
		return 0;
	if (watcher->is_marked && !FAULT_BREAKS("group.watch"))
		return -1; /* by an earlier member of the group */
	for (const struct watch *w = watcher->first; w && !watcher->is_dirty;
	     w = w->next_of_watcher) {
		/* Over, and nobody has noticed yet. */
		if (w->existed && !is_there(sh, w->db, &w->key))
			watcher->is_dirty = true;
	}
	return watcher->is_dirty ? -1 : watcher->count;
}

static void unlink_key(struct watch_table *t, struct watch *w)
{
	*w->place = w->next_of_key;
	if (w->next_of_key)
		w->next_of_key->place = w->place;
	t->watches--;
	t->sh->page->stats.watched_keys -= !is_watched(t, w->db, &w->key);
}

static void forget_keys(struct watch_table *t, struct watcher *watcher)
{
	while (watcher->first) {
		struct watch *w = watcher->first;
		watcher->first = w->next_of_watcher;
		unlink_key(t, w);
		mem_free(w);
	}
	watcher->count = 0;
	watcher->bytes = 0;
}

static void unlist(struct watch_table *t, struct watcher *watcher)
{
	struct watcher **at = &t->marked;
	while (*at && *at != watcher)
		at = &(*at)->next_marked;
	if (*at)
		*at = watcher->next_marked;
	for (at = &t->created; *at && *at != watcher;)
		at = &(*at)->next_new;
	if (*at)
		*at = watcher->next_new;
}

/* Takes the watcher out of its place. */
static void remove_at(struct watch_table *t, struct watcher **at)
{
	struct watcher *watcher = *at;
	*at = watcher->next;
	unlist(t, watcher);
	forget_keys(t, watcher);
	mem_free(watcher);
	t->watchers--;
}

static void drop_if_empty(struct shard *sh)
{
	struct watch_table *t = sh->watches;
	if (t->watchers > 0)
		return;
	effect_tap_detach(&sh->sink, &t->tap);
	sh->watches = NULL;
	if (!spare && t->key_buckets == KEY_BUCKETS_MIN) {
		spare = t;
		return;
	}
	mem_free(t->by_key);
	mem_free(t);
}

void watch_settle(struct shard *sh, bool is_committed)
{
	struct watch_table *t = sh->watches;
	settle_marks(t, is_committed);
	while (t->created && !is_committed)
		remove_at(t, place_of(t, &t->created->id));
	t->created = NULL;
	drop_if_empty(sh);
}

void watch_remove(struct shard *sh, const struct watcher_id *id)
{
	if (!sh->watches)
		return;
	struct watcher **at = place_of(sh->watches, id);
	if (*at)
		remove_at(sh->watches, at);
	drop_if_empty(sh);
}

void watch_remove_proxy(struct shard *sh, unsigned slot, uint64_t generation)
{
	if (!sh->watches)
		return;
	for (unsigned i = 0; i < BUCKETS; i++) {
		struct watcher **at = &sh->watches->by_id[i];
		while (*at) {
			if ((*at)->id.slot == slot && (*at)->id.generation == (uint32_t)generation)
				remove_at(sh->watches, at);
			else
				at = &(*at)->next;
		}
	}
	drop_if_empty(sh);
}
