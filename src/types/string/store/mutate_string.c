/* Mutators of strings: whole values, patches, counters. Worker only, in the open transaction.
 *
 *   the text of an integer   8 bytes in the entry                 "int"
 *   up to ENTRY_EMBED_MAX    in the entry                         up to 44 bytes "embstr", or "raw"
 *   longer                   a block of its own, with spare       "raw"
 *                            capacity once it was patched
 *   compressed               likewise, by its compressed length    "raw"
 *
 * A patched value is "raw" however short it is, as in Redis. Growing a block doubles its capacity
 * up to 1 MiB and adds 1 MiB from there on. One that has to move gains at least a quarter, so
 * appending costs constant time per byte. */
#include "keyspace/mutate-local.h"

#include "bulkhead/base/edits.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/compact.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/tx.h"
#include "types/string/store/string_room.h"

#define GROW_STEP_MAX (1ull << 20)

enum {
	INT_TEXT_MAX = 20,    /* longest text of an int64 */
	OVERWRITE_MAX = 1024, /* longest string whose block is overwritten rather than changed */
	PATCH_IN_PLACE_MAX = 64 << 10, /* longest piece that is always overwritten where it is */
};

static uint64_t expire_for(const struct entry *old, uint64_t expire_ms)
{
	if (expire_ms != TTL_KEEP)
		return expire_ms;
	return old != NULL ? entry_expire(old) : 0;
}

/* Returns the block of a string that can be changed where it is, or NULL. */
static struct string_block *plain_block(const struct entry *e)
{
	const bool is_plain = e != NULL && entry_type(e) == TYPE_STRING && !entry_is_compressed(e);
	return is_plain ? entry_value(e) : NULL;
}

/* The old value's block if the new one is better written there, else a new block; filled. */
static struct string_block *block_for(struct shard *sh, const struct entry *old, const void *value,
				      uint64_t len)
{
	struct string_block *block = plain_block(old);
	if (block != NULL && block->len <= OVERWRITE_MAX && len <= block->cap &&
	    arena_resize_inplace(sh, block, sizeof(*block) + len)) {
		tx_touch(sh, block, sizeof(*block) + block->len);
		if (len > block->len)
			tx_fresh(sh, block->bytes + block->len, len - block->len);
	} else {
		block = string_block_create(sh, len);
	}
	block->len = (uint32_t)len;
	memcpy(block->bytes, value, len);
	return block;
}

/* Stores text as it is, under the encoding that Redis would name. */
static struct entry *place_text(struct shard *sh, unsigned db, const struct key *k,
				struct entry *old, const void *text, uint64_t len,
				uint64_t expire_ms)
{
	struct entry_plan plan = { .type = TYPE_STRING, .expire_ms = expire_ms };
	plan.encoding = len <= ENTRY_EMBSTR_MAX ? ENCODING_EMBSTR : ENCODING_RAW;
	const struct stored_value v = string_for_write(sh, db, text, len);
	if (v.len <= ENTRY_EMBED_MAX || v.is_compressed) {
		string_plan(sh, v, &plan);
	} else {
		tx_lock_partition(sh, k->partition);
		plan.block = block_for(sh, old, text, len);
	}
	return mut_place(sh, db, k, old, &plan);
}

static struct entry *place_int(struct shard *sh, unsigned db, const struct key *k,
			       struct entry *old, int64_t number, uint64_t expire_ms)
{
	const struct entry_plan plan = {
		.type = TYPE_STRING,
		.encoding = ENCODING_INT,
		.expire_ms = expire_ms,
		.bytes = &number,
		.len = sizeof(number),
	};
	return mut_place(sh, db, k, old, &plan);
}

struct entry *mut_string_set(struct shard *sh, unsigned db, const struct key *k, struct entry *old,
			     const void *value, uint64_t len, uint64_t expire_ms)
{
	int64_t number;
	struct entry *e;
	if (old != NULL && db < BH_DBS)
		tx_note_discard(sh, old->stamp);
	expire_ms = expire_for(old, expire_ms);
	if (len <= INT_TEXT_MAX && num_parse_i64(value, len, &number))
		e = place_int(sh, db, k, old, number, expire_ms);
	else
		e = place_text(sh, db, k, old, value, len, expire_ms);
	if (sh->sink != NULL) {
		struct effect effect = mut_effect(EFFECT_STRING_SET, db, k, e);
		effect.value = value;
		effect.value_len = len;
		mut_emit(sh, &effect);
	}
	return e;
}

/* `edit` may be NULL. */
static void emit_with(struct shard *sh, struct effect *effect, struct effect *edit)
{
	if (edit != NULL)
		edit->stamp = effect->stamp;
	effect->shorter = edit;
	mut_emit(sh, effect);
}

/* A short text becomes "raw" by an empty patch. */
static void emit_raw(struct shard *sh, unsigned db, const struct key *k, const struct entry *e,
		     const uint8_t *bytes, uint64_t len, struct effect *edit)
{
	if (sh->sink == NULL)
		return;
	struct effect set = mut_effect(EFFECT_STRING_SET, db, k, e);
	set.value = bytes;
	set.value_len = len;
	emit_with(sh, &set, edit);
	if (len <= ENTRY_EMBSTR_MAX) {
		struct effect patch = mut_effect(EFFECT_STRING_PATCH, db, k, e);
		patch.offset = len;
		mut_emit(sh, &patch);
	}
}

static struct entry *fill_string(struct shard *sh, unsigned db, const struct key *k,
				 struct entry *old, uint64_t len, uint64_t expire_ms,
				 string_fill_fn fill, void *arg, struct effect *edit)
{
	uint8_t embedded[ENTRY_EMBED_MAX], *bytes = embedded;
	struct entry_plan plan = { .type = TYPE_STRING, .encoding = ENCODING_RAW };
	replicated_before(sh, old, NULL, 0);
	if (old != NULL)
		tx_note_discard(sh, old->stamp);
	plan.expire_ms = expire_for(old, expire_ms);
	if (len <= ENTRY_EMBED_MAX) {
		plan.bytes = embedded;
		plan.len = (uint32_t)len;
	} else {
		struct string_block *block = string_block_create(sh, len);
		block->len = (uint32_t)len;
		bytes = block->bytes;
		plan.block = block;
	}
	fill(bytes, len, arg);
	compress_note_plain(sh, len, len);
	struct entry *e = mut_place(sh, db, k, old, &plan);
	emit_raw(sh, db, k, e, bytes, len, edit);
	return e;
}

struct entry *mut_string_fill(struct shard *sh, unsigned db, const struct key *k, struct entry *old,
			      uint64_t len, uint64_t expire_ms, string_fill_fn fill, void *arg)
{
	return fill_string(sh, db, k, old, len, expire_ms, fill, arg, NULL);
}

struct entry *mut_counter_add(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			      int64_t delta, int64_t result)
{
	replicated_before(sh, e, NULL, 0);
	e = place_int(sh, db, k, e, result, expire_for(e, TTL_KEEP));
	if (sh->sink != NULL) {
		struct effect effect = mut_effect(EFFECT_COUNTER_ADD, db, k, e);
		effect.delta = delta;
		mut_emit(sh, &effect);
	}
	return e;
}

struct entry *mut_counter_add_float(struct shard *sh, unsigned db, const struct key *k,
				    struct entry *e, const char *delta, size_t delta_len,
				    const char *result, size_t result_len)
{
	replicated_before(sh, e, NULL, 0);
	e = place_text(sh, db, k, e, result, result_len, expire_for(e, TTL_KEEP));
	if (sh->sink != NULL) {
		struct effect effect = mut_effect(EFFECT_COUNTER_ADD_FLOAT, db, k, e);
		effect.delta_text = (const uint8_t *)delta;
		effect.delta_text_len = (uint32_t)delta_len;
		effect.value = (const uint8_t *)result;
		effect.value_len = result_len;
		mut_emit(sh, &effect);
	}
	return e;
}

/* --- patches -------------------------------------------------------------------------------- */

struct patch {
	uint64_t offset;
	const void *bytes;
	uint64_t len;
	uint64_t old_len, new_len; /* of the whole value */
};

/* Bytes of the old value that the patch overwrites. */
static uint64_t patch_overlap(const struct patch *p)
{
	if (p->offset >= p->old_len)
		return 0;
	uint64_t rest = p->old_len - p->offset;
	return p->len < rest ? p->len : rest;
}

/* Into memory that holds the old value. */
static void patch_apply(uint8_t *value, const struct patch *p)
{
	if (p->offset > p->old_len)
		memset(value + p->old_len, 0, p->offset - p->old_len);
	if (p->len > 0)
		memcpy(value + p->offset, p->bytes, p->len);
}

static uint64_t grown_capacity(uint64_t len)
{
	return len < GROW_STEP_MAX ? len * 2 : len + GROW_STEP_MAX;
}

/* For a growing value that is copied. Spare capacity must not cause a refusal or an eviction. */
static uint64_t moved_capacity(struct shard *sh, uint64_t len)
{
	const uint64_t least = grown_capacity(len), ample = len + len / 4;
	const bool has_room = ample > least && memory_has_spare(sh, ample) &&
			      arena_has_room_for_block(sh, sizeof(struct string_block) + ample);
	return has_room ? ample : least;
}

/* Makes the block large enough where it is. */
static bool block_grow(struct shard *sh, struct string_block *block, uint64_t len)
{
	if (len <= block->cap)
		return true;
	if (!arena_resize_inplace(sh, block, sizeof(*block) + grown_capacity(len)))
		return false;
	tx_touch(sh, block, sizeof(*block));
	block->cap = string_block_capacity(sh, block);
	return true;
}

bool mut_string_extend_block(struct shard *sh, const struct entry *e, uint64_t len)
{
	struct string_block *block = plain_block(e);
	uint32_t key_len;
	if (block == NULL || block->cap < GROW_STEP_MAX)
		return false;
	if (len <= block->cap)
		return true;
	const uint8_t *key = entry_key(e, &key_len);
	tx_lock_partition(sh, key_partition(key, key_len));
	return memory_allows(sh, grown_capacity(len) - block->cap) && block_grow(sh, block, len);
}

/* Saving what is overwritten costs a copy of it; beyond some length a copy of the whole value into
 * a new block is no dearer and leaves the undo area alone. */
static bool is_patched_in_place(const struct patch *p)
{
	uint64_t overlap = patch_overlap(p);
	return overlap <= PATCH_IN_PLACE_MAX || overlap < p->old_len / 2;
}

static void block_patch(struct shard *sh, struct string_block *block, const struct patch *p)
{
	uint64_t overlap = patch_overlap(p);
	tx_touch(sh, block, sizeof(*block));
	if (overlap == 1)
		tx_touch(sh, block->bytes + p->offset, 1);
	else if (overlap > 0)
		tx_touch(sh, block->bytes + p->offset, overlap);
	if (p->new_len > p->old_len)
		tx_fresh(sh, block->bytes + p->old_len, p->new_len - p->old_len);
	patch_apply(block->bytes, p);
	block->len = (uint32_t)p->new_len;
}

static struct string_block *block_patched_copy(struct shard *sh, const uint8_t *old,
					       const struct patch *p)
{
	/* A value that grows is likely to grow again. */
	bool is_growing = p->old_len > 0 && p->new_len > p->old_len;
	uint64_t cap = is_growing ? moved_capacity(sh, p->new_len) : p->new_len;
	struct string_block *block = string_block_create(sh, cap);
	if (p->old_len > 0)
		memcpy(block->bytes, old, p->old_len);
	patch_apply(block->bytes, p);
	block->len = (uint32_t)p->new_len;
	return block;
}

static struct entry *patch_string(struct shard *sh, unsigned db, const struct key *k,
				  struct entry *e, uint64_t offset, const void *bytes, uint64_t len,
				  struct effect *edit)
{
	char digits[24];
	uint8_t embedded[ENTRY_EMBED_MAX];
	struct patch p = { .offset = offset, .bytes = bytes, .len = len };
	const uint8_t *old = e != NULL ? entry_string(e, digits, &p.old_len) : NULL;
	replicated_before(sh, e, NULL, 0);
	tx_lock_partition(sh, k->partition);
	p.new_len = offset + len > p.old_len ? offset + len : p.old_len;
	struct entry_plan plan = { .type = TYPE_STRING, .encoding = ENCODING_RAW };
	plan.expire_ms = expire_for(e, TTL_KEEP);
	plan.block = plain_block(e);
	compress_note_plain(sh, p.new_len, plan.block != NULL ? p.new_len - p.old_len : p.new_len);
	if (p.new_len <= ENTRY_EMBED_MAX) {
		if (p.old_len > 0)
			memcpy(embedded, old, p.old_len);
		patch_apply(embedded, &p);
		plan.bytes = embedded;
		plan.len = (uint32_t)p.new_len;
	} else if (plan.block != NULL && is_patched_in_place(&p) &&
		   block_grow(sh, plan.block, p.new_len)) {
		block_patch(sh, plan.block, &p);
	} else {
		plan.block = block_patched_copy(sh, old, &p);
	}
	e = mut_place(sh, db, k, e, &plan);
	if (sh->sink != NULL) {
		struct effect effect = mut_effect(EFFECT_STRING_PATCH, db, k, e);
		effect.offset = offset;
		effect.value = bytes;
		effect.value_len = len;
		emit_with(sh, &effect, edit);
	}
	return e;
}

struct entry *mut_string_patch(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			       uint64_t offset, const void *bytes, uint64_t len)
{
	return patch_string(sh, db, k, e, offset, bytes, len, NULL);
}

static void copy_value(uint8_t *bytes, uint64_t len, void *arg)
{
	memcpy(bytes, ((const struct arg *)arg)->ptr, len);
}

struct entry *mut_string_update(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
				const uint8_t *value, uint32_t len)
{
	static uint8_t script[EDITS_STRING_MAX];
	char digits[24];
	uint64_t old_len;
	const uint8_t *bytes = entry_string(e, digits, &old_len);
	BH_ASSERT(old_len <= EDITS_STRING_MAX && len <= EDITS_STRING_MAX);
	struct arg old = { bytes, (uint32_t)old_len }, new = { value, len };
	const uint32_t from = len < old.len ? 0 : edits_common_prefix(bytes, value, old.len);
	uint32_t differing = len - from;
	if (len == old.len)
		differing -= edits_common_suffix(bytes + from, value + from, differing);
	struct effect edit = mut_effect(EFFECT_STRING_EDIT, db, k, e);
	edit.count = len;
	edit.value = script;
	edit.value_len = sh->journal.wal != NULL ? edits_find(old, new, script, differing) : 0;
	struct effect *shorter = edit.value_len > 0 ? &edit : NULL;
	if (len < old.len)
		return fill_string(sh, db, k, e, len, TTL_KEEP, copy_value, &new, shorter);
	return patch_string(sh, db, k, e, from, value + from, differing, shorter);
}

void mut_string_reserve(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			uint64_t len)
{
	struct entry_plan plan = entry_plan_of(e);
	const struct string_block *old = plain_block(e);
	if (old == NULL || old->cap >= len)
		return;
	struct string_block *block = string_block_create(sh, grown_capacity(len));
	memcpy(block->bytes, old->bytes, old->len);
	block->len = old->len;
	plan.block = block;
	uint64_t stamp = e->stamp;
	mut_place(sh, db, k, e, &plan)->stamp = stamp;
}
