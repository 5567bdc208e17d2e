/* The interface of src/mesh/sync, with a section for each file. */
#ifndef BULKHEAD_MESH_SYNC_SYNC_H
#define BULKHEAD_MESH_SYNC_SYNC_H

#include "bulkhead/crdt/round.h"
#include "state/mesh.h"
#include "state/records.h"

/* ---- accesses.c ---- */

void accesses_open(struct mesh *m, const struct mesh_config *config);
void accesses_on_worker_reads(struct mesh *m, struct wire *in);
void accesses_on_worker_copy(struct mesh *m, struct wire *in);
void accesses_on_peer_reads(struct mesh *m, struct wire *in);
void accesses_on_peer_get(struct mesh *m, struct peer_link *l, struct wire *in);
void accesses_on_peer_copy(struct mesh *m, struct peer_link *l, struct wire *in);
void accesses_step(struct mesh *m, bool is_tick);

/* ---- ack.c ---- */

/* Makes acknowledgements urgent for MESH_URGENT_ACKS_MS, on this node and its peers. */
void ack_hasten(struct mesh *m);
/* Returns true if this node or a peer needs to know at once what the workers have merged. */
bool ack_is_urgent(const struct mesh *m);
/* Like ack_hasten(), and the peers also sync what they acknowledge. */
void ack_hasten_syncs(struct mesh *m);
/* Takes a PEER_SYNC. */
void ack_on_sync(struct mesh *m, struct peer_link *l, struct wire *in);
/* Returns true if that is because a client waits. No timer may then delay a write or its
 * acknowledgement. */
bool ack_is_awaited(const struct mesh *m);
void ack_on_pace(struct peer_link *l, struct wire *in);
void ack_on_ack(struct peer_link *l, struct wire *in);
/* The peer has announced its partitions; `added` are those that it did not want before. */
void ack_note_wants(struct mesh *m, struct peer_link *l, const struct partset *added);
void ack_step(struct mesh *m, struct peer_link *l);

/* ---- batching.c ---- */

/* Deltas have arrived on the link in this step. */
void batching_note_deltas(const struct mesh *m, struct peer_link *l);

/* ---- copy.c ---- */

/* Returns false if the partition's state cannot be taken from that peer yet. */
bool copy_may_begin(struct mesh *m, const struct peer_link *l, unsigned p);
/* Starts an attempt to get the partition's state from its repair's source. */
void copy_begin(struct mesh *m, unsigned p);
void copy_on_piece(struct mesh *m, struct peer_link *l, struct wire *in);
void copy_on_status(struct mesh *m, struct worker_channel *channel, struct wire *in);
/* Handle PEER_DIFF_ANSWER and WORKER_DIFF_STATUS. */
void copy_on_answer(struct mesh *m, struct peer_link *l, struct wire *in);
void copy_on_comparison(struct mesh *m, struct worker_channel *channel, struct wire *in);
/* Feeds the workers, and tells sources of the attempts that have ended. */
void copy_step(struct mesh *m);

/* ---- culprits.c ---- */

void culprits_step(struct mesh *m);
/* Before the messages that make the peer a primary. */
void culprits_send(const struct mesh *m, struct peer_link *l);
void culprits_on_report(struct mesh *m, const struct peer_link *l, struct wire *in);

/* ---- definition_acks.c ---- */

/* After the step's offers have been sent. */
void definition_acks_step(struct mesh *m);
void definition_acks_on_ask(struct peer_link *l, struct wire *in);
void definition_acks_on_answer(struct mesh *m, struct peer_link *l, struct wire *in);

/* Returns true if the peer has acknowledged every change of a definition that this node made. */
bool definition_acks_are_complete(const struct mesh *m, const struct peer_link *l);

/* ---- definitions.c ---- */

#define EACH_DEFINITION(e, all) \
	for (struct known_definition *e = (all)->entry; \
	     e != NULL && e < (all)->entry + (all)->count; e++)

/* Adds a name that is new. Returns NULL if there is no room for it. */
struct known_definition *definitions_find(struct mesh *m, enum definition_kind kind,
					  struct slice name);
/* Returns NULL for a name that is new. */
const struct known_definition *definitions_lookup(const struct mesh *m, enum definition_kind kind,
						  struct slice name);
/* Takes a complete notice of a newer state, which must not point into e->body. */
void definitions_replace(struct mesh *m, struct known_definition *e,
			 const struct definition_notice *n);
/* Like definition_notice_read(), with the checks of that kind. */
bool definitions_read_notice(enum definition_kind kind, struct wire *in,
			     struct definition_notice *ret);
/* Notes what a shard, or as holder 0 the supervisor, has. Returns true if the body must be asked
 * for. */
bool definitions_learn_from_holder(struct mesh *m, struct known_definition *e, unsigned holder,
				   const struct definition_notice *n);
/* Returns true if the holders have every library and user that this node has heard of. */
bool definitions_have_arrived(const struct mesh *m);
void definitions_tick(struct mesh *m);

void definitions_on_peer_notice(struct mesh *m, struct peer_link *l, unsigned kind,
				struct wire *in);
void definitions_send(struct mesh *m, struct peer_link *l);
/* Returns false while the peer may have definitions that this node is about to hear of. */
bool definitions_are_offered(const struct peer_link *l, enum definition_kind kind);
void definitions_close_link(struct mesh *m, const struct peer_link *l);

static inline struct definition_notice definitions_offer(const struct known_definition *e)
{
	return (struct definition_notice){ .type = NOTICE_OFFER,
					   .name = slice_of_buf(&e->name),
					   .state = e->state };
}

/* ---- held.c ---- */

/* `type` is HELD_PIECE or that of an item of WORKER_ROUND. */
void held_add(struct held *h, unsigned shard, unsigned type, struct slice item);
bool held_has_safe(const struct held *h, unsigned shard, bool with_messages);
/* Moves the shard's safe items to `out`, and returns their number. Pieces go to the worker. */
uint64_t held_take(struct held *h, struct worker_channel *channel, bool with_messages,
		   struct buf *out);
/* Removes the shard's items. */
void held_clear(struct held *h, const struct worker_channel *channel);

/* ---- inbox.c ---- */

void inbox_on_batch(struct mesh *m, struct peer_link *l, struct wire *in);
void inbox_step(struct mesh *m);
/* Before the link is destroyed. */
void inbox_close(struct mesh *m, struct peer_link *l);
void inbox_discard(struct peer_link *l, unsigned p);
/* Returns true if a held delta waits only for the worker. */
bool inbox_is_flowing(const struct mesh *m, unsigned p);
/* Returns true if stubs may still follow the pieces that the workers have. */
bool inbox_expects_stubs(const struct mesh *m);

/* ---- libraries.c ---- */

void libraries_on_worker_notice(struct mesh *m, struct worker_channel *channel, struct wire *in);
void libraries_note_poll(struct mesh *m, struct worker_channel *channel);
void libraries_step(struct mesh *m);
void libraries_close_channel(struct mesh *m, struct worker_channel *channel);

/* Returns true if the partition's shard has every library that this node has heard of. */
static inline bool libraries_have_arrived(const struct mesh *m, unsigned p)
{
	return (m->definitions[DEFINITION_LIBRARY].lacking >> m->partition[p].channel->shard & 1) ==
	       0;
}

/* ---- management.c ---- */

void management_on_admin(struct mesh *m, const struct peer_link *l, struct wire *in);
/* Returns true while the proxies are about to get changes of users that a peer has. */
bool management_awaits_users(const struct mesh *m);

/* ---- messages.c ---- */

void messages_on_hold(const struct mesh *m, struct peer_link *l, struct wire *in);
/* After the links' batches are written and a round has been started. */
void messages_step(struct mesh *m);

/* ---- push.c ---- */

void push_open(const struct mesh *m, struct peer_link *l);
void push_on_pull(struct peer_link *l, struct wire *in);
void push_send(struct mesh *m, struct peer_link *l);
/* Returns the oldest position of the shard's backlog that a peer is waiting for, or UINT64_MAX. */
uint64_t push_oldest_unsent(const struct mesh *m, const struct worker_channel *channel);

/* ---- read_barrier.c ---- */

void read_barrier_step(struct mesh *m);
void read_barrier_on_ask(struct mesh *m, struct peer_link *l, struct wire *in);
void read_barrier_on_answer(const struct mesh *m, struct peer_link *l, struct wire *in);
void read_barrier_close_link(struct peer_link *l);

/* ---- records.c ---- */

/* A file as a sequence of records. All functions need a file that is idle. */

enum record_result {
	RECORD_READ,
	RECORD_PENDING, /* ask again when the file is idle */
	RECORD_MISSING, /* the file ends, or is corrupt here */
};

/* Reads the record at *offset and advances that. *ret is valid until the file is next used. */
enum record_result records_read(struct record_file *f, uint64_t *offset, struct slice *ret);
/* Copies the record. May start a job. */
void records_append(struct record_file *f, struct slice record);
/* Returns true if all records are durable, and else starts the job for that. */
bool records_sync(struct record_file *f);
/* Starts the job that empties the file. */
void records_clear(struct record_file *f);
/* After a failed write: removes the records from `end` on. */
void records_rewind(struct record_file *f, uint64_t end);

/* ---- repair.c ---- */

void repair_step(struct mesh *m);
void repair_note_first_report(struct peer_link *l);
/* The worker has applied the link's target for the partition. */
void repair_note_reached(struct peer_link *l, unsigned p);
void repair_on_replay(struct mesh *m, struct peer_link *l, enum peer_type type, struct wire *in);
/* Makes room for the deltas that follow a state, of which `state_bytes` have arrived. */
void repair_hold_deltas(struct mesh *m, unsigned p, uint64_t state_bytes);
void repair_release_deltas(struct mesh *m, unsigned p);
/* Returns false if the state is malformed. May take over its memory. */
bool repair_merge_state(struct mesh *m, struct peer_link *l, struct buf *state);
/* Gives up the partition's current attempt, if any; another follows if it still lags. */
void repair_cancel(struct mesh *m, unsigned p);
/* The partition cannot apply its next delta, so it needs a state. */
void repair_skip_backlogs(struct mesh *m, unsigned p);
/* Also delays the next attempt. `refused` includes the writes that were not merged. */
void repair_pause(struct mesh *m, unsigned p, enum refusal refusal, const struct vector *refused,
		  bool is_state);
/* Returns true unless live deltas are all that is needed from the peer. */
bool repair_is_catching_up(const struct mesh *m, const struct peer_link *l);
/* Returns why writes that the peer has are not merged here. */
enum refusal repair_refusal(const struct mesh *m, const struct peer_link *l);
/* The cause of a pause may be gone. */
void repair_retry_now(struct mesh *m, unsigned p);
/* The peer's state of the partition has arrived in full. */
void repair_note_state(struct mesh *m, struct peer_link *l, unsigned p);
/* Likewise, and it is in the redo file. */
void repair_note_filed_copy(struct mesh *m, struct peer_link *l, unsigned p,
			    const struct vector *v);

/* ---- report.c ---- */

void report_send(struct mesh *m, struct peer_link *l);
void report_on_report(struct mesh *m, struct peer_link *l, struct wire *in);
void report_note_applied(const struct mesh *m, struct peer_link *l, unsigned p);
/* Call it when this node has dropped writes. The watermarks then wait for a peer that has them. */
void report_note_shrunk(const struct mesh *m, struct peer_link *l, unsigned p);
/* Forgets the link's target for the partition, and makes a new one if this node wants it. */
void report_restart(const struct mesh *m, struct peer_link *l, unsigned p);
/* The shard is about to receive a partition that its watermarks did not cover. */
void report_withdraw_watermarks(struct mesh *m, struct worker_channel *channel);
void report_watermarks(struct mesh *m, struct worker_channel *channel, uint64_t membership_hash);
/* Under `appendfsync always`: returns true if the cursor has passed all durable writes, and the
 * next does not become durable. No client has had a reply to those that are left. */
bool report_is_unsynced(const struct mesh *m, const struct cursor *c);

/* ---- rounds.c ---- */

/* `shards` has a bit for each participant: all, or one. */
void rounds_begin(struct round *r, uint64_t shards, uint64_t now_us);
/* Returns the message for a participant, to which the caller adds the items. */
struct buf *rounds_open_message(const struct round *r, struct worker_channel *channel,
				struct round_head head);
void rounds_send_message(struct worker_channel *channel);
/* Returns false for the answer to an abandoned round. The last answer makes the stage idle. */
bool rounds_note_answer(struct round *r, unsigned shard, uint64_t number);
void rounds_abandon(struct round *r, uint64_t now_us);
/* Returns true once, when the stage becomes idle after an abandoned round. */
bool rounds_settle(struct mesh *m);

/* ---- spool.c ---- */

/* Reserves the spool until the partition's attempt ends. Returns false if it is in use. */
bool spool_reserve(struct mesh *m, unsigned p);
/* Returns true if the partition's attempt has reserved it. */
bool spool_is_reserved(const struct mesh *m, unsigned p);
/* Appends to the diff with that id. After the last bytes, the spool goes on without the source. */
void spool_append(struct mesh *m, uint64_t id, struct slice bytes, bool is_last);
/* Gives up a diff that is incomplete. */
void spool_cancel(struct mesh *m);
/* Discards what has been appended for the partition. */
void spool_start_over(struct mesh *m, unsigned p);
/* Returns true while so much waits for the disk that the partition must get no more. */
bool spool_is_behind(const struct mesh *m, unsigned p);

/* Returns true from the partition's last bytes until its diff is merged. */
bool spool_is_merging(const struct mesh *m, unsigned p);
/* Returns true if the partition can take no delta, and no state but a diff. */
bool spool_blocks(const struct mesh *m, unsigned p);
/* Returns true if the node may hold writes that its vectors do not show, and that outlast links. */
bool spool_has_writes(const struct mesh *m);

void spool_on_answer(struct mesh *m, const struct worker_channel *channel, struct wire *in);
void spool_on_unfinished(struct mesh *m, const struct worker_channel *channel, struct wire *in);
void spool_close_channel(struct mesh *m, const struct worker_channel *channel);
void spool_step(struct mesh *m);

/* ---- subscribers.c ---- */

void subscribers_open(struct mesh *m, const struct mesh_config *config);

void subscribers_open_link(struct peer_link *l);
void subscribers_on_peer_counts(struct mesh *m, struct peer_link *l, struct wire *in);
void subscribers_send(struct mesh *m, struct peer_link *l);
void subscribers_close_link(struct mesh *m, struct peer_link *l);

void subscribers_on_worker_counts(struct mesh *m, struct worker_channel *channel, struct wire *in);
void subscribers_feed(struct mesh *m, struct worker_channel *channel);
void subscribers_close_channel(struct mesh *m, struct worker_channel *channel);

/* ---- transfer.c ---- */

void transfer_on_request(struct mesh *m, struct peer_link *l, enum peer_type type, struct wire *in);
void transfer_on_query(const struct mesh *m, struct peer_link *l, struct wire *in);
void transfer_on_chunk(struct mesh *m, struct peer_link *l, struct wire *in);
void transfer_on_refused(struct mesh *m, struct peer_link *l, struct wire *in);
void transfer_on_dump(struct worker_channel *channel, enum worker_message kind, struct wire *in);
void transfer_refuse(struct worker_channel *channel, enum refusal refusal);
void transfer_dump(struct mesh *m, struct worker_channel *channel);
void transfer_send(struct mesh *m, struct peer_link *l);

#endif
