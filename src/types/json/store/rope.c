#include "types/json/store/rope.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "keyspace/value-local.h"
#include "reclaim/defrag-local.h"

enum { LEFT, RIGHT };
enum { HEIGHT_MAX = 256 }; /* random priorities give about 3 log2 n */

static struct rope_sums sums_of(const struct rope_link *l)
{
	return l != NULL ? l->sums : (struct rope_sums){ 0 };
}

static struct rope_sums add_up(const struct rope_link *l)
{
	const struct rope_sums left = sums_of(l->child[LEFT]), right = sums_of(l->child[RIGHT]);
	return (struct rope_sums){ left.blocks + 1 + right.blocks,
				   left.weight + l->weight + right.weight };
}

static int side_of(const struct rope_link *l)
{
	return l->parent->child[RIGHT] == l;
}

struct rope_sums rope_sums(const struct rope *r)
{
	return sums_of(r->root);
}

void *rope_at(const struct rope *r, uint64_t rank)
{
	for (struct rope_link *l = r->root; l != NULL;) {
		const uint32_t before = sums_of(l->child[LEFT]).blocks;
		if (rank == before)
			return l;
		l = l->child[rank > before];
		rank -= rank > before ? before + 1 : 0;
	}
	return NULL;
}

void *rope_seek(const struct rope *r, uint32_t *offset)
{
	for (struct rope_link *l = r->root; l != NULL;) {
		const uint32_t before = sums_of(l->child[LEFT]).weight;
		if (*offset < before) {
			l = l->child[LEFT];
			continue;
		}
		*offset -= before;
		if (*offset < l->weight)
			return l;
		*offset -= l->weight;
		l = l->child[RIGHT];
	}
	return NULL;
}

uint32_t rope_offset(const struct rope *r, const void *block)
{
	const struct rope_link *l = block;
	if (l == NULL)
		return rope_sums(r).weight;
	uint32_t offset = sums_of(l->child[LEFT]).weight;
	for (; l->parent != NULL; l = l->parent) {
		if (side_of(l) == RIGHT)
			offset += l->parent->sums.weight - l->sums.weight;
	}
	return offset;
}

static struct rope_link *outermost(struct rope_link *l, int side)
{
	while (l != NULL && l->child[side] != NULL)
		l = l->child[side];
	return l;
}

static struct rope_link *neighbour(const struct rope_link *l, int side)
{
	if (l->child[side] != NULL)
		return outermost(l->child[side], !side);
	while (l->parent != NULL && side_of(l) == side)
		l = l->parent;
	return l->parent;
}

void *rope_next(const void *block)
{
	return neighbour(block, RIGHT);
}

void *rope_previous(const struct rope *r, const void *block)
{
	return block != NULL ? neighbour(block, LEFT) : outermost(r->root, RIGHT);
}

/* ---- changes ---- */

static struct rope_link **reference_to(struct rope *r, const struct rope_link *l)
{
	return l->parent != NULL ? &l->parent->child[side_of(l)] : &r->root;
}

static void attach(struct shard *sh, struct rope_link *parent, struct rope_link **ref,
		   struct rope_link *l)
{
	tx_touch(sh, ref, sizeof(*ref));
	*ref = l;
	if (l != NULL) {
		tx_touch(sh, &l->parent, sizeof(l->parent));
		l->parent = parent;
	}
}

static void set_sums(struct shard *sh, struct rope_link *l, struct rope_sums sums)
{
	tx_touch(sh, &l->sums, sizeof(l->sums));
	l->sums = sums;
}

/* The differences wrap around. */
static void add_upwards(struct shard *sh, struct rope_link *l, uint32_t blocks, uint32_t weight)
{
	for (; l != NULL; l = l->parent)
		set_sums(sh, l,
			 (struct rope_sums){ l->sums.blocks + blocks, l->sums.weight + weight });
}

static void rotate_up(struct shard *sh, struct rope *r, struct rope_link *l)
{
	struct rope_link *parent = l->parent;
	const int side = side_of(l);
	attach(sh, parent->parent, reference_to(r, parent), l);
	attach(sh, parent, &parent->child[side], l->child[!side]);
	attach(sh, l, &l->child[!side], parent);
	set_sums(sh, l, parent->sums);
	set_sums(sh, parent, add_up(parent));
}

void rope_insert(struct shard *sh, struct rope *r, void *block, uint32_t weight, void *next)
{
	const uint64_t seed[] = { (uintptr_t)block, sh->page->hlc };
	struct rope_link *l = block, *parent = next;
	const int side = parent == NULL || parent->child[LEFT] != NULL;
	if (side == RIGHT)
		parent = rope_previous(r, next);
	*l = (struct rope_link){ .priority = (uint32_t)hash_bytes(seed, sizeof(seed)),
				 .weight = weight,
				 .sums = { 1, weight } };
	attach(sh, parent, parent != NULL ? &parent->child[side] : &r->root, l);
	add_upwards(sh, parent, 1, weight);
	while (l->parent != NULL && l->priority > l->parent->priority)
		rotate_up(sh, r, l);
}

void rope_remove(struct shard *sh, struct rope *r, void *block)
{
	struct rope_link *l = block;
	while (l->child[LEFT] != NULL && l->child[RIGHT] != NULL)
		rotate_up(sh, r, l->child[l->child[RIGHT]->priority > l->child[LEFT]->priority]);
	attach(sh, l->parent, reference_to(r, l), l->child[l->child[LEFT] == NULL]);
	add_upwards(sh, l->parent, -1u, -l->weight);
	arena_free(sh, l);
}

void rope_set_weight(struct shard *sh, void *block, uint32_t weight)
{
	struct rope_link *l = block;
	if (weight == l->weight)
		return;
	add_upwards(sh, l, 0, weight - l->weight);
	tx_touch(sh, &l->weight, sizeof(l->weight));
	l->weight = weight;
}

void rope_defrag(struct defrag *d, struct rope *r, void *block)
{
	struct rope_link **ref = reference_to(r, block);
	if (defrag_move(d, ref) == NULL)
		return;
	for (int side = LEFT; side <= RIGHT; side++) {
		if ((*ref)->child[side] != NULL)
			defrag_set(d, &(*ref)->child[side]->parent, *ref);
	}
}

static bool check_subtree(struct value_check *c, const struct rope_link *l,
			  const struct rope_link *parent, uint64_t bytes, unsigned depth)
{
	return l == NULL ||
	       (depth < HEIGHT_MAX && c->claim(c, l, bytes) && l->parent == parent &&
		check_subtree(c, l->child[LEFT], l, bytes, depth + 1) &&
		check_subtree(c, l->child[RIGHT], l, bytes, depth + 1) &&
		l->sums.blocks == add_up(l).blocks && l->sums.weight == add_up(l).weight);
}

bool rope_check(struct value_check *c, const struct rope *r, uint64_t bytes)
{
	return check_subtree(c, r->root, NULL, bytes, 0);
}
