/* Whether the cluster has primaries. The mode belongs to the cluster, not to a node: it changes
 * only when every member has the other one in its `writers` setting, so no single node can give a
 * cluster a second writer or take its writers away.
 *
 * A new node has version 0, and so yields to any cluster that it joins. Nodes that form a new
 * cluster take primaries, unless one has `writers = any` and none has `writers = primary`.
 *
 * Only a primary can make a plain partition mergeable (forms.c). So a cluster has primaries for as
 * long as it has such a partition, even one from a backup.
 */
#include "primary/primary.h"

#include "membership/membership.h"
#include "util/util.h"

static void store(struct mesh *m, struct writers_mode mode)
{
	struct writers_mode *own = &m->members.table.writers;
	if (mode.has_primary != own->has_primary)
		events_log(m, false, "the cluster now uses writers = %s",
			   mode.has_primary ? "primary" : "any");
	m->members.version += mode.has_primary || own->has_primary || mode.version > 1;
	*own = mode;
	m->primary.is_due = true;
}

/* Returns a node that has this setting, among this one and its connected peers, or 0. */
static unsigned find_setting(const struct mesh *m, enum mesh_writers writers)
{
	if (m->primary.stance.writers == writers)
		return m->self.node_id;
	for (unsigned i = 0; i < m->links; i++) {
		if (m->link[i]->primary.stance.writers == writers)
			return m->link[i]->peer->node_id;
	}
	return 0;
}

void mode_merge(struct mesh *m, struct writers_mode mode)
{
	const struct writers_mode *own = &m->members.table.writers;
	const bool has_primary_on_tie = mode.version > 0 || !find_setting(m, MESH_WRITERS_ANY) ||
					find_setting(m, MESH_WRITERS_PRIMARY) || forms_has_plain(m);
	if (mode.version > own->version ||
	    (mode.version == own->version && mode.has_primary != own->has_primary &&
	     mode.has_primary == has_primary_on_tie))
		store(m, mode);
}

static enum mesh_writers other_mode(const struct mesh *m)
{
	return m->members.table.writers.has_primary ? MESH_WRITERS_ANY : MESH_WRITERS_PRIMARY;
}

unsigned mode_dissenter(const struct mesh *m)
{
	return find_setting(m, other_mode(m));
}

void mode_tick(struct mesh *m)
{
	const struct writers_mode own = m->members.table.writers;
	bool is_unanimous = m->primary.stance.writers == other_mode(m), has_all = true;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		has_all &= l->primary.has_arrived && l->report.has_arrived;
		is_unanimous &= l->primary.stance.writers == other_mode(m);
	}
	if (!own.has_primary && forms_need_primary(m) &&
	    (own.version == 0 || (has_all && members_hash(m) != 0))) {
		store(m, (struct writers_mode){ own.version + (own.version != 0), true });
		return;
	}
	if (own.has_primary && is_unanimous && !forms_permit_writers(m))
		return;
	/* An established mode stays unless all members want the other one. */
	if (!is_unanimous && own.version != 0)
		return;
	/* A member that has not answered may disagree, or know a later mode. */
	if (!has_all || members_hash(m) == 0)
		return;
	/* A new node that is alone keeps version 0, so that it yields to a cluster that it
	 * joins. */
	if (m->links == 0 && is_unanimous)
		store(m,
		      (struct writers_mode){ own.version + (own.version != 0), !own.has_primary });
	else if (m->links > 0)
		store(m, (struct writers_mode){ own.version + 1, own.has_primary != is_unanimous });
}
