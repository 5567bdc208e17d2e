/* Loads and stores a key's own cell; the layout is in string_cell.h.
 *
 * Invariant: a cell has metadata only while it is not implicit.
 */
#include "types/string/crdt/string_cell.h"

#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "cell/cell.h"
#include "object/stamps.h"
#include "replica-local.h"
#include "types/string/crdt/hyperloglog.h"

static struct slice bytes_of(const struct object *o, const struct entry *e)
{
	struct slice value = { (const uint8_t *)"", 0 };
	if (e == NULL)
		return value;
	struct buf *room = replica_buffer(o->r);
	buf_reserve(room, NUM_I64_MAX);
	value.ptr = entry_string(e, room->data, &value.len);
	if (entry_is_compressed(e)) {
		buf_append(room, value.ptr, value.len);
		value.ptr = (const uint8_t *)room->data;
	}
	return value;
}

struct slice string_read(const struct object *o, const struct place *place)
{
	return bytes_of(o, keyspace_find(o->sh, place->db, &place->key));
}

static struct place derived(const struct object *o, enum hidden_table table,
			    const struct item *value)
{
	return (struct place){ hidden_db(o->db, table),
			       object_derive_key(o, value->dot, replica_buffer(o->r)) };
}

struct place string_place(const struct object *o, const struct cell *c, const struct item *value)
{
	if (cell_sole_value(c) != NULL)
		return (struct place){ o->data_db, *o->key };
	return derived(o, HIDDEN_DERIVED, value);
}

/* ---- loading ---- */

static struct string_cell load(const struct object *o, const struct item *data, uint64_t expire_ms)
{
	const struct entry *meta = object_read_meta(o);
	struct string_cell s = { cell_make(o->r), cell_make(o->r), meta != NULL };
	if (meta != NULL) {
		struct slice bytes = bytes_of(o, meta);
		struct buf *copy = replica_buffer(o->r);
		buf_append(copy, bytes.ptr, bytes.len);
		BH_ASSERT(cell_decode(&s.cell, 0, slice_of_buf(copy)));
	} else if (data->dot != 0) {
		cell_put(&s.cell, data);
		cell_put(&s.cell, &(struct item){ .kind = ITEM_TTL,
						  .dot = data->dot,
						  .expire_ms = expire_ms });
	}
	const struct item *sole = cell_sole_value(&s.cell);
	CELL_EACH (item, &s.cell) {
		if (item == sole) {
			item->value = data->value;
		} else if (item->kind == ITEM_VALUE) {
			const struct place place = derived(o, HIDDEN_DERIVED, item);
			item->value = string_read(o, &place);
		}
		cell_put(&s.stored, item);
	}
	return s;
}

struct string_cell string_load(const struct object *o)
{
	const struct entry *e = object_data(o);
	struct item data = { .kind = ITEM_VALUE,
			     .dot = e != NULL ? e->stamp : 0,
			     .value = bytes_of(o, e) };
	data.use = hyperloglog_use_of(data.value);
	return load(o, &data, e != NULL ? entry_expire(e) : 0);
}

struct string_cell string_load_prior(const struct object *o, const struct prior *prior)
{
	struct item data = { .kind = ITEM_VALUE };
	if (prior == NULL || !prior->exists)
		return load(o, &data, 0);
	data.dot = prior->dot;
	data.use = prior->use;
	data.value = slice_of_buf(&prior->value);
	return load(o, &data, prior->expire_ms);
}

uint64_t string_key_ttl(const struct object *o)
{
	const struct string_cell s = string_load(o);
	return cell_ttl(&s.cell);
}

/* ---- storing ---- */

static bool is_implicit(const struct cell *c)
{
	return cell_is_single_write(c, true) && c->items->floor == 0 &&
	       c->items->use == hyperloglog_use_of(c->items->value);
}

static void drop_derived(const struct object *o, enum hidden_table table, const struct item *value)
{
	const struct place place = derived(o, table, value);
	object_drop(o, place.db, &place.key);
}

/* A value that is dropped stays readable until the transaction ends. */
static void store_values(const struct object *o, struct string_cell *s)
{
	bool was_sole = cell_sole_value(&s->stored) != NULL,
	     is_sole = cell_sole_value(&s->cell) != NULL;
	CELL_EACH (old, &s->stored) {
		if (old->kind != ITEM_VALUE)
			continue;
		bool is_gone = cell_find(&s->cell, ITEM_VALUE, old->dot) == NULL;
		if (!was_sole && (is_gone || is_sole))
			drop_derived(o, HIDDEN_DERIVED, old);
		if (is_gone && old->floor != 0)
			drop_derived(o, HIDDEN_PATCHES, old);
	}
	CELL_EACH (item, &s->cell) {
		if (is_sole || item->kind != ITEM_VALUE ||
		    (!was_sole && cell_find(&s->stored, ITEM_VALUE, item->dot)))
			continue;
		const struct place to = derived(o, HIDDEN_DERIVED, item);
		item->value =
			bytes_of(o, mut_string_set(o->sh, to.db, &to.key, NULL, item->value.ptr,
						   item->value.len, TTL_NONE));
	}
}

void string_store_meta(const struct object *o, struct string_cell *s)
{
	store_values(o, s);
	if (s->cell.count > 0 && !is_implicit(&s->cell)) {
		struct buf *bytes = replica_buffer(o->r);
		cell_encode(&s->cell, 0, false, bytes);
		(void)mut_string_set(o->sh, o->meta_db, o->key, object_meta(o), bytes->data,
				     bytes->len, TTL_NONE);
	} else if (s->has_meta) {
		object_drop(o, o->meta_db, o->key);
	}
}

static bool is_read(const struct item *item, const struct item *winner)
{
	return item == winner || (item->kind == ITEM_VALUE && item->use == STRING_BITMAP &&
				  winner->use == STRING_BITMAP);
}

void string_visible_range(const struct cell *c, uint64_t offset, uint64_t len, struct buf *out)
{
	const struct item *winner = cell_winner(c);
	CELL_EACH (item, c) {
		if (!is_read(item, winner) || item->value.len <= offset)
			continue;
		uint64_t n = item->value.len - offset < len ? item->value.len - offset : len;
		uint64_t common = n < out->len ? n : out->len;
		uint8_t *to = (uint8_t *)out->data;
		for (uint64_t i = 0; i < common; i++)
			to[i] |= item->value.ptr[offset + i];
		buf_append(out, item->value.ptr + offset + common, n - common);
	}
}

static struct slice visible_value(const struct object *o, const struct cell *c)
{
	const struct item *winner = cell_winner(c);
	if (cell_is_counter(c) || winner->use == STRING_PLAIN || cell_sole_value(c) != NULL)
		return counter_value(o, c);
	struct buf *joined = replica_buffer(o->r);
	if (winner->use == STRING_HLL)
		hyperloglog_union(o, c, joined);
	else
		string_visible_range(c, 0, UINT64_MAX, joined);
	return slice_of_buf(joined);
}

bool string_store(const struct object *o, struct string_cell *s, unsigned outcome)
{
	struct shard *sh = o->sh;
	conflict_note_cell(o, &s->cell, outcome);
	if (!(outcome & CHANGED_ANYTHING))
		return false;
	string_store_meta(o, s);
	if (!cell_exists(&s->cell)) {
		object_drop(o, o->data_db, o->key);
		return false;
	}
	struct entry *e = object_data(o);
	struct slice old = bytes_of(o, e),
		     value = outcome & CHANGED_VALUE ? visible_value(o, &s->cell) : old;
	uint64_t expire_ms = cell_expiry(&s->cell), stamp = sh->tx.fixed_stamp;
	bool needs_dot = is_implicit(&s->cell), is_written = true;
	if (needs_dot)
		sh->tx.fixed_stamp = s->cell.items->dot;
	if (e == NULL || (value.ptr != old.ptr && !slice_equals(value, old)))
		(void)mut_string_set(sh, o->data_db, o->key, e, value.ptr, value.len, expire_ms);
	else if (expire_ms != entry_expire(e) || (needs_dot && e->stamp != sh->tx.fixed_stamp))
		(void)mut_ttl_set(sh, o->data_db, o->key, e, expire_ms);
	else
		is_written = false;
	sh->tx.fixed_stamp = stamp;
	return is_written;
}

/* ---- local writes ---- */

void string_record_plain_set(const struct object *o, const struct effect *e)
{
	const struct slice value = { e->value, e->value_len };
	struct buf *out = object_op_begin_overwrite(o);
	wire_put_u8(out, STRING_OP_CHANGE);
	wire_put_u8(out, EVENT_WRITE);
	wire_put_u8(out, CLEAR_OVERWRITE);
	cell_encode_write(value, hyperloglog_use_of(value), e->expire_ms, out);
	object_op_end(o);
}

bool string_record_plain_increment(const struct object *o, const struct effect *e,
				   const struct prior *prior)
{
	struct entry *meta = object_meta(o);
	if (meta == NULL)
		return false;
	struct cell cell = cell_make(o->r);
	BH_ASSERT(cell_decode(&cell, 0, bytes_of(o, meta)));
	const struct span own = replica_own_span(o->r, o->key->partition);
	struct item *part = counter_plain_part(o, &cell, &own, slice_of_buf(&prior->value));
	if (part == NULL)
		return false;
	part->added.whole += (unsigned __int128)e->delta;
	counter_stamp_part(o, &cell, part, e->stamp);

	struct buf *bytes = replica_buffer(o->r);
	cell_encode(&cell, 0, false, bytes);
	(void)mut_string_set(o->sh, o->meta_db, o->key, meta, bytes->data, bytes->len, TTL_NONE);

	const struct change change = { .dot = e->stamp, .items = { .items = part, .count = 1 } };
	struct buf *out = object_op_begin(o);
	wire_put_u8(out, STRING_OP_CHANGE);
	change_encode(&change, EVENT_INCREMENT, out);
	object_op_end(o);
	return true;
}

static void write_change(struct object *o, struct string_cell *s, const struct change *change)
{
	unsigned outcome = cell_apply(&s->cell, change);
	if (outcome == 0)
		return;
	(void)string_store(o, s, outcome);
	struct buf *out = object_op_begin(o);
	wire_put_u8(out, STRING_OP_CHANGE);
	change_encode(change, EVENT_NONE, out);
	object_op_end(o);
}

void string_clear(struct object *o, unsigned clear)
{
	struct string_cell s = string_load(o);
	const struct change change = change_make(o, &s.cell, clear);
	write_change(o, &s, &change);
}

/* A peer sees all of a transaction's writes to a key or none, so one TTL serves them all. */
static bool has_uncommitted_ttl(const struct object *o, const struct cell *c)
{
	CELL_EACH (item, c) {
		if (item->kind == ITEM_TTL &&
		    !vector_covers(replicated_vector(o->sh, o->key->partition), item->dot))
			return true;
	}
	return false;
}

void string_note_key_ttl(struct object *o)
{
	if (!replicated_uses_version_3(o->sh) || !object_has_meta(o))
		return;
	struct string_cell s = string_load(o);
	if (cell_ttl(&s.cell) == 0 || has_uncommitted_ttl(o, &s.cell))
		return;
	struct change change = change_make(o, &s.cell, CLEAR_WEAK_TTLS);
	const struct item ttl = {
		.kind = ITEM_TTL, .is_weak = true, .dot = change.dot, .expire_ms = cell_ttl(&s.cell)
	};
	cell_put(&change.items, &ttl);
	write_change(o, &s, &change);
}

void string_sweep(struct object *o, struct sweep *sweep)
{
	struct string_cell s = string_load(o);
	struct change change;
	sweep->seen++;
	if (change_collect(o, &s.cell, keyspace_find(o->sh, o->db, o->key) == NULL, &change)) {
		write_change(o, &s, &change);
		sweep->removed++;
	}
}
