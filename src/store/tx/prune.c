/* Each key has a history: the chain of its records that nothing else depends on. Adjacent records
 * share a link, called a run. A record that replaces the value kills the history. So does the key's
 * removal, but the key may have existed before, so one unconditional removal takes the place of the
 * last run. A move appends the source's history to the target's, and leaves such a removal of the
 * source if it dies.
 *
 * Invariant: a history's `bytes` is what killing it saves, less the removals that this adds.
 */
#include "bulkhead/store/prune.h"

#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/notify.h"

enum { REMOVAL_BYTES = 64, SLOTS_MIN = 16, UNCHECKED_BYTES = 64 << 10, LOG_KEEP_BYTES = 4 << 20 };

/* Runs and histories are numbered from 1. */
struct run {
	uint64_t begin, end;
	uint64_t stamp; /* of its last record */
	uint32_t previous;
	uint32_t removes; /* the history whose key is removed in its place if it is dead */
	bool is_dead, is_move;
};

struct history {
	struct prune_key key;
	uint64_t hash, bytes;
	uint32_t first, last;
};

static struct run *run_at(const struct prune *p, uint32_t number)
{
	return (struct run *)(void *)p->runs.data + (number - 1);
}

static struct history *history_at(const struct prune *p, uint32_t number)
{
	return (struct history *)(void *)p->histories.data + (number - 1);
}

static uint32_t run_count(const struct prune *p)
{
	return (uint32_t)(p->runs.len / sizeof(struct run));
}

static uint32_t history_count(const struct prune *p)
{
	return (uint32_t)(p->histories.len / sizeof(struct history));
}

/* ---- finding a key's history ---- */

static bool is_same(const struct prune_key *a, const struct prune_key *b)
{
	return a->len == b->len && a->db == b->db && a->partition == b->partition &&
	       (a->len == 0 || memcmp(a->name, b->name, a->len) == 0);
}

static uint32_t *slot_of(const struct prune *p, const struct history *h)
{
	for (uint64_t i = h->hash + h->key.db * 0x9e3779b1ull;; i++) {
		uint32_t *slot = &p->slots[i & (p->slot_count - 1)];
		if (*slot == 0 || (history_at(p, *slot)->hash == h->hash &&
				   is_same(&history_at(p, *slot)->key, &h->key)))
			return slot;
	}
}

static void grow_slots(struct prune *p)
{
	mem_free(p->slots);
	p->slot_count = p->slot_count > 0 ? 2 * p->slot_count : SLOTS_MIN;
	p->slots = mem_calloc(p->slot_count, sizeof(*p->slots));
	for (uint32_t i = 1; i <= history_count(p); i++)
		*slot_of(p, history_at(p, i)) = i;
}

/* Its records so far will stay. */
static void close_history(struct history *h)
{
	h->first = h->last = 0;
	h->bytes = 0;
}

static uint32_t find(struct prune *p, const struct prune_key *key)
{
	if (p->latest == 0 || !is_same(&history_at(p, p->latest)->key, key)) {
		const struct history h = { .key = *key, .hash = hash_bytes(key->name, key->len) };
		if (history_count(p) >= p->slot_count / 2)
			grow_slots(p);
		uint32_t *slot = slot_of(p, &h);
		if (*slot == 0) {
			buf_append(&p->histories, &h, sizeof(h));
			*slot = history_count(p);
		}
		p->latest = *slot;
	}
	if (history_at(p, p->latest)->last < p->first_open)
		close_history(history_at(p, p->latest));
	return p->latest;
}

/* ---- following the records ---- */

static void append(struct prune *p, struct history *h, const struct prune_record *r)
{
	struct run *last = h->last != 0 ? run_at(p, h->last) : NULL;
	h->bytes += r->end - r->begin;
	if (last != NULL && h->last == run_count(p) && last->end == r->begin && !last->is_dead &&
	    !last->is_move) {
		last->end = r->end;
		last->stamp = r->stamp;
		return;
	}
	const struct run run = {
		.begin = r->begin, .end = r->end, .stamp = r->stamp, .previous = h->last
	};
	buf_append(&p->runs, &run, sizeof(run));
	h->last = run_count(p);
	if (h->first == 0)
		h->first = h->last;
}

static void kill_history(struct prune *p, struct history *h)
{
	for (uint32_t i = h->last; i != 0; i = run_at(p, i)->previous) {
		struct run *run = run_at(p, i);
		run->is_dead = true;
		if (!run->is_move)
			run->removes = 0;
	}
	close_history(h);
}

static uint64_t removal_bytes(const struct history *h)
{
	return 2 * (uint64_t)h->key.len + REMOVAL_BYTES;
}

static bool is_worth_removal(const struct prune *p, const struct history *h)
{
	return h->bytes >= removal_bytes(h) && h->bytes >= p->value_bytes_min;
}

/* The removal begins the next history. */
static void replace_by_removal(struct prune *p, uint32_t number)
{
	struct history *h = history_at(p, number);
	const uint32_t last = h->last;
	kill_history(p, h);
	run_at(p, last)->previous = 0;
	run_at(p, last)->removes = number;
	h->first = h->last = last;
}

static void move(struct prune *p, uint32_t target, const struct prune_record *r)
{
	const uint32_t source = find(p, &r->source);
	struct history *from = history_at(p, source), *to = history_at(p, target);
	if (is_worth_removal(p, from)) {
		append(p, from, r);
		run_at(p, from->last)->is_move = true;
		run_at(p, from->last)->removes = source;
		run_at(p, from->first)->previous = to->last;
		to->first = to->first != 0 ? to->first : from->first;
		to->last = from->last;
		to->bytes += from->bytes - removal_bytes(from);
	} else {
		close_history(to);
	}
	close_history(from);
}

uint64_t prune_announced_bytes(const struct shard *sh, uint64_t log_bytes)
{
	enum { LOG_BYTES_MAX = 64 << 20, ROOM_SHARE = 8, SMALL_VALUE_BYTES = 16 << 10 };
	if (!notify_covers_writes(sh))
		return 0;
	const bool has_room =
		log_bytes <= LOG_BYTES_MAX && log_bytes <= memory_room(sh) / ROOM_SHARE;
	return has_room ? UINT64_MAX : SMALL_VALUE_BYTES;
}

/* KEY_REMOVE fits only a key that exists. */
void prune_put_removing_effects(const struct prune_key *key, uint64_t stamp, struct buf *out,
				void (*put)(const struct effect *e, struct buf *out))
{
	struct effect e = { .kind = EFFECT_STRING_SET,
			    .partition = key->partition,
			    .db = key->db,
			    .stamp = stamp,
			    .key = key->name,
			    .key_len = key->len };
	put(&e, out);
	e.kind = EFFECT_KEY_REMOVE;
	put(&e, out);
}

struct prune_record prune_record_of(const struct effect *e)
{
	struct prune_record r = { .key = { e->key, e->key_len, e->db, e->partition },
				  .stamp = e->stamp };
	if (e->kind == EFFECT_STRING_SET) {
		r.action = PRUNE_REPLACES;
	} else if (e->kind == EFFECT_KEY_REMOVE) {
		r.action = PRUNE_REMOVES;
	} else if (e->kind == EFFECT_KEY_MOVE) {
		r.action = PRUNE_MOVES;
		r.source = (struct prune_key){ e->member, (uint32_t)e->member_len,
					       (uint16_t)e->offset, e->partition };
	}
	return r;
}

static bool may_grow(const struct prune *p, const struct buf *b)
{
	return b->cap < UNCHECKED_BYTES || b->cap - b->len >= 2 * sizeof(struct history) ||
	       memory_allows_heap(p->sh, 2 * b->cap);
}

void prune_add(struct prune *p, const struct prune_record *r)
{
	if (p->lacks_memory || !may_grow(p, &p->runs) || !may_grow(p, &p->histories)) {
		p->lacks_memory = true;
		prune_barrier(p);
		return;
	}
	const uint32_t number = find(p, &r->key);
	struct history *h = history_at(p, number);
	if (r->is_dependent && h->last == 0)
		return;
	if (r->action == PRUNE_MOVES) {
		move(p, number, r);
		return;
	}
	if (r->action == PRUNE_REPLACES && h->bytes >= p->value_bytes_min)
		kill_history(p, h);
	append(p, h, r);
	if (r->action == PRUNE_REMOVES && is_worth_removal(p, h))
		replace_by_removal(p, number);
}

void prune_barrier(struct prune *p)
{
	p->first_open = run_count(p) + 1;
}

/* ---- the result ---- */

/* A collection that loses its last element has no record of its removal. Nor has a flushed key. */
static bool has_vanished(const struct prune *p, const struct history *h)
{
	const struct key k = { .ptr = h->key.name,
			       .len = h->key.len,
			       .partition = (uint8_t)h->key.partition,
			       .hash = h->hash };
	if (!is_worth_removal(p, h) || h->last < p->first_open || run_at(p, h->last)->is_move)
		return false;
	return p->is_absent != NULL ? p->is_absent(p->sh, h->key.db, &k)
				    : keyspace_find(p->sh, h->key.db, &k) == NULL;
}

const struct prune_cut *prune_finish(struct prune *p, size_t *ret_count)
{
	uint64_t cut_bytes = 0;
	for (uint32_t i = 1; i <= history_count(p); i++) {
		if (has_vanished(p, history_at(p, i)))
			replace_by_removal(p, i);
	}
	for (uint32_t i = 1; i <= run_count(p); i++) {
		const struct run *run = run_at(p, i);
		const size_t before = p->text.len;
		if (!run->is_dead)
			continue;
		if (run->removes != 0)
			p->put_removal(&history_at(p, run->removes)->key, run->stamp, &p->text);
		const struct prune_cut cut = { run->begin, run->end, p->text.len - before };
		buf_append(&p->cuts, &cut, sizeof(cut));
		cut_bytes += run->end - run->begin;
		BH_ASSERT(p->text.len <= cut_bytes);
	}
	*ret_count = p->cuts.len / sizeof(struct prune_cut);
	return (const void *)p->cuts.data;
}

void prune_fini(struct prune *p)
{
	buf_free(&p->runs);
	buf_free(&p->histories);
	buf_free(&p->cuts);
	buf_free(&p->text);
	mem_free(p->slots);
}

void prune_apply(struct prune *p, struct buf *log)
{
	size_t count, text_at = 0;
	const struct prune_cut *cuts = prune_finish(p, &count);
	uint64_t to = count > 0 ? cuts[0].begin : log->len;
	for (size_t i = 0; i < count; i++) {
		const uint64_t kept = (i + 1 < count ? cuts[i + 1].begin : log->len) - cuts[i].end;
		if (cuts[i].text_len > 0)
			memcpy(log->data + to, p->text.data + text_at, cuts[i].text_len);
		text_at += cuts[i].text_len;
		to += cuts[i].text_len;
		memmove(log->data + to, log->data + cuts[i].end, kept);
		to += kept;
	}
	if (log->len - to > LOG_KEEP_BYTES) {
		log->cap = to + LOG_KEEP_BYTES;
		log->data = mem_realloc(log->data, log->cap);
	}
	log->len = to;
	prune_fini(p);
}
