/* The consumers and pending entries of a group, from version 3 of the peer protocol on (ADR 74).
 *
 * Each has a record: a multi-value register, whose latest version is what clients see. A write
 * replaces the versions that its node had seen, and XACK or DELCONSUMER removes them. A version
 * names the generations that its group had (stream_groups.c), and goes with the last of them.
 *
 * Invariant: every record shows in the value. The value has more only in two cases: what this node
 * wrote before version 3 and has not shared yet, and a removed consumer that a concurrent delivery
 * has left with pending entries.
 *
 *   version   dot u64 | generations | time varint | number varint | consumer
 *   record    versions by descending dot
 *   table     (name | record) in the order of the value; a pending entry's name is its id
 *   state     (group | a section for each table) by group
 *
 * Fields without a type are byte strings. Each table is a hash in HIDDEN_DERIVED.
 */
#include "bulkhead/base/fault.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/effect/effect.h"
#include "types/hash/store/mutate_hash.h"
#include "types/stream/crdt/stream-local.h"

struct version {
	uint64_t dot;             /* 0: there is none left */
	struct slice generations; /* 64-bit words */
	uint64_t time_ms;         /* of the last delivery; of a consumer, when it was last seen */
	uint64_t number;          /* of deliveries; of a consumer, when it was last active + 1 */
	struct slice consumer;    /* of a pending entry */
};

static struct version next_version(struct wire *in)
{
	struct version v = { 0 };
	if (in->left == 0)
		return v;
	v.dot = wire_u64(in);
	v.generations = wire_bytes(in);
	v.time_ms = wire_varint(in);
	v.number = wire_varint(in);
	v.consumer = wire_bytes(in);
	return v;
}

static void put_version(struct buf *out, const struct version *v)
{
	wire_put_u64(out, v->dot);
	wire_put_bytes(out, v->generations);
	wire_put_varint(out, v->time_ms);
	wire_put_varint(out, v->number);
	wire_put_bytes(out, v->consumer);
}

static struct slice name_of_id(const struct stream_id *id)
{
	return (struct slice){ (const uint8_t *)id, sizeof(*id) };
}

static struct stream_id id_of_name(struct slice name)
{
	struct stream_id id;
	memcpy(&id, name.ptr, sizeof(id));
	return id;
}

/* ---- tables ---- */

struct buf *stream_field_load(const struct replicated_stream *s, const struct key *k,
			      struct slice field)
{
	const struct entry *hash = keyspace_find(s->o->sh, s->derived_db, k);
	struct buf *value = replica_buffer(s->o->r);
	struct hash_item item;
	if (hash != NULL && hash_find(hash, HASH_EVERY, field.ptr, field.len, &item))
		buf_append(value, item.value, item.value_len);
	return value;
}

void stream_field_store(const struct replicated_stream *s, const struct key *k, struct slice field,
			struct slice value)
{
	struct shard *sh = s->o->sh;
	struct entry *hash = keyspace_find(sh, s->derived_db, k);
	struct hash_item unused;
	if (value.len > 0)
		(void)mut_hash_set(sh, s->derived_db, k, hash, field.ptr, field.len, value.ptr,
				   value.len, 0, NULL);
	else if (hash != NULL && hash_find(hash, HASH_EVERY, field.ptr, field.len, &unused))
		(void)mut_hash_remove(sh, s->derived_db, k, hash, field.ptr, field.len,
				      REMOVE_DELETED);
}

void stream_records_open(struct group_records *ret, struct replicated_stream *s, struct slice group,
			 struct slice generations)
{
	*ret = (struct group_records){ .s = s, .name = group, .generations = generations };
	ret->group = stream_groups_find(s, group);
	uint8_t sha[HASH_SHA1_SIZE];
	struct buf *stem = replica_buffer(s->o->r);
	hash_sha1(group.ptr, group.len, sha);
	buf_append(stem, s->o->key->ptr, s->o->key->len);
	buf_append(stem, sha, sizeof(sha));
	const struct key k = { .ptr = slice_of_buf(stem).ptr,
			       .len = (uint32_t)stem->len,
			       .partition = s->o->key->partition };
	const struct object o = key_object(s->o->r, s->o->db, &k, TYPE_STREAM);
	for (unsigned table = 0; table < RECORD_TABLES; table++)
		ret->key[table] =
			object_derive_key(&o, STREAM_RECORDS + table, replica_buffer(s->o->r));
}

static struct entry *find_table(const struct group_records *g, enum record_table table)
{
	return keyspace_find(g->s->o->sh, g->s->derived_db, &g->key[table]);
}

static uint64_t count_records(const struct group_records *g, enum record_table table)
{
	const struct entry *hash = find_table(g, table);
	return hash != NULL ? hash_count(hash, HASH_EVERY) : 0;
}

static bool find_record(const struct group_records *g, enum record_table table, struct slice name,
			struct hash_item *ret)
{
	const struct entry *hash = find_table(g, table);
	return hash != NULL && hash_find(hash, HASH_EVERY, name.ptr, name.len, ret);
}

static bool has_record(const struct group_records *g, enum record_table table, struct slice name)
{
	struct hash_item item;
	return find_record(g, table, name, &item);
}

static const struct otree *tree_of(const struct group_records *g, enum record_table table)
{
	return table == RECORD_CONSUMER ? &g->group->consumers : &g->group->pending;
}

/* Returns the names that the value has, in its order, as byte strings in a new buffer. */
static struct wire list_names(const struct group_records *g, enum record_table table)
{
	const struct otree_type *type =
		table == RECORD_CONSUMER ? &stream_consumer_type : &stream_item_type;
	struct buf *names = replica_buffer(g->s->o->r);
	OTREE_EACH (pos, tree_of(g, table)) {
		const void *item = otree_item(type, pos);
		if (table == RECORD_CONSUMER) {
			const struct stream_consumer *c = *(struct stream_consumer *const *)item;
			wire_put_bytes(names, (struct slice){ c->name, c->name_len });
		} else {
			wire_put_bytes(names, name_of_id(&((const struct stream_item *)item)->id));
		}
	}
	return wire_of(slice_of_buf(names));
}

void stream_records_drop(const struct group_records *g)
{
	for (unsigned table = 0; table < RECORD_TABLES; table++)
		object_drop(g->s->o, g->s->derived_db, &g->key[table]);
}

/* ---- recording ---- */

/* Returns false if the value has no such consumer or pending entry. */
static bool read_value(const struct group_records *g, enum record_table table, struct slice name,
		       struct version *ret)
{
	if (table == RECORD_CONSUMER) {
		const struct stream_consumer *c =
			stream_consumer_find(g->group, stream_name_of(name));
		if (c != NULL)
			*ret = (struct version){ .time_ms = (uint64_t)c->seen_ms,
						 .number = (uint64_t)c->active_ms + 1 };
		return c != NULL;
	}
	const struct stream_pending *p = stream_pending_find(g->group, id_of_name(name));
	if (p != NULL)
		*ret = (struct version){ .time_ms = p->time_ms,
					 .number = p->count,
					 .consumer = { p->consumer->name, p->consumer->name_len } };
	return p != NULL;
}

/* Stores and sends what the value has as a local write, or a removal if it has nothing. */
static void write_record(const struct group_records *g, enum record_table table, struct slice name,
			 bool is_announced)
{
	const struct object *o = g->s->o;
	unsigned buffers = replica_mark(o->r);
	struct buf *record = replica_buffer(o->r);
	struct version v;
	if (read_value(g, table, name, &v)) {
		v.dot = o->sh->tx.fixed_stamp;
		v.generations = g->generations;
		put_version(record, &v);
	}
	stream_field_store(g->s, &g->key[table], name, slice_of_buf(record));
	struct buf *out = object_op_begin(o);
	wire_put_u8(out, OP_RECORD);
	wire_put_bytes(out, g->name);
	wire_put_u8(out, table);
	wire_put_u8(out, is_announced);
	wire_put_bytes(out, name);
	wire_put_bytes(out, slice_of_buf(record));
	object_op_end(o);
	replica_release(o->r, buffers);
}

/* Writes either the records that exist, or those that are missing. */
static void write_all(const struct group_records *g, enum record_table table, bool is_existing)
{
	for (struct wire names = list_names(g, table); names.left > 0;) {
		const struct slice name = wire_bytes(&names);
		if (has_record(g, table, name) == is_existing)
			write_record(g, table, name, false);
	}
}

static uint64_t count_unshared(const struct group_records *g, enum record_table table)
{
	const uint64_t count = tree_of(g, table)->count, records = count_records(g, table);
	return count > records ? count - records : 0;
}

uint64_t stream_records_unshared(const struct group_records *g)
{
	return count_unshared(g, RECORD_CONSUMER) + count_unshared(g, RECORD_PENDING);
}

static void share_consumers(const struct group_records *g)
{
	if (count_unshared(g, RECORD_CONSUMER) > 0)
		write_all(g, RECORD_CONSUMER, false);
}

/* Earlier calls have mostly written a prefix of the list, so the search begins after as many
 * entries as have records, and wraps around. */
void stream_records_share(const struct group_records *g, uint64_t limit)
{
	const struct otree *list = &g->group->pending;
	uint64_t left = count_unshared(g, RECORD_PENDING);
	if (left > limit)
		left = limit;
	share_consumers(g);
	if (left == 0)
		return;
	for (struct otree_pos pos = otree_at(list, count_records(g, RECORD_PENDING)); left > 0;
	     pos = otree_next(pos)) {
		if (otree_is_end(pos))
			pos = otree_first(list);
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		if (has_record(g, RECORD_PENDING, name_of_id(&item->id)))
			continue;
		write_record(g, RECORD_PENDING, name_of_id(&item->id), false);
		left--;
	}
}

void stream_records_write_consumer(const struct group_records *g, struct slice name)
{
	write_record(g, RECORD_CONSUMER, name,
		     stream_name_compare(stream_name_of(name), STREAM_RELEASED) != 0);
}

/* A consumer without a record would go with its last pending entry. It gets one instead, because
 * the running command may hold a pointer to it. */
void stream_records_write_pending(const struct group_records *g, struct stream_id id)
{
	share_consumers(g);
	write_record(g, RECORD_PENDING, name_of_id(&id), false);
}

void stream_records_renew(const struct group_records *g)
{
	for (unsigned table = 0; table < RECORD_TABLES; table++) {
		if (find_table(g, table) != NULL)
			write_all(g, table, true);
	}
}

/* ---- showing a record in the value ---- */

static void show_consumer(const struct group_records *g, struct slice name, const struct version *v)
{
	struct stream_consumer *c = stream_consumer_find(g->group, stream_name_of(name));
	if (v->dot != 0 || (c != NULL && c->pending.count > 0))
		(void)mut_consumer_set(&g->s->data, g->group, stream_name_of(name),
				       (int64_t)v->time_ms, (int64_t)(v->number - 1));
	else if (c != NULL)
		mut_consumer_remove(&g->s->data, g->group, c);
}

static void show_pending(const struct group_records *g, struct stream_id id,
			 const struct version *v)
{
	struct stream_edit *ed = &g->s->data;
	const struct stream_pending *old = stream_pending_find(g->group, id);
	struct stream_consumer *former = old != NULL ? old->consumer : NULL;
	if (v->dot != 0) {
		const struct stream_name name = stream_name_of(v->consumer);
		struct stream_consumer *c = stream_consumer_find(g->group, name);
		if (c == NULL)
			c = mut_consumer_set(ed, g->group, name, 0, STREAM_NEVER_ACTIVE);
		mut_pending_set(ed, g->group, c, id, v->time_ms, v->number);
	} else {
		(void)mut_pending_remove(ed, g->group, id);
	}
	if (former != NULL && former->pending.count == 0 &&
	    !has_record(g, RECORD_CONSUMER, (struct slice){ former->name, former->name_len }))
		mut_consumer_remove(ed, g->group, former);
}

/* ---- merging ---- */

static bool is_valid(enum record_table table, struct slice name, struct slice record,
		     const struct vector *seen)
{
	struct wire in = wire_of(record);
	for (uint64_t previous = UINT64_MAX; in.left > 0;) {
		const struct version v = next_version(&in);
		(void)wire_require(&in, v.dot < previous && vector_covers(seen, v.dot) &&
						v.time_ms <= INT64_MAX &&
						v.consumer.len <= EFFECT_BYTES_MAX &&
						(table == RECORD_PENDING ||
						 v.number <= (uint64_t)INT64_MAX + 1));
		previous = v.dot;
	}
	return !in.is_bad && (table == RECORD_PENDING ? name.len == sizeof(struct stream_id)
						      : name.len <= EFFECT_BYTES_MAX);
}

static bool has_live_generation(const struct group_records *g, const struct version *v)
{
	for (struct wire named = wire_of(v->generations); named.left > 0;) {
		uint64_t generation = wire_u64(&named);
		for (struct wire live = wire_of(g->generations); live.left > 0;) {
			if (wire_u64(&live) == generation)
				return true;
		}
	}
	return FAULT_BREAKS("stream.records_end_with_their_generation");
}

static void merge_record(const struct group_records *g, enum record_table table, struct slice name,
			 struct slice their_record, const struct sides *sides)
{
	struct replica *r = g->s->o->r;
	unsigned buffers = replica_mark(r);
	const struct slice old = slice_of_buf(stream_field_load(g->s, &g->key[table], name));
	struct buf *merged = replica_buffer(r);
	struct wire ours = wire_of(old), theirs = wire_of(their_record);
	struct version a = next_version(&ours), b = next_version(&theirs);
	while (a.dot != 0 || b.dot != 0) {
		bool is_ours = a.dot >= b.dot, is_theirs = b.dot >= a.dot;
		/* Within a delta, a later operation can have the same dot. */
		const struct version *v = is_theirs ? &b : &a;
		bool is_removed = is_ours != is_theirs &&
				  (vector_covers(is_ours ? sides->theirs : sides->ours, v->dot) ||
				   (is_ours && FAULT_BREAKS("stream.keeps_concurrent_delivery")));
		if (!is_removed && has_live_generation(g, v))
			put_version(merged, v);
		if (is_ours)
			a = next_version(&ours);
		if (is_theirs)
			b = next_version(&theirs);
	}
	if (!slice_equals(slice_of_buf(merged), old)) {
		struct wire versions = wire_of(slice_of_buf(merged));
		const struct version latest = next_version(&versions);
		stream_field_store(g->s, &g->key[table], name, slice_of_buf(merged));
		if (table == RECORD_CONSUMER)
			show_consumer(g, name, &latest);
		else
			show_pending(g, id_of_name(name), &latest);
	}
	replica_release(r, buffers);
}

bool stream_records_apply(const struct group_records *g, struct op *op)
{
	const struct sides sides = { op->ours, op->seen };
	struct wire *in = &op->payload;
	unsigned table = wire_u8(in);
	bool is_announced = wire_u8(in) != 0;
	const struct slice name = wire_bytes(in), record = wire_bytes(in);
	if (in->is_bad || table >= RECORD_TABLES || !is_valid(table, name, record, op->seen))
		return false;
	if (g->group == NULL)
		return true;
	bool existed = is_announced && has_record(g, table, name);
	merge_record(g, table, name, record, &sides);
	if (is_announced && existed != has_record(g, table, name))
		g->s->o->event = existed ? "xgroup-delconsumer" : "xgroup-createconsumer";
	return true;
}

static bool merge_table(const struct group_records *g, enum record_table table, struct slice state,
			const struct sides *sides)
{
	struct nameset listed = nameset_make(g->s->o->r);
	for (struct wire in = wire_of(state); in.left > 0;) {
		const struct slice name = wire_bytes(&in), record = wire_bytes(&in);
		if (in.is_bad || !is_valid(table, name, record, sides->theirs))
			return false;
		merge_record(g, table, name, record, sides);
		nameset_add(&listed, name);
	}
	nameset_index(&listed);
	for (struct wire in = list_names(g, table); in.left > 0;) {
		const struct slice name = wire_bytes(&in);
		if (!nameset_has(&listed, name))
			merge_record(g, table, name, (struct slice){ 0 }, sides);
	}
	return true;
}

bool stream_records_merge(const struct group_records *g, const struct slice tables[RECORD_TABLES],
			  const struct sides *sides)
{
	return merge_table(g, RECORD_CONSUMER, tables[RECORD_CONSUMER], sides) &&
	       merge_table(g, RECORD_PENDING, tables[RECORD_PENDING], sides);
}

void stream_records_prune(const struct group_records *g)
{
	static const struct vector nothing;
	static const struct slice empty[RECORD_TABLES];
	(void)stream_records_merge(g, empty, &(struct sides){ &nothing, &nothing });
}

/* ---- states and digests ---- */

void stream_records_dump(const struct group_records *g, struct buf *out)
{
	if (find_table(g, RECORD_CONSUMER) == NULL && find_table(g, RECORD_PENDING) == NULL)
		return;
	wire_put_bytes(out, g->name);
	for (unsigned table = 0; table < RECORD_TABLES; table++) {
		size_t section = wire_begin_section(out);
		for (struct wire names = list_names(g, table); names.left > 0;) {
			const struct slice name = wire_bytes(&names);
			struct hash_item item;
			if (!find_record(g, table, name, &item))
				continue;
			wire_put_bytes(out, name);
			wire_put_bytes(out, (struct slice){ item.value, item.value_len });
		}
		wire_end_section(out, section);
	}
}

struct digesting {
	const struct group_records *g;
	enum record_table table;
	struct digest *d;
};

static void digest_record(const struct hash_item *item, void *arg)
{
	const struct digesting *t = arg;
	const struct slice name = { item->field, item->field_len };
	struct version shown = { 0 };
	uint64_t hash = digest_mix(t->table, read_value(t->g, t->table, name, &shown));
	hash = digest_bytes(t->d, digest_bytes(t->d, hash, t->g->name), name);
	hash = digest_bytes(t->d, hash, (struct slice){ item->value, item->value_len });
	hash = digest_mix(digest_mix(hash, shown.time_ms), shown.number);
	digest_add(t->d, t->g->s->o, digest_bytes(t->d, hash, shown.consumer));
}

bool stream_records_digest(const struct group_records *g, enum record_table table, struct digest *d)
{
	struct digesting t = { g, table, d };
	const struct entry *hash = find_table(g, table);
	uint64_t limit = d->work + DIGEST_PIECE;
	if (hash == NULL)
		return true;
	do
		d->cursor.at = hash_scan(hash, HASH_EVERY, d->cursor.at, digest_record, &t);
	while (d->cursor.at != 0 && ++d->work < limit);
	return d->cursor.at == 0;
}
