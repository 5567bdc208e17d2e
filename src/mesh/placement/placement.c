#include "placement/placement.h"

#include <stdlib.h>
#include <string.h>

#include "bulkhead/store/vector.h"

/* Part of the peer protocol: all nodes must compute the same scores. */
static uint64_t next_random(uint64_t *state)
{
	uint64_t x = *state += 0x9e3779b97f4a7c15ull;
	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9ull;
	x = (x ^ x >> 27) * 0x94d049bb133111ebull;
	return x ^ x >> 31;
}

/* The high bytes are a permutation, so all nodes have equally many high scores. With only 256
 * partitions, independent hashes would give some nodes much more than their share. */
static void deal_scores(unsigned node_id, uint16_t score[BH_PARTITIONS])
{
	uint64_t state = (uint64_t)node_id << 32;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		uint64_t random = next_random(&state);
		unsigned other = (unsigned)((random >> 8) % (p + 1));
		score[p] = score[other];
		score[other] = (uint16_t)(p << 8 | (random & 0xff));
	}
}

static uint32_t priority_at(const struct placement *pl, unsigned p, unsigned index)
{
	uint32_t score = pl->pin[p] == pl->id[index] ? UINT16_MAX + 1u : pl->score[index][p];
	return (score + 1) * (NODE_ID_MAX + 1) + pl->id[index];
}

static void rank_nodes(struct placement *pl, unsigned p)
{
	uint32_t best[COPIES_MAX + 1] = { 0 };
	for (unsigned i = 0; i < pl->count; i++) {
		uint32_t priority = priority_at(pl, p, i);
		unsigned at = COPIES_MAX;
		for (; at > 0 && best[at - 1] < priority; at--)
			best[at] = best[at - 1];
		best[at] = priority;
	}
	for (unsigned i = 0; i < COPIES_MAX; i++)
		pl->rank[p][i] = best[i] & NODE_ID_MAX;
}

bool placement_update(struct placement *pl, const uint16_t *ids, unsigned count,
		      const uint16_t pins[BH_PARTITIONS])
{
	if (count == pl->count && memcmp(ids, pl->id, count * sizeof(*ids)) == 0 &&
	    memcmp(pins, pl->pin, sizeof(pl->pin)) == 0)
		return false;
	pl->count = count;
	memcpy(pl->id, ids, count * sizeof(*ids));
	memcpy(pl->pin, pins, sizeof(pl->pin));
	for (unsigned i = 0; i < count; i++)
		deal_scores(ids[i], pl->score[i]);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		rank_nodes(pl, p);
	return true;
}

void placement_pin(struct placement *pl, unsigned p, unsigned node_id)
{
	pl->pin[p] = 0;
	rank_nodes(pl, p);
	if (pl->rank[p][0] == node_id)
		return;
	pl->pin[p] = (uint16_t)node_id;
	rank_nodes(pl, p);
}

static int compare_ids(const void *a, const void *b)
{
	return *(const uint16_t *)a - *(const uint16_t *)b;
}

static const uint16_t *find(const struct placement *pl, unsigned node_id)
{
	const uint16_t key = (uint16_t)node_id;
	return bsearch(&key, pl->id, pl->count, sizeof(key), compare_ids);
}

bool placement_has(const struct placement *pl, unsigned node_id)
{
	return find(pl, node_id) != NULL;
}

bool placement_owns(const struct placement *pl, unsigned p, unsigned copies, unsigned node_id)
{
	for (unsigned i = 0; i < copies && i < COPIES_MAX; i++) {
		if (pl->rank[p][i] == node_id)
			return true;
	}
	return false;
}

uint32_t placement_priority(const struct placement *pl, unsigned p, unsigned node_id)
{
	const uint16_t *id = find(pl, node_id);
	return id != NULL ? priority_at(pl, p, (unsigned)(id - pl->id)) : node_id;
}
