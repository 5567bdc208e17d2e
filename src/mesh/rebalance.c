/* `bulkheadctl cluster rebalance`: plans new pins from the measured load, and puts them into the
 * member table, which spreads and saves them. */
#include "mesh-local.h"

#include <inttypes.h>

#include "bulkhead/base/mem.h"
#include "membership/membership.h"
#include "placement/placement-local.h"
#include "placement/placement.h"
#include "primary/primary.h"
#include "state/lookup.h"

/* Below this many commands per second, the load is noise and partitions count the same. */
enum { RATE_MIN = 100 };

static bool weigh(const struct mesh *m, uint64_t weight[BH_PARTITIONS])
{
	uint64_t total = 0;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		total += weight[p] = load_rate(m, p);
	for (unsigned p = 0; p < BH_PARTITIONS && total < RATE_MIN; p++)
		weight[p] = 1;
	return total >= RATE_MIN;
}

/* A handover or a failover may have put it elsewhere than the placement prefers. */
static unsigned primary_now(const struct mesh *m, unsigned p)
{
	return m->primary.is_on ? leader_of(m, p)->node_id : m->ownership.placement.rank[p][0];
}

static uint64_t load_now(const struct mesh *m, unsigned node_id, const uint64_t *weight)
{
	uint64_t load = 0;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		load += primary_now(m, p) == node_id ? weight[p] : 0;
	return load;
}

/* Returns false if the plan changes no partition's primary. */
static bool describe(const struct mesh *m, const struct placement *plan, const uint64_t *weight,
		     bool is_measured, struct buf *out)
{
	const struct placement *now = &m->ownership.placement;
	uint64_t after[ROUTE_NODES_MAX];
	unsigned primaries = 0, copies = 0;
	placement_loads(plan, weight, after);
	buf_printf(out, "%s of which each node is the primary:\nnode  %10s  %10s\n",
		   is_measured ? "commands/s to the partitions" : "the cluster is idle; partitions",
		   "now", "planned");
	for (unsigned i = 0; i < now->count; i++)
		buf_printf(out, "%4u  %10" PRIu64 "  %10" PRIu64 "\n", now->id[i],
			   load_now(m, now->id[i], weight), after[i]);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		unsigned count = m->ownership.factor != 0 ? ownership_copies(m, p) : 0;
		primaries += plan->rank[p][0] != primary_now(m, p);
		for (unsigned i = 0; i < count; i++)
			copies += !placement_owns(now, p, count, plan->rank[p][i]);
	}
	if (primaries > 0)
		buf_printf(out, "%u partitions get another primary, and %u copies move\n",
			   primaries, copies);
	else
		buf_append_str(out, "nothing to change\n");
	return primaries > 0;
}

static const char *obstacle(const struct mesh *m)
{
	const struct placement *pl = &m->ownership.placement;
	if (m->consensus != NULL)
		return "with consistency = strong, one primary has all slots";
	if (!m->primary.stance.is_cluster)
		return "clients choose their own node; set cluster-enabled or replication-factor";
	for (unsigned i = 0; i < pl->count; i++) {
		if (pl->id[i] != m->self.node_id && !ownership_is_up(m, link_of_node(m, pl->id[i])))
			return "a member is not connected, or has no cluster-enabled; see cluster "
			       "status";
	}
	return placement_has(pl, m->self.node_id) ? NULL : "this node is not an active member";
}

enum mesh_result rebalance_run(struct mesh *m, const struct mesh_command *c)
{
	static const uint16_t no_pins[BH_PARTITIONS];
	bool is_dry = false, resets = false;
	for (unsigned i = 1; i < c->words; i++) {
		if (strcmp(c->word[i], "--dry-run") == 0)
			is_dry = true;
		else if (strcmp(c->word[i], "--reset") == 0)
			resets = true;
		else
			return MESH_USAGE;
	}
	if (!c->is_first) {
		if (!members_are_saved(m))
			return MESH_PENDING;
		buf_append_str(c->out,
			       "the plan is in effect; cluster status shows its progress\n");
		return MESH_DONE;
	}
	if (obstacle(m) != NULL)
		return command_fail(c, "cannot rebalance: %s", obstacle(m));
	const struct placement *now = &m->ownership.placement;
	struct placement *plan = mem_memdup(now, sizeof(*now));
	uint64_t weight[BH_PARTITIONS];
	bool is_measured = weigh(m, weight);
	if (resets)
		(void)placement_update(plan, now->id, now->count, no_pins);
	else
		placement_balance(plan, weight, m->ownership.factor);
	bool applies = (describe(m, plan, weight, is_measured, c->out) || resets) && !is_dry;
	struct pins pins = { num_max(m->members.table.pins.version + 1, m->now.wall_ms), { 0 } };
	memcpy(pins.node, plan->pin, sizeof(pins.node));
	mem_free(plan);
	if (applies)
		members_merge_pins(m, &pins);
	return applies ? MESH_PENDING : MESH_DONE;
}
