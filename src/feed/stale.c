/* The names whose state on a replica is unknown until the next cut overwrites them.
 *
 * This is a sparse set (Briggs and Torczon) with linear probing: a slot is in use only if it names
 * one of the first tail.stale_keys items, and that item names the slot. Lowering that count, as a
 * rollback or a cut does, therefore removes the newest names without any other store.
 */
#include "bulkhead/store/keyspace.h"
#include "feed-local.h"

enum { KEYS_MAX = 1 << 17, SLOTS = 2 * KEYS_MAX, NAME_BYTES = 28 << 20 };

struct stale_set {
	uint32_t slot[SLOTS];
	struct stale_item {
		uint32_t slot, db, name_at, name_len;
	} item[KEYS_MAX];
	uint8_t names[NAME_BYTES];
};
_Static_assert(sizeof(struct stale_set) <= FEED_STALE_BYTES, "fits its area");

static struct stale_set *set_of(const struct feed *f)
{
	return (void *)((char *)f->sh->page + SHARDPAGE_FEED_OFFSET + FEED_RING_BYTES);
}

/* Returns the free slot for the name, or SLOTS if the name is in the set. */
static uint32_t find_free(const struct feed *f, const struct effect *e)
{
	const struct stale_set *set = set_of(f);
	struct key k;
	key_init(&k, e->key, e->key_len);
	for (uint32_t slot = (uint32_t)((k.hash + e->db) % SLOTS);; slot = (slot + 1) % SLOTS) {
		const struct stale_item *item = &set->item[set->slot[slot]];
		if (set->slot[slot] >= feed_words(f)->tail.stale_keys || item->slot != slot)
			return slot;
		if (item->db == e->db && item->name_len == e->key_len &&
		    (e->key_len == 0 ||
		     memcmp(set->names + item->name_at, e->key, e->key_len) == 0))
			return SLOTS;
	}
}

bool feed_is_stale(const struct feed *f, const struct effect *e)
{
	return feed_words(f)->tail.stale_keys > 0 && find_free(f, e) == SLOTS;
}

void feed_resend(struct feed *f, const struct effect *e)
{
	struct stale_set *set = set_of(f);
	const uint32_t n = feed_words(f)->tail.stale_keys, slot = find_free(f, e);
	const uint32_t at = n > 0 ? set->item[n - 1].name_at + set->item[n - 1].name_len : 0;
	if (slot == SLOTS)
		return;
	if (n == KEYS_MAX || e->key_len > NAME_BYTES - at) {
		feed_end(f, FEED_OVERFLOWED);
		return;
	}
	if (e->key_len > 0)
		memcpy(set->names + at, e->key, e->key_len);
	set->item[n] = (struct stale_item){ slot, e->db, at, e->key_len };
	set->slot[slot] = n;
	feed_edit_tail(f)->stale_keys++;
}

struct effect feed_stale_key(const struct feed *f, uint32_t index)
{
	const struct stale_item *item = &set_of(f)->item[index];
	return (struct effect){ .db = (uint16_t)item->db,
				.key = set_of(f)->names + item->name_at,
				.key_len = item->name_len };
}
