/* Scripts in the arena; the contract is in the header. */
#include "bulkhead/store/scripts.h"

#include <string.h>
#include <strings.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/store/reader.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/catalog.h"
#include "bulkhead/store/tx.h"
#include "keyspace/keyspace-local.h"
#include "keyspace/mutate-local.h"
#include "types/zset/store/zset.h"

static uint64_t hash_text(const void *item)
{
	const struct script_text *t = item;
	return hash_bytes(t->sha, sizeof(t->sha));
}

static bool equal_text(const void *item, const void *key, size_t len)
{
	const struct script_text *t = item;
	return len == sizeof(t->sha) && memcmp(t->sha, key, len) == 0;
}

const struct dict_type script_dict_type = { .hash = hash_text, .equal = equal_text };

const struct scripts *scripts_of(const struct shard *sh)
{
	return &keyspace_root_of(sh)->scripts;
}

/* The root's part, about to be changed. */
static struct scripts *touched(struct shard *sh)
{
	struct scripts *s = &keyspace_root_of(sh)->scripts;
	tx_touch(sh, s, sizeof(*s));
	return s;
}

/* ---- texts ---- */

const struct script_text *scripts_find(const struct shard *sh, const uint8_t sha[HASH_SHA1_SIZE])
{
	return dict_find(&scripts_of(sh)->texts, &script_dict_type, hash_bytes(sha, HASH_SHA1_SIZE),
			 sha, HASH_SHA1_SIZE);
}

static void unlink_text(struct shard *sh, struct scripts *s, struct script_text *t)
{
	struct script_list *list = &s->lists[t->is_called];
	struct script_text **before = t->prev ? &t->prev->next : &list->oldest;
	struct script_text **after = t->next ? &t->next->prev : &list->newest;
	tx_touch(sh, before, sizeof(*before));
	*before = t->next;
	tx_touch(sh, after, sizeof(*after));
	*after = t->prev;
	list->count--;
	list->bytes -= arena_usable(sh, t);
}

static void link_text(struct shard *sh, struct scripts *s, struct script_text *t)
{
	struct script_list *list = &s->lists[t->is_called];
	t->prev = list->newest;
	t->next = NULL;
	if (list->newest) {
		tx_touch(sh, &list->newest->next, sizeof(list->newest->next));
		list->newest->next = t;
	} else {
		list->oldest = t;
	}
	list->newest = t;
	list->count++;
	list->bytes += arena_usable(sh, t);
}

static void make_newest(struct shard *sh, struct script_text *t, bool is_called)
{
	if (t->is_kept || (!t->next && t->is_called == is_called))
		return;
	struct scripts *s = touched(sh);
	unlink_text(sh, s, t);
	tx_touch(sh, t, sizeof(*t));
	t->is_called = is_called;
	link_text(sh, s, t);
}

static void drop(struct shard *sh, struct scripts *s, struct script_text *t)
{
	dict_remove(sh, &s->texts, hash_text(t), t);
	unlink_text(sh, s, t);
	s->text_bytes -= arena_usable(sh, t);
	arena_free(sh, t);
}

static void keep(struct shard *sh, struct script_text *t)
{
	struct scripts *s = touched(sh);
	unlink_text(sh, s, t);
	tx_touch(sh, t, sizeof(*t));
	t->prev = t->next = NULL;
	t->is_kept = true;
}

static uint64_t transient_count(const struct scripts *s)
{
	return s->lists[false].count + s->lists[true].count;
}

static uint64_t transient_bytes(const struct scripts *s)
{
	return s->lists[false].bytes + s->lists[true].bytes;
}

bool scripts_fit_share(const struct shard *sh, uint64_t bytes)
{
	const struct scripts *s = scripts_of(sh);
	uint64_t all = s->text_bytes + s->library_bytes + bytes;
	return all - transient_bytes(s) <= pool_limit(POOL_LOADED_CODE, sh->node_part_bytes);
}

/* Makes room for a text of `len` bytes that only EVAL brought. Returns true if any was dropped. */
static bool drop_oldest(struct shard *sh, struct scripts *s, uint32_t len)
{
	const struct script_list *plain = &s->lists[false], *called = &s->lists[true];
	const uint64_t before = transient_count(s);
	const uint64_t limit = pool_limit(POOL_EVAL_SCRIPTS, sh->node_part_bytes);
	if (plain->count >= SCRIPTS_TRANSIENT_MAX) {
		for (unsigned i = 0; i < SCRIPTS_DROP; i++)
			drop(sh, s, plain->oldest);
	}
	if (transient_bytes(s) + len > limit) {
		/* The larger list gives way, so that neither displaces the other. */
		while (transient_count(s) > 0 && transient_bytes(s) + len > limit / 2)
			drop(sh, s, (called->bytes > plain->bytes ? called : plain)->oldest);
	}
	sh->page->stats.evicted_scripts += before - transient_count(s);
	return transient_count(s) != before;
}

void scripts_use(struct shard *sh, const struct script_text *text)
{
	const struct script_list *called = &scripts_of(sh)->lists[true];
	make_newest(sh, (struct script_text *)(uintptr_t)text, true);
	if (called->count > SCRIPTS_TRANSIENT_MAX)
		make_newest(sh, called->oldest, false);
}

/* Has the newest text, of `bytes`, completed another part of either limit? */
static bool has_filled_part(const struct shard *sh, const struct scripts *s, uint64_t bytes)
{
	const uint64_t limit = pool_limit(POOL_EVAL_SCRIPTS, sh->node_part_bytes);
	const uint64_t part = limit / (SCRIPTS_TRANSIENT_MAX / SCRIPTS_DROP);
	return transient_count(s) % SCRIPTS_DROP == 0 ||
	       (limit != POOL_UNLIMITED && part != 0 && s->text_bytes % part < bytes);
}

bool scripts_put(struct shard *sh, const uint8_t sha[HASH_SHA1_SIZE], const void *text,
		 uint32_t len, bool is_kept)
{
	struct script_text *t = (struct script_text *)(uintptr_t)scripts_find(sh, sha);
	if (t) {
		if (is_kept && !t->is_kept)
			keep(sh, t);
		make_newest(sh, t, t->is_called);
		return false;
	}
	struct scripts *s = touched(sh);
	bool is_dropping = !is_kept && drop_oldest(sh, s, len);
	t = arena_alloc(sh, sizeof(*t) + len);
	*t = (struct script_text){ .len = len, .is_kept = is_kept };
	memcpy(t->sha, sha, sizeof(t->sha));
	if (len > 0)
		memcpy(t->bytes, text, len);
	if (!is_kept)
		link_text(sh, s, t);
	s->text_bytes += arena_usable(sh, t);
	dict_insert(sh, &s->texts, &script_dict_type, hash_text(t), t);
	return is_dropping || (!is_kept && has_filled_part(sh, s, arena_usable(sh, t)));
}

static void free_text(void *item, void *arg)
{
	arena_free(arg, item);
}

static struct {
	const struct shard *sh;
	uint64_t tx;
} last_flush;

bool scripts_were_just_flushed(const struct shard *sh)
{
	return last_flush.sh == sh && last_flush.tx == sh->tx.begun_id;
}

void scripts_flush(struct shard *sh)
{
	struct scripts *s = touched(sh);
	last_flush.sh = sh;
	last_flush.tx = sh->tx.begun_id;
	bool more = s->texts.table != NULL;
	while (more)
		(void)dict_shed(sh, &s->texts, free_text, sh, &more);
	memset(s->lists, 0, sizeof(s->lists));
	s->text_bytes = 0;
	__atomic_store_n(&s->flushes, s->flushes + 1, __ATOMIC_RELEASE);
	sh->scripts_flushed++;
}

static void copy_kept(void *item, void *arg)
{
	const struct script_text *t = item;
	if (t->is_kept)
		(void)scripts_put(arg, t->sha, t->bytes, t->len, true);
}

void scripts_copy(struct shard *sh, const struct scripts *from)
{
	scripts_flush(sh);
	touched(sh)->flushes = from->flushes;
	for (const struct script_text *t = from->lists[true].oldest; t; t = t->next) {
		(void)scripts_put(sh, t->sha, t->bytes, t->len, false);
		scripts_use(sh, scripts_find(sh, t->sha));
	}
	for (const struct script_text *t = from->lists[false].oldest; t; t = t->next)
		(void)scripts_put(sh, t->sha, t->bytes, t->len, false);
	dict_each(&from->texts, copy_kept, sh);
}

bool scripts_borrow(const struct shard *sh, unsigned shards, const uint8_t sha[HASH_SHA1_SIZE],
		    struct buf *ret)
{
	/* The others may not have reached a SCRIPT FLUSH that this shard has run. After a cold
	 * start the count begins anew, and cannot tell. */
	const uint64_t flushes = scripts_of(sh)->flushes;
	if (!sh->views || (sh->page->scripts_lost != 0 && flushes != 0))
		return false;
	for (unsigned s = 0; s < shards; s++) {
		if (s != sh->index && arena_read_script(&sh->views[s], sha, flushes, ret))
			return true;
	}
	return false;
}

/* ---- libraries ---- */

const uint8_t *library_name(const struct library *lib)
{
	return lib->data;
}

const uint8_t *library_code(const struct library *lib)
{
	return lib->data + lib->name_len;
}

bool library_next(const struct library *lib, uint64_t *at, struct library_function *ret,
		  const uint8_t **ret_name, const uint8_t **ret_text)
{
	if (*at == 0)
		*at = (uint64_t)lib->name_len + lib->code_len;
	if (*at >= lib->data_len)
		return false;
	memcpy(ret, lib->data + *at, sizeof(*ret));
	*ret_name = lib->data + *at + sizeof(*ret);
	*ret_text = *ret_name + ret->name_len;
	*at += sizeof(*ret) + ret->name_len + ret->text_len;
	return true;
}

bool library_is_valid(uint32_t name_len, uint32_t code_len, uint32_t functions, const void *data,
		      uint64_t data_len)
{
	uint64_t at = (uint64_t)name_len + code_len, n = 0;
	for (; at < data_len; n++) {
		struct library_function f;
		if (data_len - at < sizeof(f))
			return false;
		memcpy(&f, (const uint8_t *)data + at, sizeof(f));
		at += sizeof(f) + (uint64_t)f.name_len + f.text_len;
	}
	return name_len > 0 && at == data_len && n == functions && n <= FUNCTIONS_MAX;
}

static uint64_t hash_library(const void *item)
{
	const struct library *lib = item;
	return hash_bytes(lib->data, lib->name_len);
}

static bool equal_library(const void *item, const void *name, size_t len)
{
	const struct library *lib = item;
	return lib->name_len == len && memcmp(lib->data, name, len) == 0;
}

const struct dict_type library_dict_type = { .hash = hash_library, .equal = equal_library };

const struct library *libraries_find(const struct shard *sh, const void *name, size_t len)
{
	return dict_find(&scripts_of(sh)->libraries_by_name, &library_dict_type,
			 hash_bytes(name, len), name, len);
}

static bool has_function(const struct library *lib, const void *name, size_t len,
			 struct library_function *ret)
{
	struct library_function f;
	const uint8_t *own, *text;
	for (uint64_t at = 0; library_next(lib, &at, &f, &own, &text);) {
		if (f.name_len == len && strncasecmp((const char *)own, name, len) == 0) {
			*ret = f;
			return true;
		}
	}
	return false;
}

static bool is_named_before(const struct library *a, const struct library *b)
{
	return zset_compare_bytes(library_name(a), a->name_len, library_name(b), b->name_len) < 0;
}

const struct library *libraries_find_function(const struct shard *sh, const void *name, size_t len,
					      struct library_function *ret)
{
	const struct library *found = NULL;
	for (const struct library *lib = scripts_of(sh)->libraries; lib; lib = lib->next) {
		if ((found && !is_named_before(lib, found)) || !has_function(lib, name, len, ret))
			continue;
		found = lib;
		if (!replicated_uses_version_3(sh))
			break;
	}
	return found;
}

static struct effect library_effect(struct shard *sh, enum effect_kind kind)
{
	return (struct effect){ .kind = kind,
				.scope = EFFECT_GLOBAL,
				.partition = EFFECT_ALL_PARTITIONS,
				.stamp = tx_stamp(sh) };
}

static void count_library(struct shard *sh, struct scripts *s, const struct library *lib, int by)
{
	const enum catalog_kind kind = catalog_kind_of(library_name(lib), lib->name_len);
	s->library_count += (uint64_t)by;
	s->index_count += kind == CATALOG_INDEX ? (uint64_t)by : 0;
	s->alias_count += kind == CATALOG_ALIAS ? (uint64_t)by : 0;
	if (s->index_count > sh->page->search.index_count)
		sh->page->search.index_count = s->index_count;
}

void libraries_put(struct shard *sh, uint32_t name_len, uint32_t code_len, uint32_t functions,
		   const void *data, uint64_t data_len)
{
	const struct library *old = libraries_find(sh, data, name_len);
	BH_ASSERT(data_len >= (uint64_t)name_len + code_len);
	if (old)
		libraries_remove(sh, old);
	struct scripts *s = touched(sh);
	struct library *lib = arena_alloc(sh, sizeof(*lib) + data_len);
	*lib = (struct library){ .next = s->libraries,
				 .data_len = data_len,
				 .serial = s->library_changes + 1,
				 .name_len = name_len,
				 .code_len = code_len,
				 .functions = functions };
	memcpy(lib->data, data, data_len);
	hash_sha1(library_code(lib), code_len, lib->sha);
	s->libraries = lib;
	dict_insert(sh, &s->libraries_by_name, &library_dict_type, hash_library(lib), lib);
	s->library_changes++;
	sh->library_edits++;
	sh->page->changes++;
	count_library(sh, s, lib, 1);
	s->function_count += functions;
	s->library_bytes += arena_usable(sh, lib);
	if (sh->sink == NULL)
		return;
	struct effect effect = library_effect(sh, EFFECT_LIBRARY_PUT);
	effect.offset = name_len;
	effect.count = code_len;
	effect.delta = functions;
	effect.value = lib->data;
	effect.value_len = data_len;
	mut_emit(sh, &effect);
}

static void remove_name(struct shard *sh, struct dict *by_name, uint64_t hash, const void *item)
{
	dict_remove(sh, by_name, hash, item);
	if (by_name->count == 0)
		dict_destroy(sh, by_name);
}

void libraries_remove(struct shard *sh, const struct library *lib)
{
	struct scripts *s = touched(sh);
	struct library **at = &s->libraries;
	while (*at != lib)
		at = &(*at)->next;
	tx_touch(sh, at, sizeof(*at));
	*at = lib->next;
	remove_name(sh, &s->libraries_by_name, hash_library(lib), lib);
	s->library_changes++;
	sh->library_edits++;
	sh->page->changes++;
	count_library(sh, s, lib, -1);
	s->function_count -= lib->functions;
	s->library_bytes -= arena_usable(sh, lib);
	arena_free(sh, (void *)(uintptr_t)lib);
	if (sh->sink == NULL)
		return;
	/* It stays readable until the transaction's end. */
	struct effect effect = library_effect(sh, EFFECT_LIBRARY_REMOVE);
	effect.member = library_name(lib);
	effect.member_len = lib->name_len;
	mut_emit(sh, &effect);
}

void libraries_flush(struct shard *sh)
{
	while (scripts_of(sh)->libraries)
		libraries_remove(sh, scripts_of(sh)->libraries);
	for (const struct library_version *v; (v = scripts_of(sh)->versions) != NULL;)
		library_version_set(sh, v->name, v->name_len, 0, 0);
}

/* ---- versions ---- */

static uint64_t hash_version(const void *item)
{
	const struct library_version *v = item;
	return hash_bytes(v->name, v->name_len);
}

static bool equal_version(const void *item, const void *name, size_t len)
{
	const struct library_version *v = item;
	return v->name_len == len && memcmp(v->name, name, len) == 0;
}

const struct dict_type library_version_dict_type = { .hash = hash_version, .equal = equal_version };

const struct library_version *library_version_find(const struct shard *sh, const void *name,
						   size_t len)
{
	return dict_find(&scripts_of(sh)->versions_by_name, &library_version_dict_type,
			 hash_bytes(name, len), name, len);
}

void library_version_set_arrival(struct shard *sh, const struct library_version *v, uint64_t ms)
{
	struct library_version *own = (void *)(uintptr_t)v;
	tx_touch(sh, &own->arrived_ms, sizeof(own->arrived_ms));
	own->arrived_ms = ms;
}

/* The record stays readable until the transaction's end. */
static void remove_version(struct shard *sh, struct scripts *s, const struct library_version *v)
{
	struct library_version **at = &s->versions;
	while (*at != v)
		at = &(*at)->next;
	tx_touch(sh, at, sizeof(*at));
	*at = v->next;
	remove_name(sh, &s->versions_by_name, hash_version(v), v);
	arena_free(sh, (void *)(uintptr_t)v);
}

void library_version_set(struct shard *sh, const void *name, uint32_t len, uint64_t version,
			 uint64_t removed_ms)
{
	struct scripts *s = touched(sh);
	const struct library_version *old = library_version_find(sh, name, len);
	if (old)
		remove_version(sh, s, old);
	if (version != 0) {
		struct library_version *v = arena_alloc(sh, sizeof(*v) + len);
		*v = (struct library_version){ .next = s->versions,
					       .version = version,
					       .removed_ms = removed_ms,
					       .serial = s->library_changes + 1,
					       .name_len = len };
		memcpy(v->name, name, len);
		s->versions = v;
		dict_insert(sh, &s->versions_by_name, &library_version_dict_type, hash_version(v),
			    v);
	}
	s->library_changes++;
	struct effect effect = library_effect(sh, EFFECT_LIBRARY_VERSION);
	effect.member = name;
	effect.member_len = len;
	effect.offset = version;
	effect.expire_ms = removed_ms;
	mut_emit(sh, &effect);
}
