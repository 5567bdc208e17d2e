/* The mutators' common part: looking keys up, placing and removing entries, telling the sink.
 * Worker only, in the open transaction.
 *
 * One place creates entries (mut_place) and one removes them (mut_key_remove), so tables, expiry
 * index and counters cannot drift apart. Panics: an entry that is not in its table. */
#include "keyspace/mutate-local.h"

#include "bulkhead/base/num.h"
#include "bulkhead/store/compact.h"
#include "bulkhead/store/notify.h"
#include "bulkhead/store/refills.h"
#include "bulkhead/store/tx.h"
#include "replication/fold-local.h"

void mut_emit(struct shard *sh, const struct effect *effect)
{
	if (sh->sink != NULL)
		sh->sink->emit(sh->sink, effect);
}

struct effect mut_effect(enum effect_kind kind, unsigned db, const struct key *k,
			 const struct entry *e)
{
	bool is_of_key = kind == EFFECT_STRING_SET || kind == EFFECT_TTL_SET;
	return (struct effect){
		.kind = kind,
		.scope = effect_scope(kind),
		.partition = k->partition,
		.db = (uint16_t)db,
		.stamp = e->stamp,
		.key = k->ptr,
		.key_len = k->len,
		.expire_ms = is_of_key ? entry_expire(e) : 0,
	};
}

/* The page's counters: no business of direct readers. */
static void count(struct shard *sh, uint64_t counters[BH_DBS], unsigned db, int64_t by)
{
	if (by == 0 || db >= BH_DBS)
		return;
	tx_touch_quiet(sh, &counters[db], sizeof(counters[db]));
	counters[db] += (uint64_t)by;
}

/* An index of expiry after the key's entry, which had been in it or not, went from `old` to `e`. */
static void index_entry(struct shard *sh, struct dict *index, uint64_t hash, bool was_in,
			struct entry *old, bool is_in, struct entry *e)
{
	if (was_in && !is_in)
		dict_remove(sh, index, hash, old);
	else if (!was_in && is_in)
		dict_insert(sh, index, &entry_dict_type, hash, e);
	else if (is_in && old != e)
		dict_replace(sh, index, hash, old, e);
}

/* Both of them, with their counters; `had` are the flags that `old` had. */
static void index_expiry(struct shard *sh, unsigned db, struct keyspace *ks, uint64_t hash,
			 uint8_t had, struct entry *old, struct entry *e)
{
	bool had_ttl = (had & ENTRY_TTL) != 0, has_ttl = (e->flags & ENTRY_TTL) != 0;
	index_entry(sh, &ks->expires, hash, had_ttl, old, has_ttl, e);
	count(sh, sh->page->expires, db, has_ttl - had_ttl);
	if (((had | e->flags) & ENTRY_FIELD_TTL) == 0)
		return;
	had_ttl = (had & ENTRY_FIELD_TTL) != 0;
	has_ttl = (e->flags & ENTRY_FIELD_TTL) != 0;
	index_entry(sh, &ks->subexpires, hash, had_ttl, old, has_ttl, e);
	count(sh, sh->page->subexpires, db, has_ttl - had_ttl);
}

struct entry *mut_place(struct shard *sh, unsigned db, const struct key *k, struct entry *old,
			const struct entry_plan *plan)
{
	mut_before_change(sh, db, k, old);
	fold_before_change(sh, db, k, old);
	struct keyspace *ks = keyspace_make(sh, db, k->partition);
	uint8_t old_kind = old != NULL ? old->type_enc : 0;
	void *old_value = old != NULL ? entry_value(old) : NULL;
	struct dot_array *old_dots = old != NULL ? entry_dots(old) : NULL;
	uint8_t had = old != NULL ? old->flags : 0;
	if (old_value != NULL && old_value != plan->block && !plan->has_moved_old)
		tx_note_discard(sh, old->stamp);
	if (old != NULL)
		entry_count_compressed(sh, old, -1);
	struct entry *e = old;
	uint8_t word[3];
	access_word(sh, old != NULL ? old->lru : NULL, word);
	if (old == NULL) {
		e = entry_create(sh, k->ptr, k->len, plan);
		dict_insert(sh, &ks->keys, &entry_dict_type, k->hash, e);
	} else if (!entry_rewrite(sh, old, plan)) {
		e = entry_create(sh, k->ptr, k->len, plan);
		dict_replace(sh, &ks->keys, k->hash, old, e);
		arena_free(sh, old);
	}
	e->stamp = tx_stamp(sh);
	memcpy(e->lru, word, sizeof(word));
	entry_count_compressed(sh, e, 1);
	if (old_value != plan->block && !plan->has_moved_old) {
		value_release(sh, old_kind, old_value);
		dot_array_free(sh, old_dots);
	}
	index_expiry(sh, db, ks, k->hash, had, old, e);
	count(sh, sh->page->keys, db, old == NULL);
	if (db >= BH_DBS)
		return e;
	if (old == NULL && value_types[plan->type]->supply != NULL)
		refills_note(sh, db, k);
	if (old == NULL && !sh->post.is_replacing)
		notify(sh, db, k, NOTIFY_NEW, "new");
	sh->post.is_replacing = false;
	if (old == NULL && plan->type != TYPE_STRING && replicated_records_merges(sh))
		sh->recording.recorder->created(sh, db, k);
	return e;
}

void mut_renew(struct shard *sh, struct entry *e)
{
	uint8_t word[3];
	access_word(sh, e->lru, word);
	tx_touch(sh, e, sizeof(*e));
	e->stamp = tx_stamp(sh);
	memcpy(e->lru, word, sizeof(word));
}

void mut_renew_at(struct shard *sh, struct entry *e, void *block)
{
	if (entry_value(e) != block) {
		uint8_t *pointer = e->rest + entry_pointer_offset(e->flags);
		tx_touch(sh, pointer, sizeof(block));
		memcpy(pointer, &block, sizeof(block));
	}
	mut_renew(sh, e);
}

void mut_replace_entry(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
		       struct entry *moved)
{
	struct keyspace *ks = keyspace_at(sh, db, k->partition);
	dict_replace(sh, &ks->keys, k->hash, e, moved);
	if (e->flags & ENTRY_TTL)
		dict_replace(sh, &ks->expires, k->hash, e, moved);
	if (e->flags & ENTRY_FIELD_TTL)
		dict_replace(sh, &ks->subexpires, k->hash, e, moved);
	arena_free(sh, e);
}

void mut_detach(struct shard *sh, unsigned db, const struct key *k, struct entry *e)
{
	struct keyspace *ks = keyspace_at(sh, db, k->partition);
	mut_before_change(sh, db, k, e);
	fold_before_change(sh, db, k, e);
	tx_lock_partition(sh, k->partition);
	dict_remove(sh, &ks->keys, k->hash, e);
	if (e->flags & ENTRY_TTL) {
		dict_remove(sh, &ks->expires, k->hash, e);
		count(sh, sh->page->expires, db, -1);
	}
	if (e->flags & ENTRY_FIELD_TTL) {
		dict_remove(sh, &ks->subexpires, k->hash, e);
		count(sh, sh->page->subexpires, db, -1);
	}
	count(sh, sh->page->keys, db, -1);
	entry_count_compressed(sh, e, -1);
	sh->page->changes++;
	tx_note_discard(sh, e->stamp);
	arena_free(sh, e);
}

void mut_discard(struct shard *sh, unsigned db, const struct key *k, struct entry *e)
{
	mut_detach(sh, db, k, e);
	value_release(sh, e->type_enc, entry_value(e));
	dot_array_free(sh, entry_dots(e));
}

static void emit_remove(struct shard *sh, unsigned db, const struct key *k, const struct entry *e,
			enum remove_reason why)
{
	if (sh->sink == NULL)
		return;
	struct effect effect = mut_effect(EFFECT_KEY_REMOVE, db, k, e);
	effect.stamp = tx_stamp(sh);
	effect.reason = (uint8_t)why;
	mut_emit(sh, &effect);
}

void mut_key_remove(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
		    enum remove_reason why)
{
	if (why == REMOVE_EXPIRED)
		replicated_before(sh, e, NULL, 0);
	mut_discard(sh, db, k, e);
	emit_remove(sh, db, k, e, why);
	switch (why) {
	case REMOVE_DELETED:
		notify(sh, db, k, NOTIFY_GENERIC, "del");
		break;
	case REMOVE_EXPIRED:
		notify(sh, db, k, NOTIFY_EXPIRED, "expired");
		break;
	case REMOVE_EVICTED:
		notify(sh, db, k, NOTIFY_EVICTED, "evicted");
		break;
	case REMOVE_OVERWRITTEN:
		sh->post.is_replacing |= db < BH_DBS;
		break;
	}
}

struct entry *mut_ttl_set(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			  uint64_t expire_ms)
{
	struct entry_plan plan = entry_plan_of(e);
	replicated_before(sh, e, NULL, 0);
	plan.expire_ms = expire_ms;
	e = mut_place(sh, db, k, e, &plan);
	if (sh->sink != NULL) {
		struct effect effect = mut_effect(EFFECT_TTL_SET, db, k, e);
		mut_emit(sh, &effect);
	}
	return e;
}

/* The encoding follows by the effect of what gives it: an empty patch makes a short string "raw",
 * adding the decimal 0 makes the text of an integer "embstr". */
static void emit_string(struct shard *sh, unsigned db, const struct key *k, const struct entry *e)
{
	char digits[24];
	int64_t number;
	struct effect set = mut_effect(EFFECT_STRING_SET, db, k, e), more;
	set.value = entry_string(e, digits, &set.value_len);
	mut_emit(sh, &set);
	if (entry_encoding(e) == ENCODING_RAW && set.value_len <= ENTRY_EMBSTR_MAX) {
		more = mut_effect(EFFECT_STRING_PATCH, db, k, e);
		more.offset = set.value_len;
		mut_emit(sh, &more);
	} else if (entry_encoding(e) == ENCODING_EMBSTR &&
		   num_parse_i64((const char *)set.value, set.value_len, &number)) {
		more = mut_effect(EFFECT_COUNTER_ADD_FLOAT, db, k, e);
		more.delta_text = (const uint8_t *)"0";
		more.delta_text_len = 1;
		more.value = set.value;
		more.value_len = set.value_len;
		mut_emit(sh, &more);
	}
}

void mut_emit_value(struct shard *sh, unsigned db, const struct key *k, const struct entry *e,
		    bool has_overwritten)
{
	if (sh->sink == NULL)
		return;
	if (entry_type(e) == TYPE_STRING) {
		emit_string(sh, db, k, e);
		return;
	}
	if (has_overwritten)
		emit_remove(sh, db, k, e, REMOVE_OVERWRITTEN);
	value_emit(sh, db, k, e);
	if (entry_expire(e) != 0) {
		struct effect ttl = mut_effect(EFFECT_TTL_SET, db, k, e);
		mut_emit(sh, &ttl);
	}
}

struct entry *mut_value_copy(struct shard *sh, const struct entry *from, unsigned db,
			     const struct key *k, struct entry *old)
{
	struct entry_plan plan = entry_plan_of(from);
	if (entry_is_compressed(from) && arena_shard_of(from) != arena_shard_of(sh->arena)) {
		char digits[NUM_I64_MAX]; /* its dictionary stays in the other shard */
		uint64_t len;
		const uint8_t *bytes = entry_string(from, digits, &len);
		return mut_string_set(sh, db, k, old, bytes, len, plan.expire_ms);
	}
	if (plan.block != NULL)
		plan.block = value_copy(sh, from->type_enc, plan.block);
	plan.dots = NULL;
	struct entry *e = dots_place_whole(sh, db, k, old, &plan, true);
	mut_emit_value(sh, db, k, e, old != NULL);
	return e;
}

static struct entry *move_entry(struct shard *sh, unsigned from_db, const struct key *from_key,
				struct entry *from, unsigned db, const struct key *k,
				struct entry *old)
{
	struct entry_plan plan = entry_plan_of(from);
	mut_before_change(sh, from_db, from_key, from);
	tx_lock_partition(sh, from_key->partition);
	struct entry *e = dots_place_whole(sh, db, k, old, &plan, false);
	mut_detach(sh, from_db, from_key, from);
	return e;
}

static void emit_move(struct shard *sh, unsigned from_db, const struct key *from_key, unsigned db,
		      const struct key *k, const struct entry *e)
{
	struct effect move = mut_effect(EFFECT_KEY_MOVE, db, k, e);
	move.offset = from_db;
	move.member = from_key->ptr;
	move.member_len = from_key->len;
	mut_emit(sh, &move);
}

struct entry *mut_value_move(struct shard *sh, unsigned from_db, const struct key *from_key,
			     struct entry *from, unsigned db, const struct key *k,
			     struct entry *old)
{
	struct entry *e = move_entry(sh, from_db, from_key, from, db, k, old);
	/* Partitions are loaded independently, and a merge needs the contents under new dots. */
	if (from_key->partition != k->partition || replicated_keeps_metadata(sh)) {
		mut_emit_value(sh, db, k, e, old != NULL);
		emit_remove(sh, from_db, from_key, from, REMOVE_DELETED);
		return e;
	}
	if (old != NULL)
		emit_remove(sh, db, k, e, REMOVE_OVERWRITTEN);
	emit_move(sh, from_db, from_key, db, k, e);
	return e;
}

void mut_emit_move_target(struct shard *sh, const struct effect *move, struct effect_sink *sink)
{
	struct effect_sink *all = sh->sink;
	struct key k;
	key_init(&k, move->key, move->key_len);
	sh->sink = sink;
	mut_emit_value(sh, move->db, &k, keyspace_find(sh, move->db, &k), false);
	sh->sink = all;
}

struct entry *mut_lookup_write(struct shard *sh, unsigned db, const struct key *k)
{
	struct entry *e = keyspace_find(sh, db, k);
	if (e == NULL || (e->flags & (ENTRY_TTL | ENTRY_FIELD_TTL)) == 0)
		return e;
	if (!entry_is_expired(e, shard_expiry_ms(sh)))
		return (e->flags & ENTRY_FIELD_TTL) ? mut_hash_settle(sh, db, k, e) : e;
	if (sh->keeps_expired)
		return NULL;
	sh->page->stats.expired_keys++;
	mut_key_remove(sh, db, k, e, REMOVE_EXPIRED);
	return NULL;
}

struct entry *mut_lookup_read(struct shard *sh, unsigned db, const struct key *k, bool touch)
{
	struct entry *e = mut_lookup_write(sh, db, k);
	if (e == NULL) {
		sh->page->stats.keyspace_misses++;
		notify(sh, db, k, NOTIFY_MISS, "keymiss");
		return NULL;
	}
	sh->page->stats.keyspace_hits++;
	if (touch)
		mut_note_read(sh, db, k, e);
	return e;
}
