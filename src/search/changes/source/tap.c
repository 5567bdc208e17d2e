/* Notes the changes to indexed keys, inside their transactions (model: tests/model/search.pml).
 *
 * Invariant: while a session lasts, every key whose document differs from the last one sent is
 * waiting in the ring, or its partition is. A change that cannot be noted ends the session, and the
 * search process then scans everything. Both happen before the commit, and so before any reply.
 */
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/replaced.h"
#include "source/source-local.h"

enum { BYTES_MIN = 1 << 20, BYTES_MAX = 1 << 30 };
enum { EXPIRING_MS = 2000 }; /* allows for a step back of the clock */

struct source changes_source;

uint64_t source_bytes_max(const struct source *s)
{
	const uint64_t limit = pool_limit(POOL_SEARCH_COPIES, s->sh->node_part_bytes);
	if (limit < BYTES_MIN)
		return BYTES_MIN;
	return limit < BYTES_MAX ? limit : BYTES_MAX;
}

static void note_time(const struct source *s, _Atomic uint64_t *changed_after)
{
	store_if_changed(changed_after, s->words->cut);
}

void source_forget_versions(struct source *s)
{
	note_time(s, &s->words->changed_after);
	for (unsigned i = 0; i < CHANGES_VERSIONS; i++)
		note_time(s, &shardpage_changes(s->sh->page)->changed_after[i]);
	versions_clear(&s->versions);
}

void source_queue(struct source *s, const struct key *k, bool is_deadline_only)
{
	if (!name_ring_push(&s->ring, k, is_deadline_only, source_bytes_max(s)))
		s->words->session = 0;
	else if (s->words->tail > s->allowed_tail)
		store_if_changed(&s->words->throttled_until_ms, s->lease_ms);
}

static void keep_version(struct source *s, const struct key *k, const struct entry *e)
{
	if (s->versions.newest_cut == 0)
		return;
	/* A value is copied twice, and the write itself needs memory. */
	const uint64_t room = s->versions.bytes + memory_room(s->sh) / 4;
	versions_keep(&s->versions, k, e, room < source_bytes_max(s) ? room : source_bytes_max(s));
}

/* A snapshot may be of an index that the search process does not follow yet. */
static void keep_for_snapshots(struct source *s, const struct key *k, const struct entry *e)
{
	struct definition *const *indexes = NULL;
	if (s->words->session != 0 && !s->has_new_catalog)
		indexes = indexes_covering(&s->indexes, (struct arg){ k->ptr, k->len });
	if (indexes != NULL && *indexes == NULL)
		return;
	/* The search process holds two more copies, and the write itself needs memory. */
	const uint64_t room = s->snapshots.log.records.len + memory_room(s->sh) / 4 / s->shards;
	snapshots_keep(&s->snapshots, k, e, indexes,
		       MIN(MAX(room, BYTES_MIN), source_bytes_max(s)));
}

static void before_change(const struct key *k, const struct entry *e)
{
	struct source *s = &changes_source;
	if (snapshots_are_open(&s->snapshots))
		keep_for_snapshots(s, k, e);
	const bool is_document = e != NULL && type_is_indexable((int)entry_type(e));
	if (!is_document || (e->flags & ENTRY_FIELD_TTL))
		s->whole_key_tx = s->sh->tx.begun_id;
	if (!is_document)
		return;
	s->document_tx = s->sh->tx.begun_id;
	if (entry_expire(e) != 0 && entry_expire(e) <= clock_real_ms() + EXPIRING_MS)
		s->expiring_tx = s->sh->tx.begun_id;
	if (s->versions.newest_cut != 0 &&
	    *indexes_covering(&s->indexes, (struct arg){ k->ptr, k->len }) != NULL)
		keep_version(s, k, e);
}

/* After SKIPINITIALSCAN, any write brings a key into the index. */
static bool skips_keys(const struct definition *index)
{
	return catalog_skip_stamp(&index->entry) != 0;
}

static bool is_seen(const struct definition *index, const struct effect *e)
{
	return skips_keys(index) || projection_sees(index->projection, e);
}

/* Returns true if these indexes need only the key's new deadline. */
static bool is_deadline_enough(const struct source *s, struct definition *const *index,
			       const struct effect *e)
{
	const uint64_t tx = s->sh->tx.begun_id;
	if (e->kind != EFFECT_TTL_SET || s->whole_key_tx == tx || s->expiring_tx == tx)
		return false;
	while (*index != NULL && !skips_keys(*index))
		index++;
	return *index == NULL;
}

static void note_key(struct source *s, const struct effect *e)
{
	struct key k;
	if (e->db != 0)
		return;
	struct definition *const *index =
		indexes_covering(&s->indexes, (struct arg){ e->key, e->key_len });
	if (*index == NULL)
		return;
	key_init(&k, e->key, e->key_len);
	note_time(s, &s->words->changed_after);
	note_time(s, &shardpage_changes(s->sh->page)->changed_after[k.hash % CHANGES_VERSIONS]);
	keep_version(s, &k, NULL); /* in case a mutator has not called before_change() */
	while (s->whole_key_tx != s->sh->tx.begun_id && *index != NULL && !is_seen(*index, e))
		index++;
	if (*index != NULL && !FAULT_BREAKS("search.changes"))
		source_queue(s, &k, is_deadline_enough(s, index, e));
}

static void note_replaced(const struct effect *key, const struct entry *entry, bool is_old,
			  void *has_room)
{
	struct source *s = &changes_source;
	struct key k;
	if (key->db != 0 || s->words->session == 0 || !type_is_indexable((int)entry_type(entry)))
		return;
	if (name_ring_is_half_full(&s->ring, source_bytes_max(s))) {
		*(bool *)has_room = false;
		return;
	}
	key_init(&k, key->key, key->key_len);
	if (is_old)
		before_change(&k, entry);
	note_key(s, key);
}

/* Searches wait for a scan, so the keys are named unless they are too many. */
static void note_partition(struct source *s, const struct effect *e)
{
	enum { KEYS_MAX = 1 << 16 };
	bool has_room = true;
	s->whole_key_tx = s->sh->tx.begun_id;
	if (replaced_visit(s->sh, e, KEYS_MAX, note_replaced, &has_room) && has_room)
		return;
	source_forget_versions(s);
	if (!name_ring_push_partition(&s->ring, (uint8_t)e->partition, source_bytes_max(s)))
		s->words->session = 0;
}

static bool replaces_database_0(const struct effect *e)
{
	return (e->kind == EFFECT_FLUSH || e->kind == EFFECT_SWAPDB) &&
	       (e->db == 0 || e->db == EFFECT_ALL_DBS ||
		(e->kind == EFFECT_SWAPDB && e->offset == 0));
}

static void note(struct source *s, const struct effect *e)
{
	switch (e->kind) {
	case EFFECT_LIBRARY_PUT:
	case EFFECT_LIBRARY_REMOVE:
		s->has_new_catalog = true;
		note_time(s, &s->words->changed_after);
		break;
	case EFFECT_FLUSH:
	case EFFECT_SWAPDB:
		if (replaces_database_0(e))
			s->words->session = 0;
		break;
	case EFFECT_PARTITION_DROP:
	case EFFECT_PARTITION_ADOPT:
		note_partition(s, e);
		break;
	case EFFECT_KEY_MOVE: {
		const struct effect removal = effect_source_removal(e);
		note_key(s, &removal);
		note_key(s, e);
		break;
	}
	default:
		if (effect_visibility(e->kind) != EFFECT_HIDDEN &&
		    (s->document_tx == s->sh->tx.begun_id || e->kind == EFFECT_IMAGE_SET ||
		     type_is_indexable(effect_value_type(e))))
			note_key(s, e);
	}
}

static void emit(struct effect_sink *sink, const struct effect *e)
{
	struct source *s = (struct source *)(void *)sink;
	if (snapshots_are_open(&s->snapshots) &&
	    (replaces_database_0(e) || e->kind == EFFECT_PARTITION_DROP ||
	     e->kind == EFFECT_PARTITION_ADOPT))
		snapshots_close_all(&s->snapshots);
	if (s->words->session != 0)
		note(s, e);
	effect_tap_pass(&s->tap, e);
}

void source_update_tap(struct source *s)
{
	const bool is_needed = s->is_attached || snapshots_are_open(&s->snapshots);
	if (is_needed == (s->sh->before_change != NULL))
		return;
	s->tap.sink.emit = emit;
	(is_needed ? effect_tap_attach : effect_tap_detach)(&s->sh->sink, &s->tap);
	s->sh->before_change = is_needed ? before_change : NULL;
}

void changes_source_snapshot(uint64_t id, bool keeps_large)
{
	struct source *s = &changes_source;
	snapshots_open(&s->snapshots, id, keeps_large);
	source_update_tap(s);
	note_time(s, &s->words->changed_after); /* so the next search asks for a cut */
}

static void attach(struct source *s)
{
	(void)indexes_refresh(&s->indexes, s->sh);
	s->has_new_catalog = s->has_sent_catalog = false;
	s->is_attached = true;
	source_update_tap(s);
}

void source_end_session(struct source *s)
{
	s->words->session = 0;
	s->words->throttled_until_ms = 0;
	s->is_attached = false;
	source_update_tap(s);
	indexes_clear(&s->indexes);
	versions_clear(&s->versions);
	if (s->words->tail != 0)
		name_ring_clear(&s->ring);
}

void source_begin_session(struct source *s, uint64_t session)
{
	source_end_session(s);
	attach(s);
	s->words->cut = session;
	s->words->session = session;
}

void changes_source_start(struct shard *sh, unsigned shards)
{
	struct source *s = &changes_source;
	s->sh = sh;
	s->shards = shards;
	s->words = &sh->page->search;
	s->ring.page = sh->page;
	s->ring.sent = s->words->head;
	if (s->words->session == 0) {
		source_end_session(s);
		return;
	}
	attach(s);
	source_forget_versions(s); /* the predecessor may have had more indexes */
}
