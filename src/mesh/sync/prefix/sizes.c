/* Tells a replica how much data its primary has. A load drops the old data first, so a replica that
 * is too small for the new data must not begin one. */
#include "sync/prefix/sizes.h"

#include "bulkhead/ipc/clockpage.h"
#include "state/lookup.h"

enum { STEPS = 64 }; /* a change of 1/n is worth a message */

void sizes_send(const struct mesh *m, struct peer_link *l)
{
	uint64_t bytes = 0;
	if (m->members.table.protocol < PEER_VERSION_5 || !has_sole_primary(m))
		return;
	for (unsigned i = 0; i < m->self.shards; i++)
		bytes += load_acquire(&m->channel[i].page->usage.data_bytes);
	if (max_u64(bytes, l->sizes.sent) - min_u64(bytes, l->sizes.sent) <= bytes / STEPS)
		return;
	const size_t begin = peer_begin(link_out(l), PEER_DATA_SIZE);
	wire_put_varint(link_out(l), l->sizes.sent = bytes);
	wire_end_section(link_out(l), begin);
}

const struct peer_link *sizes_find_excess(const struct mesh *m)
{
	const struct peer_link *l = link_of_node(m, m->members.table.primary[0].node_id);
	const bool is_too_large = l != NULL && m->node_memory != 0 &&
				  l->sizes.theirs > m->node_memory / 100 * NODE_TIGHT_PERCENT;
	return is_too_large ? l : NULL;
}
