/* The table from document numbers to nodes. */
#include "bulkhead/base/mem.h"
#include "index-local.h"

static size_t doc_bytes(size_t count)
{
	return sizeof(struct vector_doc) + count * sizeof(struct vector_use);
}

/* Returns the pointer to the document, or the one at the end of its bucket. */
static struct vector_doc **locate(const struct vector_index *ix, uint32_t doc)
{
	uint32_t hash = doc * 0x9e3779b9u; /* Fibonacci hashing */
	struct vector_doc **link = &ix->docs.buckets[hash * (uint64_t)ix->docs.bucket_count >> 32];
	while (*link && (*link)->uses[0].doc != doc)
		link = &(*link)->next;
	return link;
}

static void fit_buckets(struct vector_index *ix)
{
	struct vector_doc **old = ix->docs.buckets;
	size_t old_count = ix->docs.bucket_count;
	if (ix->docs.count < old_count && ix->docs.count >= old_count / 4)
		return;
	ix->docs.bucket_count = 2 * ix->docs.count + 2;
	ix->docs.buckets = mem_calloc(ix->docs.bucket_count, sizeof(*old));
	for (size_t i = 0; i < old_count; i++) {
		for (struct vector_doc *d = old[i], *next; d; d = next) {
			next = d->next;
			d->next = NULL;
			*locate(ix, d->uses[0].doc) = d;
		}
	}
	mem_free(old);
}

const struct vector_doc *vdocs_find(const struct vector_index *ix, uint32_t doc)
{
	return ix->docs.count ? *locate(ix, doc) : NULL;
}

void vdocs_set(struct vector_index *ix, uint32_t doc, const char *vectors, size_t count)
{
	fit_buckets(ix);
	struct vector_doc **link = locate(ix, doc), *old = *link;
	if (old)
		*link = old->next;
	/* The new uses come first, so that an unchanged vector keeps its node. */
	if (count) {
		struct vector_doc *d = mem_alloc(doc_bytes(count));
		d->next = *link;
		d->count = count;
		for (size_t i = 0; i < count; i++) {
			d->uses[i].doc = doc;
			vnode_take(ix, vectors + i * ix->space.vector_bytes, &d->uses[i]);
		}
		*link = d;
		ix->docs.count++;
		ix->heap_bytes += doc_bytes(count);
	}
	if (old) {
		for (size_t i = 0; i < old->count; i++)
			vnode_give(ix, &old->uses[i]);
		ix->docs.count--;
		ix->heap_bytes -= doc_bytes(old->count);
		mem_free(old);
	}
}

void vdocs_fini(struct vector_index *ix)
{
	for (size_t i = 0; i < ix->docs.bucket_count; i++) {
		for (struct vector_doc *d = ix->docs.buckets[i], *next; d; d = next) {
			next = d->next;
			mem_free(d);
		}
	}
	mem_free(ix->docs.buckets);
}
