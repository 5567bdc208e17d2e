/* How hashes lie in the arena, and changing them. For the store's own files.
 *
 * A hash is handled by its encoding and its value's block, and both may change with it: a pack
 * moves or becomes a table. The entry is the mutators' matter.
 */
#ifndef BULKHEAD_TYPES_HASH_STORE_HASH_LOCAL_H
#define BULKHEAD_TYPES_HASH_STORE_HASH_LOCAL_H

#include "bulkhead/store/otree.h"
#include "compress/compress-local.h"
#include "keyspace/value-local.h"
#include "replication/dots-local.h"
#include "types/hash/store/hash.h"

/* A field of a table.
 *
 *   0  field_len  4   the top bit: the value is compressed, and value_len counts those bytes
 *   4  value_len  4   FIELD_TTL: there is a place for an expiry
 *   8  [expiry    8]  0: none
 *      field, value
 *      [dot       8]  if the table has dots
 */
struct hash_field {
	uint32_t field_len : 31, is_compressed : 1;
	uint32_t value_len;
	uint8_t rest[];
};
#define FIELD_TTL (1u << 31)

struct hash_table {
	struct value_head head;
	struct dict fields;
	struct otree expiring; /* of struct hash_due */
	uint32_t is_shed;      /* given up: the tree is not complete any more */
	uint32_t compressed;   /* fields */
};
_Static_assert(sizeof(struct hash_table) <= 96, "a root for each big hash");

struct hash_due {
	uint64_t expire_ms;
	struct hash_field *field;
};

extern const struct dict_type hash_field_type;
extern const struct otree_type hash_due_type;

static inline uint64_t hash_field_expire(const struct hash_field *f) /* 0: never */
{
	uint64_t at = 0;
	if (f->value_len & FIELD_TTL)
		memcpy(&at, f->rest, sizeof(at));
	return at;
}

static inline uint32_t hash_field_value_len(const struct hash_field *f)
{
	return f->value_len & ~FIELD_TTL;
}

static inline uint8_t *hash_field_name(const struct hash_field *f)
{
	return (uint8_t *)f->rest + (f->value_len & FIELD_TTL ? sizeof(uint64_t) : 0);
}

static inline uint8_t *hash_field_value(const struct hash_field *f)
{
	return hash_field_name(f) + f->field_len;
}

static inline struct stored_value hash_field_stored(const struct hash_field *f)
{
	return (struct stored_value){ hash_field_value(f), hash_field_value_len(f),
				      f->is_compressed };
}

static inline void *hash_field_slot(const struct hash_field *f)
{
	return hash_field_value(f) + hash_field_value_len(f);
}

/* Bytes of a field; `has_ttl`: with a place for an expiry. */
static inline uint64_t hash_field_bytes(uint64_t field_len, uint64_t value_len, bool has_ttl)
{
	return sizeof(struct hash_field) + (has_ttl ? sizeof(uint64_t) : 0) + field_len + value_len;
}

/* ---- tables ---- */

struct hash_table *hash_table_create(struct shard *sh, bool has_dots);
/* The dots of the copy are 0. */
void *hash_table_copy(struct shard *sh, const void *table, bool has_dots);
struct hash_field *hash_table_find(const struct hash_table *t, const void *field, uint64_t len);
void hash_table_item(const struct hash_field *f, struct hash_item *ret);
/* As hash_put() and so on. Those that write a field return it; the caller sets its dot. */
struct hash_field *hash_table_put(struct shard *sh, struct hash_table *t, const void *field,
				  uint64_t field_len, struct stored_value value,
				  uint64_t expire_ms);
/* Stores the field's value in another form. */
void hash_table_restore(struct shard *sh, struct hash_table *t, struct hash_field *f,
			struct stored_value value);
/* Frees a field that has left the dict. */
void hash_table_free_field(struct shard *sh, struct hash_table *t, struct hash_field *f);
enum { HASH_SAMPLES_MAX = 64 };
/* Returns how many fields it has put into `out`: always the same ones. 0 `samples` are the most. */
size_t hash_table_sample(const struct hash_table *t, uint64_t samples, void **out);
void hash_table_take(struct shard *sh, struct hash_table *t, const void *field, uint64_t len);
struct hash_field *hash_table_retime(struct shard *sh, struct hash_table *t, const void *field,
				     uint64_t len, uint64_t expire_ms);
/* Updates the expiry index after `f` has replaced `old` in the dict. */
void hash_table_reindex(struct shard *sh, struct hash_table *t, struct hash_field *old,
			struct hash_field *f);

/* ---- packs ---- */

/* Elements of a field. */
static inline unsigned hash_pack_width(unsigned encoding)
{
	return encoding == ENCODING_LISTPACK_EX ? 3 : 2;
}

/* The field's expiry, of whose first element `at` is the place; 0: never. */
uint64_t hash_pack_expire(const struct pack *pk, unsigned width, const uint8_t *at);
void hash_pack_item(const struct pack *pk, unsigned width, const uint8_t *at,
		    struct hash_item *ret);
/* The next field, from the first (NULL) to the last. */
const uint8_t *hash_pack_next(const struct pack *pk, unsigned width, const uint8_t *at);
const uint8_t *hash_pack_find(const struct pack *pk, unsigned width, const void *field,
			      uint64_t len);
/* Adds a field that is not there, with its expiry if the width is 3. Returns its place. */
const uint8_t *hash_pack_add(struct shard *sh, struct pack **pk, unsigned width, const void *field,
			     uint64_t field_len, const void *value, uint64_t value_len,
			     uint64_t expire_ms);

/* ---- both ---- */

/* `value` NULL: no hash yet. */
struct hash {
	uint8_t encoding; /* enum value_encoding */
	void *value;
	/* For changes only: */
	bool has_dots, may_compress;
	struct dot_array *dots; /* of a pack */
	struct dot_slot slot;   /* with dots: of the field written last, for the caller to fill */
};

static inline struct hash hash_of(const struct entry *e)
{
	return (struct hash){ .encoding = (uint8_t)entry_encoding(e), .value = entry_value(e) };
}

/* Sets the field, creating the hash if need be; true if the field is new. */
bool hash_put(struct shard *sh, struct hash *h, const void *field, uint64_t field_len,
	      const void *value, uint64_t value_len, uint64_t expire_ms);
/* Removes the field, which is there. An empty hash stays. */
void hash_take(struct shard *sh, struct hash *h, const void *field, uint64_t len);
/* Changes the expiry of the field, which is there. */
void hash_retime(struct shard *sh, struct hash *h, const void *field, uint64_t len,
		 uint64_t expire_ms);
/* hash_each() for a value that need not be in an entry. */
void hash_value_each(enum value_encoding encoding, const void *value, uint64_t now_ms,
		     hash_visit_fn visit, void *arg);
uint64_t hash_fields(const struct hash *h);
uint64_t hash_earliest(const struct hash *h);
/* Some field with the earliest expiry; there is one. */
void hash_earliest_item(const struct hash *h, struct hash_item *ret);
/* Has every field expired? */
bool hash_is_over(const struct hash *h, uint64_t now_ms);

/* ---- methods for value_hash.c ---- */

bool hash_direct_count(const struct read_entry *e, uint64_t *ret);

#endif
