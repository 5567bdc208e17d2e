/* From a value's type, or the byte before it, to the functions that write and read it. */
#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "rdb-local.h"
#include "types/stream/rdb/stream-local.h"

typedef void (*write_fn)(struct buf *out, const struct entry *e);
typedef bool (*read_fn)(struct rdb_target *target, uint8_t kind, struct rdb_reader *r);

static void write_string(struct buf *out, const struct entry *e)
{
	char digits[NUM_I64_MAX];
	uint64_t len;
	const uint8_t *bytes = entry_string(e, digits, &len);
	rdb_put_byte(out, RDB_STRING);
	rdb_put_string(out, bytes, len);
}

static bool read_string(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	struct rdb_string s;
	bool is_good = rdb_get_string(r, &s);
	(void)kind;
	if (is_good)
		t->entry = mut_string_set(t->sh, t->db, t->key, NULL, s.bytes, s.len, TTL_NONE);
	rdb_string_fini(&s);
	return is_good;
}

static const write_fn writers[TYPE__COUNT] = {
	[TYPE_STRING] = write_string, [TYPE_LIST] = rdb_write_list,
	[TYPE_SET] = rdb_write_set,   [TYPE_ZSET] = rdb_write_zset,
	[TYPE_HASH] = rdb_write_hash, [TYPE_STREAM] = rdb_stream_write,
};

static const read_fn readers[RDB_KIND__COUNT] = {
	[RDB_STRING] = read_string,
	[RDB_LIST] = rdb_read_list,
	[RDB_LIST_ZIPLIST] = rdb_read_list,
	[RDB_LIST_QUICKLIST] = rdb_read_list,
	[RDB_LIST_QUICKLIST_2] = rdb_read_list,
	[RDB_ZSET] = rdb_read_zset,
	[RDB_ZSET_2] = rdb_read_zset,
	[RDB_ZSET_LISTPACK] = rdb_read_zset,
	[RDB_ZSET_ZIPLIST] = rdb_read_zset,
	[RDB_SET] = rdb_read_set,
	[RDB_SET_INTSET] = rdb_read_set,
	[RDB_SET_LISTPACK] = rdb_read_set,
	[RDB_HASH] = rdb_read_hash,
	[RDB_HASH_ZIPMAP] = rdb_read_hash,
	[RDB_HASH_ZIPLIST] = rdb_read_hash,
	[RDB_HASH_LISTPACK] = rdb_read_hash,
	[RDB_HASH_METADATA] = rdb_read_hash,
	[RDB_HASH_LISTPACK_EX] = rdb_read_hash,
	[RDB_HASH_VALKEY] = rdb_read_hash,
	[RDB_STREAM_LISTPACKS] = rdb_stream_read,
	[RDB_STREAM_LISTPACKS_2] = rdb_stream_read,
	[RDB_STREAM_LISTPACKS_3] = rdb_stream_read,
	[RDB_STREAM_LISTPACKS_4] = rdb_stream_read,
	[RDB_STREAM_LISTPACKS_5] = rdb_stream_read,
};

const char *rdb_unsupported_type(uint8_t kind, uint64_t version)
{
	return kind == RDB_ARRAY && version == RDB_VERSION_REDIS_MAX ? "array" : NULL;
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
	BH_ASSERT(writers[entry_type(e)] != NULL);
	writers[entry_type(e)](out, e);
}

unsigned rdb_value_version(const struct entry *e)
{
	if (entry_type(e) == TYPE_STREAM && stream_of(e)->idmp != NULL)
		return RDB_VERSION_IDMP;
	return (e->flags & ENTRY_FIELD_TTL) != 0 ? RDB_VERSION_FIELD_TTL : RDB_VERSION_WRITTEN;
}

bool rdb_value_read(struct rdb_target *target, const uint8_t *p, uint64_t n)
{
	struct rdb_reader r = { .p = p, .end = p + n, .target = target, .may_take = rdb_may_take };
	uint8_t kind;
	target->entry = NULL;
	if (!rdb_get_byte(&r, &kind) || kind >= RDB_KIND__COUNT || readers[kind] == NULL)
		return false;
	if (rdb_read_compact(target, kind, r))
		return true;
	return readers[kind](target, kind, &r) && r.p == r.end && target->entry != NULL;
}
