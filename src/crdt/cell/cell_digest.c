/* The digest of a cell's dots, TTLs and counter parts (object/digest.c). */
#include "cell/cell-local.h"

#include "object/object-local.h"

static uint64_t digest_tally(uint64_t hash, const struct tally *t)
{
	uint64_t real = 0;
	if (t->real != 0)
		memcpy(&real, &t->real, sizeof(real));
	hash = digest_mix(digest_mix(hash, (uint64_t)t->whole), (uint64_t)(t->whole >> 64));
	return digest_mix(digest_mix(hash, real), t->stamp);
}

uint64_t digest_items(uint64_t hash, const struct cell *c)
{
	CELL_EACH (item, c) {
		hash = digest_mix(digest_mix(hash, item->kind), item->dot);
		if (item->kind == ITEM_TTL)
			hash = digest_mix(hash, item->expire_ms);
		else if (item->kind == ITEM_PART)
			hash = digest_tally(digest_tally(hash, &item->added), &item->reset);
		if (item->seen_expire_ms != 0)
			hash = digest_mix(hash, item->seen_expire_ms);
	}
	return hash;
}
