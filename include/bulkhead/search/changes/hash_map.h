/* Numbers by a keyed hash, with open addressing. A zeroed map is empty. */
#ifndef BULKHEAD_SEARCH_CHANGES_HASH_MAP_H
#define BULKHEAD_SEARCH_CHANGES_HASH_MAP_H

#include <stddef.h>
#include <stdint.h>

struct hash_map {
	struct hash_map_slot *slots;
	size_t slot_count, count;
};

/* Returns the hash's number, which begins as 0. The pointer is valid until the next call. */
uint64_t *hash_map_at(struct hash_map *map, uint64_t hash);
void hash_map_clear(struct hash_map *map);

#endif
