/* Tells a replica how much data its primary has. A load drops the old data first, so a replica that
 * is too small for the new data must not begin one. */
#include "sync/prefix/prefix.h"

#include "bulkhead/ipc/clockpage.h"

enum { STEPS = 64 }; /* a change of 1/n is worth a message */

void sizes_send(const struct mesh *m, struct peer_link *l)
{
	uint64_t bytes = 0;
	if (m->members.table.protocol < PEER_VERSION_5 ||
	    !(prefix_applies(m) || m->consensus != NULL))
		return;
	for (unsigned i = 0; i < m->self.shards; i++)
		bytes += load_acquire(&m->channel[i].page->usage.data_bytes);
	if (num_max(bytes, l->sizes.sent) - num_min(bytes, l->sizes.sent) <= bytes / STEPS)
		return;
	l->sizes.sent = bytes;
	link_put_number(l, PEER_DATA_SIZE, l->sizes.sent);
}

const struct peer_link *sizes_find_excess(const struct mesh *m)
{
	for (unsigned i = 0; i < m->links && m->node_memory != 0; i++) {
		const struct peer_link *l = m->link[i];
		if (!partset_is_empty(&l->primary.stance.writing) &&
		    l->sizes.theirs > m->node_memory / 100 * NODE_TIGHT_PERCENT)
			return l;
	}
	return NULL;
}
