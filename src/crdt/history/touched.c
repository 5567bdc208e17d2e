/* Values have no tombstones, so the data does not show what a new primary has removed. Each node
 * therefore records the actions on keys and members from a failover on, until every member has been
 * heard. Replicas do so too, because one may be the primary by the time that the former one
 * returns.
 *
 * The record is two Bloom filters of fixed size. Removals have their own, so that many other writes
 * do not put every new key of the former primary in doubt. It does not outlast the process.
 *
 * A command that changes nothing may still mean something (store/intent.h). Its intent travels as
 * an operation that removes no type, so that replicas record it and WAIT covers it:
 *
 *   payload:  0 varint | enum intent_unit u8 | action u8 | the key may not show it u8 | member u64
 *
 * Invariant: while `since` is not 0, the filters have every operation on the partition from the
 * term after `since` - 1 on. An error can only report a conflict where there is none.
 */
#include "history/touched.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/store/gate.h"
#include "cell/change.h"
#include "object/key.h"
#include "object/op.h"
#include "types/list/crdt/list_object.h"
#include "types/stream/crdt/stream_object.h"
#include "types/string/crdt/string_cell.h"

enum {
	FILTER_BYTES_MIN = 16 << 10,
	FILTER_BYTES_MAX = 1 << 20,
	MEMORY_SHARE = 256, /* a filter takes up to 1/n of the shard's node-memory */
	PROBES = 4,
	ACKNOWLEDGED_MAX = 1024,
};

struct touched {
	uint64_t bits;     /* of each filter; a power of two */
	uint64_t begun_ms; /* of the latest term */
	uint64_t since[BH_PARTITIONS];
	uint16_t flushed[BH_PARTITIONS]; /* a bit for each database */
	uint64_t *filter[2];
	/* The latest INTENT_PENDING. They finish a job, so a filter's errors would lose one. */
	uint64_t acknowledged[ACKNOWLEDGED_MAX], acknowledgements;
};

/* A key, or one of its members. */
struct unit {
	unsigned db;
	struct slice key;
	uint64_t member;
};

static struct touched *create(const struct replica *r)
{
	const uint64_t memory = r->sh->node_part_bytes;
	uint64_t bytes = FILTER_BYTES_MAX;
	while (memory != 0 && bytes > FILTER_BYTES_MIN && bytes > memory / MEMORY_SHARE)
		bytes /= 2;
	struct touched *t = mem_calloc(1, sizeof(*t));
	t->bits = 8 * bytes;
	for (unsigned i = 0; i < 2; i++)
		t->filter[i] = mem_calloc(1, bytes);
	return t;
}

void touched_free(struct replica *r)
{
	for (unsigned i = 0; i < 2 && r->touched != NULL; i++)
		mem_free(r->touched->filter[i]);
	mem_free(r->touched);
	r->touched = NULL;
}

void touched_begin(struct replica *r, unsigned partition, uint64_t before, uint64_t term)
{
	if (r->touched == NULL)
		r->touched = create(r);
	struct touched *t = r->touched;
	t->begun_ms = r->sh->now_ms;
	if (term & TERM_IS_RETROACTIVE)
		t->since[partition] = term + 1;
	else if (t->since[partition] == 0)
		t->since[partition] = before + 1;
}

void touched_lose_track(struct replica *r, unsigned partition)
{
	if (r->touched != NULL)
		r->touched->since[partition] = 0;
}

void touched_maintain(struct replica *r)
{
	if (r->touched != NULL && r->stable_ms > r->touched->begun_ms)
		touched_free(r);
}

uint64_t touched_member(enum intent_unit unit, struct slice group, struct slice name)
{
	if (unit == INTENT_KEY || unit == INTENT_RANGE)
		return unit == INTENT_KEY ? MEMBER_NONE : MEMBER_RANGE;
	const uint64_t words[] = { unit, hash_xxh3(group.ptr, group.len),
				   hash_xxh3(name.ptr, name.len) };
	return hash_xxh3(words, sizeof(words)) | 1;
}

static uint64_t hash_of(struct unit u, enum write_action action)
{
	const uint64_t words[] = { hash_xxh3(u.key.ptr, u.key.len), u.member, u.db, action };
	return hash_xxh3(words, sizeof(words));
}

static uint64_t probe(const struct touched *t, uint64_t hash, unsigned i)
{
	return (hash + i * (hash >> 32 | 1)) & (t->bits - 1);
}

static void add(struct touched *t, struct unit u, enum write_action action)
{
	uint64_t *filter = t->filter[action == ACTION_REMOVE];
	const uint64_t hash = hash_of(u, action);
	for (unsigned i = 0; i < PROBES; i++) {
		const uint64_t bit = probe(t, hash, i);
		filter[bit / 64] |= 1ull << bit % 64;
	}
}

static bool has(const struct touched *t, struct unit u, enum write_action action)
{
	const uint64_t *filter = t->filter[action == ACTION_REMOVE];
	const uint64_t hash = hash_of(u, action);
	for (unsigned i = 0; i < PROBES; i++) {
		const uint64_t bit = probe(t, hash, i);
		if (!(filter[bit / 64] >> bit % 64 & 1))
			return false;
	}
	return true;
}

/* ---- operations ---- */

/* A change without an event only maintains metadata. */
static void note_change(struct touched *t, struct unit u, unsigned event)
{
	if (event == EVENT_INCREMENT || event == EVENT_INCREMENT_FLOAT)
		add(t, u, ACTION_ADD);
	else if (event == EVENT_REMOVE || event == EVENT_EXPIRED)
		add(t, u, ACTION_REMOVE);
	else if (event != EVENT_NONE)
		add(t, u, ACTION_SET);
}

static void note_string(struct touched *t, struct unit key, struct wire payload)
{
	const unsigned kind = wire_u8(&payload);
	if (kind != STRING_OP_REWRITE)
		note_change(t, key, kind == STRING_OP_CHANGE ? wire_u8(&payload) : EVENT_WRITE);
}

static void note_element(struct touched *t, struct unit key, bool has_value, struct wire payload)
{
	const struct unit member = { key.db, key.key,
				     touched_member(INTENT_MEMBER, (struct slice){ 0 },
						    wire_bytes(&payload)) };
	const unsigned event = wire_u8(&payload);
	if (event != EVENT_NONE)
		add(t, key, ACTION_ADD);
	note_change(t, member, event == EVENT_WRITE && !has_value ? EVENT_INCREMENT : event);
}

static void note_list(struct touched *t, struct unit key, struct wire payload)
{
	const enum write_action action = list_op_action(payload);
	add(t, key, ACTION_ADD);
	if (action != ACTION_ADD)
		add(t, (struct unit){ key.db, key.key, MEMBER_ELEMENT }, action);
}

static void note_stream(struct touched *t, struct unit u, struct wire payload)
{
	struct slice group;
	enum write_action action;
	add(t, u, ACTION_ADD);
	if (stream_op_sets_id(payload))
		add(t, (struct unit){ u.db, u.key, MEMBER_LAST_ID }, ACTION_SET);
	if (stream_op_sets_limits(payload))
		add(t, (struct unit){ u.db, u.key, MEMBER_LIMITS }, ACTION_SET);
	if (!stream_op_group(payload, &group, &action))
		return;
	u.member = touched_member(INTENT_GROUP, group, (struct slice){ 0 });
	add(t, u, action);
}

static void note_intent(struct touched *t, struct unit u, struct wire payload)
{
	(void)wire_varint(&payload);
	const unsigned unit = wire_u8(&payload), action = wire_u8(&payload);
	const bool is_unseen = wire_u8(&payload) != 0;
	u.member = wire_u64(&payload);
	if (unit == INTENT_PENDING) {
		t->acknowledged[t->acknowledgements++ % ACKNOWLEDGED_MAX] =
			hash_of(u, ACTION_REMOVE);
		return;
	}
	add(t, u, action == ACTION_SET ? ACTION_SET : ACTION_REMOVE);
	if (unit == INTENT_CONSUMER)
		add(t, (struct unit){ u.db, u.key, MEMBER_CONSUMER }, ACTION_REMOVE);
	if (is_unseen)
		add(t, (struct unit){ u.db, u.key, MEMBER_INTENDED }, ACTION_REMOVE);
}

void touched_note(struct replica *r, unsigned partition, struct slice op)
{
	struct touched *t = r->touched;
	struct wire in = wire_of(op);
	const unsigned head = wire_u8(&in), target = head & (BH_MEMBER_DBS - 1);
	if (t->since[partition] == 0 || head == OP_MERGE)
		return;
	(void)wire_take(&in, 1 + sizeof(uint64_t));
	const struct unit key = { head >> OP_DB_SHIFT, wire_bytes(&in), 0 };
	if (target == OP_FLUSH) {
		const unsigned db = wire_u8(&in);
		t->flushed[partition] |= (uint16_t)(db < BH_MEMBER_DBS ? 1u << db : UINT16_MAX);
	} else if (target == TYPE_STRING) {
		note_string(t, key, in);
	} else if (target == TYPE_LIST) {
		note_list(t, key, in);
	} else if (target == TYPE_STREAM) {
		note_stream(t, key, in);
	} else if (target == OP_REMOVES_ONLY && in.left > 0 && in.at[0] == 0) {
		note_intent(t, key, in);
	} else if (target < TYPE__COUNT && r->types[target]->collection != NULL) {
		note_element(t, key, r->types[target]->content != CELL_NOTHING, in);
	} else {
		add(t, key, ACTION_SET);
		if (target == OP_REFERENCE && wire_u8(&in) == OP_REFERENCE_RANGE)
			add(t, (struct unit){ key.db, key.key, MEMBER_RANGE }, ACTION_REMOVE);
	}
}

void touched_record_intent(struct replica *r, unsigned db, const struct key *k,
			   const struct intent *intent)
{
	struct shard *sh = r->sh;
	if (r->touched == NULL || r->touched->since[k->partition] == 0)
		return;
	const struct object o = key_object(r, db, k, TYPE_STRING);
	const bool is_unseen = intent->unit != INTENT_KEY || keyspace_find(sh, db, k) != NULL;
	if (gate_has(sh->page, GATE_MERGING) &&
	    r->is_unfinished[k->partition]) /* as for any write: merge/record.c */
		tx_out_of_room(sh, TX_SHORT_OF_LOG, "a write to a half-merged partition");
	sh->tx.fixed_stamp = tx_stamp(sh);
	struct buf *out = op_begin(&o, OP_REMOVES_ONLY, 0);
	wire_put_varint(out, 0);
	wire_put_u8(out, intent->unit);
	wire_put_u8(out, intent->is_set ? ACTION_SET : ACTION_REMOVE);
	wire_put_u8(out, is_unseen);
	wire_put_u64(out, touched_member(intent->unit,
					 (struct slice){ intent->group, intent->group_len },
					 (struct slice){ intent->name, intent->name_len }));
	object_op_end(&o);
	sh->tx.fixed_stamp = 0;
}

/* ---- questions ---- */

bool touched_was_acknowledged(const struct replica *r, const struct unsent_write *w)
{
	const uint64_t hash = hash_of((struct unit){ w->db, w->key, w->member }, ACTION_REMOVE);
	const struct touched *t = r->touched;
	for (uint64_t i = 0; t != NULL && i < t->acknowledgements && i < ACKNOWLEDGED_MAX; i++) {
		if (t->acknowledged[i] == hash)
			return true;
	}
	return false;
}

bool touched_is_complete(const struct replica *r, unsigned partition, const struct vector *late)
{
	const uint64_t since = r->touched != NULL ? r->touched->since[partition] : 0;
	return since != 0 && vector_term(late) >= since - 1;
}

bool touched_was_flushed(const struct replica *r, unsigned partition, unsigned db)
{
	return r->touched->flushed[partition] >> db & 1;
}

bool touched_conflicts(const struct replica *r, const struct unsent_write *w, uint64_t member,
		       enum write_action action, bool is_absent)
{
	const struct unit u = { w->db, w->key, member };
	for (enum write_action theirs = 0; theirs < ACTION__COUNT; theirs++) {
		if ((theirs != action || action == ACTION_SET) &&
		    (theirs == ACTION_REMOVE || !is_absent) && has(r->touched, u, theirs))
			return true;
	}
	return false;
}
