/* Values have no tombstones, so the data does not show what a new primary has removed. Each node
 * therefore records the actions on keys and members from a failover on, until every member has been
 * heard. Replicas do so too, because one may be the primary by the time that the former one
 * returns.
 *
 * The record is two Bloom filters of fixed size. Removals have their own, so that many other writes
 * do not put every new key of the former primary in doubt. It does not outlast the process.
 *
 * Invariant: while `since` is not 0, the filters have every operation on the partition from the
 * term after `since` - 1 on. An error can only report a conflict where there is none.
 */
#include "history/touched.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "cell/change.h"
#include "object/op.h"
#include "types/list/crdt/list_object.h"
#include "types/string/crdt/string_cell.h"

enum {
	FILTER_BYTES_MIN = 16 << 10,
	FILTER_BYTES_MAX = 1 << 20,
	MEMORY_SHARE = 256, /* a filter takes up to 1/n of the shard's node-memory */
	PROBES = 4,
	CROWDED_SHARE = 8, /* with 1/n of its bits set, a filter errs once in 4,096 questions */
};

struct touched {
	uint64_t bits;     /* of each filter; a power of two */
	uint64_t begun_ms; /* of the latest term */
	uint64_t since[BH_PARTITIONS];
	uint16_t flushed[BH_PARTITIONS]; /* a bit for each database */
	struct filter {
		uint64_t *word, set_bits;
	} filter[2];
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
		t->filter[i].word = mem_calloc(1, bytes);
	return t;
}

void touched_free(struct replica *r)
{
	for (unsigned i = 0; i < 2 && r->touched != NULL; i++)
		mem_free(r->touched->filter[i].word);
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

uint64_t touched_member(struct slice name)
{
	return hash_xxh3(name.ptr, name.len) | 1;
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
	struct filter *f = &t->filter[action == ACTION_REMOVE];
	const uint64_t hash = hash_of(u, action);
	for (unsigned i = 0; i < PROBES; i++) {
		const uint64_t bit = probe(t, hash, i);
		f->set_bits += !(f->word[bit / 64] >> bit % 64 & 1);
		f->word[bit / 64] |= 1ull << bit % 64;
	}
}

static bool has(const struct touched *t, struct unit u, enum write_action action)
{
	const struct filter *f = &t->filter[action == ACTION_REMOVE];
	const uint64_t hash = hash_of(u, action);
	for (unsigned i = 0; i < PROBES; i++) {
		const uint64_t bit = probe(t, hash, i);
		if (!(f->word[bit / 64] >> bit % 64 & 1))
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
	const struct unit member = { key.db, key.key, touched_member(wire_bytes(&payload)) };
	const unsigned event = wire_u8(&payload);
	if (event != EVENT_NONE)
		add(t, key, ACTION_ADD);
	note_change(t, member, event == EVENT_WRITE && !has_value ? EVENT_INCREMENT : event);
}

static void note_list(struct touched *t, struct unit key, struct wire payload)
{
	struct slice value;
	add(t, key, ACTION_ADD);
	if (list_op_inserts(payload, &value))
		add(t, (struct unit){ key.db, key.key, touched_member(value) }, ACTION_SET);
}

void touched_note(struct replica *r, unsigned partition, struct slice op)
{
	struct touched *t = r->touched;
	struct wire in = wire_of(op);
	if (t->since[partition] == 0)
		return;
	const unsigned head = wire_u8(&in), target = head & (BH_MEMBER_DBS - 1);
	(void)wire_take(&in, 1 + sizeof(uint64_t));
	const struct unit key = { head >> OP_DB_SHIFT, wire_bytes(&in), 0 };
	if (target == OP_FLUSH) {
		const unsigned db = wire_u8(&in);
		t->flushed[partition] |= (uint16_t)(db < BH_MEMBER_DBS ? 1u << db : UINT16_MAX);
	} else if (target == TYPE_STRING) {
		note_string(t, key, in);
	} else if (target == TYPE_LIST) {
		note_list(t, key, in);
	} else if (target < TYPE__COUNT && r->types[target]->collection != NULL) {
		note_element(t, key, r->types[target]->content != CELL_NOTHING, in);
	} else {
		add(t, key, target == TYPE_STREAM ? ACTION_ADD : ACTION_SET);
	}
}

/* ---- questions ---- */

bool touched_is_complete(const struct replica *r, unsigned partition, const struct vector *late)
{
	const uint64_t since = r->touched != NULL ? r->touched->since[partition] : 0;
	return since != 0 && vector_term(late) >= since - 1;
}

bool touched_is_crowded(const struct replica *r)
{
	const struct touched *t = r->touched;
	return t->filter[0].set_bits > t->bits / CROWDED_SHARE ||
	       t->filter[1].set_bits > t->bits / CROWDED_SHARE;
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
