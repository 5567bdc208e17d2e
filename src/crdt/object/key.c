/* Finds the objects of a key in the visible database and its hidden tables.
 *
 * Invariant: a key has at most one object of each type.
 */
#include "object/object-local.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/arena.h"
#include "replica-local.h"

_Static_assert(HIDDEN_DERIVED <= 32, "a set of hidden tables is an unsigned");

/* ---- names ---- */

struct key key_in_partition(unsigned partition, struct slice name)
{
	return (struct key){ .ptr = name.ptr,
			     .len = (uint32_t)name.len,
			     .partition = (uint8_t)partition,
			     .hash = hash_bytes(name.ptr, name.len) };
}

bool key_decode(struct wire *in, unsigned partition, struct key *ret)
{
	struct slice name = wire_bytes(in);
	if (!wire_require(in, name.len <= EFFECT_BYTES_MAX))
		return false;
	key_init(ret, name.ptr, name.len);
	return wire_require(in, ret->partition == partition);
}

struct key object_derive_key(const struct object *o, uint64_t number, struct buf *name)
{
	buf_clear(name);
	buf_append(name, o->key->ptr, o->key->len);
	wire_put_u8(name, o->type);
	wire_put_u64(name, number);
	return key_in_partition(o->key->partition, slice_of_buf(name));
}

struct key key_of_derived(const struct key *derived, uint64_t *ret_number)
{
	memcpy(ret_number, derived->ptr + derived->len - sizeof(uint64_t), sizeof(uint64_t));
	return key_in_partition(derived->partition,
				(struct slice){ derived->ptr,
						derived->len - DERIVED_SUFFIX_BYTES });
}

/* ---- objects ---- */

struct entry *object_data(const struct object *o)
{
	return keyspace_find(o->sh, o->data_db, o->key);
}

struct entry *object_meta(const struct object *o)
{
	return fold_open(o->sh, o->meta_db, o->key);
}

const struct entry *object_read_meta(const struct object *o)
{
	return fold_read(o->sh, o->meta_db, o->key);
}

bool object_has_meta(const struct object *o)
{
	return fold_exists(o->sh, o->meta_db, o->key);
}

void object_drop(const struct object *o, unsigned db, const struct key *k)
{
	struct entry *e = fold_open(o->sh, db, k);
	if (e != NULL)
		mut_key_remove(o->sh, db, k, e, db < BH_MEMBER_DBS ? o->reason : REMOVE_DELETED);
}

struct effect object_effect(const struct object *o, enum effect_kind kind)
{
	return (struct effect){ .kind = kind,
				.partition = o->key->partition,
				.db = (uint16_t)o->db,
				.stamp = o->sh->tx.fixed_stamp,
				.key = o->key->ptr,
				.key_len = o->key->len };
}

struct object key_object(struct replica *r, unsigned db, const struct key *k, unsigned type)
{
	return (struct object){ .r = r,
				.sh = r->sh,
				.key = k,
				.type = type,
				.db = db,
				.data_db = db,
				.meta_db = hidden_db(db, HIDDEN_META + type) };
}

struct object key_locate(struct replica *r, unsigned db, const struct key *k, unsigned type)
{
	struct object o = key_object(r, db, k, type);
	const struct entry *visible = object_data(&o);
	unsigned shadow = hidden_db(db, HIDDEN_SHADOW + type);
	if (visible != NULL ? entry_type(visible) != type : keyspace_find(r->sh, shadow, k) != NULL)
		o.data_db = shadow;
	return o;
}

/* ---- finding objects ---- */

unsigned key_hidden_tables(const struct shard *sh, unsigned db, unsigned partition)
{
	const struct replicated_partition *p = &sh->arena->root->replicated[partition];
	unsigned tables = 0;
	for (unsigned table = 0; p->hidden != NULL && table < HIDDEN_DERIVED; table++) {
		if (fold_table_has_keys(hidden_keyspace(p, hidden_db(db, table))))
			tables |= 1u << table;
	}
	return tables;
}

unsigned key_tables_with(const struct shard *sh, unsigned db, const struct key *k, unsigned tables)
{
	for (unsigned left = tables; left != 0; left &= left - 1) {
		unsigned table = (unsigned)__builtin_ctz(left);
		if (!fold_exists(sh, hidden_db(db, table), k))
			tables &= ~(1u << table);
	}
	return tables;
}

unsigned key_types(const struct shard *sh, unsigned db, const struct key *k)
{
	const struct entry *visible = keyspace_find(sh, db, k);
	unsigned tables = key_tables_with(sh, db, k, key_hidden_tables(sh, db, k->partition));
	unsigned types = (tables >> HIDDEN_SHADOW | tables >> HIDDEN_META) & ALL_TYPES;
	return visible != NULL ? types | 1u << entry_type(visible) : types;
}

struct listing {
	const struct shard *sh;
	unsigned db, partition;
	bool is_hidden;
	unsigned tables_done;
	struct buf *out;
};

static void list_entry(void *item, void *arg)
{
	const struct listing *l = arg;
	const struct slice name = slice_of_entry_key(item);
	if (l->is_hidden) {
		const struct key k = key_in_partition(l->partition, name);
		if (keyspace_find(l->sh, l->db, &k) ||
		    key_tables_with(l->sh, l->db, &k, l->tables_done))
			return;
	}
	wire_put_bytes(l->out, name);
}

static void list_table(struct listing *l, unsigned db)
{
	const struct keyspace *ks = keyspace_at(l->sh, db, l->partition);
	uint64_t cursor = 0;
	if (ks == NULL || ks->keys.count == 0)
		return;
	do
		cursor = dict_scan(&ks->keys, cursor, list_entry, l);
	while (cursor != 0);
}

void key_list(const struct shard *sh, unsigned db, unsigned partition, struct buf *out)
{
	struct listing l = { .sh = sh, .db = db, .partition = partition, .out = out };
	list_table(&l, db);
	l.is_hidden = true;
	for (unsigned left = key_hidden_tables(sh, db, partition); left != 0; left &= left - 1) {
		unsigned table = (unsigned)__builtin_ctz(left);
		list_table(&l, hidden_db(db, table));
		l.tables_done |= 1u << table;
	}
}

struct scanning {
	uint64_t from, to; /* positions */
	struct buf *out;
};

static void skip_entry(void *item, void *arg)
{
	(void)item;
	(void)arg;
}

static void scan_entry(void *item, void *arg)
{
	const struct scanning *s = arg;
	const struct slice name = slice_of_entry_key(item);
	uint64_t position = dict_position(hash_bytes(name.ptr, name.len));
	if (position < s->from || position >= s->to)
		return;
	const struct slice listed = { (const uint8_t *)s->out->data, s->out->len };
	for (struct wire in = wire_of(listed); in.left > 0;) {
		if (slice_equals(wire_bytes(&in), name))
			return;
	}
	wire_put_bytes(s->out, name);
}

uint64_t key_scan_both(const struct shard *sh, unsigned db, unsigned partition, uint64_t cursor,
		       struct buf *out)
{
	const struct dict *tables[2 * (1 + HIDDEN_DERIVED)];
	struct scanning s = { cursor, UINT64_MAX, out };
	size_t count = 0;
	for (unsigned side = db; side <= STAGED_DB + db; side += STAGED_DB) {
		for (unsigned i = 0; i <= HIDDEN_DERIVED; i++) {
			const struct keyspace *ks =
				keyspace_at(sh, i == 0 ? side : hidden_db(side, i - 1), partition);
			if (ks == NULL)
				continue;
			uint64_t next = dict_scan(&ks->keys, cursor, skip_entry, NULL);
			s.to = next != 0 && next < s.to ? next : s.to;
			tables[count++] = &ks->keys;
		}
	}
	while (count > 0)
		(void)dict_scan(tables[--count], cursor, scan_entry, &s);
	return s.to != UINT64_MAX ? s.to : 0;
}
