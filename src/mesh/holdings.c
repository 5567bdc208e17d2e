/* Which partitions this node holds: so far, all of them. */
#include "core.h"

bool holdings_shares(const struct mesh *m, const struct link *l, unsigned p)
{
	return m->partition[p].port->has_reported && l->report.has_arrived;
}

bool holdings_is_empty(const struct mesh *m)
{
	(void)m;
	return true;
}

const struct mesh_routes *mesh_routes(const struct mesh *m)
{
	(void)m;
	return NULL;
}

uint64_t mesh_routes_version(const struct mesh *m)
{
	(void)m;
	return 0;
}

struct partset mesh_slot_partitions(const struct mesh *m, unsigned slot)
{
	return m->peer[slot].link != NULL ? partset_all() : (struct partset){ 0 };
}

void mesh_set_load(struct mesh *m, const uint64_t commands[BH_PARTITIONS])
{
	(void)m;
	(void)commands;
}
