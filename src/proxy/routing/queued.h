/* The writes that this proxy has accepted and that their workers may not have run yet. A later
 * command of any connection must not pass one that has the same key (ADR 150). Answers err only
 * towards "queued". Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_QUEUED_H
#define BULKHEAD_PROXY_ROUTING_QUEUED_H

#include "bulkhead/store/keyspace.h"
#include "proxy.h"

enum queued_kind {
	QUEUED_WRITE, /* any write, or a message on the channel of that name */
	QUEUED_PUSH,  /* a write that may give a pop something to take */
	QUEUED_KINDS
};

/* Forgets everything. Call it when the request rings are new. */
void queued_reset(void);

/* Records the write to one key that has just been put into the shard's ring. Returns true if it
 * may also write keys that it does not name. */
bool queued_note_key(const struct command *cmd, unsigned shard, const struct key *key);
/* The same for a declared key of a script that may write. */
void queued_note_script(unsigned shard, const struct key *key);
/* For any other request: collects what each of its commands writes. An admit_visit_fn. */
void queued_collect(const struct command *cmd, uint32_t argc, const struct arg *argv, void *unused);
/* Records what was collected as written by a request to `shards`, which is in their rings or in the
 * open group. With no shards, discards it. */
void queued_commit(uint64_t shards, bool is_in_group);
/* Records that the request just put into the shard's ring may write keys that have no mark. */
void queued_note_unnamed(unsigned shard);
/* Call when the open group has been put into the rings of `shards`. */
void queued_note_group_sent(uint64_t shards);

/* Returns true if such a write to the key, which is on `shard`, is queued. */
bool queued_has(enum queued_kind kind, unsigned shard, const struct key *k);
/* Returns true if a queued request may write a key for which queued_has() is false. */
bool queued_has_unnamed(unsigned shard);
/* Returns true if any write is queued for the shard. */
bool queued_has_any(unsigned shard);
/* Returns true if the open group has a write. */
bool queued_has_group(void);
/* Sets the bool at `meets` if the command uses a key that the open group writes. An
 * admit_visit_fn. */
void queued_check_group(const struct command *cmd, uint32_t argc, const struct arg *argv,
			void *meets);

#endif
