/* A delta is assembled in the worker's heap, and merged in one transaction when its stub arrives.
 * Its bytes are the same from every peer, so pieces may repeat, or come from several.
 *
 * Nothing depends on an assembly: if one is lost, its stub is refused as a gap, and repair fetches
 * the delta again.
 *
 * Invariant: an assembly holds a prefix of its delta.
 */
#include "merge/merge.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/store/memory.h"

enum { ASSEMBLIES_MAX = 16 * BH_PARTITIONS };

struct assembly {
	unsigned partition;
	uint64_t stamp;
	enum refusal refusal;
	uint8_t *bytes; /* NULL if it is refused */
	uint64_t length, received;
};

static size_t count_of(const struct replica *r)
{
	return r->assemblies.len / sizeof(struct assembly);
}

static struct assembly *assembly_at(const struct replica *r, size_t index)
{
	return (struct assembly *)(void *)r->assemblies.data + index;
}

static struct assembly *find(const struct replica *r, const struct delta *d)
{
	for (size_t i = count_of(r); i-- > 0;) {
		struct assembly *a = assembly_at(r, i);
		if (a->partition == d->partition && a->stamp == d->span.last &&
		    a->length == d->length)
			return a;
	}
	return NULL;
}

static void drop(struct replica *r, struct assembly *a)
{
	mem_free(a->bytes);
	*a = *assembly_at(r, count_of(r) - 1);
	r->assemblies.len -= sizeof(*a);
}

void assembly_add(struct replica *r, const struct delta *piece, enum refusal pressure)
{
	if (piece->offset == 0 && find(r, piece) == NULL && count_of(r) < ASSEMBLIES_MAX) {
		const struct assembly added = { .partition = piece->partition,
						.stamp = piece->span.last,
						.length = piece->length };
		buf_append(&r->assemblies, &added, sizeof(added));
	}
	struct assembly *a = find(r, piece);
	if (a == NULL || piece->offset > a->received)
		return;
	if (a->bytes == NULL) {
		a->refusal =
			memory_allows(r->sh, MERGE_COPIES * a->length) ? pressure : REFUSAL_MEMORY;
		if (a->refusal != REFUSAL_NONE)
			return;
		a->bytes = mem_alloc(a->length);
	}
	memcpy(a->bytes + piece->offset, piece->ops.ptr, piece->ops.len);
	if (piece->offset + piece->ops.len > a->received)
		a->received = piece->offset + piece->ops.len;
}

enum refusal assembly_find(const struct replica *r, const struct delta *stub, struct slice *ret)
{
	const struct assembly *a = find(r, stub);
	if (a != NULL && a->refusal != REFUSAL_NONE)
		return a->refusal;
	if (a == NULL || a->received < a->length)
		return REFUSAL_GAP;
	const struct slice bytes = { a->bytes, a->length };
	struct delta whole;
	if (!delta_decode(bytes, &whole) || whole.form != DELTA_WHOLE ||
	    !slice_equals(whole.head, stub->head))
		return REFUSAL_MALFORMED;
	*ret = bytes;
	return REFUSAL_NONE;
}

void assembly_drop(struct replica *r, const struct delta *stub)
{
	struct assembly *a = find(r, stub);
	if (a != NULL)
		drop(r, a);
}

void assembly_sweep(struct replica *r)
{
	const bool expects_stubs =
		(r->poll_flags & POLL_EXPECTS_STUBS) || shardpage_is_in_round(r->sh->page);
	for (size_t i = count_of(r); i-- > 0;) {
		struct assembly *a = assembly_at(r, i);
		if (!expects_stubs ||
		    vector_covers(replicated_vector(r->sh, a->partition), a->stamp))
			drop(r, a);
	}
}

void assembly_free(struct replica *r)
{
	while (count_of(r) > 0)
		drop(r, assembly_at(r, 0));
	buf_free(&r->assemblies);
}
