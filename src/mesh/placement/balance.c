/* Evens out the load between nodes by changing which one ranks first in some partitions. Greedy:
 * each step takes a partition from the busiest node that can give one away. */
#include "placement/placement-local.h"

/* The busiest node may stay this far above the mean. */
enum { TOLERANCE_PERCENT = 5 };

struct move {
	unsigned partition, to;
	uint64_t peak; /* the higher load of the two nodes afterwards */
};

void placement_loads(const struct placement *pl, const uint64_t weight[BH_PARTITIONS],
		     uint64_t ret_load[ROUTE_NODES_MAX])
{
	for (unsigned i = 0; i < pl->count; i++) {
		ret_load[i] = 0;
		for (unsigned p = 0; p < BH_PARTITIONS; p++)
			ret_load[i] += pl->rank[p][0] == pl->id[i] ? weight[p] : 0;
	}
}

/* Considers only targets among a partition's first `copies` nodes, or all if that is 0. */
static struct move best_move(const struct placement *pl, const uint64_t *weight,
			     const uint64_t *load, unsigned from, unsigned copies)
{
	struct move best = { .peak = load[from] };
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		for (unsigned to = 0; to < pl->count && pl->rank[p][0] == pl->id[from]; to++) {
			uint64_t left = load[from] - weight[p], taken = load[to] + weight[p];
			uint64_t peak = left > taken ? left : taken;
			if (peak < best.peak &&
			    (copies == 0 || placement_owns(pl, p, copies, pl->id[to])))
				best = (struct move){ p, to, peak };
		}
	}
	return best;
}

/* Prefers a node that has a copy, and makes no move for a gain of less than 1 %. */
static bool relieve(struct placement *pl, const uint64_t *weight, const uint64_t *load,
		    unsigned from, unsigned factor)
{
	uint64_t goal = load[from] - load[from] / 100;
	struct move move = best_move(pl, weight, load, from, factor);
	if (move.peak >= goal)
		move = best_move(pl, weight, load, from, 0);
	if (move.peak >= goal)
		return false;
	placement_pin(pl, move.partition, pl->id[move.to]);
	return true;
}

/* Returns false if the load is even, or no move helps. */
static bool step(struct placement *pl, const uint64_t *weight, unsigned factor)
{
	uint64_t load[ROUTE_NODES_MAX] = { 0 }, total = 0;
	bool is_stuck[ROUTE_NODES_MAX] = { 0 };
	placement_loads(pl, weight, load);
	for (unsigned i = 0; i < pl->count; i++)
		total += load[i];
	for (unsigned tries = 0; tries < pl->count; tries++) {
		unsigned from = 0;
		for (unsigned i = 0; i < pl->count; i++)
			from = is_stuck[from] || (!is_stuck[i] && load[i] > load[from]) ? i : from;
		if (load[from] * pl->count * 100 <= total * (100 + TOLERANCE_PERCENT))
			return false;
		if (relieve(pl, weight, load, from, factor))
			return true;
		is_stuck[from] = true;
	}
	return false;
}

void placement_balance(struct placement *pl, const uint64_t weight[BH_PARTITIONS], unsigned factor)
{
	for (unsigned moves = 0; moves < BH_PARTITIONS && step(pl, weight, factor);)
		moves++;
}
