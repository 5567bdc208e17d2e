#include "bulkhead/store/image.h"

#include "bulkhead/store/arena.h"
#include "bulkhead/store/pack.h"
#include "keyspace/mutate-local.h"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "images are the memory's own bytes");

const uint8_t *image_of_pack(const void *value, uint64_t *ret_len)
{
	const struct pack *pk = value;
	*ret_len = pack_bytes(pk);
	return (const uint8_t *)pk + pk->begin;
}

/* Leaves out the dots, but counts them. */
static bool find_bytes(const struct entry *e, struct image *ret)
{
	const void *value = entry_value(e);
	ret->type_enc = e->type_enc;
	ret->access = (uint32_t)(e->lru[0] | e->lru[1] << 8 | e->lru[2] << 16);
	ret->dot_count = 0;
	if (entry_dots(e) != NULL) {
		const struct entry_plan plan = entry_plan_of(e);
		ret->dot_count = dots_array_length(&plan);
	}
	ret->compressed = entry_compressed(e);
	if (entry_is_compressed(e)) {
		ret->type_enc = TYPE_STRING << 4 | ENCODING_RAW;
		ret->bytes = NULL;
		ret->len = compressed_length(ret->compressed);
	} else if (value == NULL || entry_type(e) == TYPE_STRING) {
		const struct stored_value stored = entry_stored_string(e);
		ret->bytes = stored.bytes;
		ret->len = stored.len;
	} else if (value_ops_of(e->type_enc)->blocks == NULL) {
		ret->bytes = value_ops_of(e->type_enc)->to_image(value, &ret->len);
	} else {
		return false;
	}
	return true;
}

uint64_t image_size(const struct entry *e)
{
	struct image image;
	return find_bytes(e, &image) ? image.len + image.dot_count * DOT_BYTES : UINT64_MAX;
}

bool image_of(const struct entry *e, struct buf *scratch, struct image *ret)
{
	if (!find_bytes(e, ret))
		return false;
	if (entry_type(e) == TYPE_STRING)
		return true;
	const struct value_ops *ops = value_ops_of(e->type_enc);
	buf_clear(scratch);
	if (ops->decode != NULL && ops->decode(entry_value(e), scratch))
		ret->len = scratch->len;
	else if (ret->dot_count > 0)
		buf_append(scratch, ret->bytes, ret->len);
	else
		return true;
	for (uint64_t i = 0; i < ret->dot_count; i++) {
		const uint64_t dot = dot_array_get(entry_dots(e), i);
		buf_append(scratch, &dot, sizeof(dot));
	}
	ret->bytes = (const uint8_t *)scratch->data;
	return true;
}

/* ---- and back ---- */

static bool plan_string(struct shard *sh, unsigned db, const struct image *image,
			struct entry_plan *plan)
{
	bool is_good = plan->encoding == ENCODING_INT      ? image->len == ENTRY_INT_BYTES
		       : plan->encoding == ENCODING_EMBSTR ? image->len <= ENTRY_EMBSTR_MAX
							   : plan->encoding == ENCODING_RAW;
	if (!is_good || image->dot_count > 0)
		return false;
	string_plan(sh, string_for_write(sh, db, image->bytes, image->len), plan);
	return true;
}

void *image_to_pack(struct shard *sh, const struct image *image)
{
	uint64_t count;
	if (image->len > PACK_BYTES_MAX || !pack_check(image->bytes, image->len, &count) ||
	    count > PACK_COUNT_MAX)
		return NULL;
	return pack_create_from(sh, image->bytes, image->len, (uint16_t)count);
}

/* The block was made a moment ago. */
static bool claim(struct value_check *c, const void *ptr, uint64_t bytes)
{
	return arena_usable(c->sh, ptr) >= bytes;
}

static bool plan_block(struct shard *sh, unsigned db, const struct image *image,
		       struct entry_plan *plan)
{
	const struct value_ops *ops = value_ops_of(image->type_enc);
	struct value_check check = { .sh = sh, .claim = claim };
	const char *why;
	if (ops == NULL || ops->blocks != NULL)
		return false;
	plan->block = ops->from_image(sh, image);
	if (plan->block == NULL)
		return false;
	if (!ops->check(&check, plan->block, &why) ||
	    (image->dot_count > 0 && image->dot_count != dots_array_length(plan))) {
		arena_free(sh, plan->block);
		return false;
	}
	if (image->dot_count > 0)
		plan->dots = dot_array_create_from(sh, image->bytes + image->len, image->dot_count);
	if (ops->encode != NULL)
		plan->block = ops->encode(sh, db, plan->block);
	plan->has_field_ttl = ops->has_field_ttl != NULL && ops->has_field_ttl(plan->block);
	return true;
}

static struct entry *place(struct shard *sh, unsigned db, const struct key *k,
			   const struct image *image, uint64_t expire_ms)
{
	struct entry_plan plan = {
		.type = image->type_enc >> 4,
		.encoding = image->type_enc & 15,
		.expire_ms = expire_ms,
	};
	if (!(plan.type == TYPE_STRING ? plan_string(sh, db, image, &plan)
				       : plan_block(sh, db, image, &plan)))
		return NULL;
	return mut_place(sh, db, k, NULL, &plan);
}

struct entry *image_set(struct shard *sh, unsigned db, const struct key *k,
			const struct image *image, uint64_t expire_ms)
{
	struct entry *e = place(sh, db, k, image, expire_ms);
	for (unsigned i = 0; e != NULL && i < sizeof(e->lru); i++)
		e->lru[i] = (uint8_t)(image->access >> 8 * i);
	return e;
}

struct entry *mut_image_set(struct shard *sh, unsigned db, const struct key *k,
			    const struct image *image)
{
	struct entry *e = place(sh, db, k, image, 0);
	struct image stored;
	if (e == NULL || sh->sink == NULL || !find_bytes(e, &stored))
		return e;
	struct effect set = mut_effect(EFFECT_IMAGE_SET, db, k, e);
	set.offset = stored.access;
	set.count = stored.type_enc;
	set.value = image->bytes;
	set.value_len = image->len;
	mut_emit(sh, &set);
	return e;
}
