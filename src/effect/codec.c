/* Effects to bytes and back. Any process.
 *
 * Decoding is for bytes from a damaged file or a less trusted process: whatever it accepts is an
 * effect that a mutator could have emitted, and encoding that gives the same bytes again.
 */
#include <endian.h>
#include <math.h>
#include <string.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/bytes.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/image.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/scripts.h"

enum {
	HEAD_KIND = 63,
	HEAD_LOCAL = 64,
	HEAD_ALL_PARTITIONS = 128,
	WORD_BYTES = 8,
	/* The byte of the database. Below these: the first 16, then the hidden ones (ADR 89). */
	DB_BYTE_SHADOW = 240, /* of a type after the core types: database << 4 | type follows */
	DB_BYTE_META = 241,   /* likewise */
	DB_BYTE_WIDE = 253,   /* any other visible one follows in two bytes */
	DB_BYTE_STAGED = 254, /* the staged counterpart of what follows */
	DB_BYTE_ALL = 255,
};
/* The stored numbers of a database's hidden tables; the first two are per core type. */
enum { STORED_SHADOW = 0, STORED_META = 6, STORED_DERIVED = 12, STORED_TABLES = 14 };
_Static_assert(HIDDEN__COUNT - HIDDEN_DERIVED == STORED_TABLES - STORED_DERIVED,
	       "another hidden table needs one of the free database bytes");
_Static_assert((int)EFFECT__COUNT <= (int)HEAD_KIND + 1, "the kind has six bits");

/* ---- what is valid ---- */

static bool is_about_a_key(enum effect_kind kind)
{
	return kind != EFFECT_FLUSH && kind != EFFECT_SWAPDB && kind != EFFECT_LIBRARY_PUT &&
	       kind != EFFECT_LIBRARY_REMOVE && kind != EFFECT_LIBRARY_VERSION &&
	       kind != EFFECT_MEMBERSHIP && kind != EFFECT_VECTOR_ADD &&
	       kind != EFFECT_PARTITION_DROP && kind != EFFECT_PARTITION_ADOPT &&
	       kind != EFFECT_CUT;
}

static bool is_library(const struct effect *e)
{
	return e->offset <= UINT32_MAX && e->count <= UINT32_MAX && e->delta >= 0 &&
	       e->delta <= FUNCTIONS_MAX &&
	       library_is_valid((uint32_t)e->offset, (uint32_t)e->count, (uint32_t)e->delta,
				e->value, e->value_len);
}

static bool place_is_valid(const struct effect *e)
{
	if (e->kind <= EFFECT__NONE || e->kind >= EFFECT__COUNT || e->scope > EFFECT_LOCAL ||
	    e->scope < effect_scope(e->kind))
		return false;
	if (e->db >= STAGED_DB && !db_is_replicated(e->db % STAGED_DB))
		return false;
	if (e->kind == EFFECT_VECTOR_ADD || e->kind == EFFECT_PARTITION_DROP ||
	    e->kind == EFFECT_PARTITION_ADOPT)
		return e->partition < BH_PARTITIONS && e->db == 0;
	if (e->kind == EFFECT_FLUSH && e->partition < BH_PARTITIONS)
		return (e->db & ~STAGED_DB) < BH_DBS || e->db == EFFECT_ALL_DBS;
	if (!is_about_a_key(e->kind))
		return e->partition == EFFECT_ALL_PARTITIONS &&
		       (e->db < BH_DBS || (e->db == EFFECT_ALL_DBS && e->kind == EFFECT_FLUSH));
	if ((e->db & ~STAGED_DB) >= BH_DBS)
		return (e->db & ~STAGED_DB) < ALL_DBS && e->partition < BH_PARTITIONS;
	return key_partition(e->key, e->key_len) == e->partition;
}

bool effect_is_valid(const struct effect *e)
{
	if (effect_is_too_long(e) || !place_is_valid(e) || e->expire_ms > INT64_MAX ||
	    e->delta_text_len > EFFECT_DECIMAL_MAX || e->reason > REMOVE_OVERWRITTEN ||
	    isnan(e->score))
		return false;
	switch (e->kind) {
	case EFFECT_COUNTER_ADD_FLOAT:
	case EFFECT_HASH_ADD_FLOAT:
		return e->value_len <= EFFECT_DECIMAL_MAX;
	case EFFECT_SWAPDB:
		return e->offset < BH_DBS;
	case EFFECT_KEY_MOVE:
		return e->db < BH_DBS && e->offset < BH_DBS &&
		       key_partition(e->member, e->member_len) == e->partition;
	case EFFECT_LIBRARY_PUT:
		return is_library(e);
	case EFFECT_MEMBERSHIP:
		return e->offset <= MEMBERSHIP_ALL && e->count <= NODE_ID_MAX;
	case EFFECT_TYPE_OP:
		return e->type < TYPE__COUNT;
	case EFFECT_CUT:
		return e->count <= 1;
	case EFFECT_VECTOR_ADD: {
		const struct span span = replicated_span_of(e);
		return span_is_valid(&span);
	}
	case EFFECT_IMAGE_SET:
		return e->count >> IMAGE_DOTS_SHIFT <= e->value_len / sizeof(uint64_t) &&
		       e->offset <= IMAGE_ACCESS_MAX;
	default:
		return true;
	}
}

/* ---- encoding ---- */

/* Each function below writes at `out`, where there is room, and advances it. */
struct writer {
	uint8_t *at;
};

static void put_byte(struct writer *out, unsigned v)
{
	*out->at++ = (uint8_t)v;
}

static inline void put_varint(struct writer *out, uint64_t v)
{
	out->at += varint_encode(out->at, v);
}

static void put_signed(struct writer *out, int64_t v)
{
	put_varint(out, (uint64_t)v << 1 ^ (v < 0 ? UINT64_MAX : 0));
}

static void put_word(struct writer *out, uint64_t word)
{
	word = htole64(word);
	out->at = mempcpy(out->at, &word, WORD_BYTES);
}

static void put_id(struct writer *out, struct stream_id id)
{
	put_word(out, id.ms);
	put_word(out, id.seq);
}

static void put_bytes(struct writer *out, const uint8_t *p, uint64_t n)
{
	put_varint(out, n);
	if (n > 0)
		out->at = mempcpy(out->at, p, n);
}

static void put_hidden_db(struct writer *out, unsigned hidden)
{
	const unsigned db = visible_db(hidden), table = hidden - hidden_db(db, 0);
	const unsigned first = BH_MEMBER_DBS + db * STORED_TABLES;
	const bool is_meta = table >= HIDDEN_META;
	const unsigned type = table - (is_meta ? HIDDEN_META : HIDDEN_SHADOW);
	if (table >= HIDDEN_DERIVED) {
		put_byte(out, first + STORED_DERIVED + table - HIDDEN_DERIVED);
	} else if (type < CORE_TYPES) {
		put_byte(out, first + (is_meta ? STORED_META : STORED_SHADOW) + type);
	} else {
		put_byte(out, is_meta ? DB_BYTE_META : DB_BYTE_SHADOW);
		put_byte(out, db << 4 | type);
	}
}

static void put_db(struct writer *out, unsigned db)
{
	if (db >= STAGED_DB)
		put_byte(out, DB_BYTE_STAGED);
	db %= STAGED_DB;
	if (db < BH_MEMBER_DBS) {
		put_byte(out, db);
	} else if (db < BH_DBS) {
		put_byte(out, DB_BYTE_WIDE);
		put_byte(out, db);
		put_byte(out, db >> 8);
	} else if (db == EFFECT_ALL_DBS) {
		put_byte(out, DB_BYTE_ALL);
	} else {
		put_hidden_db(out, db);
	}
}

static void put_fields(struct writer *out, const struct effect *e, unsigned fields)
{
	uint64_t score;
	memcpy(&score, &e->score, sizeof(score));
	if (fields & FIELD_EXPIRE)
		put_varint(out, e->expire_ms);
	if (fields & FIELD_OFFSET)
		put_varint(out, e->offset);
	if (fields & FIELD_COUNT)
		put_varint(out, e->count);
	if (fields & FIELD_DELTA)
		put_signed(out, e->delta);
	if (fields & FIELD_REASON)
		put_byte(out, e->reason);
	if (fields & FIELD_SCORE)
		put_word(out, score);
	if (fields & FIELD_ID)
		put_id(out, e->id);
	if (fields & FIELD_ID2)
		put_id(out, e->id2);
	if (fields & FIELD_TEXT)
		put_bytes(out, e->delta_text, e->delta_text_len);
	if (fields & FIELD_MEMBER)
		put_bytes(out, e->member, e->member_len);
	if (fields & FIELD_VALUE)
		put_bytes(out, e->value, e->value_len);
	if (fields & FIELD_OPERATION) {
		put_byte(out, e->type);
		put_byte(out, e->operation);
	}
}

void effect_encode(const struct effect *e, struct buf *to)
{
	enum { NUMBERS_BYTES_MAX = 160 }; /* of the head and of all fields */
	bool all = e->partition == EFFECT_ALL_PARTITIONS;
#if defined(BH_UNDO_CHECK) || defined(__SANITIZE_ADDRESS__)
	BH_ASSERT(effect_is_valid(e)); /* hashes the key again */
#endif
	buf_reserve(to, NUMBERS_BYTES_MAX + (size_t)e->key_len + e->delta_text_len + e->member_len +
				e->value_len);
	struct writer writer = { (uint8_t *)to->data + to->len }, *out = &writer;
	put_byte(out, (unsigned)e->kind | (e->scope == EFFECT_LOCAL ? HEAD_LOCAL : 0u) |
			      (all ? HEAD_ALL_PARTITIONS : 0u));
	put_db(out, e->db);
	if (!all)
		put_byte(out, e->partition);
	put_word(out, e->stamp);
	if (is_about_a_key(e->kind))
		put_bytes(out, e->key, e->key_len);
	put_fields(out, e, effect_fields(e->kind));
	to->len = (size_t)(out->at - (uint8_t *)to->data);
}

/* ---- decoding ---- */

struct cursor {
	const uint8_t *p, *end;
};

static bool get_byte(struct cursor *c, uint8_t *ret)
{
	if (c->p == c->end)
		return false;
	*ret = *c->p++;
	return true;
}

static bool get_varint(struct cursor *c, uint64_t *ret)
{
	uint64_t v = 0;
	for (unsigned i = 0; i < VARINT_BYTES_MAX; i++) {
		uint8_t b;
		if (!get_byte(c, &b))
			return false;
		v |= (uint64_t)(b & 127) << 7 * i;
		if (b & 128)
			continue;
		/* Shortest form only, and no bits beyond the 64th. */
		if ((b == 0 && i > 0) || (i == VARINT_BYTES_MAX - 1 && b > 1))
			return false;
		*ret = v;
		return true;
	}
	return false;
}

static bool get_signed(struct cursor *c, int64_t *ret)
{
	uint64_t v;
	if (!get_varint(c, &v))
		return false;
	*ret = (int64_t)(v >> 1 ^ -(v & 1));
	return true;
}

static bool get_word(struct cursor *c, uint64_t *ret)
{
	if (c->end - c->p < WORD_BYTES)
		return false;
	*ret = get_le(c->p, WORD_BYTES);
	c->p += WORD_BYTES;
	return true;
}

static bool get_id(struct cursor *c, struct stream_id *ret)
{
	return get_word(c, &ret->ms) && get_word(c, &ret->seq);
}

static bool get_score(struct cursor *c, double *ret)
{
	uint64_t bits;
	if (!get_word(c, &bits))
		return false;
	memcpy(ret, &bits, sizeof(*ret));
	return true;
}

static bool get_bytes(struct cursor *c, const uint8_t **ret, uint64_t *ret_len)
{
	uint64_t len;
	if (!get_varint(c, &len) || len > (uint64_t)(c->end - c->p))
		return false;
	*ret = c->p;
	*ret_len = len;
	c->p += len;
	return true;
}

/* For lengths that are kept in 32 bits. */
static bool get_short_bytes(struct cursor *c, const uint8_t **ret, uint32_t *ret_len)
{
	uint64_t len;
	if (!get_bytes(c, ret, &len) || len > EFFECT_BYTES_MAX)
		return false;
	*ret_len = (uint32_t)len;
	return true;
}

static unsigned table_of_stored(unsigned stored)
{
	if (stored >= STORED_DERIVED)
		return HIDDEN_DERIVED + stored - STORED_DERIVED;
	return stored >= STORED_META ? HIDDEN_META + stored - STORED_META : HIDDEN_SHADOW + stored;
}

/* Reads the rest of a member's visible or hidden database, which begins with `first`. */
static bool get_member_db(struct cursor *c, unsigned first, uint16_t *ret)
{
	uint8_t second;
	if (first < BH_MEMBER_DBS) {
		*ret = (uint16_t)first;
		return true;
	}
	if (first < DB_BYTE_SHADOW) {
		const unsigned n = first - BH_MEMBER_DBS;
		*ret = (uint16_t)hidden_db(n / STORED_TABLES, table_of_stored(n % STORED_TABLES));
		return true;
	}
	if (first > DB_BYTE_META || !get_byte(c, &second))
		return false;
	const unsigned type = second & 15,
		       base = first == DB_BYTE_META ? HIDDEN_META : HIDDEN_SHADOW;
	if (type < CORE_TYPES)
		return false; /* it has a shorter form */
	*ret = (uint16_t)hidden_db(second >> 4, base + type);
	return type < TYPE__COUNT;
}

static bool get_db(struct cursor *c, uint16_t *ret)
{
	uint8_t first, second, third;
	if (!get_byte(c, &first))
		return false;
	if (first < DB_BYTE_WIDE)
		return get_member_db(c, first, ret);
	if (first == DB_BYTE_ALL) {
		*ret = EFFECT_ALL_DBS;
		return true;
	}
	if (!get_byte(c, &second))
		return false;
	if (first == DB_BYTE_STAGED) {
		if (!get_member_db(c, second, ret))
			return false;
		*ret += STAGED_DB;
		return true;
	}
	if (!get_byte(c, &third))
		return false;
	*ret = (uint16_t)(third << 8 | second);
	return !db_is_replicated(*ret);
}

static bool get_head(struct cursor *c, struct effect *e)
{
	uint8_t head, partition = 0;
	if (!get_byte(c, &head) || (head & HEAD_KIND) >= EFFECT__COUNT)
		return false;
	e->kind = head & HEAD_KIND;
	e->scope = head & HEAD_LOCAL ? EFFECT_LOCAL : EFFECT_GLOBAL;
	if (!get_db(c, &e->db) || (!(head & HEAD_ALL_PARTITIONS) && !get_byte(c, &partition)))
		return false;
	e->partition = head & HEAD_ALL_PARTITIONS ? EFFECT_ALL_PARTITIONS : partition;
	return get_word(c, &e->stamp);
}

static bool get_fields(struct cursor *c, struct effect *e, unsigned fields)
{
	return (!(fields & FIELD_EXPIRE) || get_varint(c, &e->expire_ms)) &&
	       (!(fields & FIELD_OFFSET) || get_varint(c, &e->offset)) &&
	       (!(fields & FIELD_COUNT) || get_varint(c, &e->count)) &&
	       (!(fields & FIELD_DELTA) || get_signed(c, &e->delta)) &&
	       (!(fields & FIELD_REASON) || get_byte(c, &e->reason)) &&
	       (!(fields & FIELD_SCORE) || get_score(c, &e->score)) &&
	       (!(fields & FIELD_ID) || get_id(c, &e->id)) &&
	       (!(fields & FIELD_ID2) || get_id(c, &e->id2)) &&
	       (!(fields & FIELD_TEXT) || get_short_bytes(c, &e->delta_text, &e->delta_text_len)) &&
	       (!(fields & FIELD_MEMBER) || get_bytes(c, &e->member, &e->member_len)) &&
	       (!(fields & FIELD_VALUE) || get_bytes(c, &e->value, &e->value_len)) &&
	       (!(fields & FIELD_OPERATION) ||
		(get_byte(c, &e->type) && get_byte(c, &e->operation)));
}

size_t effect_decode(const void *p, size_t n, struct effect *ret)
{
	struct cursor c = { .p = p, .end = (const uint8_t *)p + n };
	struct effect e = { 0 };
	if (!get_head(&c, &e))
		return 0;
	if (is_about_a_key(e.kind) && !get_short_bytes(&c, &e.key, &e.key_len))
		return 0;
	if (!get_fields(&c, &e, effect_fields(e.kind)) || !effect_is_valid(&e))
		return 0;
	*ret = e;
	return (size_t)(c.p - (const uint8_t *)p);
}
