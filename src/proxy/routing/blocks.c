#include "routing/routing.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "memory/memory.h"
#include "reply/reply.h"
#include "session/session.h"

void blocks_resume(struct blocks *b, struct client *c)
{
	b->at = move_take(c, &b->count);
	b->cap = b->count;
}

static void give_unused(struct blocks *b)
{
	while (b->count > b->used)
		slab_give(b->at[--b->count].unit);
}

uint32_t blocks_take(struct blocks *b, uint32_t len, const void *from)
{
	if (b->used < b->count && b->at[b->used].len == len) {
		struct move_block *same = &b->at[b->used++];

		if (same->from != from)
			same->copied = 0;
		same->from = from;
		return same->unit;
	}
	give_unused(b);
	uint32_t unit = slab_take(len);
	if (unit == 0)
		return 0;
	MEM_MAKE_ROOM(b->at, b->count, b->cap, 8);
	b->at[b->count++] = (struct move_block){ .unit = unit, .len = len, .from = from };
	b->used = b->count;
	return unit;
}

bool blocks_fill(struct blocks *b, struct client *c)
{
	uint64_t left = 0;

	give_unused(b);
	for (uint32_t i = 0; i < b->count; i++)
		left += b->at[i].from ? b->at[i].len - b->at[i].copied : 0;
	if (c && left > MOVE_SLICE_BYTES) {
		move_begin(c, b->at, b->count);
		*b = (struct blocks){ 0 };
		return false;
	}
	for (const struct move_block *k = b->at; k < b->at + b->count; k++) {
		if (k->from)
			memcpy((uint8_t *)slab_at(k->unit) + k->copied,
			       (const uint8_t *)k->from + k->copied, k->len - k->copied);
	}
	return true;
}

void blocks_give(struct blocks *b)
{
	b->used = 0;
	give_unused(b);
	mem_free(b->at);
	*b = (struct blocks){ 0 };
}

void blocks_hand_over(struct blocks *b, struct pending *p)
{
	for (uint32_t i = 0; i < b->count; i++)
		pending_keep_slab(p, b->at[i].unit);
	mem_free(b->at);
	*b = (struct blocks){ 0 };
}
