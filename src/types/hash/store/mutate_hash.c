/* Mutators of hashes. Worker only, in the open transaction.
 *
 * The fields are hash.c's matter; here the entry follows what became of the value, and the effects
 * are told. An entry with ENTRY_FIELD_TTL is in the keyspace's index of hashes that have to be
 * looked at for expired fields. */
#include "types/hash/store/mutate_hash.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/store/notify.h"
#include "bulkhead/store/tx.h"
#include "keyspace/mutate-local.h"
#include "types/hash/store/hash-local.h"

/* Expired fields that a lookup removes at most; the others are hidden until the sweep comes. */
enum { SETTLE_MAX = 32 };
/* On a replica, a hash of up to this many fields that have all just expired is removed field by
 * field. That keeps their TTLs for a while, so a peer's increment in flight expires too. */
enum { HELD_FIELDS_MAX = 1024 };

/* Makes the entry hold what became of its hash. */
static struct entry *place(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			   const struct hash *h)
{
	bool has_ttl = hash_earliest(h) != 0;
	if (e != NULL && entry_encoding(e) == h->encoding && entry_dots(e) == h->dots &&
	    ((e->flags & ENTRY_FIELD_TTL) != 0) == has_ttl) {
		mut_renew_at(sh, e, h->value);
		return e;
	}
	const struct entry_plan plan = {
		.type = TYPE_HASH,
		.encoding = h->encoding,
		.expire_ms = e != NULL ? entry_expire(e) : 0,
		.block = h->value,
		.dots = h->dots,
		.has_field_ttl = has_ttl,
		.has_moved_old = true,
	};
	return mut_place(sh, db, k, e, &plan);
}

/* The same after a field was written, which gets the new stamp as its dot. */
static struct entry *place_written(struct shard *sh, unsigned db, const struct key *k,
				   struct entry *e, const struct hash *h)
{
	e = place(sh, db, k, e, h);
	if (h->has_dots)
		dots_stamp(sh, e, h->slot);
	return e;
}

/* Returns the hash of *e (NULL: none yet), ready for a change. The entry may move. */
static struct hash open_hash(struct shard *sh, unsigned db, const struct key *k, struct entry **e)
{
	bool has_dots = dots_are_on(sh, db);
	mut_before_change(sh, db, k, *e);
	tx_lock_partition(sh, k->partition);
	if (*e == NULL)
		return (struct hash){ .has_dots = has_dots,
				      .may_compress = compress_covers_db(db) };
	if (has_dots || entry_dots(*e) != NULL)
		*e = dots_adapt_entry(sh, db, k, *e);
	struct hash h = hash_of(*e);
	h.has_dots = has_dots;
	h.may_compress = compress_covers_db(db);
	h.dots = entry_dots(*e);
	return h;
}

static struct effect effect_on_field(enum effect_kind kind, unsigned db, const struct key *k,
				     const struct entry *e, const void *field, uint64_t len)
{
	struct effect effect = mut_effect(kind, db, k, e);
	effect.member = field;
	effect.member_len = len;
	return effect;
}

struct entry *mut_hash_set(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			   const void *field, uint64_t field_len, const void *value,
			   uint64_t value_len, uint64_t expire_ms, bool *ret_created)
{
	struct hash h = open_hash(sh, db, k, &e);
	bool is_new = hash_put(sh, &h, field, field_len, value, value_len, expire_ms);
	e = place_written(sh, db, k, e, &h);
	if (ret_created != NULL)
		*ret_created = is_new;
	if (sh->sink != NULL) {
		struct hash_item item;
		struct effect effect = effect_on_field(EFFECT_HASH_SET, db, k, e, field, field_len);
		effect.value = value;
		effect.value_len = value_len;
		if ((e->flags & ENTRY_FIELD_TTL) &&
		    hash_find(e, HASH_EVERY, field, field_len, &item))
			effect.expire_ms = item.expire_ms;
		mut_emit(sh, &effect);
	}
	return e;
}

struct entry *mut_hash_add(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			   const void *field, uint64_t field_len, int64_t delta, int64_t result)
{
	char digits[NUM_I64_MAX];
	size_t len = num_format_i64(digits, result);
	struct hash h = open_hash(sh, db, k, &e);
	replicated_before(sh, e, field, field_len);
	(void)hash_put(sh, &h, field, field_len, digits, len, HASH_TTL_KEEP);
	e = place_written(sh, db, k, e, &h);
	if (sh->sink != NULL) {
		struct effect effect = effect_on_field(EFFECT_HASH_ADD, db, k, e, field, field_len);
		effect.delta = delta;
		mut_emit(sh, &effect);
	}
	return e;
}

struct entry *mut_hash_add_float(struct shard *sh, unsigned db, const struct key *k,
				 struct entry *e, const void *field, uint64_t field_len,
				 const char *delta, size_t delta_len, const char *result,
				 size_t result_len)
{
	struct hash h = open_hash(sh, db, k, &e);
	replicated_before(sh, e, field, field_len);
	(void)hash_put(sh, &h, field, field_len, result, result_len, HASH_TTL_KEEP);
	e = place_written(sh, db, k, e, &h);
	if (sh->sink != NULL) {
		struct effect effect =
			effect_on_field(EFFECT_HASH_ADD_FLOAT, db, k, e, field, field_len);
		effect.delta_text = (const uint8_t *)delta;
		effect.delta_text_len = (uint32_t)delta_len;
		effect.value = (const uint8_t *)result;
		effect.value_len = result_len;
		mut_emit(sh, &effect);
	}
	return e;
}

struct entry *mut_hash_ttl_set(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			       const void *field, uint64_t field_len, uint64_t expire_ms)
{
	struct hash h = open_hash(sh, db, k, &e);
	replicated_before(sh, e, field, field_len);
	hash_retime(sh, &h, field, field_len, expire_ms);
	e = place_written(sh, db, k, e, &h);
	if (sh->sink != NULL) {
		struct effect effect =
			effect_on_field(EFFECT_HASH_TTL_SET, db, k, e, field, field_len);
		effect.expire_ms = expire_ms;
		mut_emit(sh, &effect);
	}
	return e;
}

/* The field is gone from `h`, or to be taken by its removal with the key; `field` is no text of the
 * hash. */
static struct entry *tell_removed(struct shard *sh, unsigned db, const struct key *k,
				  struct entry *e, bool is_last, const void *field, uint64_t len,
				  enum remove_reason why)
{
	if (is_last) {
		mut_discard(sh, db, k, e);
		notify(sh, db, k, NOTIFY_GENERIC, "del");
	}
	if (sh->sink != NULL) {
		struct effect effect = effect_on_field(EFFECT_HASH_REMOVE, db, k, e, field, len);
		if (is_last)
			effect.stamp = tx_stamp(sh);
		effect.reason = (uint8_t)why;
		mut_emit(sh, &effect);
	}
	return is_last ? NULL : e;
}

/* Expiry is no use of the key. */
static void keep_access(struct entry *e, const uint8_t lru[3], enum remove_reason why)
{
	if (why == REMOVE_EXPIRED)
		memcpy(e->lru, lru, sizeof(e->lru));
}

struct entry *mut_hash_remove(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			      const void *field, uint64_t field_len, enum remove_reason why)
{
	struct hash h = hash_of(e);
	uint8_t lru[3];
	/* Removing moves the texts of a pack. */
	void *name = mem_memdup(field, field_len);
	bool is_last = hash_fields(&h) == 1;
	if (why == REMOVE_EXPIRED)
		replicated_before(sh, e, field, field_len);
	memcpy(lru, e->lru, sizeof(lru));
	if (!is_last) {
		h = open_hash(sh, db, k, &e);
		hash_take(sh, &h, name, field_len);
		e = place(sh, db, k, e, &h);
		keep_access(e, lru, why);
	}
	e = tell_removed(sh, db, k, e, is_last, name, field_len, why);
	mem_free(name);
	return e;
}

/* ---- expiry ---- */

static void note_field(const struct hash_item *item, void *sh)
{
	notify_subkey(sh, item->field, item->field_len);
}

static struct entry *expire_until(struct shard *sh, unsigned db, const struct key *k,
				  struct entry *e, uint64_t until_ms, unsigned max,
				  uint64_t *ret_removed)
{
	struct hash h = hash_of(e);
	uint64_t removed = 0;
	size_t mark = notify_mark(sh), subkeys = notify_subkey_mark(sh);
	if (hash_is_over(&h, hash_fields(&h) > max ? until_ms : shard_reclaim_ms(sh))) {
		removed = hash_fields(&h);
		if (notify_wants_subkeys(sh))
			hash_each(e, HASH_EVERY, note_field, sh);
		mut_key_remove(sh, db, k, e, REMOVE_EXPIRED);
		e = NULL;
		notify_drop(sh, mark); /* not the key has expired, but its fields */
		notify(sh, db, k, NOTIFY_GENERIC, "del");
	}
	while (e != NULL && removed < max) {
		struct hash_item item;
		h = hash_of(e);
		uint64_t earliest = hash_earliest(&h);
		if (earliest == 0 || earliest > until_ms)
			break;
		hash_earliest_item(&h, &item);
		note_field(&item, sh);
		e = mut_hash_remove(sh, db, k, e, item.field, item.field_len, REMOVE_EXPIRED);
		removed++;
	}
	sh->page->stats.expired_fields += removed;
	if (removed > 0)
		notify_hash(sh, mark, subkeys, db, k, "hexpired");
	if (ret_removed != NULL)
		*ret_removed += removed;
	return e;
}

/* A replica keeps expired fields, hidden, while a peer may have extended their TTLs. */
struct entry *mut_hash_expire(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			      unsigned max, uint64_t *ret_removed)
{
	return expire_until(sh, db, k, e, shard_reclaim_ms(sh), max, ret_removed);
}

struct entry *mut_hash_settle(struct shard *sh, unsigned db, const struct key *k, struct entry *e)
{
	struct hash h = hash_of(e);
	if (hash_earliest(&h) > shard_expiry_ms(sh))
		return e;
	bool is_over = hash_is_over(&h, shard_expiry_ms(sh));
	if (sh->keeps_expired)
		return is_over ? NULL : e;
	if (is_over)
		return expire_until(sh, db, k, e, shard_expiry_ms(sh), HELD_FIELDS_MAX, NULL);
	return mut_hash_expire(sh, db, k, e, sh->removes_expired ? UINT32_MAX : SETTLE_MAX, NULL);
}

bool mut_hash_lookup(struct shard *sh, unsigned db, const struct key *k, struct entry **e,
		     const void *field, uint64_t len, struct hash_item *ret)
{
	if (*e == NULL || !hash_find(*e, HASH_EVERY, field, len, ret))
		return false;
	if (ret->expire_ms == 0 || ret->expire_ms > shard_expiry_ms(sh))
		return true;
	size_t mark = notify_mark(sh), subkeys = notify_subkey_mark(sh);
	notify_subkey(sh, field, len);
	*e = mut_hash_remove(sh, db, k, *e, field, len, REMOVE_EXPIRED);
	notify_hash(sh, mark, subkeys, db, k, "hexpired");
	sh->page->stats.expired_fields++;
	return false;
}
