/* Open addressing; a slot holds the index of a name plus one. */
#include "object/object-local.h"

#include "bulkhead/base/hash.h"

struct nameset nameset_make(struct replica *r)
{
	return (struct nameset){ replica_buffer(r), replica_buffer(r) };
}

void nameset_add(struct nameset *set, struct slice name)
{
	buf_append(set->names, &name, sizeof(name));
}

/* Returns the name's slot, or the free one where it belongs. */
static uint32_t *probe(const struct nameset *set, struct slice name)
{
	const struct slice *names = (const void *)set->names->data;
	uint32_t *slots = (void *)set->slots->data;
	size_t mask = set->slots->len / sizeof(*slots) - 1,
	       at = hash_bytes(name.ptr, name.len) & mask;
	while (slots[at] != 0 && !slice_equals(names[slots[at] - 1], name))
		at = (at + 1) & mask;
	return &slots[at];
}

void nameset_index(struct nameset *set)
{
	const struct slice *names = (const void *)set->names->data;
	size_t count = set->names->len / sizeof(*names), bytes = sizeof(uint32_t);
	while (bytes < 2 * count * sizeof(uint32_t))
		bytes *= 2;
	buf_reserve(set->slots, bytes);
	memset(set->slots->data, 0, bytes);
	set->slots->len = bytes;
	for (size_t i = 0; i < count; i++)
		*probe(set, names[i]) = (uint32_t)i + 1;
}

bool nameset_has(const struct nameset *set, struct slice name)
{
	return set->names->len > 0 && *probe(set, name) != 0;
}
