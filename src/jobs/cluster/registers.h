/* The definitions that the supervisor holds (crdt/definition.h). Gossip gets every state that is
 * stored here, which also confirms those that came from it. A returned notice is valid until its
 * name changes or the next tick. */
#ifndef BULKHEAD_JOBS_CLUSTER_REGISTERS_H
#define BULKHEAD_JOBS_CLUSTER_REGISTERS_H

#include "bulkhead/crdt/definition.h"

#include "supervisor.h"

/* Both return NULL if there is none. They find removals too. */
const struct definition_notice *registers_find(enum definition_kind kind, struct slice name);
const struct definition_notice *registers_at(enum definition_kind kind, size_t i);

/* Returns true if a notice from gossip is newer than the name's state, and within the limits. */
bool registers_accept(enum definition_kind kind, const struct definition_notice *n);
/* Makes a copy of a complete notice the name's state. */
const struct definition_notice *registers_store(enum definition_kind kind,
						const struct definition_notice *n);

/* When a removal is forgotten. From then on, an old copy of the name could bring it back. */
enum removal_life {
	REMOVAL_BRIEF,     /* soon after all members have it */
	REMOVAL_KEPT,      /* when there are 10,000 later ones; for users */
	REMOVAL_PERMANENT, /* never */
};

/* Changes by this node. They raise `version` above the name's present one if necessary. */
const struct definition_notice *registers_write(enum definition_kind kind, struct slice name,
						uint64_t version, struct slice body);
const struct definition_notice *registers_remove(enum definition_kind kind, struct slice name,
						 uint64_t version, enum removal_life life);

/* Sends the new states to gossip without waiting for the tick. */
void registers_send(struct supervisor *sup);
/* Keeps the states of that kind from being sent, or ends that. */
void registers_withhold(enum definition_kind kind, bool is_withheld);
/* Sends all of them to a new gossip process, after GO. */
void registers_greet(struct supervisor *sup);
void registers_tick(struct supervisor *sup);

#endif
