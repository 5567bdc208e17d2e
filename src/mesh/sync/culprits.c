/* Tells the peers which requests have crashed a worker here, and collects their reports.
 *
 * A client repeats a failed request on the next primary. So the report precedes the handover on
 * each link, and its receiver holds clients until the quarantine is in force.
 *
 * Invariant: clients are held for at most CRASH_WAIT_US after a report.
 */
#include "sync/sync.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/mesh/culprits.h"
#include "util/util.h"

void mesh_set_culprits(struct mesh *m, const struct culprit *list, size_t count)
{
	BH_ASSERT(count <= CULPRITS_MAX);
	memcpy(m->culprits.own, list, count * sizeof(*list));
	m->culprits.own_count = count;
	m->culprits.version++;
}

void culprits_send(const struct mesh *m, struct peer_link *l)
{
	const struct culprits *all = &m->culprits;
	if (all->own_count == 0 || l->culprits_version == all->version)
		return;
	l->culprits_version = all->version;
	struct buf *out = link_out(l);
	const size_t begin = peer_begin(out, PEER_CULPRITS);
	for (const struct culprit *c = all->own; c < all->own + all->own_count; c++) {
		wire_put_u64(out, c->fingerprint);
		wire_put_u64(out, c->time_ms);
		wire_put_bytes(out, slice_of_string(c->command));
	}
	wire_end_section(out, begin);
}

static void hold_clients_until(struct mesh *m, uint64_t until_us)
{
	m->culprits.hold_until_us = until_us;
	m->routing.is_current = false;
	m->primary.is_due = true;
}

/* The quarantine has no room for more than CULPRITS_MAX either. */
void culprits_on_report(struct mesh *m, const struct peer_link *l, struct wire *in)
{
	struct culprits *all = &m->culprits;
	while (in->left > 0) {
		struct culprit c = { .node_id = l->peer->node_id };
		c.fingerprint = wire_u64(in);
		c.time_ms = wire_u64(in);
		const struct slice name = wire_bytes(in);
		if (!wire_require(in, !in->is_bad && c.fingerprint != 0))
			return;
		printable_copy(c.command, sizeof(c.command), name);
		if (all->heard_count == 0)
			hold_clients_until(m, m->now.mono_us + CRASH_WAIT_US);
		if (all->heard_count < CULPRITS_MAX)
			all->heard[all->heard_count++] = c;
	}
}

size_t mesh_peer_culprits(const struct mesh *m, const struct culprit **ret_list)
{
	*ret_list = m->culprits.heard;
	return m->culprits.heard_count;
}

void mesh_confirm_culprits(struct mesh *m, size_t count)
{
	struct culprits *all = &m->culprits;
	BH_ASSERT(count <= all->heard_count);
	all->heard_count -= count;
	memmove(all->heard, all->heard + count, all->heard_count * sizeof(*all->heard));
}

void culprits_step(struct mesh *m)
{
	const struct culprits *all = &m->culprits;
	if (all->hold_until_us != 0 &&
	    (all->heard_count == 0 || m->now.mono_us >= all->hold_until_us))
		hold_clients_until(m, 0);
}
