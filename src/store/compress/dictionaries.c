/* A shard's dictionaries.
 *
 * Invariant: dictionary.use counts every entry and hash field in the arena that names its slot,
 * those that await lazy freeing included. A dictionary is freed only when that count is 0.
 */
#include "compress/compress-local.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/tx.h"
#include "keyspace/keyspace-local.h"

static struct dictionaries *table_of(const struct shard *sh)
{
	return &keyspace_root_of(sh)->dictionaries;
}

const struct dictionaries *dictionaries_of(const struct shard *sh)
{
	return table_of(sh);
}

/* A coordinator also reads the values of other shards. */
const struct dictionary *dictionary_of(struct compressed c)
{
	const uint64_t shard = arena_shard_of(c.bytes);
	BH_ASSERT(shard < BH_SHARDS_MAX);
	const struct arena *arena = (const void *)(BH_ARENA_BASE + shard * BH_ARENA_STRIDE);
	return arena->root->dictionaries.slot[c.bytes[0]];
}

bool compressed_is_intact(struct compressed c)
{
	const struct dictionary *d = c.len > 0 ? dictionary_of(c) : NULL;
	return d != NULL && codec_is_intact(d->id, c);
}

const uint8_t *compressed_expand(struct compressed c, struct expansion *room)
{
	static struct expansion shared;
	const struct dictionary *d = dictionary_of(c);
	room = room != NULL ? room : &shared;
	if (d == NULL || codec_expand(codec_dictionary_of(d), c, room) == 0)
		panic("a compressed value or its dictionary is damaged");
	return room->bytes;
}

int dictionaries_find(const struct shard *sh, uint64_t id)
{
	const struct dictionaries *t = table_of(sh);
	for (int slot = 0; slot < DICTIONARY_SLOTS; slot++) {
		if (t->slot[slot] != NULL && t->slot[slot]->id == id)
			return slot;
	}
	return -1;
}

struct dictionary_use dictionaries_sum(const struct shard *sh)
{
	const struct dictionaries *t = table_of(sh);
	struct dictionary_use sum = { 0 };
	for (unsigned slot = 0, seen = 0; seen < t->count; slot++) {
		const struct dictionary *d = t->slot[slot];
		if (d == NULL)
			continue;
		seen++;
		sum.values += d->use.values;
		sum.plain_bytes += d->use.plain_bytes;
		sum.stored_bytes += d->use.stored_bytes + d->len;
	}
	return sum;
}

void dictionaries_count(struct shard *sh, struct compressed c, int by)
{
	struct dictionary *d = table_of(sh)->slot[c.bytes[0]];
	if (d == NULL || (by < 0 && d->use.values == 0))
		panic("a compressed value has no dictionary");
	tx_touch(sh, &d->use, sizeof(d->use));
	d->use.values += (uint64_t)(int64_t)by;
	d->use.plain_bytes += (uint64_t)((int64_t)by * compressed_length(c));
	d->use.stored_bytes += (uint64_t)((int64_t)by * c.len);
}

static struct dictionaries *touch_head(struct shard *sh)
{
	tx_touch(sh, table_of(sh), offsetof(struct dictionaries, slot));
	return table_of(sh);
}

static void set_slot(struct shard *sh, unsigned slot, struct dictionary *d)
{
	struct dictionaries *t = touch_head(sh);
	tx_touch(sh, &t->slot[slot], sizeof(void *));
	t->slot[slot] = d;
	t->count = d != NULL ? t->count + 1 : t->count - 1;
}

int dictionaries_add(struct shard *sh, const void *bytes, uint64_t len,
		     struct dictionary_origin origin)
{
	const struct dictionaries *t = table_of(sh);
	const struct codec_dictionary given = { hash_xxh3(bytes, len), bytes, len };
	int slot = dictionaries_find(sh, given.id);
	if (slot >= 0) {
		tx_touch(sh, &t->slot[slot]->origin, sizeof(origin));
		t->slot[slot]->origin = origin;
		return slot;
	}
	if (t->count == DICTIONARY_SLOTS || !codec_accepts(given))
		return -1;
	for (slot = 0; t->slot[slot] != NULL; slot++)
		;
	struct dictionary *d = arena_alloc(sh, sizeof(*d) + len);
	*d = (struct dictionary){ .origin = origin, .id = given.id, .len = len };
	memcpy(d->bytes, bytes, len);
	set_slot(sh, (unsigned)slot, d);
	return slot;
}

void dictionaries_make_current(struct shard *sh, unsigned slot)
{
	struct dictionaries *t = touch_head(sh);
	t->current = t->slot[slot];
	t->current_slot = slot;
}

void dictionaries_use_empty(struct shard *sh)
{
	const int slot = dictionaries_add(sh, "", 0, (struct dictionary_origin){ sh->now_ms, 0 });
	if (slot >= 0)
		dictionaries_make_current(sh, (unsigned)slot);
}

void dictionaries_retire(struct shard *sh)
{
	struct dictionaries *t = touch_head(sh);
	t->current = NULL;
	t->retirements++;
}

void dictionaries_free_unused(struct shard *sh, bool keeps_current)
{
	const struct dictionaries *t = table_of(sh);
	for (unsigned slot = 0; slot < DICTIONARY_SLOTS; slot++) {
		struct dictionary *d = t->slot[slot];
		if (d == NULL || (d == t->current && keeps_current))
			continue;
		if (d->use.values > 0 && !FAULT_BREAKS("dictionary.in_use"))
			continue;
		if (d == t->current)
			touch_head(sh)->current = NULL;
		set_slot(sh, slot, NULL);
		arena_free(sh, d);
	}
}
