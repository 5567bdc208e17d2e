/* Lists: walking them, and changing a chain of packs. Worker only.
 *
 *   struct list ── first → node ⇄ node ⇄ node ← last        each node has one pack, never empty
 *
 * A pack is filled up to the setting list-max-listpack-size, counted as Redis counts, so that the
 * two have the same number of nodes. A large value is alone in its pack. Only the nodes at the
 * place of a change are touched; the count of elements is saved once per change by the caller.
 *
 * One LREM is recorded, merged and replayed as many edits, and each edit seeks. So a
 * transaction keeps a finger where it sought last, and the next seek may start there.
 *
 * Invariant: a finger is dropped when its node is freed, or its node's first element or one before
 * it changes. */
#include "types/list/store/list-local.h"

#include <sys/param.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/undo_spill.h"

enum {
	REDIS_PACK_OVERHEAD = 7,    /* of head and end of Redis' listpack */
	REDIS_ELEMENT_OVERHEAD = 8, /* what Redis expects an element's head and foot to take */
	SAFE_BYTES_MAX = 8192,      /* of a pack whose limit is a number of elements */
	FILL_MAX = 32767,           /* larger settings mean this */
	FREE_AT_ONCE_MAX = 32,      /* nodes; more are freed in steps later */
	LONG_NODES = 16, /* from here on room that one node does not use is of no weight */
	LIST_KIND = TYPE_LIST << 4 | ENCODING_QUICKLIST,
};

/* --- limits ----------------------------------------------------------------------------------- */

/* Of a negative setting. */
static uint64_t bytes_max(int fill)
{
	enum { STEP_MIN = 4096, STEPS = 5 };
	unsigned step = fill < -STEPS ? STEPS : (unsigned)-fill;
	return (uint64_t)STEP_MIN << (step - 1);
}

static uint64_t count_max(int fill)
{
	if (fill == 0)
		return 1;
	return fill < FILL_MAX ? (uint64_t)fill : FILL_MAX;
}

bool list_pack_is_within(int fill, uint64_t bytes, uint64_t count, unsigned divisor)
{
	bytes += REDIS_PACK_OVERHEAD;
	if (fill < 0)
		return bytes <= bytes_max(fill) / divisor;
	return bytes <= SAFE_BYTES_MAX && count <= count_max(fill) / divisor;
}

/* Such a value has a node of its own. */
static bool is_large(const struct shard *sh, uint64_t len)
{
	int fill = sh->limits.list_listpack_size;
	if (sh->list_large_bytes != 0)
		return len >= sh->list_large_bytes;
	return len > (fill < 0 ? bytes_max(fill) : SAFE_BYTES_MAX);
}

/* By the setting for tests a value may be large that would not fill a pack. */
static bool holds_large(const struct shard *sh, const struct pack *pk)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t len;
	if (sh->list_large_bytes == 0 || pk->count != 1)
		return false;
	(void)pack_text(pack_first(pk), digits, &len);
	return len >= sh->list_large_bytes;
}

bool list_pack_takes(const struct shard *sh, const struct pack *pk, uint64_t len)
{
	return !pack_has_ids(pk) &&
	       list_pack_is_within(sh->limits.list_listpack_size,
				   pack_bytes(pk) + len + REDIS_ELEMENT_OVERHEAD, pk->count + 1u,
				   1) &&
	       !is_large(sh, len) && !holds_large(sh, pk);
}

/* --- looking ---------------------------------------------------------------------------------- */

uint64_t list_count(const struct entry *e)
{
	if (entry_encoding(e) == ENCODING_LISTPACK)
		return ((const struct pack *)entry_value(e))->count;
	return ((const struct list *)entry_value(e))->count;
}

/* A place with its node's number and its own number in there. */
struct spot {
	struct list_node *node;
	uint64_t ordinal, offset;
};

static uint64_t distance(uint64_t a, uint64_t b)
{
	return a > b ? a - b : b - a;
}

/* Walks from the nearest of the two ends and the finger, which may be NULL. */
static struct spot spot_of(const struct list *list, uint64_t count, uint64_t index,
			   const struct list_finger *finger)
{
	struct spot s = { .node = list->first };
	uint64_t begin = 0;
	if (finger != NULL && distance(finger->begin, index) < MIN(index, count - index)) {
		s = (struct spot){ .node = finger->node, .ordinal = finger->ordinal };
		begin = finger->begin;
	} else if (index > count / 2) {
		s = (struct spot){ .node = list->last, .ordinal = list->nodes - 1 };
		begin = count - s.node->pack->count;
	}
	for (; begin > index; s.ordinal--) {
		s.node = s.node->prev;
		begin -= s.node->pack->count;
	}
	for (; index - begin >= s.node->pack->count; s.ordinal++) {
		begin += s.node->pack->count;
		s.node = s.node->next;
	}
	s.offset = index - begin;
	return s;
}

/* Returns NULL if the list has none. */
static struct list_finger *finger_in(struct shard *sh, const struct list *list)
{
	for (unsigned i = 0; i < 2; i++) {
		struct list_finger *finger = &sh->list_fingers[i];
		if (finger->list == list && finger->tx == sh->tx.id && sh->tx.is_open)
			return finger;
	}
	return NULL;
}

/* spot_of() that uses the list's finger and moves it. The outer nodes need none. */
static struct spot point_at(struct shard *sh, const struct list *list, uint64_t count,
			    uint64_t index)
{
	struct list_finger *fingers = sh->list_fingers, *old = finger_in(sh, list);
	const struct spot s = spot_of(list, count, index, old);
	struct list_node *before = s.node->prev;
	if (before == NULL || s.node->next == NULL)
		return s;
	if (old != &fingers[0])
		fingers[1] = fingers[0];
	fingers[0] = (struct list_finger){ .tx = sh->tx.id,
					   .list = list,
					   .node = before,
					   .begin = index - s.offset - before->pack->count,
					   .ordinal = s.ordinal - 1,
					   .index = index };
	return s;
}

void list_note_change(struct shard *sh, const struct list *list, uint64_t index)
{
	struct list_finger *finger = finger_in(sh, list);
	if (finger != NULL && index <= finger->begin)
		finger->list = NULL;
}

/* Moves the place to an element of a pack, but leaves its index. */
static void enter(struct list_place *place, const struct list_node *node, const struct pack *pk,
		  uint64_t offset)
{
	place->node = node;
	place->pack = pk;
	place->at = NULL;
	if (__builtin_expect(pack_has_ids(pk), 0))
		place->cursor = id_pack_seek(pk, (uint32_t)offset);
	else
		place->at = pack_at(pk, (int64_t)offset);
}

static void enter_first(struct list_place *place, const struct list_node *node)
{
	enter(place, node, node->pack, 0);
}

static void enter_last(struct list_place *place, const struct list_node *node)
{
	enter(place, node, node->pack, node->pack->count - 1u);
}

bool list_seek_in(const struct pack *pk, const struct list *list, uint64_t count, int64_t index,
		  struct list_place *ret)
{
	if (index < 0)
		index += (int64_t)count;
	if (index < 0 || (uint64_t)index >= count)
		return false;
	struct spot s = { .offset = (uint64_t)index };
	if (list != NULL) {
		s = spot_of(list, count, (uint64_t)index, NULL);
		pk = s.node->pack;
	}
	enter(ret, s.node, pk, s.offset);
	ret->index = (uint64_t)index;
	return true;
}

bool list_seek(const struct entry *e, int64_t index, struct list_place *ret)
{
	const void *value = entry_value(e);
	bool is_pack = entry_encoding(e) == ENCODING_LISTPACK;
	return list_seek_in(is_pack ? value : NULL, is_pack ? NULL : value, list_count(e), index,
			    ret);
}

struct list_place list_place_at(struct shard *sh, const struct entry *e, uint64_t index)
{
	struct list_place place = { .index = index };
	const uint64_t count = list_count(e);
	BH_ASSERT(index < count);
	if (entry_encoding(e) == ENCODING_LISTPACK) {
		enter(&place, NULL, entry_value(e), index);
	} else {
		const struct spot s = point_at(sh, entry_value(e), count, index);
		enter(&place, s.node, s.node->pack, s.offset);
	}
	return place;
}

/* The first node gets no mark: it is freed when the list becomes one pack. */
struct list_mark list_mark_at(const struct entry *e, const struct list_place *place)
{
	if (place->node == NULL || place->node->prev == NULL)
		return (struct list_mark){ 0 };
	const struct list *list = entry_value(e);
	const uint32_t offset =
		place->at != NULL ? pack_index(place->pack, place->at) : place->cursor.index;
	return (struct list_mark){ place->node, place->index - offset, list->moves };
}

/* A change at or just before the node's first element may give it another one, or free it. */
void list_mark_follow(struct list_mark *mark, uint64_t index, uint64_t removed, uint64_t inserted)
{
	if (index > mark->index)
		return;
	if (index + removed >= mark->index)
		mark->node = NULL;
	else
		mark->index = mark->index - removed + inserted;
}

bool list_seek_from(const struct entry *e, const struct list_mark *mark, uint64_t index,
		    struct list_place *ret)
{
	const struct list *list = entry_value(e);
	const struct list_node *node = mark->node;
	if (node == NULL || mark->moves != list->moves || index < mark->index ||
	    index >= list->count)
		return false;
	uint64_t offset = index - mark->index;
	for (; offset >= node->pack->count; node = node->next)
		offset -= node->pack->count;
	enter(ret, node, node->pack, offset);
	ret->index = index;
	return true;
}

bool list_next(struct list_place *place)
{
	const uint8_t *at = place->at != NULL ? pack_next(place->pack, place->at) : NULL;
	if (at != NULL)
		place->at = at;
	else if (place->at == NULL && place->cursor.index + 1 < place->pack->count)
		id_pack_next(place->pack, &place->cursor);
	else if (!list_next_pack(place))
		return false;
	place->index++;
	return true;
}

bool list_prev(struct list_place *place)
{
	const uint8_t *at = place->at != NULL ? pack_prev(place->pack, place->at) : NULL;
	if (at != NULL)
		place->at = at;
	else if (place->at == NULL && place->cursor.index > 0)
		id_pack_prev(place->pack, &place->cursor);
	else if (place->node != NULL && place->node->prev != NULL)
		enter_last(place, place->node->prev);
	else
		return false;
	place->index--;
	return true;
}

bool list_next_pack(struct list_place *place)
{
	if (place->node == NULL || place->node->next == NULL)
		return false;
	enter_first(place, place->node->next);
	return true;
}

/* Returns false if the list has no finger. Else *ret is the element sought last, or near it. */
static bool find_fingered(struct shard *sh, const struct entry *e, struct list_place *ret,
			  uint64_t *ret_offset)
{
	const struct list *list = entry_value(e);
	const struct list_finger *finger =
		entry_encoding(e) == ENCODING_LISTPACK ? NULL : finger_in(sh, list);
	if (finger == NULL)
		return false;
	ret->index = MIN(finger->index, list->count - 1);
	const struct spot s = spot_of(list, list->count, ret->index, finger);
	enter(ret, s.node, s.node->pack, s.offset);
	*ret_offset = s.offset;
	return true;
}

bool list_lower_bound(struct shard *sh, const struct entry *e,
		      int (*compare)(const struct list_place *element, const void *key),
		      const void *key, struct list_place *ret)
{
	struct list_place low, high, low_last, before, near;
	if (!list_seek(e, -1, &high) || compare(&high, key) < 0 || !list_seek(e, 0, &low))
		return false;
	/* The indexes at which the packs of `low` and `high` begin. */
	uint64_t low_begin = 0, high_begin = high.index + 1 - high.pack->count, offset;
	if (find_fingered(sh, e, &near, &offset)) {
		const bool is_below = compare(&near, key) < 0;
		*(is_below ? &low : &high) = near;
		*(is_below ? &low_begin : &high_begin) = near.index - offset;
	}
	/* Both close in on the pack with the element. */
	while (low.node != high.node) {
		enter_last(&low_last, low.node);
		low_last.index = low_begin + low.pack->count - 1;
		if (compare(&low_last, key) >= 0) {
			high = low_last;
			break;
		}
		enter_last(&before, high.node->prev);
		before.index = high_begin - 1;
		const bool is_in_high = compare(&before, key) < 0;
		enter_first(&low, is_in_high ? high.node : low.node->next);
		low.index = low_begin = (is_in_high ? before.index : low_last.index) + 1;
		if (!is_in_high) {
			high = before;
			high_begin -= high.pack->count;
		}
	}
	for (; compare(&low, key) < 0; (void)list_next(&low)) {
		*ret = high;
		if (!list_prev(&high) || compare(&high, key) < 0)
			return true;
	}
	*ret = low;
	return true;
}

/* --- nodes ------------------------------------------------------------------------------------ */

static void touch_ends(struct shard *sh, struct list *list)
{
	_Static_assert(offsetof(struct list, nodes) - offsetof(struct list, first) == 24, "a row");
	tx_touch(sh, &list->first, 32);
}

/* Makes the two neighbours; NULL stands for the list's end. touch_ends() came before. */
static void join(struct shard *sh, struct list *list, struct list_node *prev,
		 struct list_node *next)
{
	if (prev != NULL) {
		tx_touch(sh, &prev->next, sizeof(prev->next));
		prev->next = next;
	} else {
		list->first = next;
	}
	if (next != NULL) {
		tx_touch(sh, &next->prev, sizeof(next->prev));
		next->prev = prev;
	} else {
		list->last = prev;
	}
}

void list_add_node(struct shard *sh, struct list *list, struct list_node *prev, struct pack *pk)
{
	struct list_node *next = prev != NULL ? prev->next : list->first;
	struct list_node *node = arena_alloc(sh, sizeof(*node));
	node->pack = pk;
	touch_ends(sh, list);
	join(sh, list, prev, node);
	join(sh, list, node, next);
	list->nodes++;
}

void list_node_set_pack(struct shard *sh, struct list_node *node, struct pack *pk)
{
	if (node->pack == pk)
		return;
	tx_touch(sh, &node->pack, sizeof(node->pack));
	node->pack = pk;
}

static void insert_in(struct shard *sh, struct list_node *node, const uint8_t *at,
		      const void *bytes, uint64_t len)
{
	struct pack *pk = node->pack;
	pack_insert(sh, &pk, at, bytes, len, PACK_ROOMY);
	list_node_set_pack(sh, node, pk);
}

void list_pack_cut(struct shard *sh, struct pack **pk, uint64_t offset, uint64_t n)
{
	if (__builtin_expect(pack_has_ids(*pk), 0)) {
		if (offset == 0 || offset + n == (*pk)->count) {
			id_pack_cut(sh, pk, offset == 0, (uint32_t)n);
			return;
		}
		id_pack_decode(sh, pk);
	}
	pack_remove(sh, pk, pack_at(*pk, (int64_t)offset), (uint32_t)n);
}

static void remove_in(struct shard *sh, struct list_node *node, uint64_t offset, uint64_t n)
{
	struct pack *pk = node->pack;
	list_pack_cut(sh, &pk, offset, n);
	list_node_set_pack(sh, node, pk);
}

struct list *list_create(struct shard *sh, struct pack *pk)
{
	struct list *list = arena_alloc(sh, sizeof(*list));
	*list = (struct list){ 0 };
	list_note_change(sh, list, 0); /* the block may have been another list */
	if (pk != NULL)
		list_add_node(sh, list, NULL, pk);
	return list;
}

static void free_node(struct shard *sh, struct list_node *node)
{
	arena_free(sh, node->pack);
	arena_free(sh, node);
}

/* Takes the n nodes first … last with their `count` elements out and gives them up. */
static void drop_chain(struct shard *sh, struct list *list, struct list_node *first,
		       struct list_node *last, uint64_t n, uint64_t count)
{
	struct list_node *prev = first->prev, *next = last->next;
	for (struct list_node *node = first; list->defrag_next != NULL && node != next;
	     node = node->next) {
		if (node == list->defrag_next) {
			tx_touch(sh, &list->defrag_next, sizeof(list->defrag_next));
			list->defrag_next = next;
		}
	}
	touch_ends(sh, list);
	join(sh, list, prev, next);
	list->nodes -= n;
	if (n <= FREE_AT_ONCE_MAX) {
		for (struct list_node *node = first; n > 0; n--) {
			struct list_node *behind = node->next;
			free_node(sh, node);
			node = behind;
		}
		return;
	}
	struct list *dead = list_create(sh, NULL);
	tx_touch(sh, &first->prev, sizeof(first->prev));
	first->prev = NULL;
	tx_touch(sh, &last->next, sizeof(last->next));
	last->next = NULL;
	dead->first = first;
	dead->last = last;
	dead->nodes = n;
	dead->count = count;
	value_release(sh, LIST_KIND, dead);
}

void list_drop(struct shard *sh, struct list *list, struct list_node *node)
{
	drop_chain(sh, list, node, node, 1, node->pack->count);
}

void list_count_move(struct shard *sh, struct list *list)
{
	tx_touch(sh, &list->moves, sizeof(list->moves));
	list->moves++;
}

/* Appends the next node's elements to this one's, if they fit. */
static void merge_next(struct shard *sh, struct list *list, struct list_node *node)
{
	struct list_node *next = node != NULL ? node->next : NULL;
	int fill = sh->limits.list_listpack_size;
	if (next == NULL || pack_has_ids(node->pack) || pack_has_ids(next->pack) ||
	    !list_pack_is_within(fill, (uint64_t)pack_bytes(node->pack) + pack_bytes(next->pack),
				 (uint64_t)node->pack->count + next->pack->count, 1))
		return;
	struct pack *pk = node->pack;
	pack_insert_elements(sh, &pk, NULL, pack_first(next->pack), pack_bytes(next->pack),
			     next->pack->count, PACK_TIGHT);
	list_node_set_pack(sh, node, pk);
	struct list_finger *finger = finger_in(sh, list);
	if (finger != NULL && finger->node == next)
		finger->list = NULL;
	list_drop(sh, list, next);
	list_count_move(sh, list);
}

/* --- elements --------------------------------------------------------------------------------- */

/* Nothing more is pushed to this node, which so needs no room. */
static void tighten(struct shard *sh, struct list_node *node)
{
	struct pack *pk = node->pack;
	if (pk->count == 1 && is_large(sh, pack_bytes(pk)))
		return;
	if (arena_rounded(sizeof(*pk) + pack_bytes(pk)) >= arena_usable(sh, pk))
		return;
	list_node_set_pack(sh, node,
			   pack_create_from(sh, pack_first(pk), pack_bytes(pk), pk->count));
	arena_free(sh, pk);
}

/* A list that has filled many nodes will fill the next one, which so gets its whole block at once
 * instead of growing into some twenty-five of them. `full` is the node at that end. */
static void push_to_new(struct shard *sh, struct list *list, struct list_node *full, bool at_head,
			const void *bytes, uint64_t len)
{
	uint64_t room = pack_element_bytes(bytes, len);
	if (list->nodes >= LONG_NODES && full->pack->count > 1 &&
	    room * LONG_NODES < pack_bytes(full->pack))
		room = pack_bytes(full->pack);
	struct pack *pk = pack_create(sh, room, !at_head);
	pack_insert(sh, &pk, NULL, bytes, len, PACK_TIGHT);
	list_push_pack(sh, list, at_head, pk);
}

void list_push(struct shard *sh, struct list *list, bool at_head, const void *bytes, uint64_t len)
{
	struct list_node *node = at_head ? list->first : list->last;
	if (node != NULL && list_pack_takes(sh, node->pack, len))
		insert_in(sh, node, at_head ? pack_first(node->pack) : NULL, bytes, len);
	else
		push_to_new(sh, list, node, at_head, bytes, len);
}

void list_push_pack(struct shard *sh, struct list *list, bool at_head, struct pack *pk)
{
	struct list_node *full = at_head ? list->first : list->last;
	if (full != NULL)
		tighten(sh, full);
	list_add_node(sh, list, at_head ? NULL : full, pk);
}

/* Moves what lies from `at` on to a new node behind this one. */
static void split(struct shard *sh, struct list *list, struct list_node *node, const uint8_t *at)
{
	const struct pack *pk = node->pack;
	uint16_t n = 0;
	for (const uint8_t *p = at; p != NULL; p = pack_next(pk, p))
		n++;
	uint64_t bytes = (uint64_t)((const uint8_t *)pk + pk->end - at);
	struct pack *right = pack_create_from(sh, at, bytes, n);
	remove_in(sh, node, pk->count - n, n);
	list_add_node(sh, list, node, right);
}

/* Between this node and the next. */
static void insert_behind(struct shard *sh, struct list *list, struct list_node *node,
			  const void *bytes, uint64_t len)
{
	struct list_node *next = node != NULL ? node->next : list->first;
	if (node != NULL && list_pack_takes(sh, node->pack, len)) {
		insert_in(sh, node, NULL, bytes, len);
	} else if (next != NULL && list_pack_takes(sh, next->pack, len)) {
		insert_in(sh, next, pack_first(next->pack), bytes, len);
	} else {
		struct pack *pk = pack_create(sh, pack_element_bytes(bytes, len), true);
		pack_insert(sh, &pk, NULL, bytes, len, PACK_TIGHT);
		list_add_node(sh, list, node, pk);
	}
}

void list_insert(struct shard *sh, struct list *list, struct list_node *node, const uint8_t *at,
		 const void *bytes, uint64_t len)
{
	if (list_pack_takes(sh, node->pack, len)) {
		insert_in(sh, node, at, bytes, len);
	} else if (at == NULL) {
		insert_behind(sh, list, node, bytes, len);
	} else if (at == pack_first(node->pack)) {
		insert_behind(sh, list, node->prev, bytes, len);
	} else {
		split(sh, list, node, at);
		struct list_node *right = node->next;
		insert_behind(sh, list, node, bytes, len);
		merge_next(sh, list, right);
		merge_next(sh, list, node->prev);
	}
}

void list_replace(struct shard *sh, struct list *list, struct list_node *node, const uint8_t *at,
		  const void *bytes, uint64_t len)
{
	struct pack *pk = node->pack;
	int fill = sh->limits.list_listpack_size;
	uint64_t others = pack_bytes(pk) - pack_element_size(at);
	if (pk->count == 1 && spill_is_due(pack_bytes(pk)) && spill_is_due(len)) {
		at = pack_replace(sh, &pk, at, "", 0, PACK_TIGHT);
		BH_ASSERT(pk != node->pack);
		undo_spill_make_room(sh, node->pack, len);
	}
	if (pk->count == 1 ||
	    (!is_large(sh, len) &&
	     list_pack_is_within(fill, others + len + REDIS_ELEMENT_OVERHEAD, pk->count, 1))) {
		pack_replace(sh, &pk, at, bytes, len, PACK_TIGHT);
		list_node_set_pack(sh, node, pk);
		return;
	}
	at = pack_remove(sh, &pk, at, 1);
	list_node_set_pack(sh, node, pk);
	list_insert(sh, list, node, at, bytes, len);
}

/* --- ranges ----------------------------------------------------------------------------------- */

/* From a place in one node to a place in another one. */
static void cut_over_nodes(struct shard *sh, struct list *list, const struct spot *from,
			   const struct spot *last, uint64_t n)
{
	struct list_node *begin = from->node, *end = last->node;
	uint64_t nodes = last->ordinal - from->ordinal + 1;
	if (from->offset > 0) {
		uint64_t removed = begin->pack->count - from->offset;
		remove_in(sh, begin, from->offset, removed);
		begin = begin->next;
		n -= removed;
		nodes--;
	}
	if (last->offset + 1 < end->pack->count) {
		remove_in(sh, end, 0, last->offset + 1);
		end = end->prev;
		n -= last->offset + 1;
		nodes--;
	}
	if (nodes > 0)
		drop_chain(sh, list, begin, end, nodes, n);
}

void list_cut(struct shard *sh, struct list *list, uint64_t count, uint64_t from, uint64_t n)
{
	struct spot begin = point_at(sh, list, count, from);
	uint64_t in_node = begin.node->pack->count;
	if (begin.offset == 0 && n == in_node) {
		list_drop(sh, list, begin.node);
	} else if (begin.offset + n <= in_node) {
		remove_in(sh, begin.node, begin.offset, n);
	} else {
		struct spot last = spot_of(list, count, from + n - 1, finger_in(sh, list));
		cut_over_nodes(sh, list, &begin, &last, n);
	}
}
