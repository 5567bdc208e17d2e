/* A long argument is received into private memory, because many may be announced and never come.
 * When its command is complete it goes into the slab, where workers can read it. That copy, the
 * first touch of hundreds of megabytes, would keep all other clients waiting: so it is done in
 * slices, in turn with those of other such commands, while the command is parked.
 *
 * All blocks of a command are taken before its first slice, and it keeps them until it has been
 * sent: two commands that each hold a part of what they need would wait for each other for ever.
 */
#include "session/session.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "memory/memory.h"

struct move {
	struct move_block *blocks;
	uint32_t count;
	uint32_t at; /* the blocks before it need no more copying */
};

void move_begin(struct client *c, struct move_block *blocks, uint32_t count)
{
	BH_ASSERT(!c->move);
	c->move = mem_alloc(sizeof(*c->move));
	*c->move = (struct move){ .blocks = blocks, .count = count };
}

static bool is_done(const struct move *m)
{
	return m->at == m->count;
}

struct move_block *move_take(struct client *c, uint32_t *ret_count)
{
	if (!c->move)
		return NULL;
	struct move_block *blocks = c->move->blocks;
	*ret_count = c->move->count;
	mem_free(c->move);
	c->move = NULL;
	return blocks;
}

void move_end(struct client *c)
{
	uint32_t count = 0;
	struct move_block *blocks = move_take(c, &count);
	for (uint32_t i = 0; i < count; i++)
		slab_give(blocks[i].unit);
	mem_free(blocks);
}

static void copy_slice(struct move *m)
{
	uint32_t room = MOVE_SLICE_BYTES;
	while (room > 0 && !is_done(m)) {
		struct move_block *b = &m->blocks[m->at];
		uint32_t left = b->from ? b->len - b->copied : 0, n = left < room ? left : room;
		if (n > 0)
			memcpy((uint8_t *)slab_at(b->unit) + b->copied,
			       (const uint8_t *)b->from + b->copied, n);
		b->copied += n;
		room -= n;
		m->at += n == left;
	}
	proxy_worked(MOVE_SLICE_BYTES - room);
}

struct client *moves_step(void)
{
	struct list *parked = &proxy.parked[WAIT_FOR_MOVE];
	if (list_empty(parked))
		return NULL;
	struct client *c = list_container(parked->next, struct client, waiting);
	copy_slice(c->move);
	list_remove(&c->waiting);
	list_append(parked, &c->waiting);
	return is_done(c->move) ? c : NULL;
}
