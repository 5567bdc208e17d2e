/* Ticks are less frequent while nothing happens on the node or its links. */
#ifndef BULKHEAD_MESH_IDLE_H
#define BULKHEAD_MESH_IDLE_H

#include "state/mesh.h"

/* For any message that an idle node does not get. */
static inline void idle_note_activity(struct mesh *m)
{
	m->active_us = m->now.mono_us;
}

/* At the end of a step. Returns the time of the next tick, which may have passed. */
uint64_t idle_next_tick_us(struct mesh *m);

#endif
