/* From a value's type, or the byte before it, to the functions that write and read it. */
#include "bulkhead/base/bytes.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "type.h"

const struct rdb_type *const rdb_types[TYPE__COUNT] = {
#define TYPE(number, id, folder, ...) &folder##_rdb,
#include "types/types.def"
#undef TYPE
};

static const struct rdb_type *type_of_kind(unsigned kind)
{
	for (unsigned i = 0; i < TYPE__COUNT && kind < RDB_KIND__COUNT; i++) {
		if (rdb_types[i]->forms != NULL && rdb_types[i]->forms[kind].is_known)
			return rdb_types[i];
	}
	return NULL;
}

const struct rdb_form *rdb_form_of(unsigned kind)
{
	const struct rdb_type *type = type_of_kind(kind);
	return type != NULL ? &type->forms[kind] : NULL;
}

const char *rdb_unsupported_type(uint8_t kind, uint64_t version)
{
	if (rdb_version_is_of_valkey(version))
		return kind == RDB_PATH_HASH_VALKEY ? "path hash" : NULL;
	return kind == RDB_ARRAY && version >= RDB_VERSION_ARRAY ? "array" : NULL;
}

bool rdb_may_take(struct rdb_target *t, uint64_t bytes, uint64_t blocks)
{
	if (memory_allows(t->sh, bytes) && arena_has_room_for_blocks(t->sh, bytes, blocks))
		return true;
	t->lacks_memory = true;
	return false;
}

bool rdb_may_add(struct rdb_target *t, uint64_t n)
{
	enum { STEP = 1024, OVERHEAD_MAX = 256, BLOCKS_MAX = 4 };
	return n % STEP != 0 || rdb_may_take(t, STEP * OVERHEAD_MAX, STEP * BLOCKS_MAX);
}

void rdb_value_write(struct buf *out, const struct entry *e)
{
	const struct rdb_type *type = rdb_types[entry_type(e)];
	if (type->forms != NULL)
		type->write(out, e);
	else
		rdb_module_write(out, e);
}

unsigned rdb_value_version(const struct entry *e)
{
	const struct rdb_type *type = rdb_types[entry_type(e)];
	return type->version != NULL ? type->version(e) : RDB_VERSION_WRITTEN;
}

bool rdb_payload_is_collection(const uint8_t *payload, size_t len)
{
	return len > 0 && payload[0] != RDB_STRING && payload[0] != RDB_MODULE_2;
}

void rdb_payload_write(struct buf *out, const struct entry *e)
{
	rdb_value_write(out, e);
	put_le(out, rdb_value_version(e), sizeof(uint16_t));
	put_le(out, crc64_jones(0, out->data, out->len), sizeof(uint64_t));
}

bool rdb_value_read(struct rdb_target *target, const uint8_t *p, uint64_t n)
{
	struct rdb_reader r = { .p = p, .end = p + n, .target = target, .may_take = rdb_may_take };
	uint8_t kind;
	target->entry = NULL;
	if (!rdb_get_byte(&r, &kind))
		return false;
	const struct rdb_type *type = type_of_kind(kind);
	if (type != NULL && rdb_read_compact(type, target, kind, r))
		return true;
	bool is_read = type != NULL ? type->read(target, kind, &r)
				    : kind == RDB_MODULE_2 && rdb_module_read(target, &r);
	return is_read && r.p == r.end && target->entry != NULL;
}
