/* Hashes: fields with their values, and for each field perhaps the time when it expires. How they
 * are stored:
 *
 *   listpack     a pack of field, value, field, value, …
 *   listpackex   a pack of triples field, value, expiry (0: none), by rising expiry, those without
 *                one last
 *   hashtable    a dict of fields, each in a block of its own with its value, and an ordered tree
 *                of those that expire
 *
 * Looking only; changes are in mutate_hash.h. `now_ms` in a call hides the fields that have expired
 * by then; with HASH_EVERY none is hidden. Worker only.
 */
#ifndef BULKHEAD_TYPES_HASH_STORE_HASH_H
#define BULKHEAD_TYPES_HASH_STORE_HASH_H

#include "bulkhead/store/entry.h"
#include "bulkhead/store/pack.h"

#define HASH_EVERY 0ull

/* Latest time at which a field can expire, as in Redis 7.4. */
#define HASH_EXPIRE_MAX ((1ull << 46) - 1)

/* Instead of an expiry: what the field has. */
#define HASH_TTL_KEEP UINT64_MAX

/* A field as it was found. Texts lie in the hash, or in the item itself if they are numbers of a
 * pack: so an item is never copied. */
struct hash_item {
	const uint8_t *field, *value;
	uint64_t field_len, value_len;
	uint64_t expire_ms; /* 0: never */
	char field_digits[PACK_DIGITS_MAX], value_digits[PACK_DIGITS_MAX];
	struct compressed compressed; /* if it has bytes, `value` is NULL; never in metadata */
};

/* See compressed_expand(). */
static inline const uint8_t *hash_item_value(const struct hash_item *item, struct expansion *room)
{
	if (__builtin_expect(item->compressed.bytes == NULL, 1))
		return item->value;
	return compressed_expand(item->compressed, room);
}

typedef void (*hash_visit_fn)(const struct hash_item *item, void *arg);

/* Number of fields. O(log n); with a listpackex O(n). */
uint64_t hash_count(const struct entry *e, uint64_t now_ms);
/* The smallest expiry of a field; 0 if none expires. O(1). */
uint64_t hash_first_expiry(const struct entry *e);
bool hash_find(const struct entry *e, uint64_t now_ms, const void *field, uint64_t len,
	       struct hash_item *ret);
void hash_each(const struct entry *e, uint64_t now_ms, hash_visit_fn visit, void *arg);
/* One step of HSCAN: visits one bucket of a table, or all of a pack; returns the next cursor, 0
 * when done. Redis' guarantee, but for fields of a pack that becomes a table. */
uint64_t hash_scan(const struct entry *e, uint64_t now_ms, uint64_t cursor, hash_visit_fn visit,
		   void *arg);
/* The cursor's values are below this. */
#define HASH_CURSOR_END (1ull << 48)

/* A field by its place, which holds until the hash is changed. */
typedef const void *hash_ref;
void hash_item_at(const struct entry *e, hash_ref ref, struct hash_item *ret);
/* All fields; room in `out` for hash_count() many. Returns how many. */
uint64_t hash_refs(const struct entry *e, uint64_t now_ms, hash_ref *out);
/* Some field of a hash that is a table, each as likely as another; NULL if that one is hidden at
 * `now_ms`. `rnd` is a random number. */
hash_ref hash_random(const struct entry *e, uint64_t now_ms, uint64_t rnd);

#endif
