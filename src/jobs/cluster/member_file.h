/* DIR/bulkhead.members: the member table (mesh/table.h), saved for the gossip process. */
#ifndef BULKHEAD_JOBS_CLUSTER_MEMBER_FILE_H
#define BULKHEAD_JOBS_CLUSTER_MEMBER_FILE_H

#include "bulkhead/mesh/primary.h"

#include "supervisor.h"

/* Reads or creates the file; fatal if that fails. Once, at start, before the WAL's directories are
 * made. Does nothing on a standalone node. */
void member_file_open(struct supervisor *sup);

/* Saves the table of a restored cluster: the same members under a new id, without what described
 * the old data. Fatal on failure. Before member_file_open(). */
void member_file_restore(struct supervisor *sup, uint64_t cluster_id);

/* Returns true if the directory had never run as a member before this start. */
bool member_file_is_new(void);
/* Returns true if the node has belonged to a cluster whose members had all met. */
bool member_file_has_cluster_id(void);
/* Returns true if the node has peers, and no cluster id keeps other nodes out. */
bool member_file_lacks_cluster_id(void);

/* Returns the partition's record in the table that gossip sent last. */
const struct leadership_record *member_file_leader(unsigned partition);
/* Returns the term since which the partition is known to have moved only by clean handovers. */
uint64_t member_file_lossless_term(unsigned partition);

/* Returns true if the directory was started with a node-id. Blocks on the disk. */
bool member_file_exists(const struct supervisor *sup);

/* Removes the file from a directory whose data is standalone. Blocks on the disk. */
void member_file_remove(const struct supervisor *sup);

/* Tells the roles whether the node refuses writes. Needs the clock page. */
void member_file_publish(struct supervisor *sup);

/* Sends the table to a new gossip process. */
void member_file_greet(struct slot *gossip);

/* CONTROL_MEMBERS. Blocks on the disk. */
void member_file_take(struct slot *gossip, const struct control_message *msg);

/* Returns true if the table that was published last is on disk. */
bool member_file_is_saved(void);

/* Returns true if other members may hold partitions that this node does not. */
bool member_file_may_lack_partitions(void);

/* Forgets a recorded change of the placement rule unless the files have that rule: its rewrite has
 * failed, or the data was removed. `stored` is NULL without files. */
void member_file_review_rule_change(const struct supervisor *sup, const char *stored);
/* Returns true if a member with the same placement rule may lack writes of this node. */
bool member_file_may_owe_writes(const struct supervisor *sup);
/* Saves that this may be so from now on, or that the change is postponed. Before roles start. */
void member_file_begin_run(const struct supervisor *sup);
/* Saves that the node is about to rewrite its files for the configured rule. Exits if an earlier
 * change is unfinished. */
void member_file_begin_rule_change(const struct supervisor *sup, const char *stored);

/* Returns the origin for a change of the placement rule (crdt/relocate.h). It is the same on all
 * members, and most likely differs for another cluster or change. */
unsigned member_file_origin(const char *old_rule, const char *new_rule);

#endif
