#include "bulkhead/mesh/trim.h"

#include "bulkhead/base/scratch.h"
#include "state/causal.h"

static void trim_stream(struct mesh_stream *s)
{
	scratch_shrink(&s->in.buf, CHUNK_BYTES);
	scratch_shrink(&s->out.buf, CHUNK_BYTES);
}

void mesh_trim(struct mesh *m)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		struct worker_channel *channel = &m->channel[i];
		buf_clear(&channel->chunk);
		scratch_shrink(&channel->chunk, CHUNK_BYTES);
		scratch_shrink(&channel->copy_requests.buf, CHUNK_BYTES);
		if (channel->stream != NULL)
			trim_stream(channel->stream);
		scratch_shrink(&m->held.items[i], CHUNK_BYTES);
	}
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		trim_stream(l->stream);
		scratch_shrink(link_out(l), CHUNK_BYTES);
		scratch_shrink(&l->push.unsent, CHUNK_BYTES);
		scratch_shrink(&l->transfer.chunks.buf, CHUNK_BYTES);
		if (l->cuts != NULL)
			scratch_shrink(&l->cuts->queue.buf, CHUNK_BYTES);
	}
}
