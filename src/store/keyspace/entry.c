/* Entries: a key with its value in one block if the value is short. Reading them is for every
 * process that may trust the arena (the worker); building them is for the worker in a transaction.
 *
 * An overwrite keeps the block where it can, because saving a few old bytes for the undo is cheaper
 * than a new block, two changed tables and a free. The bytes behind a value, up to the end of its
 * block, are dead: a value may grow into them with no touch but the header's. That is sound only
 * because whoever shortens a value in place has touched all of it. */
#include "keyspace/entry-local.h"

#include <sys/param.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"

/* Longest entry that is rearranged in place, when the parts before the value change their length;
 * and the one whose block may be kept though the plan needs far less. */
enum { REARRANGE_MAX = 512, KEEP_SMALL = 64 };

const char *value_type_name(enum value_type type)
{
	static const char *const names[TYPE__COUNT] = {
#define TYPE(number, id, folder, name, ...) name,
#include "types/types.def"
#undef TYPE
	};
	BH_ASSERT(type < TYPE__COUNT);
	return names[type];
}

const char *value_encoding_name(enum value_encoding enc)
{
	static const char *const names[ENCODING_PRIVATE] = {
		"int",       "embstr", "raw",       "listpack", "listpackex",
		"quicklist", "intset", "hashtable", "skiplist", "stream",
	};
	BH_ASSERT(enc < ENCODING__COUNT);
	return names[enc < ENCODING_PRIVATE ? enc : ENCODING_RAW];
}

const uint8_t *entry_key(const struct entry *e, uint32_t *ret_len)
{
	const uint8_t *key = e->rest + entry_key_offset(e->flags);
	if ((e->flags & ENTRY_BIG_KEY) == 0) {
		*ret_len = e->key_len;
		return key;
	}
	memcpy(ret_len, key, sizeof(*ret_len));
	return key + sizeof(*ret_len);
}

bool entry_int(const struct entry *e, int64_t *ret_value)
{
	if (entry_type(e) != TYPE_STRING || entry_encoding(e) != ENCODING_INT)
		return false;
	memcpy(ret_value, entry_embedded(e), sizeof(*ret_value));
	return true;
}

struct compressed entry_compressed(const struct entry *e)
{
	return entry_is_compressed(e) ? stored_as_compressed(entry_stored_string(e))
				      : (struct compressed){ 0 };
}

/* BITFIELD and PFADD read their string again for each argument, so the last one is remembered. */
static const uint8_t *expand_string(const struct entry *e, uint64_t *ret_len)
{
	enum { ROOMS = 4 };
	static struct expansion rooms[ROOMS];
	static struct {
		unsigned room;
		const uint8_t *bytes;
		uint64_t stamp;
		uint8_t head[COMPRESSED_HEAD_BYTES];
	} last;
	const struct compressed c = entry_compressed(e);
	*ret_len = compressed_length(c);
	if (last.bytes == c.bytes && last.stamp == e->stamp &&
	    memcmp(last.head, c.bytes, sizeof(last.head)) == 0)
		return rooms[last.room].bytes;
	last.room = (last.room + 1) % ROOMS;
	last.bytes = c.bytes;
	last.stamp = e->stamp;
	memcpy(last.head, c.bytes, sizeof(last.head));
	return compressed_expand(c, &rooms[last.room]);
}

uint64_t entry_string_length(const struct entry *e)
{
	char digits[NUM_I64_MAX];
	uint64_t len;
	if (entry_is_compressed(e))
		return compressed_length(entry_compressed(e));
	(void)entry_string(e, digits, &len);
	return len;
}

const uint8_t *entry_string(const struct entry *e, char digits[24], uint64_t *ret_len)
{
	int64_t number;
	if (entry_int(e, &number)) {
		*ret_len = num_format_i64(digits, number);
		return (const uint8_t *)digits;
	}
	if (entry_is_compressed(e))
		return expand_string(e, ret_len);
	const struct stored_value stored = entry_stored_string(e);
	*ret_len = stored.len;
	return stored.bytes;
}

uint32_t string_block_capacity(const struct shard *sh, const struct string_block *block)
{
	return (uint32_t)MIN(arena_usable(sh, block) - sizeof(*block), UINT32_MAX);
}

struct string_block *string_block_create(struct shard *sh, uint64_t cap)
{
	struct string_block *block = arena_alloc(sh, sizeof(*block) + cap);
	block->len = 0;
	block->cap = string_block_capacity(sh, block);
	return block;
}

struct entry_plan entry_plan_of(const struct entry *e)
{
	struct entry_plan plan = {
		.type = entry_type(e),
		.encoding = entry_encoding(e),
		.expire_ms = entry_expire(e),
		.block = entry_value(e),
		.has_field_ttl = (e->flags & ENTRY_FIELD_TTL) != 0,
	};
	if (plan.block == NULL) {
		plan.bytes = entry_embedded(e);
		plan.len = e->value_len;
	} else {
		plan.dots = entry_dots(e);
	}
	return plan;
}

static uint8_t flags_for(uint32_t key_len, const struct entry_plan *plan)
{
	return (uint8_t)((plan->expire_ms != 0 ? ENTRY_TTL : 0) |
			 (plan->block != NULL ? ENTRY_POINTER : 0) |
			 (plan->dots != NULL ? ENTRY_DOTS : 0) |
			 (plan->has_field_ttl ? ENTRY_FIELD_TTL : 0) |
			 (key_len >= ENTRY_KEY_LEN_BIG ? ENTRY_BIG_KEY : 0));
}

static void set_kind(struct entry *e, const struct entry_plan *plan)
{
	BH_ASSERT(plan->block != NULL || plan->len <= ENTRY_EMBED_MAX);
	e->type_enc = (uint8_t)(plan->type << 4 | plan->encoding);
	e->value_len = plan->block != NULL ? 0 : (uint8_t)plan->len;
}

static void set_expire(struct entry *e, uint64_t expire_ms)
{
	memcpy(e->rest, &expire_ms, sizeof(expire_ms));
}

static void set_block(struct entry *e, const void *block)
{
	memcpy(e->rest + entry_pointer_offset(e->flags), &block, sizeof(block));
}

static void set_dots(struct entry *e, const struct dot_array *dots)
{
	memcpy(e->rest + entry_dots_offset(e->flags), &dots, sizeof(dots));
}

void entry_init(struct entry *e, const void *key, uint32_t key_len, const struct entry_plan *plan)
{
	uint8_t flags = flags_for(key_len, plan);
	uint32_t value_len = plan->block != NULL ? 0 : plan->len;
	e->flags = flags;
	e->key_len = flags & ENTRY_BIG_KEY ? ENTRY_KEY_LEN_BIG : (uint16_t)key_len;
	set_kind(e, plan);
	if (flags & ENTRY_TTL)
		set_expire(e, plan->expire_ms);
	if (flags & ENTRY_POINTER)
		set_block(e, plan->block);
	if (flags & ENTRY_DOTS)
		set_dots(e, plan->dots);
	uint8_t *at = e->rest + entry_key_offset(flags);
	if (flags & ENTRY_BIG_KEY) {
		memcpy(at, &key_len, sizeof(key_len));
		at += sizeof(key_len);
	}
	if (key_len > 0)
		memcpy(at, key, key_len);
	if (value_len > 0)
		memcpy(at + key_len, plan->bytes, value_len);
}

struct entry *entry_create(struct shard *sh, const void *key, uint32_t key_len,
			   const struct entry_plan *plan)
{
	uint32_t value_len = plan->block != NULL ? 0 : plan->len;
	struct entry *e =
		arena_alloc(sh, entry_bytes_for(flags_for(key_len, plan), key_len, value_len));
	entry_init(e, key, key_len, plan);
	return e;
}

/* All parts keep their places; the embedded value may change its length. */
static void rewrite_same_shape(struct shard *sh, struct entry *e, const struct entry_plan *plan)
{
	tx_touch(sh, e, sizeof(*e));
	if ((e->flags & ENTRY_TTL) && entry_expire(e) != plan->expire_ms) {
		tx_touch(sh, e->rest, sizeof(uint64_t));
		set_expire(e, plan->expire_ms);
	}
	if (plan->block != NULL) {
		if (entry_value(e) != plan->block) {
			tx_touch(sh, e->rest + entry_pointer_offset(e->flags), sizeof(void *));
			set_block(e, plan->block);
		}
		if (entry_dots(e) != plan->dots) {
			tx_touch(sh, e->rest + entry_dots_offset(e->flags), sizeof(void *));
			set_dots(e, plan->dots);
		}
	} else if (plan->bytes != entry_embedded(e)) {
		uint8_t *value = entry_embedded(e);
		uint8_t old_len = e->value_len;
		if (old_len == ENTRY_INT_BYTES)
			tx_touch(sh, value, ENTRY_INT_BYTES);
		else if (old_len > 0)
			tx_touch(sh, value, old_len);
		if (plan->len > old_len)
			tx_fresh(sh, value + old_len, plan->len - old_len);
		if (plan->len > 0)
			memcpy(value, plan->bytes, plan->len);
	}
	set_kind(e, plan);
}

/* Expiry or pointer come or go, so key and value move. */
static void rearrange(struct shard *sh, struct entry *e, uint8_t flags, uint64_t old_bytes,
		      const struct entry_plan *plan)
{
	uint8_t value[ENTRY_EMBED_MAX];
	uint32_t value_len = plan->block != NULL ? 0 : plan->len;
	uint32_t key_len = e->key_len;
	uint64_t bytes = entry_bytes_for(flags, key_len, value_len);
	tx_touch(sh, e, old_bytes);
	if (bytes > old_bytes)
		tx_fresh(sh, (uint8_t *)e + old_bytes, bytes - old_bytes);
	if (value_len > 0)
		memcpy(value, plan->bytes, value_len);
	uint8_t *key = e->rest + entry_key_offset(flags);
	memmove(key, e->rest + entry_key_offset(e->flags), key_len);
	if (value_len > 0)
		memcpy(key + key_len, value, value_len);
	e->flags = flags;
	if (flags & ENTRY_TTL)
		set_expire(e, plan->expire_ms);
	if (flags & ENTRY_POINTER)
		set_block(e, plan->block);
	if (flags & ENTRY_DOTS)
		set_dots(e, plan->dots);
	set_kind(e, plan);
}

bool entry_rewrite(struct shard *sh, struct entry *e, const struct entry_plan *plan)
{
	uint32_t key_len;
	(void)entry_key(e, &key_len);
	uint8_t flags = flags_for(key_len, plan);
	uint64_t need = entry_bytes_for(flags, key_len, plan->block != NULL ? 0 : plan->len);
	size_t usable = arena_usable(sh, e);
	if (need > usable || (usable > KEEP_SMALL && arena_rounded(need) * 2 < usable))
		return false;
	if (flags == e->flags) {
		rewrite_same_shape(sh, e, plan);
		return true;
	}
	uint64_t old_bytes = entry_bytes_for(e->flags, key_len, e->value_len);
	if (old_bytes > REARRANGE_MAX || (flags & ENTRY_BIG_KEY))
		return false;
	rearrange(sh, e, flags, old_bytes, plan);
	return true;
}
