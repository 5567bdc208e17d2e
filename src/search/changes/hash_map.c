#include "bulkhead/search/changes/hash_map.h"

#include <sys/param.h>

#include "bulkhead/base/mem.h"

enum { SLOTS_MIN = 16 };

struct hash_map_slot {
	uint64_t hash; /* odd; 0: the slot is free */
	uint64_t number;
};

static struct hash_map_slot *slot_of(const struct hash_map *map, uint64_t hash)
{
	for (size_t at = hash >> 1;; at++) {
		struct hash_map_slot *slot = &map->slots[at & (map->slot_count - 1)];
		if (slot->hash == 0 || slot->hash == hash)
			return slot;
	}
}

static void grow(struct hash_map *map)
{
	const struct hash_map old = *map;
	map->slot_count = MAX(2 * old.slot_count, SLOTS_MIN);
	map->slots = mem_calloc(map->slot_count, sizeof(*map->slots));
	for (size_t i = 0; i < old.slot_count; i++) {
		if (old.slots[i].hash != 0)
			*slot_of(map, old.slots[i].hash) = old.slots[i];
	}
	mem_free(old.slots);
}

uint64_t *hash_map_at(struct hash_map *map, uint64_t hash)
{
	if (2 * map->count >= map->slot_count)
		grow(map);
	struct hash_map_slot *slot = slot_of(map, hash | 1);
	map->count += slot->hash == 0;
	slot->hash = hash | 1;
	return &slot->number;
}

void hash_map_clear(struct hash_map *map)
{
	mem_free(map->slots);
	*map = (struct hash_map){ 0 };
}
