/* Creating and changing an index. */
#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "index-local.h"

static uint32_t parameter(uint32_t value, uint32_t usual, uint32_t min, uint32_t max)
{
	if (!value)
		value = usual;
	return value < min ? min : value > max ? max : value;
}

struct vector_index *vector_index_create(const struct vector_config *config)
{
	BH_ASSERT(config->dim >= 1 && config->dim <= VECTOR_DIM_MAX);
	struct vector_index *ix = mem_calloc(1, sizeof(*ix));
	struct vector_config *c = &ix->config;
	*c = *config;
	c->m = parameter(c->m, 16, 2, VECTOR_M_MAX);
	c->ef_construction = parameter(c->ef_construction, 200, c->m, VECTOR_EF_CONSTRUCTION_MAX);
	c->ef_runtime = parameter(c->ef_runtime, 10, 1, UINT32_MAX);
	c->epsilon = c->epsilon > 0 ? c->epsilon : 0.01;
	space_init(&ix->space, c);
	ix->entry = NODE_NONE;
	list_init(&ix->turn.link);

	/* By default, overlapping searches would delay a change for ever. */
	pthread_rwlockattr_t attributes;
	pthread_rwlockattr_init(&attributes);
	pthread_rwlockattr_setkind_np(&attributes, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
	pthread_rwlock_init(&ix->lock, &attributes);
	pthread_rwlockattr_destroy(&attributes);
	pthread_mutex_init(&ix->mutex, NULL);
	pthread_cond_init(&ix->work.changed, NULL);
	return ix;
}

void vector_index_destroy(struct vector_index *ix)
{
	if (!ix)
		return;
	vlinker_forget(ix);
	vdocs_fini(ix);
	vnodes_fini(ix);
	pthread_cond_destroy(&ix->work.changed);
	pthread_mutex_destroy(&ix->mutex);
	pthread_rwlock_destroy(&ix->lock);
	mem_free(ix);
}

bool vector_index_set(struct vector_index *ix, uint32_t doc, const void *vectors, size_t count)
{
	if (!vector_is_finite(ix->config.type, vectors, count * ix->config.dim))
		return false;
	vindex_lock(ix);
	vdocs_set(ix, doc, vectors, count);
	if (ix->config.algorithm == VECTOR_HNSW)
		vlinker_notify(ix);
	else if (vnodes_should_compact(ix))
		vnodes_compact(ix);
	vindex_unlock(ix);
	return true;
}

void vector_index_remove(struct vector_index *ix, uint32_t doc)
{
	vector_index_set(ix, doc, NULL, 0);
}

size_t vector_index_get(struct vector_index *ix, uint32_t doc, struct buf *out)
{
	pthread_rwlock_rdlock(&ix->lock);
	const struct vector_doc *d = vdocs_find(ix, doc);
	const size_t count = d ? d->count : 0;
	for (size_t i = 0; i < count; i++)
		buf_append(out, vnode_point(ix, d->uses[i].node).row, ix->space.vector_bytes);
	pthread_rwlock_unlock(&ix->lock);
	return count;
}

void vector_index_hold(struct vector_index *ix, bool is_held)
{
	pthread_mutex_lock(&ix->mutex);
	ix->work.is_held = is_held;
	vlinker_notify(ix);
	pthread_mutex_unlock(&ix->mutex);
}

static size_t total_bytes(const struct vector_index *ix)
{
	size_t bytes = sizeof(*ix) + ix->heap_bytes;
	for (unsigned c = 0; c < COLUMN__COUNT; c++)
		bytes += ix->columns[c].bytes;
	bytes += bitmap_words(ix->capacity) * sizeof(*ix->unlinked);
	bytes += ix->docs.bucket_count * sizeof(*ix->docs.buckets);
	return bytes + ix->nodes.bucket_count * sizeof(*ix->nodes.buckets);
}

void vector_index_stats(struct vector_index *ix, struct vector_stats *out)
{
	pthread_mutex_lock(&ix->mutex);
	*out = (struct vector_stats){
		.documents = ix->docs.count,
		.vectors = ix->nodes.used,
		.unlinked = ix->unlinked_count,
		.deleted = ix->nodes.end - ix->nodes.used - ix->nodes.free,
		.bytes = total_bytes(ix),
		.graph_changes = ix->graph_changes,
		.has_work = vlinker_has_work(ix),
	};
	pthread_mutex_unlock(&ix->mutex);
}
