/* Collects the conflicts of the open transaction.
 *
 * Invariant: they reach the shardpage only if it commits.
 */
#include "cell/cell-local.h"

#include "object/object-local.h"
#include "object/stamps.h"
#include "replica-local.h"

/* All but the time and the count. */
static bool is_repetition(const struct conflict_entry *a, const struct conflict_entry *b)
{
	const size_t from = offsetof(struct conflict_entry, key_len);
	return memcmp((const char *)a + from, (const char *)b + from, sizeof(*a) - from) == 0;
}

static void add(const struct object *o, enum conflict_outcome outcome, uint64_t winner,
		uint64_t loser)
{
	struct buf *pending = &o->r->conflicts;
	struct conflict_entry c = { .time_ms = o->sh->now_ms,
				    .count = 1,
				    .key_len = o->key->len,
				    .winner = (uint16_t)stamp_node(winner),
				    .loser = (uint16_t)stamp_node(loser),
				    .db = (uint16_t)(o->db % STAGED_DB),
				    .type = (uint8_t)o->type,
				    .outcome = (uint8_t)outcome };
	memcpy(c.key, o->key->ptr, c.key_len < sizeof(c.key) ? c.key_len : sizeof(c.key));
	struct conflict_entry *last =
		pending->len > 0 ? (void *)(pending->data + pending->len - sizeof(c)) : NULL;
	if (last != NULL && is_repetition(last, &c))
		last->count++;
	else if (pending->len < CONFLICT_LOG_ENTRIES * sizeof(c))
		buf_append(pending, &c, sizeof(c));
}

void conflict_note(const struct object *o, enum conflict_outcome outcome, uint64_t winner,
		   uint64_t loser)
{
	o->sh->page->replica.conflicts[o->type]++;
	add(o, outcome, winner, loser);
}

void conflict_note_late(const struct object *o, enum conflict_outcome outcome, uint64_t write)
{
	o->sh->page->replica.late_writes++;
	o->sh->page->replica.late_write_ms = o->sh->now_ms;
	conflict_note(o, outcome, 0, write);
}

void conflict_note_writes(const struct object *o, uint64_t dot, uint64_t other)
{
	conflict_note(o, CONFLICT_LATER_WRITE, dot > other ? dot : other,
		      dot > other ? other : dot);
}

/* Returns the dot of the operation that is being merged; a state is merged under a local stamp. */
static uint64_t merged_dot(const struct object *o)
{
	const struct span own = replica_own_span(o->r, o->key->partition);
	return span_covers(&own, o->sh->tx.fixed_stamp) ? 0 : o->sh->tx.fixed_stamp;
}

void conflict_note_cell(const struct object *o, const struct cell *c, unsigned outcome)
{
	/* A recent increment has merely raced with a flush. */
	if ((outcome & LOST_INCREMENT) && tx_stamp_ms(c->lost) + STABLE_MARGIN_MS < o->sh->now_ms)
		conflict_note_late(o, CONFLICT_INCREMENT_LOST, c->lost);
	else if (outcome & LOST_INCREMENT)
		conflict_note(o, CONFLICT_INCREMENT_LOST, 0, c->lost);
	if (!(outcome & MET_CONFLICT))
		return;
	uint64_t dot = merged_dot(o), latest = 0, second = 0;
	CELL_EACH (item, c) {
		if (item->kind == ITEM_VALUE) {
			second = latest;
			latest = item->dot;
		}
	}
	if (dot != 0 && cell_find(c, ITEM_VALUE, dot) == NULL)
		conflict_note(o, CONFLICT_WRITE_KEPT, latest, dot);
	else
		conflict_note_writes(o, latest, dot != 0 && dot != latest ? dot : second);
}

static uint64_t last_write(const struct object *o, const struct entry *e)
{
	return e->stamp == o->sh->tx.fixed_stamp ? merged_dot(o) : e->stamp;
}

void conflict_note_types(struct replica *r, unsigned db, const struct key *k, const struct entry *a,
			 const struct entry *b)
{
	const struct entry *winner = entry_type(a) > entry_type(b) ? a : b;
	const struct object o = key_object(r, db, k, entry_type(winner));
	r->sh->page->replica.conflicts[CONFLICT_OF_TYPES]++;
	add(&o, CONFLICT_TYPE_ORDER, last_write(&o, winner), last_write(&o, winner == a ? b : a));
}

static void publish(struct conflict_log *log, struct conflict_entry c)
{
	uint64_t number = atomic_load(&log->count);
	struct conflict_slot *slot = &log->slot[(number - 1) % CONFLICT_LOG_ENTRIES];
	if (number > 0 && is_repetition(&slot->conflict, &c))
		c.count += slot->conflict.count;
	else
		slot = &log->slot[number++ % CONFLICT_LOG_ENTRIES];
	uint64_t version = atomic_load(&slot->version) | 1;
	atomic_store(&slot->version, version);
	atomic_thread_fence(memory_order_release);
	slot->conflict = c;
	atomic_store(&slot->version, version + 1);
	atomic_store(&log->count, number);
}

void conflicts_publish(struct replica *r, bool is_committed)
{
	const struct conflict_entry *pending = (const void *)r->conflicts.data;
	for (size_t i = 0; is_committed && i < r->conflicts.len / sizeof(*pending); i++)
		publish(&r->sh->page->conflict_log, pending[i]);
	r->conflicts.len = 0;
}
