#include "bulkhead/rdb/save.h"

#include <string.h>

#include "bulkhead/base/hash.h"
#include "type.h"

enum { DB_NONE = -1 };

static void sum(struct rdb_save *s)
{
	s->crc = crc64_jones(s->crc, s->out.data, s->out.len);
}

void rdb_save_clear(struct rdb_save *s)
{
	sum(s);
	buf_clear(&s->out);
}

/* The "-ver" field names the first release that wrote this version. */
void rdb_save_begin(struct rdb_save *s, unsigned version)
{
	*s = (struct rdb_save){ .db = DB_NONE, .version = version };
	if (version == RDB_VERSION_VALKEY) {
		buf_printf(&s->out, RDB_MAGIC_VALKEY "%03u", version);
		rdb_save_aux(s, "valkey-ver", "9.0.0");
	} else {
		buf_printf(&s->out, RDB_MAGIC_REDIS "%04u", version);
		rdb_save_aux(s, "redis-ver",
			     version == RDB_VERSION_WRITTEN ? "7.0.0"
			     : version == RDB_VERSION_IDMP  ? "8.6.0"
							    : "7.4.0");
	}
	rdb_save_aux(s, "redis-bits", "64");
}

void rdb_save_aux(struct rdb_save *s, const char *name, const char *value)
{
	rdb_save_aux_bytes(s, name, value, strlen(value));
}

void rdb_save_aux_bytes(struct rdb_save *s, const char *name, const void *value, uint64_t len)
{
	rdb_put_byte(&s->out, RDB_OP_AUX);
	rdb_put_string(&s->out, name, strlen(name));
	rdb_put_string(&s->out, value, len);
}

void rdb_save_library(struct rdb_save *s, const void *code, uint64_t len)
{
	rdb_put_byte(&s->out, RDB_OP_LIBRARY);
	rdb_put_string(&s->out, code, len);
}

/* Writes the value of `e`, or only the head of `whole` unless that is NULL. */
static void put_value(struct rdb_save *s, const struct entry *e, const struct rdb_sliced *whole)
{
	const struct rdb_type *type = rdb_types[entry_type(e)];
	const unsigned version = rdb_value_version(e);
	if (whole != NULL)
		type->write_head(&s->out, whole, s->version);
	else if (type->write_in_file != NULL)
		type->write_in_file(&s->out, e, s->version);
	else
		rdb_value_write(&s->out, e);
	s->has_field_ttls |= version == RDB_VERSION_FIELD_TTL;
	s->has_idmp |= version == RDB_VERSION_IDMP;
}

/* In a file the key stands between the value's kind and the value. */
static void put_key_and_value(struct rdb_save *s, const struct entry *e,
			      const struct rdb_sliced *whole)
{
	struct buf *out = &s->out;
	uint32_t len;
	const uint8_t *name = entry_key(e, &len);
	const size_t key_at = out->len;
	rdb_put_string(out, name, len);
	const size_t kind_at = out->len;
	put_value(s, e, whole);
	const char kind = out->data[kind_at];
	memmove(out->data + key_at + 1, out->data + key_at, kind_at - key_at);
	out->data[key_at] = kind;
}

static void put_use(struct buf *out, const struct shard *sh, const struct entry *e)
{
	switch (sh->policy) {
	case EVICT_ALLKEYS_LRU:
	case EVICT_VOLATILE_LRU:
	case EVICT_ALLKEYS_LRM:
	case EVICT_VOLATILE_LRM:
		rdb_put_byte(out, RDB_OP_IDLE_SECONDS);
		rdb_put_len(out, entry_idle_ms(sh, e) / 1000);
		return;
	case EVICT_ALLKEYS_LFU:
	case EVICT_VOLATILE_LFU:
		rdb_put_byte(out, RDB_OP_USE_COUNT);
		rdb_put_byte(out, (uint8_t)entry_lfu(sh, e));
		return;
	default:
		return;
	}
}

static void put_key(struct rdb_save *s, const struct shard *sh, unsigned db, const struct entry *e,
		    const struct rdb_sliced *whole)
{
	uint64_t expire_ms = whole != NULL ? whole->expire_ms : entry_expire(e);
	if (s->db != (int64_t)db) {
		rdb_put_byte(&s->out, RDB_OP_SELECT);
		rdb_put_len(&s->out, db);
		s->db = (int64_t)db;
	}
	if (expire_ms != 0) {
		rdb_put_byte(&s->out, RDB_OP_EXPIRE_MS);
		rdb_put_word(&s->out, expire_ms);
	}
	put_use(&s->out, sh, e);
	put_key_and_value(s, e, whole);
}

void rdb_save_key(struct rdb_save *s, const struct shard *sh, unsigned db, const struct entry *e)
{
	put_key(s, sh, db, e, NULL);
}

enum effect_kind rdb_slice_removal(int type)
{
	return type >= 0 ? rdb_types[type]->slice_removal : EFFECT__NONE;
}

void rdb_save_sliced_key(struct rdb_save *s, const struct shard *sh, unsigned db,
			 const struct entry *e, const struct rdb_sliced *whole)
{
	put_key(s, sh, db, e, whole);
	s->has_field_ttls |= whole->field_expire_ms != 0;
}

void rdb_save_slice(struct rdb_save *s, const struct entry *e, const struct rdb_sliced *whole)
{
	rdb_types[entry_type(e)]->write_slice(&s->out, e, whole, s->version);
}

void rdb_save_end(struct rdb_save *s)
{
	rdb_put_byte(&s->out, RDB_OP_END);
	sum(s);
	rdb_put_word(&s->out, s->crc);
}
