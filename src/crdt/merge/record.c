/* The recorder is an effect tap. While a transaction runs it collects operations in
 * sh->recording.ops, where savepoints and rollbacks cut them off; before the commit it groups them
 * into one delta per partition.
 *
 * Invariant: a write, its metadata, its vector and its backlog record commit atomically.
 */
#include "merge/merge.h"

#include <stdlib.h>
#include <sys/param.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/catalog.h"
#include "bulkhead/store/gate.h"
#include "bulkhead/store/memory.h"
#include "object/stamps.h"
#include "object/subscribers.h"
#include "plain/plain.h"
#include "crdt-local.h"
#include "types/stream/crdt/stream_object.h"
#include "types/string/crdt/string_cell.h"

/* In sh->recording.ops each section follows a 16-bit tag: its partition, or this for a message. */
enum { TAG_PUBLISH = BH_PARTITIONS };

enum {
	/* A grown backlog outlasts the sending by this, in case a peer has to ask again. */
	GROWN_BACKLOG_MS = 10 * 1000,
	GROWN_WHEN_FULL_MS = 1000,
	QUEUED_TRANSACTIONS_MAX = 8, /* large ones, for which the backlog grows further */
};

static struct replica *replica_of(const struct shard *sh)
{
	return (struct replica *)((uintptr_t)sh->recording.recorder -
				  offsetof(struct replica, recorder));
}

/* ---- effects ---- */

static void record_flush_of(struct replica *r, const struct effect *flush)
{
	const struct key k = { .partition = (uint8_t)flush->partition };
	const struct object o = key_object(r, 0, &k, TYPE_STRING);
	audit_cancel(r, k.partition);
	wire_put_u8(op_begin(&o, OP_FLUSH, 0),
		    flush->db == EFFECT_ALL_DBS ? OP_ALL_DBS : flush->db);
	object_op_end(&o);
}

static void record_flush(struct replica *r, struct effect flush)
{
	const bool is_whole = flush.partition == EFFECT_ALL_PARTITIONS;
	const unsigned end = is_whole ? r->end : flush.partition + 1u;
	for (unsigned p = is_whole ? r->first : flush.partition; p < end; p++) {
		flush.partition = (uint16_t)p;
		if (replica_is_plain(r, p))
			effects_record(r, &flush);
		else if (replicated_keeps_metadata(r->sh)) /* else it has never been written */
			record_flush_of(r, &flush);
	}
}

/* A write has seen the values that lost a type conflict, and they must not resurface after it. */
static void remove_shadows(struct replica *r, unsigned db, const struct key *k)
{
	for (unsigned type = 0; type < TYPE__COUNT; type++) {
		struct object o = key_object(r, db, k, type);
		o.data_db = hidden_db(db, HIDDEN_SHADOW + type);
		if (object_data(&o) == NULL)
			continue;
		if (type == TYPE_STRING) {
			string_object.record_removal(&o);
			continue;
		}
		if (object_has_meta(&o))
			object_types[type]->record_removal(&o);
		object_drop(&o, o.data_db, k);
		(void)op_begin(&o, OP_REMOVES_ONLY, 1u << type);
		object_op_end(&o);
	}
}

/* Effects without a type concern the string's cell, which also holds the TTL of any key. */
static void record_key_effect(struct replica *r, const struct effect *e)
{
	struct key k = { .ptr = e->key, .len = e->key_len, .partition = (uint8_t)e->partition };
	unsigned tables = key_hidden_tables(r->sh, e->db, e->partition);
	int type = effect_value_type(e);
	struct object o = key_object(r, e->db, &k, type >= 0 ? (unsigned)type : TYPE_STRING);
	bool is_set = e->kind == EFFECT_STRING_SET && r->sh->recording.intent.use == STRING_PLAIN;
	if (tables != 0 || !is_set) /* else nothing is looked up */
		k.hash = hash_bytes(k.ptr, k.len);
	struct buf *ops = &r->sh->recording.ops;
	const size_t first_op = ops->len;
	effect_spill_removals(r->sh, e, ops);
	const bool is_bare = tx_has_scope(r->sh) && key_tables_with(r->sh, e->db, &k, tables) == 0;
	if (tables & ALL_TYPES << HIDDEN_SHADOW)
		remove_shadows(r, e->db, &k);
	if (tables != 0 && (e->kind == EFFECT_STRING_SET || e->kind == EFFECT_KEY_REMOVE))
		registry_remove_collections(r, e, &k);
	o.reason = e->kind == EFFECT_STRING_SET ? REMOVE_OVERWRITTEN : e->reason;
	if (is_set && (tables == 0 || !object_has_meta(&o)))
		string_record_plain_set(&o, e);
	else if (e->kind == EFFECT_ZSET_REMOVE_RANGE)
		reference_record_range(&o, e);
	else
		object_types[o.type]->record(&o, e);
	if ((tables & 1u << (HIDDEN_META + TYPE_STRING)) &&
	    object_types[o.type]->outlives_removal(e)) {
		o = key_object(r, e->db, &k, TYPE_STRING);
		o.data_db = hidden_db(e->db, HIDDEN_SHADOW + TYPE_STRING);
		string_note_key_ttl(&o);
	}
	if (is_bare && ops->len > first_op)
		memcpy(ops->data + first_op, &(uint16_t){ e->partition | OP_TAG_BARE },
		       sizeof(uint16_t));
}

/* Gives the change a position that replies or acknowledgements can wait for. */
static void record_library_change(struct replica *r, uint64_t stamp)
{
	_Atomic uint64_t *position = &r->sh->page->replica.libraries_stamp;
	if (!r->config.is_strong) {
		*position = MAX(*position + 1, stamp);
	} else if (!replica_is_read_only(r)) {
		record_mark(r);
		backlog_claim(r->sh);
	}
}

static void emit(struct effect_sink *sink, const struct effect *e)
{
	struct replica *r = (struct replica *)(void *)sink;
	struct shard *sh = r->sh;
	effect_tap_pass(&r->tap, e);
	if (sh->tx.fixed_stamp != 0 || e->kind == EFFECT_VECTOR_ADD)
		return;
	/* A cross-shard write may have been admitted before the gate closed (in_place.c). */
	if (gate_has(sh->page, GATE_MERGING) &&
	    (e->kind == EFFECT_FLUSH ||
	     (e->partition < BH_PARTITIONS && r->is_unfinished[e->partition])))
		tx_out_of_room(sh, TX_SHORT_OF_LOG, "a write to a half-merged partition");
	unsigned mark = replica_mark(r);
	sh->tx.fixed_stamp = e->stamp;
	if (e->kind == EFFECT_FLUSH)
		record_flush(r, *e);
	else if (e->partition != EFFECT_ALL_PARTITIONS)
		(form_prepare_write(r, e->partition) ? effects_record : record_key_effect)(r, e);
	else if (e->kind == EFFECT_LIBRARY_PUT || e->kind == EFFECT_LIBRARY_REMOVE ||
		 (e->kind == EFFECT_LIBRARY_VERSION && catalog_is_mark(e->member, e->member_len)))
		record_library_change(r, e->stamp);
	sh->tx.fixed_stamp = 0;
	sh->recording.intent.use = STRING_PLAIN;
	r->prior.tx = 0;
	replica_release(r, mark);
}

/* ---- hooks ---- */

static bool is_plain(struct shard *sh, unsigned partition)
{
	return replica_is_plain(replica_of(sh), partition);
}

static void before(struct shard *sh, const struct entry *e, const void *member, uint64_t len)
{
	struct prior *p = &replica_of(sh)->prior;
	*p = (struct prior){ .tx = sh->tx.id, .value = p->value };
	buf_clear(&p->value);
	if (e == NULL)
		return;
	const struct object_type *type = object_types[entry_type(e)];
	if (type->read_prior != NULL)
		type->read_prior(replica_of(sh), e, (struct slice){ member, len }, p);
}

/* A new collection does not inherit a TTL that has outlived its value. */
static void created(struct shard *sh, unsigned db, const struct key *k)
{
	struct replica *r = replica_of(sh);
	struct object o = key_object(r, db, k, TYPE_STRING);
	if (!object_has_meta(&o) || replica_is_plain(r, k->partition))
		return;
	unsigned mark = replica_mark(r);
	o.data_db = hidden_db(db, HIDDEN_SHADOW + TYPE_STRING);
	sh->tx.fixed_stamp = tx_stamp(sh);
	string_clear(&o, CLEAR_TTLS);
	sh->tx.fixed_stamp = 0;
	replica_release(r, mark);
}

static void accessed(struct shard *sh, unsigned db, const struct key *k, const struct entry *e)
{
	accesses_note(replica_of(sh), db, k, e);
}

static void subscribed(struct shard *sh, enum channel_kind kind, const void *name, uint32_t len)
{
	subscribers_note(replica_of(sh), (struct channel_name){ kind, len, name });
}

static bool published(struct shard *sh, enum channel_kind kind, const void *channel,
		      uint32_t channel_len, const void *message, size_t len)
{
	enum { HEAD_BYTES = 2 + VARINT_BYTES_MAX };
	struct replica *r = replica_of(sh);
	uint64_t bytes = HEAD_BYTES + len + channel_len;
	if (bytes > PORTABLE_ITEM_BYTES_MAX || !backlog_takes(sh, 1, bytes))
		return false;
	if (replica_is_read_only(r))
		return true; /* a script's, which stays on this node */
	struct buf *out = op_begin_tagged(r, TAG_PUBLISH);
	wire_put_u8(out, key_partition(channel, channel_len));
	wire_put_u8(out, kind);
	wire_put_bytes(out, (struct slice){ channel, channel_len });
	buf_append(out, message, len);
	wire_end_section(out, r->op_begin);
	return true;
}

static bool was_delivered(struct shard *sh, unsigned db, const struct key *k, const void *group,
			  uint32_t len, struct stream_id id)
{
	struct replica *r = replica_of(sh);
	struct object o = key_object(r, db, k, TYPE_STREAM);
	unsigned mark = replica_mark(r);
	const bool was = !replica_is_plain(r, k->partition) &&
			 stream_object_was_delivered(&o, (struct slice){ group, len }, id);
	replica_release(r, mark);
	return was;
}

/* ---- deltas ---- */

struct tagged {
	unsigned tag;
	struct slice bytes;
};

/* Within a tag, in the order of the writes. */
static int by_tag(const void *a, const void *b)
{
	const struct tagged *x = a, *y = b;
	if (x->tag != y->tag)
		return x->tag < y->tag ? -1 : 1;
	return x->bytes.ptr < y->bytes.ptr ? -1 : 1;
}

static const struct tagged *sort_ops(struct replica *r, size_t *ret_count)
{
	struct buf *index = replica_buffer(r);
	bool is_sorted = true;
	struct tagged op = { 0 };
	for (struct wire in = wire_of(slice_of_buf(&r->sh->recording.ops)); in.left > 0;) {
		unsigned tag = (unsigned)wire_word(&in, sizeof(uint16_t)) & ~(unsigned)OP_TAG_FLAGS;
		is_sorted &= tag >= op.tag;
		op = (struct tagged){ tag, wire_section(&in) };
		buf_append(index, &op, sizeof(op));
	}
	*ret_count = index->len / sizeof(op);
	if (!is_sorted)
		qsort(index->data, *ret_count, sizeof(op), by_tag);
	return (const void *)index->data;
}

/* Writes the head of the partition's next delta and adds it to the vector. */
static void issue(struct replica *r, unsigned partition, const struct span *span, struct buf *out)
{
	delta_put_head(out, partition, span, replicated_vector(r->sh, partition));
	(void)mut_vector_add(r->sh, partition, span); /* replica_own_span() always fits */
	r->is_reported[partition] = false;
	r->sh->page->replica.deltas_made++;
}

/* A delta that has been issued. Its operations are copied only once, into the backlog. */
struct issued {
	const struct tagged *ops;
	size_t count;
	uint64_t head_bytes, bytes;
};

/* Issues the delta of the first partition among the operations, and appends its head. */
static struct issued issue_ops(struct replica *r, const struct tagged *ops, size_t count,
			       uint64_t stamp, struct buf *heads)
{
	struct span span = replica_own_span(r, ops->tag);
	const size_t begin = heads->len;
	uint8_t length[VARINT_BYTES_MAX];
	span.last = stamp;
	issue(r, ops->tag, &span, heads);
	struct issued d = { ops, 0, heads->len - begin, heads->len - begin };
	for (; d.count < count && ops[d.count].tag == ops->tag; d.count++)
		d.bytes += varint_encode(length, ops[d.count].bytes.len) + ops[d.count].bytes.len;
	return d;
}

static void append_issued(struct replica *r, const struct issued *d, struct wire *heads)
{
	struct shard *sh = r->sh;
	uint64_t at = backlog_begin(sh, BACKLOG_OWN, d->bytes);
	at = backlog_write(sh, at, wire_take(heads, d->head_bytes));
	for (const struct tagged *op = d->ops; op < d->ops + d->count; op++) {
		uint8_t length[VARINT_BYTES_MAX];
		const size_t len = varint_encode(length, op->bytes.len);
		at = backlog_write(sh, at, (struct slice){ length, len });
		at = backlog_write(sh, at, op->bytes);
	}
}

/* A flush leaves a partition that has never been written as it is: this node may not be meant to
 * hold it. Returns how many operations the first partition has if they are such, and else 0. */
static size_t count_idle_flushes(const struct replica *r, const struct tagged *ops, size_t count)
{
	size_t n = 0;
	if (replicated_vector(r->sh, ops->tag)->count > 0)
		return 0;
	for (; n < count && ops[n].tag == ops->tag; n++) {
		if ((ops[n].bytes.ptr[0] & (BH_MEMBER_DBS - 1)) != OP_FLUSH)
			return 0;
	}
	return n;
}

static uint64_t unsent_bytes(const struct replica *r)
{
	const struct replica_words *ring = &r->sh->page->replica;
	const uint64_t from = MAX(r->unsent, ring->begin);
	return ring->end - MIN(from, ring->end);
}

/* Returns false if peers have to get the transaction by a state sync. The records take the place of
 * the operations' buffer, which the transaction's memory includes and its end frees. */
static bool reserve_backlog(struct replica *r, uint64_t records, uint64_t bytes)
{
	struct shard *sh = r->sh;
	const uint64_t debug_max = sh->recording.delta_bytes_max;
	const bool fits = backlog_takes(sh, records, bytes);
	if (bytes > DELTA_BYTES_MAX || (debug_max != 0 && bytes > debug_max) ||
	    r->omitted_tx == sh->tx.begun_id)
		return false;
	if (!r->config.may_grow_backlog || (fits && bytes <= r->config.backlog_bytes / 2))
		return fits;
	const uint64_t queued = MIN(unsent_bytes(r) + bytes, QUEUED_TRANSACTIONS_MAX * bytes);
	r->grown_ms = sh->now_ms;
	if (!memory_is_over_node_limit(sh) && memory_allows_keeping(sh, 2 * queued) &&
	    backlog_grow(sh, records, queued))
		return true;
	return fits || (memory_allows_keeping(sh, 0) && backlog_grow(sh, records, bytes));
}

void record_maintain(struct replica *r)
{
	struct shard *sh = r->sh;
	if (r->grown_ms == 0)
		return;
	if (unsent_bytes(r) > r->config.backlog_bytes / 2)
		r->grown_ms = sh->now_ms;
	if (sh->now_ms - r->grown_ms <
	    (memory_is_over_node_limit(sh) ? GROWN_WHEN_FULL_MS : GROWN_BACKLOG_MS))
		return;
	backlog_shrink(sh, r->config.backlog_bytes);
	r->grown_ms = 0;
}

static void prepare(struct shard *sh)
{
	struct replica *r = replica_of(sh);
	struct issued deltas[BH_PARTITIONS];
	size_t count, at = 0, records = 0;
	replica_release(r, 0); /* also what a command that was cut short has left */
	const struct tagged *ops = sort_ops(r, &count);
	struct buf *heads = replica_buffer(r);
	uint64_t stamp = tx_stamp(sh), bytes = 0;
	while (at < count && ops[at].tag != TAG_PUBLISH) {
		const size_t idle = count_idle_flushes(r, ops + at, count - at);
		at += idle;
		if (idle > 0)
			continue;
		deltas[records] = issue_ops(r, ops + at, count - at, stamp, heads);
		at += deltas[records].count;
		bytes += deltas[records++].bytes;
	}
	if (reserve_backlog(r, records, bytes)) {
		struct wire in = wire_of(slice_of_buf(heads));
		for (size_t i = 0; i < records; i++)
			append_issued(r, &deltas[i], &in);
	} else {
		backlog_append(r->sh, BACKLOG_OMITTED, (struct slice){ 0 });
		records = 1;
		bytes = 0;
	}
	for (; at < count; at++) {
		bytes += ops[at].bytes.len;
		if (backlog_takes(sh, ++records, bytes))
			backlog_append(r->sh, BACKLOG_PUBLISH, ops[at].bytes);
	}
	replica_release(r, 0);
}

static bool leads_any(const struct replica *r)
{
	unsigned fenced = 0;
	for (unsigned i = 0; i < BH_PARTITIONS / 64 && r->sh->fence.is_in_use; i++)
		fenced += (unsigned)__builtin_popcountll(r->sh->fence.partitions[i]);
	return r->sh->fence.has_primary && fenced < r->end - r->first;
}

/* Gossip finds the cuts of a primary's backlogs by these records. With a gate, rounds make them.
 * The section of a round has no write of this node. */
static void section_begun(struct shard *sh, struct log_point point)
{
	struct replica *r = replica_of(sh);
	const struct round_words *round = &sh->page->round;
	if (leads_any(r) && !r->config.has_gate &&
	    !(shardpage_is_in_round(sh->page) && round->logged == round->staged))
		backlog_append(r->sh, BACKLOG_SECTION,
			       (struct slice){ (const uint8_t *)&point, sizeof(point) });
}

static void committed(struct shard *sh)
{
	if (!replica_of(sh)->config.has_gate)
		backlog_publish(sh);
}

void record_span(struct replica *r, unsigned partition, const struct span *span)
{
	struct buf *delta = replica_buffer(r);
	issue(r, partition, span, delta);
	if (!replica_is_plain(r, partition))
		form_keep_metadata(r);
	if (backlog_takes(r->sh, 1, delta->len))
		backlog_append(r->sh, BACKLOG_OWN, slice_of_buf(delta));
	else
		backlog_append(r->sh, BACKLOG_OMITTED, (struct slice){ 0 });
}

void record_merge_epochs(struct replica *r, unsigned partition, uint64_t first_ms)
{
	const struct span span = { first_ms, replicated_epoch_start_ms(r->sh, partition),
				   tx_stamp(r->sh) };
	record_span(r, partition, &span);
}

void record_end_epoch(struct replica *r, unsigned partition)
{
	uint64_t epoch_start_ms = tx_stamp_ms(replica_own_last(r, partition)) + 1;
	if (epoch_start_ms > replicated_epoch_start_ms(r->sh, partition))
		mut_partition_epoch(r->sh, partition, epoch_start_ms);
}

void record_mark(struct replica *r)
{
	if (r->marked_tx != r->sh->tx.id)
		backlog_append(r->sh, BACKLOG_MARK, (struct slice){ 0 });
	r->marked_tx = r->sh->tx.id;
}

void record_attach(struct replica *r)
{
	r->recorder = (struct write_recorder){ .before = before,
					       .is_plain = is_plain,
					       .created = created,
					       .accessed = accessed,
					       .subscribed = subscribed,
					       .published = published,
					       .prepare = prepare,
					       .section_begun = section_begun,
					       .committed = committed,
					       .was_delivered = was_delivered };
	r->sh->recording.recorder = &r->recorder;
	r->sh->recording.intent.use = STRING_PLAIN;
	r->sh->recording.is_strong = r->config.is_strong;
	r->tap.sink.emit = emit;
	effect_tap_attach(&r->sh->sink, &r->tap);
	r->log.prune = prune_ops;
	tx_log_attach(r->sh, &r->log);
}

void record_detach(struct replica *r)
{
	effect_tap_detach(&r->sh->sink, &r->tap);
	tx_log_detach(r->sh, &r->log);
	r->sh->recording.recorder = NULL;
}
