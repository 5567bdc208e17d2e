/* The files and registers that the supervisor keeps for a member of a cluster. */
#ifndef BULKHEAD_JOBS_CLUSTER_H
#define BULKHEAD_JOBS_CLUSTER_H

#include "bulkhead/crdt/definition.h"
#include "bulkhead/supervisor/task.h"

/* ---- cluster/member_file.c ---- */

/* DIR/bulkhead.members: the member table (mesh/table.h), saved for the gossip process. */

/* Reads or creates the file; fatal if that fails. Once, at start, before the WAL's directories are
 * made. Does nothing on a standalone node. */
void member_file_open(const struct node *node);

/* Returns true if the directory had never run as a member before this start. */
bool member_file_is_new(void);
/* Returns true if the node has belonged to a cluster whose members had all met. */
bool member_file_has_cluster_id(void);
/* Returns true if the node has peers, and no cluster id keeps other nodes out. */
bool member_file_lacks_cluster_id(void);

/* Tells the roles whether the node refuses writes. Needs the clock page. */
void member_file_publish(const struct node *node);

/* Sends the table to a new gossip process. */
void member_file_greet(const struct node *node);

/* CONTROL_MEMBERS. Blocks on the disk. */
void member_file_take(const struct node *node, const struct role_status *from,
		      const struct control_message *msg);

/* Returns true if the table that was published last is on disk. */
bool member_file_is_saved(void);

/* Returns true if other members may hold partitions that this node does not. */
bool member_file_may_lack_partitions(void);

/* Forgets a recorded change of the placement rule unless the files have that rule: its rewrite has
 * failed, or the data was removed. `stored` is NULL without files. */
void member_file_review_rule_change(const struct node *node, const char *stored);
/* Returns true if a member with the same placement rule may lack writes of this node. */
bool member_file_may_owe_writes(const struct node *node);
/* Saves that this may be so from now on, or that the change is postponed. Before roles start. */
void member_file_begin_run(const struct node *node);
/* Saves that the node is about to rewrite its files for the configured rule. Exits if an earlier
 * change is unfinished. */
void member_file_begin_rule_change(const struct node *node, const char *stored);

/* ---- cluster/former_names.c ---- */

/* DIR/bulkhead.former-names: values of cluster-name that earlier releases have recorded. They
 * restored a cluster by renaming it, and Sentinel clients go on asking for the old name. */

/* Returns the names, one per line and the latest first. */
const struct buf *former_names(void);

/* ---- cluster/rollback_file.c ---- */

/* DIR/bulkhead.rollback, DIR/bulkhead.redo (mesh/file.h) and a spill file, opened for gossip. */

#define ROLLBACK_FILE_NAME "bulkhead.rollback"

/* At the start, before the event loop. Fatal if the file cannot be created. */
void rollback_file_open(const struct node *node);
/* Hands the files, in the order of enum mesh_file, to a new gossip process. */
void rollback_file_greet(const struct node *node);
/* Returns true if the file holds a cut: the node has stopped in the middle of a state sync. */
bool rollback_file_is_in_use(void);

/* ---- cluster/unsent_files.c ---- */

/* DIR/unsent/: the writes that this node has dropped for its primary's copy (ipc/unsent.h). */

/* Counts what is there. Before the event loop runs. */
void unsent_files_open(const struct node *node);
/* Handles CONTROL_UNSENT. */
void unsent_files_take(const struct node *node, const struct role_status *from,
		       const struct control_message *msg);
/* Has new links exported, and counts again now and then while there is anything. */
void unsent_files_tick(const struct node *node);
void unsent_files_check_health(const struct node *node, struct health *h);

/* ---- cluster/registers.c ---- */

/* The definitions that the supervisor holds (crdt/definition.h). Gossip gets every state that is
 * stored here, which also confirms those that came from it. A returned notice is valid until its
 * name changes or the next tick. */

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
void registers_send(const struct node *node);
/* Keeps the states of that kind from being sent, or ends that. */
void registers_withhold(enum definition_kind kind, bool is_withheld);
/* Sends all of them to a new gossip process, after GO. */
void registers_greet(const struct node *node);
void registers_tick(const struct node *node);

/* ---- cluster/import_lease.c ---- */

/* The supervisor's side of ipc/import.h. */

/* CONTROL_IMPORT_LEASE. */
void import_lease_take_request(const struct node *node, const struct role_status *from,
			       const struct control_message *msg);
/* Ends expired leases, and holds import mode while there are others. */
void import_lease_review(const struct node *node);

/* ---- cluster/sole_primary.c ---- */

/* Whether a load balancer should send all clients to this node (/primary).
 *
 * A balancer closes its connections to a node that fails the check, and replies that are on their
 * way are lost, such as a popped job. So a primary keeps passing it during a planned restart of a
 * role and during an upgrade, which only make its clients wait. */

/* Call it just before such a pause. The clock page carries it over an upgrade. */
void sole_primary_begin_pause(const struct node *node);

/* Returns true if the node is ready and takes all writes, or did so before a pause that still
 * lasts. Ends the pause if the node is back, or another one is the primary. */
bool sole_primary_check(const struct node *node, bool is_ready);

/* Returns the node's role, for people: "primary", "replica", "primary of some partitions", "one of
 * several writers" or "unknown". */
const char *sole_primary_role(const struct node *node);

#endif
