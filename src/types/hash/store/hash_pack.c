/* Hashes in one pack: pairs, or triples with an expiry.
 *
 * Triples lie by rising expiry, so the first tells when the hash has to be looked at next. */
#include "types/hash/store/hash-local.h"

#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "container/pack-local.h"

/* Elements of one field that are written with one change of the pack. */
enum { TOGETHER_MAX = 512 };

uint64_t hash_pack_expire(const struct pack *pk, unsigned width, const uint8_t *at)
{
	if (width != 3)
		return 0;
	return (uint64_t)pack_get(pack_next(pk, pack_next(pk, at))).number;
}

void hash_pack_item(const struct pack *pk, unsigned width, const uint8_t *at, struct hash_item *ret)
{
	const uint8_t *value = pack_next(pk, at);
	ret->field = pack_text(at, ret->field_digits, &ret->field_len);
	ret->value = pack_text(value, ret->value_digits, &ret->value_len);
	ret->compressed = (struct compressed){ 0 };
	ret->expire_ms = width == 3 ? (uint64_t)pack_get(pack_next(pk, value)).number : 0;
}

const uint8_t *hash_pack_next(const struct pack *pk, unsigned width, const uint8_t *at)
{
	if (at == NULL)
		return pack_first(pk);
	for (unsigned i = 0; i < width; i++)
		at = pack_next(pk, at);
	return at;
}

const uint8_t *hash_pack_find(const struct pack *pk, unsigned width, const void *field,
			      uint64_t len)
{
	const uint8_t *first = pack_first(pk);
	return first != NULL ? pack_find(pk, first, width - 1, field, len) : NULL;
}

/* Where a field with this expiry belongs: before the first that expires later; NULL: at the end. */
static const uint8_t *place_for(const struct pack *pk, unsigned width, uint64_t expire_ms)
{
	const uint8_t *at = NULL;
	if (expire_ms == 0)
		return NULL;
	while ((at = hash_pack_next(pk, width, at)) != NULL) {
		uint64_t other = hash_pack_expire(pk, width, at);
		if (other == 0 || other > expire_ms)
			return at;
	}
	return NULL;
}

const uint8_t *hash_pack_add(struct shard *sh, struct pack **pk, unsigned width, const void *field,
			     uint64_t field_len, const void *value, uint64_t value_len,
			     uint64_t expire_ms)
{
	uint8_t room[TOGETHER_MAX];
	char digits[NUM_I64_MAX];
	size_t digits_len = num_format_i64(digits, (int64_t)expire_ms);
	struct element e[3];
	uint64_t n = 0;
	BH_ASSERT(width == 3 || expire_ms == 0);
	const uint8_t *at = place_for(*pk, width, expire_ms);
	element_plan(&e[0], field, field_len);
	element_plan(&e[1], value, value_len);
	if (width == 3)
		element_plan(&e[2], digits, digits_len);
	for (unsigned i = 0; i < width; i++)
		n += e[i].size;
	if (n > sizeof(room)) {
		/* From the last to the first, each before the one behind it. */
		if (width == 3)
			at = pack_insert(sh, pk, at, digits, digits_len, PACK_TIGHT);
		at = pack_insert(sh, pk, at, value, value_len, PACK_TIGHT);
		return pack_insert(sh, pk, at, field, field_len, PACK_TIGHT);
	}
	uint8_t *to = room;
	for (unsigned i = 0; i < width; i++) {
		element_write(&e[i], to);
		to += e[i].size;
	}
	return pack_insert_elements(sh, pk, at, room, n, (uint16_t)width, PACK_TIGHT);
}
