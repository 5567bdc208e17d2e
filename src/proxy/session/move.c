/* A long argument is received into private memory, because many may be announced and never come.
 * When its command is complete it goes into the slab, where workers can read it. That copy, the
 * first touch of hundreds of megabytes, would keep all other clients waiting: so it is done in
 * slices, in turn with those of other such commands, while the command is parked.
 *
 * All blocks of a command are taken before its first slice, and it keeps them until it has been
 * sent: two commands that each hold a part of what they need would wait for each other for ever.
 */
#include "session/move.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "memory/slab.h"
#include "proxy.h"

struct move {
	uint32_t *units; /* NULL: taken */
	uint32_t unit_count;
	struct move_step *steps;
	uint32_t step_count, step;
	size_t at; /* of the current step */
};

void move_begin(struct client *c, uint32_t *units, uint32_t unit_count, struct move_step *steps,
		uint32_t step_count)
{
	BH_ASSERT(!c->move);
	c->move = mem_calloc(1, sizeof(*c->move));
	c->move->units = units;
	c->move->unit_count = unit_count;
	c->move->steps = steps;
	c->move->step_count = step_count;
}

static bool is_done(const struct move *m)
{
	return m->step == m->step_count;
}

uint32_t *move_take(struct client *c, uint32_t *unit_count)
{
	if (!c->move || !is_done(c->move))
		return NULL;
	uint32_t *units = c->move->units;
	*unit_count = c->move->unit_count;
	c->move->units = NULL;
	c->move->unit_count = 0;
	return units;
}

void move_end(struct client *c)
{
	struct move *m = c->move;
	if (!m)
		return;
	for (uint32_t i = 0; i < m->unit_count; i++)
		slab_give(m->units[i]);
	mem_free(m->units);
	mem_free(m->steps);
	mem_free(m);
	c->move = NULL;
}

void move_restart(struct client *c)
{
	if (!c->move)
		return;
	move_end(c);
	if (!(c->flags & CLIENT_PARKED) || c->waits_for != WAIT_FOR_MOVE)
		return;
	list_remove(&c->waiting);
	c->waits_for = WAIT_FOR_SLAB; /* there is room, as soon as somebody looks */
	list_append(&proxy.parked[WAIT_FOR_SLAB], &c->waiting);
}

static void copy_slice(struct move *m)
{
	size_t room = MOVE_SLICE_BYTES;
	while (room > 0 && !is_done(m)) {
		const struct move_step *s = &m->steps[m->step];
		size_t n = s->len - m->at < room ? s->len - m->at : room;
		memcpy((uint8_t *)s->to + m->at, (const uint8_t *)s->from + m->at, n);
		m->at += n;
		room -= n;
		if (m->at == s->len) {
			m->step++;
			m->at = 0;
		}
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
