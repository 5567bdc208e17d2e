/* The definitions that the supervisor holds (crdt/definition.h). Gossip gets every state that is
 * stored here, which also confirms those that came from it. A returned notice is valid until its
 * name changes or the next tick. */
#ifndef BULKHEAD_SUPERVISOR_CLUSTER_REGISTERS_H
#define BULKHEAD_SUPERVISOR_CLUSTER_REGISTERS_H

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

/* Changes by this node. They raise `version` above the name's present one if necessary. A permanent
 * removal is never forgotten. */
const struct definition_notice *registers_write(enum definition_kind kind, struct slice name,
						uint64_t version, struct slice body);
const struct definition_notice *registers_remove(enum definition_kind kind, struct slice name,
						 uint64_t version, bool is_permanent);

/* Sends the new states to gossip without waiting for the tick. */
void registers_send(struct supervisor *sup);
/* Keeps the states of that kind from being sent, or ends that. */
void registers_withhold(enum definition_kind kind, bool is_withheld);
/* Sends all of them to a new gossip process, after GO. */
void registers_greet(struct supervisor *sup);
void registers_tick(struct supervisor *sup);

#endif
