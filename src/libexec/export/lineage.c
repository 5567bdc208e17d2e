/* A union-find structure over the hashes of key names. Only names that a rename has joined to
 * another are stored, in an open-addressing table. The database is ignored, so MOVE and SWAPDB
 * need no entry. A hash collision only puts two keys into one batch. */
#include "export-local.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"

enum { SLOTS_MIN = 64 };

struct link {
	uint64_t name, parent; /* both 0 in an empty slot */
};

static struct link *links;
static size_t slots, used;

static uint64_t hash_name(const uint8_t *name, uint64_t len)
{
	return hash_xxh3(name, len) | 1ull << 63;
}

/* Returns the name's slot, or the empty one that it would take. */
static struct link *slot_of(uint64_t name)
{
	size_t i = name & (slots - 1);
	while (links[i].name != 0 && links[i].name != name)
		i = (i + 1) & (slots - 1);
	return &links[i];
}

static void grow(void)
{
	struct link *old = links;
	const size_t old_slots = slots;
	slots = slots > 0 ? 2 * slots : SLOTS_MIN;
	links = mem_calloc(slots, sizeof(*links));
	for (size_t i = 0; i < old_slots; i++) {
		if (old[i].name != 0)
			*slot_of(old[i].name) = old[i];
	}
	mem_free(old);
}

uint64_t lineage_resolve(uint64_t lineage)
{
	for (struct link *l; used > 0 && (l = slot_of(lineage))->name != 0; lineage = l->parent) {
		const uint64_t grandparent = slot_of(l->parent)->parent;
		if (grandparent != 0)
			l->parent = grandparent; /* halves the path */
	}
	return lineage;
}

uint64_t lineage_of(const struct effect *e)
{
	return e->key != NULL ? lineage_resolve(hash_name(e->key, e->key_len)) : 0;
}

void lineage_join(const struct effect *move)
{
	const uint64_t from = lineage_resolve(hash_name(move->member, move->member_len));
	const uint64_t to = lineage_of(move);
	if (from == to)
		return;
	if (2 * ++used > slots)
		grow();
	*slot_of(to) = (struct link){ to, from };
}
