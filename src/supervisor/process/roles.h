/* The slot table: applies the policy's decisions to processes. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_ROLES_H
#define BULKHEAD_SUPERVISOR_PROCESS_ROLES_H

#include "supervisor.h"

void roles_init(struct supervisor *sup);

/* Starts every slot for the first time. */
void roles_start(struct supervisor *sup);

/* Feeds one event to a slot's policy and does what it decides. */
void slot_event(struct slot *slot, enum slot_event event);

/* Asserts the invariants of all slots. They hold only between two callbacks of the event loop. */
void roles_assert_slots(const struct node *node);

/* "worker 3 (pid 123, generation 17)"; a static buffer that the next call of this function
 * overwrites. */
const char *slot_label(const struct slot *slot);
/* "worker 3"; likewise. */
const char *slot_name(const struct slot *slot);

/* Returns what other folders may know of the slot. */
struct role_status slot_status(const struct slot *slot);

/* The state of a shard as proxies are told. */
struct control_shard_state roles_shard_state(const struct slot *worker);

/* Sends that state to all proxies if it has changed. */
void roles_announce_shard(struct slot *worker);

/* Protocol failure of this role: says so in the log and stops the process. */
void slot_violation(struct slot *slot, const char *why);

/* Prepares so many worker slots, all down, for a warm start on the shards of a reshard. */
void roles_renew_workers(struct supervisor *sup, uint32_t count);

#endif
