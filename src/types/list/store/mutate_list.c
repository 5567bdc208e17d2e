/* The mutators of lists. Worker only, in the open transaction.
 *
 * Between open and close the entry may name a block that is no longer the value's; nobody else
 * looks at it. Effects are sent change by change under one stamp, which the entry gets in the
 * end. */
#include "keyspace/mutate-local.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/notify.h"
#include "bulkhead/store/refills.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/undo_spill.h"
#include "types/list/store/list-local.h"
#include "types/list/store/mutate_list.h"

void mut_list_open(struct list_edit *ed, struct shard *sh, unsigned db, const struct key *k,
		   struct entry *e)
{
	*ed = (struct list_edit){ .sh = sh, .key = k, .entry = e, .db = db };
	tx_lock_partition(sh, k->partition);
	if (sh->sink != NULL)
		ed->stamp = tx_stamp(sh);
	if (e == NULL)
		return;
	ed->count = list_count(e);
	if (entry_encoding(e) == ENCODING_LISTPACK)
		ed->pack = entry_value(e);
	else
		ed->list = entry_value(e);
}

static void emit(const struct list_edit *ed, enum effect_kind kind, uint64_t offset,
		 const void *bytes, uint64_t n)
{
	if (ed->list != NULL)
		list_note_change(ed->sh, ed->list, offset);
	if (ed->stamp == 0)
		return;
	struct effect effect = {
		.kind = kind,
		.scope = effect_scope(kind),
		.partition = ed->key->partition,
		.db = (uint16_t)ed->db,
		.stamp = ed->stamp,
		.key = ed->key->ptr,
		.key_len = ed->key->len,
		.offset = offset,
		.context = ed,
	};
	if (kind == EFFECT_LIST_REMOVE) {
		effect.count = n;
	} else {
		effect.value = bytes;
		effect.value_len = n;
	}
	mut_emit(ed->sh, &effect);
}

/* --- encodings -------------------------------------------------------------------------------- */

static void to_chain(struct list_edit *ed)
{
	ed->list = list_create(ed->sh, ed->pack);
	ed->pack = NULL;
}

static void fit_into_pack(struct list_edit *ed, enum list_fit fit)
{
	struct list *list = ed->list;
	if (fit == LIST_FIT_NOT || list == NULL || list->nodes != 1)
		return;
	struct pack *pk = list->first->pack;
	if (!list_pack_is_within(ed->sh->limits.list_listpack_size, pack_bytes(pk), pk->count,
				 fit == LIST_FIT_HALF ? 2 : 1))
		return;
	arena_free(ed->sh, list->first);
	arena_free(ed->sh, list);
	ed->list = NULL;
	ed->pack = pk;
}

void mut_list_expect(struct list_edit *ed, uint64_t bytes, uint64_t n)
{
	uint64_t now = ed->pack != NULL ? pack_bytes(ed->pack) : 0;
	if (ed->list == NULL &&
	    !list_pack_is_within(ed->sh->limits.list_listpack_size, now + bytes, ed->count + n, 1))
		to_chain(ed);
}

struct entry *mut_list_close(struct list_edit *ed, enum list_fit fit)
{
	struct shard *sh = ed->sh;
	struct entry *e = ed->entry;
	if (ed->count > 0)
		fit_into_pack(ed, fit);
	if (ed->list != NULL && ed->list->count != ed->count + ed->rest) {
		tx_touch(sh, &ed->list->count, sizeof(ed->list->count));
		ed->list->count = ed->count + ed->rest;
	}
	struct entry_plan plan = {
		.type = TYPE_LIST,
		.encoding = ed->list != NULL ? ENCODING_QUICKLIST : ENCODING_LISTPACK,
		.block = ed->list != NULL ? (void *)ed->list : ed->pack,
		.has_moved_old = true,
	};
	if (ed->count == 0) {
		if (e == NULL)
			return NULL;
		mut_detach(sh, ed->db, ed->key, e);
		notify(sh, ed->db, ed->key, NOTIFY_GENERIC, "del");
		value_release(sh, (uint8_t)(plan.type << 4 | plan.encoding), plan.block);
		return NULL;
	}
	if (e != NULL && entry_encoding(e) == plan.encoding) {
		mut_renew_at(sh, e, plan.block);
	} else {
		plan.expire_ms = e != NULL ? entry_expire(e) : 0;
		e = mut_place(sh, ed->db, ed->key, e, &plan);
	}
	if (ed->stamp != 0)
		e->stamp = ed->stamp; /* saved by either */
	return e;
}

/* --- changes ---------------------------------------------------------------------------------- */

/* Where a place is now that the pack may have got a node. */
static struct list_node *node_of(const struct list_edit *ed, const struct list_place *place)
{
	if (ed->list != NULL && place->node == NULL)
		return ed->list->first;
	return (struct list_node *)place->node;
}

static void set_pack(struct list_edit *ed, struct list_node *node, struct pack *pk)
{
	if (node != NULL)
		list_node_set_pack(ed->sh, node, pk);
	else
		ed->pack = pk;
}

/* Returns the place in a plain pack, which is `plain` if the pack had to be decoded. */
static const struct list_place *make_plain(struct list_edit *ed, const struct list_place *place,
					   struct list_place *plain)
{
	if (__builtin_expect(place->at != NULL, 1))
		return place;
	struct pack *pk = (struct pack *)place->pack;
	id_pack_decode(ed->sh, &pk);
	set_pack(ed, node_of(ed, place), pk);
	*plain = (struct list_place){ .node = place->node,
				      .pack = pk,
				      .at = pack_at(pk, place->cursor.index),
				      .index = place->index };
	return plain;
}

/* An id pack gets as many ids as a plain one would. Returns false if the id is for a plain one. */
static bool push_id(struct list_edit *ed, bool at_head, const void *bytes, uint64_t len)
{
	struct shard *sh = ed->sh;
	struct list_node *node = ed->list == NULL ? NULL
				 : at_head        ? ed->list->first
						  : ed->list->last;
	struct pack *pk = node != NULL ? node->pack : ed->pack;
	struct packed_id id;
	if (!packed_id_parse(bytes, len, &id)) {
		if (pk != NULL && pack_has_ids(pk)) {
			id_pack_decode(sh, &pk);
			set_pack(ed, node, pk);
		}
		return false;
	}
	if (pk == NULL && ed->list == NULL) {
		ed->pack = id_pack_create(sh, id);
	} else if (pk != NULL && pack_has_ids(pk) &&
		   list_pack_is_within(sh->limits.list_listpack_size,
				       (pk->count + 1ull) * ID_PLAIN_BYTES, pk->count + 1u, 1)) {
		id_pack_push(sh, &pk, at_head, id);
		set_pack(ed, node, pk);
	} else if (pk != NULL && list_pack_takes(sh, pk, len)) {
		return false;
	} else {
		if (ed->list == NULL)
			to_chain(ed);
		list_push_pack(sh, ed->list, at_head, id_pack_create(sh, id));
	}
	return true;
}

static void push_plain(struct list_edit *ed, bool at_head, const void *bytes, uint64_t len)
{
	struct shard *sh = ed->sh;
	if (ed->list == NULL && ed->pack == NULL) {
		mut_list_expect(ed, len, 1);
		const uint64_t room = ed->room != 0 ? ed->room : pack_element_bytes(bytes, len);
		if (ed->list == NULL)
			ed->pack = pack_create(sh, room, !at_head);
	} else if (ed->list == NULL) {
		BH_ASSERT(ed->count > 0);
		if (!list_pack_takes(sh, ed->pack, len))
			mut_list_expect(ed, len, 1);
	}
	if (ed->list != NULL)
		list_push(sh, ed->list, at_head, bytes, len);
	else
		pack_insert(sh, &ed->pack, at_head ? pack_first(ed->pack) : NULL, bytes, len,
			    PACK_QUEUE);
	refills_note_push(ed->sh, ed->db, ed->key);
}

void mut_list_push(struct list_edit *ed, bool at_head, const void *bytes, uint64_t len)
{
	if (!db_holds_list_ids(ed->db) || !push_id(ed, at_head, bytes, len))
		push_plain(ed, at_head, bytes, len);
	emit(ed, EFFECT_LIST_INSERT, at_head ? 0 : ed->count, bytes, len);
	ed->count++;
}

void mut_list_insert(struct list_edit *ed, const struct list_place *place, bool is_behind,
		     const void *bytes, uint64_t len)
{
	uint64_t index = place->index + is_behind;
	struct list_place plain;
	place = make_plain(ed, place, &plain);
	mut_list_expect(ed, len, 1);
	const uint8_t *at = is_behind ? pack_next(place->pack, place->at) : place->at;
	if (ed->list != NULL)
		list_insert(ed->sh, ed->list, node_of(ed, place), at, bytes, len);
	else
		pack_insert(ed->sh, &ed->pack, at, bytes, len, PACK_TIGHT);
	emit(ed, EFFECT_LIST_INSERT, index, bytes, len);
	ed->count++;
}

void mut_list_set(struct list_edit *ed, const struct list_place *place, const void *bytes,
		  uint64_t len)
{
	struct list_place plain;
	place = make_plain(ed, place, &plain);
	mut_list_expect(ed, len, 1);
	if (ed->list != NULL)
		list_replace(ed->sh, ed->list, node_of(ed, place), place->at, bytes, len);
	else
		pack_replace(ed->sh, &ed->pack, place->at, bytes, len, PACK_TIGHT);
	emit(ed, EFFECT_LIST_SET, place->index, bytes, len);
}

void mut_list_remove(struct list_edit *ed, uint64_t index, uint64_t n)
{
	BH_ASSERT(n <= ed->count && index <= ed->count - n);
	if (n == 0)
		return;
	if (n < ed->count) {
		if (ed->list != NULL)
			list_cut(ed->sh, ed->list, ed->count, index, n);
		else
			list_pack_cut(ed->sh, &ed->pack, index, n);
	}
	emit(ed, EFFECT_LIST_REMOVE, index, NULL, n);
	ed->count -= n;
	if (ed->count == 0)
		ed->rest = n;
}

/* --- removal by value ------------------------------------------------------------------------- */

/* From so many elements on, neighbours share an effect. An unsent inner removal becomes commands
 * only if it is of one element (libexec/export/unsent_commands.c). */
enum { SINGLE_EFFECTS_MAX = 1024 };

struct sweep {
	struct list_edit *ed;
	const void *bytes;
	uint64_t len, removed;
	bool to_head;
	uint64_t run_index, run_count; /* removed neighbours, whose effect is due */
	struct list_node *squeezed;    /* the last node that was changed in place */
};

/* The elements of one pack that are to go: all equal ones from `first` to `last`. */
struct matches {
	const uint8_t *first, *last;
	uint64_t count, bytes;
};

static void end_run(struct sweep *s)
{
	if (s->run_count == 0)
		return;
	emit(s->ed, EFFECT_LIST_REMOVE, s->run_index, NULL, s->run_count);
	s->ed->count -= s->run_count;
	s->run_count = 0;
}

/* The place's index is that from before the sweep. */
static void note_match(struct sweep *s, struct matches *m, const struct list_place *place)
{
	const uint64_t index = s->to_head ? place->index : place->index - s->removed;
	if (index + s->to_head != s->run_index || s->removed < SINGLE_EFFECTS_MAX)
		end_run(s);
	s->run_index = index;
	s->run_count++;
	s->removed++;
	if (m->count++ == 0)
		m->first = m->last = place->at;
	*(s->to_head ? &m->first : &m->last) = place->at;
	m->bytes += pack_element_size(place->at);
}

static bool stays(const struct sweep *s, const struct matches *m, const uint8_t *at)
{
	return at < m->first || at > m->last || !pack_equal(at, s->bytes, s->len);
}

/* Removing them in place would save the whole pack for undo, and shrink it several times. */
static struct pack *copy_without(const struct sweep *s, const struct pack *pk,
				 const struct matches *m)
{
	struct shard *sh = s->ed->sh;
	struct pack *copy = pack_create(sh, pack_bytes(pk) - m->bytes, true);
	for (const uint8_t *at = pack_first(pk); at != NULL; at = pack_next(pk, at)) {
		if (stays(s, m, at))
			pack_insert_elements(sh, &copy, NULL, at, pack_element_size(at), 1,
					     PACK_TIGHT);
	}
	return copy;
}

/* Saves the pack's whole block, and moves the elements that stay to its start. */
static void squeeze(const struct sweep *s, struct pack *pk, const struct matches *m)
{
	const uint8_t *const end = (uint8_t *)pk + pk->end;
	uint8_t *to = pk->rest;
	tx_touch(s->ed->sh, pk, arena_usable(s->ed->sh, pk));
	for (const uint8_t *at = pack_first(pk); at < end;) {
		const uint64_t size = pack_element_size(at);
		if (stays(s, m, at))
			to = (uint8_t *)memmove(to, at, size) + size;
		at += size;
	}
	*pk = (struct pack){ sizeof(*pk), (uint16_t)(pk->count - m->count),
			     (uint32_t)(to - (uint8_t *)pk) };
}

/* Moves as many elements as fit from one squeezed pack to its squeezed neighbour. */
static void pass_on(const struct sweep *s, struct pack *from, struct pack *to)
{
	const struct shard *sh = s->ed->sh;
	const uint64_t room = arena_usable(sh, to) - to->end;
	uint32_t bytes = 0;
	uint16_t count = 0;
	for (const uint8_t *at = s->to_head ? pack_last(from) : pack_first(from); at != NULL;
	     at = s->to_head ? pack_prev(from, at) : pack_next(from, at), count++) {
		const uint64_t more = bytes + pack_element_size(at);
		if (more > room ||
		    !list_pack_is_within(sh->limits.list_listpack_size, pack_bytes(to) + more,
					 to->count + count + 1u, 1))
			break;
		bytes = (uint32_t)more;
	}
	const uint32_t left = pack_bytes(from) - bytes;
	if (s->to_head) {
		memmove(to->rest + bytes, to->rest, pack_bytes(to));
		memcpy(to->rest, from->rest + left, bytes);
	} else {
		memcpy(to->rest + pack_bytes(to), from->rest, bytes);
		memmove(from->rest, from->rest + bytes, left);
	}
	to->end += bytes;
	to->count = (uint16_t)(to->count + count);
	from->end -= bytes;
	from->count = (uint16_t)(from->count - count);
}

/* Allocates nothing. The elements that stay close up, so that whole nodes become free. */
static void remove_in_place(struct sweep *s, struct list_node *node, const struct matches *m)
{
	struct list_edit *ed = s->ed;
	squeeze(s, node->pack, m);
	if (s->squeezed != NULL && s->squeezed == (s->to_head ? node->next : node->prev)) {
		pass_on(s, node->pack, s->squeezed->pack);
		list_note_change(ed->sh, ed->list, 0);
		list_count_move(ed->sh, ed->list);
	}
	if (node->pack->count > 0)
		s->squeezed = node;
	else
		list_drop(ed->sh, ed->list, node);
}

static void remove_matches(struct sweep *s, struct list_node *node, const struct matches *m)
{
	struct list_edit *ed = s->ed;
	struct pack *old = node != NULL ? node->pack : ed->pack, *pk = old;
	const bool is_short = node != NULL && undo_spill_step(ed->sh);
	if (m->count == pk->count) {
		if (node != NULL && ed->list->nodes > 1)
			list_drop(ed->sh, ed->list, node);
		else
			ed->rest = m->count;
		return;
	}
	if (is_short) {
		remove_in_place(s, node, m);
		return;
	}
	if (m->first + m->bytes == m->last + pack_element_size(m->last)) {
		(void)pack_remove(ed->sh, &pk, m->first, (uint32_t)m->count);
	} else {
		pk = copy_without(s, old, m);
		arena_free(ed->sh, old);
	}
	set_pack(ed, node, pk);
}

/* A pack is changed when the place has left it. */
uint64_t mut_list_remove_equal(struct list_edit *ed, struct list_place place, bool to_head,
			       uint64_t max, const void *bytes, uint64_t len)
{
	struct sweep s = { .ed = ed, .bytes = bytes, .len = len, .to_head = to_head };
	BH_ASSERT(!db_holds_list_ids(ed->db));
	for (bool goes_on = max > 0; goes_on;) {
		struct list_node *node = node_of(ed, &place);
		const struct pack *pk = place.pack;
		struct matches m = { 0 };
		do {
			if (pack_equal(place.at, bytes, len))
				note_match(&s, &m, &place);
			goes_on = s.removed < max &&
				  (to_head ? list_prev(&place) : list_next(&place));
		} while (goes_on && place.pack == pk);
		if (m.count > 0)
			remove_matches(&s, node, &m);
	}
	end_run(&s);
	return s.removed;
}
