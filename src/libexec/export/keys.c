/* Writes a batch in the first of these ways that works:
 *
 *   1. It fits into memory.
 *   2. It has several lineages: split it by their hash, and write each part.
 *   3. It is a hash, set or sorted set: write it in slices.
 *   4. Load it into temporary files. The other types are built and read mostly in sequence, so
 *      paging them costs about as much as copying them.
 *
 * A split gives the dominant lineage a part of its own. So every part has fewer lineages than the
 * whole, and a value with most of the data is not copied to a spool. */
#include "export-local.h"
#include "bulkhead/base/hash.h"

struct key_split {
	struct split split; /* first, for the cast */
	uint64_t dominant;
};

static unsigned route_by_lineage(const struct split *split, const struct record *r)
{
	const uint64_t dominant = ((const struct key_split *)split)->dominant;
	const uint64_t salted[] = { r->lineage, dominant }; /* a nested split divides differently */
	if (r->lineage == 0)
		return ROUTE_TO_ALL;
	if (r->lineage == dominant)
		return 0;
	return 1 + (unsigned)(hash_xxh3(salted, sizeof(salted)) % (split->count - 1));
}

static void write_parts(const struct batch *b, struct output *o)
{
	struct key_split s = {
		.split = { .whole = b,
			   .route = route_by_lineage,
			   .count = 1 + batch_parts_needed(b) },
		.dominant = lineage_resolve(b->dominant),
	};
	s.split.first_spooled = b->dominant_lead > b->weight / 4 ? 1 : 0;
	split_init(&s.split);
	for (unsigned i = 0; i < s.split.count; i++) {
		keys_write(&s.split.parts[i], o);
		spool_fini(&s.split.parts[i].spool);
	}
	split_fini(&s.split);
}

static void write_loaded(const struct shard *sh, struct output *o)
{
	output_keys(o, sh);
	batch_unload();
}

void keys_write(const struct batch *b, struct output *o)
{
	if (b->weight == 0)
		return;
	const struct shard *sh = batch_load(b, NULL);
	if (sh != NULL)
		write_loaded(sh, o);
	else if (b->has_many_lineages)
		write_parts(b, o);
	else if (!slices_write(b, o))
		write_loaded(batch_load_paged(b, NULL), o);
}
