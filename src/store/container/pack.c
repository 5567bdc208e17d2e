/* Packs: creating and changing. Worker only, in the open transaction.
 *
 * Every change is a splice: some bytes of elements become a gap of another length. What lies before
 * or behind it moves, whichever is shorter and has dead room where it goes; if neither fits, or if
 * what an undo would have to save is longer than a new block is dear, a new block is made.
 *
 *   splice     front      cut         back
 *   |  dead  | aaaaaaaa | xxxxxxxx | bbbbbbbbb |  dead  |
 *            begin                             end      usable
 *
 * What has to be saved: the header, and the alive bytes that are written. Dead room needs nothing
 * if it was dead when the transaction began; elements that the same transaction removed were not,
 * so from a removal on what is written over dead room is saved like everything else (has_shed).
 * Who changes one pack often in one transaction would save its middle again and again: at the
 * second move the whole block is saved, once (is_whole). When the undo area is nearly full, new
 * blocks are made rather than old ones saved. */
#include "container/pack-local.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"

enum {
	SAVE_MAX = 64 << 10, /* bytes saved by one change; beyond it a new block is cheaper */
	WHOLE_MAX = SAVE_MAX,
	/* Bytes of the longer side that are moved rather than making a block with room where it is
	 * wanted, which is needed less often. */
	MOVE_CHEAP = 256,
	GROWTH_SMALL = 1024, /* bytes of a block below which it grows by an eighth only */
	GROWTH_FULL = 8192,  /* and from which on again: a list's node is full by default */
	SHRINK_MIN = 64,     /* smallest block worth shrinking */
};

/* --- undo ------------------------------------------------------------------------------------- */

static struct pack_saved *saved_of(struct shard *sh)
{
	struct pack_saved *s = &sh->pack_saved;
	if (s->tx != sh->tx.id)
		*s = (struct pack_saved){ .tx = sh->tx.id,
					  .has_shed = s->has_shed && s->tx >= sh->tx.begun_id };
	return s;
}

static void remember_pack(struct pack_saved *s, const struct pack *pk, bool is_whole)
{
	s->other = s->last;
	s->last = (struct saved_pack){ .pack = pk, .is_whole = is_whole };
}

static void recall_pack(struct pack_saved *s, const struct pack *pk)
{
	if (s->other.pack != pk || s->last.pack == pk)
		return;
	const struct saved_pack recalled = s->other;
	s->other = s->last;
	s->last = recalled;
}

static void save_header(struct shard *sh, struct pack_saved *s, struct pack *pk)
{
	if (s->last.pack == pk)
		return;
	tx_touch(sh, pk, sizeof(*pk));
	remember_pack(s, pk, false);
}

static uint64_t overlap(uint64_t from, uint64_t to, uint64_t low, uint64_t high)
{
	uint64_t begin = from > low ? from : low, end = to < high ? to : high;
	return begin < end ? end - begin : 0;
}

/* Bytes that have to be saved before [from, to) is written. */
static uint64_t save_cost(const struct pack_saved *s, const struct pack *pk, uint64_t from,
			  uint64_t to)
{
	if (s->last.pack == pk && s->last.is_whole)
		return 0;
	return s->has_shed ? to - from : overlap(from, to, pk->begin, pk->end);
}

static void save_written(struct shard *sh, struct pack_saved *s, struct pack *pk, uint64_t from,
			 uint64_t to, bool is_move)
{
	uint8_t *base = (uint8_t *)pk;
	save_header(sh, s, pk);
	if (s->last.is_whole || from == to)
		return;
	if (is_move && s->last.has_moved && arena_usable(sh, pk) <= WHOLE_MAX) {
		tx_touch(sh, base + sizeof(*pk), arena_usable(sh, pk) - sizeof(*pk));
		s->last.is_whole = true;
		return;
	}
	s->last.has_moved |= is_move;
	if (s->has_shed) {
		tx_touch(sh, base + from, to - from);
		return;
	}
	uint64_t low = from > pk->begin ? from : pk->begin;
	uint64_t alive = overlap(from, to, pk->begin, pk->end);
	if (alive > 0)
		tx_touch(sh, base + low, alive);
	if (from < pk->begin)
		tx_fresh(sh, base + from, (to < pk->begin ? to : pk->begin) - from);
	if (to > pk->end)
		tx_fresh(sh, base + (from > pk->end ? from : pk->end),
			 to - (from > pk->end ? from : pk->end));
}

/* --- blocks ----------------------------------------------------------------------------------- */

static uint64_t roomy(uint64_t bytes)
{
	if (bytes < GROWTH_SMALL || bytes > GROWTH_FULL)
		return bytes + bytes / 8;
	return MIN(bytes + bytes / 2, GROWTH_FULL);
}

/* `add` of the bytes are new. `has_left`: the old block has dead room at its other end. */
static uint64_t grown(uint64_t bytes, uint64_t add, enum pack_growth growth, bool has_left)
{
	if (growth == PACK_QUEUE && has_left)
		return MIN(bytes + MAX(bytes / 16, 2 * add), roomy(bytes));
	return growth == PACK_ROOMY ? roomy(bytes) : bytes;
}

static struct pack *block_create(struct shard *sh, uint64_t bytes)
{
	struct pack *pk = arena_alloc(sh, bytes);
	remember_pack(saved_of(sh), pk, true);
	return pk;
}

static uint64_t capped_front(uint64_t room)
{
	return room < UINT16_MAX - sizeof(struct pack) ? room : UINT16_MAX - sizeof(struct pack);
}

struct pack *pack_create(struct shard *sh, uint64_t room, bool at_end)
{
	uint64_t bytes = arena_rounded(sizeof(struct pack) + room);
	struct pack *pk = block_create(sh, bytes);
	uint64_t front = at_end ? 0 : capped_front(bytes - sizeof(*pk));
	pk->begin = (uint16_t)(sizeof(*pk) + front);
	pk->end = pk->begin;
	pk->count = 0;
	return pk;
}

struct pack *pack_create_from(struct shard *sh, const uint8_t *p, uint64_t n, uint16_t count)
{
	struct pack *pk = pack_create(sh, n, true);
	memcpy((uint8_t *)pk + pk->begin, p, n);
	pk->end += (uint32_t)n;
	pk->count = count;
	return pk;
}

/* --- splices ---------------------------------------------------------------------------------- */

struct splice {
	uint64_t at, cut; /* offsets of what goes, from the block's start */
	uint64_t add;     /* bytes of the gap in its place */
	uint64_t front, back;
	enum pack_growth growth;
};

/* The elements around the gap in a new block. Dead room is where the pack seems to grow; the other
 * side keeps a part of what it had, so that a pack that grows at both ends need not be moved each
 * time. */
static uint8_t *splice_into_new(struct shard *sh, struct pack **place, const struct splice *sp)
{
	struct pack *old = *place;
	bool is_growing = sp->add > sp->cut;
	bool is_front = is_growing && sp->front == 0 && sp->back > 0;
	uint64_t old_room = is_front ? arena_usable(sh, old) - old->end : old->begin - sizeof(*old);
	uint64_t total = sizeof(*old) + sp->front + sp->add + sp->back;
	uint64_t bytes =
		arena_rounded(is_growing ? grown(total, sp->add, sp->growth, old_room > 0) : total);
	uint64_t slack = bytes - total;
	uint64_t kept = old_room < slack / 4 ? old_room : slack / 4;
	struct pack *pk = block_create(sh, bytes);
	pk->begin = (uint16_t)(sizeof(*pk) + capped_front(is_front ? slack - kept : kept));
	pk->end = (uint32_t)(pk->begin + sp->front + sp->add + sp->back);
	pk->count = old->count;
	uint8_t *to = (uint8_t *)pk + pk->begin;
	memcpy(to, (uint8_t *)old + old->begin, sp->front);
	memcpy(to + sp->front + sp->add, (uint8_t *)old + sp->at + sp->cut, sp->back);
	arena_free(sh, old);
	*place = pk;
	return to + sp->front;
}

/* Which side moves, if one can where it is. */
static bool splice_side(const struct pack *pk, const struct splice *sp, uint64_t usable,
			bool *ret_is_front)
{
	bool is_front = sp->front < sp->back && sp->add != sp->cut;
	if (sp->add > sp->cut) {
		uint64_t more = sp->add - sp->cut;
		bool front_fits = pk->begin - sizeof(*pk) >= more;
		bool back_fits = usable - pk->end >= more;
		if (!(is_front ? front_fits : back_fits)) {
			is_front = !is_front;
			if (!(is_front ? front_fits : back_fits) ||
			    (is_front ? sp->front : sp->back) > MOVE_CHEAP)
				return false;
		}
	} else if (is_front && pk->begin + sp->cut - sp->add > UINT16_MAX) {
		return false;
	}
	*ret_is_front = is_front;
	return true;
}

/* A smaller block would save at least half. Not for a pack that is empty: its owner is about to
 * drop it. */
static bool is_worth_shrinking(const struct splice *sp, uint64_t usable)
{
	uint64_t elements = sp->front + sp->add + sp->back;
	return elements > 0 && sp->add < sp->cut && usable > SHRINK_MIN &&
	       arena_rounded(sizeof(struct pack) + elements) <= usable / 2;
}

/* Makes the gap and returns it; the caller fills it and sets the count. */
static uint8_t *splice(struct shard *sh, struct pack **place, struct splice *sp)
{
	struct pack *pk = *place;
	struct pack_saved *s = saved_of(sh);
	uint64_t usable = arena_usable(sh, pk);
	bool is_front;
	recall_pack(s, pk);
	sp->front = sp->at - pk->begin;
	sp->back = pk->end - sp->at - sp->cut;
	if (sp->front + sp->add + sp->back > PACK_BYTES_MAX)
		tx_out_of_room(sh, TX_SHORT_OF_FORMAT, "pack: too long");
	if (is_worth_shrinking(sp, usable) || !splice_side(pk, sp, usable, &is_front))
		return splice_into_new(sh, place, sp);
	bool is_move = sp->add != sp->cut && (is_front ? sp->front : sp->back) > 0;
	uint64_t from = is_front ? pk->begin + sp->cut - sp->add : sp->at;
	uint64_t to = is_front ? sp->at + sp->cut : sp->at + sp->add + (is_move ? sp->back : 0);
	uint64_t cost = save_cost(s, pk, from, to);
	if (cost > SAVE_MAX || (cost > MOVE_CHEAP && tx_is_full(sh)))
		return splice_into_new(sh, place, sp);
	save_written(sh, s, pk, from, to, is_move);
	uint8_t *base = (uint8_t *)pk;
	s->has_shed |= sp->add < sp->cut;
	if (!is_front) {
		if (is_move)
			memmove(base + sp->at + sp->add, base + sp->at + sp->cut, sp->back);
		pk->end = (uint32_t)(pk->end + sp->add - sp->cut);
		return base + sp->at;
	}
	if (is_move)
		memmove(base + from, base + pk->begin, sp->front);
	pk->begin = (uint16_t)from;
	return base + from + sp->front;
}

uint8_t *pack_splice(struct shard *sh, struct pack **pk, uint64_t at, uint64_t cut, uint64_t add)
{
	struct splice sp = { .at = at, .cut = cut, .add = add, .growth = PACK_ROOMY };
	return splice(sh, pk, &sp);
}

static uint64_t offset_of(const struct pack *pk, const uint8_t *at)
{
	return at != NULL ? (uint64_t)(at - (const uint8_t *)pk) : pk->end;
}

const uint8_t *pack_insert(struct shard *sh, struct pack **pk, const uint8_t *at, const void *bytes,
			   uint64_t len, enum pack_growth growth)
{
	struct element e;
	element_plan(&e, bytes, len);
	struct splice sp = { .at = offset_of(*pk, at), .add = e.size, .growth = growth };
	BH_ASSERT((*pk)->count < PACK_COUNT_MAX);
	uint8_t *gap = splice(sh, pk, &sp);
	element_write(&e, gap);
	(*pk)->count++;
	return gap;
}

const uint8_t *pack_insert_elements(struct shard *sh, struct pack **pk, const uint8_t *at,
				    const uint8_t *p, uint64_t n, uint16_t count,
				    enum pack_growth growth)
{
	struct splice sp = { .at = offset_of(*pk, at), .add = n, .growth = growth };
	BH_ASSERT((*pk)->count + count <= PACK_COUNT_MAX);
	uint8_t *gap = splice(sh, pk, &sp);
	memcpy(gap, p, n);
	(*pk)->count = (uint16_t)((*pk)->count + count);
	return gap;
}

const uint8_t *pack_replace(struct shard *sh, struct pack **pk, const uint8_t *at,
			    const void *bytes, uint64_t len, enum pack_growth growth)
{
	struct element e;
	element_plan(&e, bytes, len);
	struct splice sp = { .at = offset_of(*pk, at), .add = e.size, .growth = growth };
	sp.cut = pack_element_size(at);
	uint8_t *gap = splice(sh, pk, &sp);
	element_write(&e, gap);
	return gap;
}

const uint8_t *pack_remove(struct shard *sh, struct pack **pk, const uint8_t *at, uint32_t n)
{
	const uint8_t *behind = at;
	struct splice sp = { .at = offset_of(*pk, at) };
	BH_ASSERT(n <= (*pk)->count);
	for (uint32_t i = 0; i < n; i++)
		behind += pack_element_size(behind);
	sp.cut = (uint64_t)(behind - at);
	const uint8_t *gap = splice(sh, pk, &sp);
	(*pk)->count = (uint16_t)((*pk)->count - n);
	return gap < (const uint8_t *)*pk + (*pk)->end ? gap : NULL;
}
