/* The interface of src/mesh/sync/prefix, with a section for each file. */
#ifndef BULKHEAD_MESH_SYNC_PREFIX_PREFIX_H
#define BULKHEAD_MESH_SYNC_PREFIX_PREFIX_H

#include "bulkhead/crdt/copy.h"
#include "bulkhead/log/cut.h"
#include "state/mesh.h"
#include "state/prefix.h"

/* ---- intake.c ---- */

/* After the member table is open. */
void intake_open(struct mesh *m);

/* While prefix_holds(). `type` is that of an item of struct held. */
void intake_hold(struct mesh *m, unsigned type, struct slice item);
/* Likewise. Returns false for the stub of a delta whose pieces are not all there. */
bool intake_hold_delta(struct mesh *m, const struct delta *delta, struct slice bytes);
/* Returns false if the message can go to the worker at once. */
bool intake_hold_message(struct mesh *m, struct slice message);
/* Call before a copy is fetched while prefix_holds(). Returns false if that has to wait. */
bool intake_prepare_copy(struct mesh *m);

/* Returns true if all writes that were fed have reached the workers. */
bool intake_is_idle(const struct mesh *m);
/* Returns true if some of those partitions have writes that are on their way to a worker. */
bool intake_has_any(const struct mesh *m, const struct partset *partitions);
/* Returns true while the peers have to wait, though nothing is stuck. */
bool intake_is_busy(const struct mesh *m);

void intake_on_answer(struct mesh *m, unsigned shard, uint64_t round);
/* A worker has declined the round, or has lost its socket. */
void intake_abandon_round(struct mesh *m);
/* The partition's shard was reloaded, and lacks writes that it had. */
void intake_note_loss(struct mesh *m, unsigned p);
void intake_note_refusal(struct mesh *m, unsigned p);
void intake_close_link(struct mesh *m, struct peer_link *l);
void intake_step(struct mesh *m, bool is_tick);

/* ---- integrity.c ---- */

void integrity_set(struct mesh *m, enum data_state state);
/* Returns false while the member file lacks the last change of the member table. */
bool integrity_is_recorded(const struct mesh *m);
/* No election waits for a node whose member file says that it was empty, so that must go first. */
bool integrity_may_acknowledge(const struct mesh *m);
/* Returns true while no write may reach a worker, and none is held. */
bool integrity_blocks(const struct mesh *m, unsigned p);
/* Returns the partitions whose data may not be that of the node's vectors, or of a cut. */
struct partset integrity_unsound(const struct mesh *m);
/* This node begins to lead partitions. What a primary has is a cut by definition. */
void integrity_note_leading(struct mesh *m);
void integrity_step(struct mesh *m);

/* ---- live_cuts.c ---- */

/* Each function takes the node's channels and their number. */

/* Reads a cut from the WALs. The parts that the `abandoned` shards lack are not waited for. */
void live_cuts_take(const struct worker_channel *channels, unsigned shards, uint64_t abandoned,
		    struct wal_live_cut *ret);
/* For each record that a scan passes, at that position. */
void live_cuts_note_record(struct shard_sections *s, uint64_t position,
			   const struct backlog_record *record);
/* Finds that cut in the backlogs, whose `committed` was read after it. Returns true if `latest` has
 * moved. */
bool live_cuts_advance(struct live_cuts *cuts, struct worker_channel *channels, unsigned shards,
		       const struct wal_live_cut *cut);

/* Returns a cut that is nowhere before `from`: the furthest within so many bytes, or else the
 * nearest. NULL: there is none yet. It is valid until the next call of live_cuts_advance(). */
const uint64_t *live_cuts_choose(const struct live_cuts *cuts, unsigned shards,
				 const uint64_t *from, uint64_t bytes);

/* ---- load.c ---- */

/* Takes over a segment that is durable. */
void load_begin(struct mesh *m, struct segment *segment);
/* For each vector that a worker reports. Returns the one that the node goes by. */
const struct vector *load_filter_vector(struct loading *load, unsigned p, const struct vector *v);
/* Returns that vector for a partition in `changed`. */
const struct vector *load_vector(const struct loading *load, unsigned p);
/* Returns false if the refused write was not of the segment. */
bool load_note_refusal(struct loading *load, unsigned p, enum refusal refusal);
/* Strong mode, in LOAD_COMPLETE: all shards have logged the segment's cut. */
void load_note_logged(struct mesh *m);
void load_close_channel(struct loading *load);
void load_step(struct mesh *m);

/* ---- peer_cuts.c ---- */

/* The peer has sent these writes. */
void peer_cut_add(struct peer_cut *cut, unsigned p, const struct span *span);
void peer_cuts_add_copy(struct mesh *m, struct peer_link *l, unsigned p, const struct vector *v);
/* Writes have arrived out of the order of cuts. */
void peer_cuts_note_repair(struct mesh *m);
void peer_cut_free(struct peer_cut *cut);
/* Returns false if the partition belongs to the cut of another node, which is its only source. */
bool peer_cuts_concern(const struct mesh *m, const struct peer_link *l, unsigned p);
/* Handle PEER_CUT_GET and PEER_CUT_VECTORS. */
void peer_cuts_on_request(const struct mesh *m, struct peer_cut *cut, struct wire *in);
void peer_cuts_on_answer(const struct mesh *m, struct peer_link *l, struct wire *in);
/* Adds the peer's cut to `held.safe` if all of it has arrived. */
void peer_cuts_reach(struct mesh *m, struct peer_link *l);
/* Empties `held.safe`, since writes of those cuts are gone. */
void peer_cuts_forget(struct mesh *m);
/* Returns true if each write that was fed in those partitions is applied or safe. */
bool peer_cuts_are_complete(const struct mesh *m, const struct partset *partitions);
/* Returns true if each is applied, safe, or in the cut of a peer that can send the rest. */
bool peer_cuts_can_complete(const struct mesh *m, const struct partset *partitions);
/* Asks and answers. */
void peer_cuts_step(struct mesh *m);

/* ---- redo.c ---- */

/* Begins a segment with the held items. Returns false if the file is not ready for that. */
bool redo_open(struct mesh *m);
void redo_add(struct redo *r, unsigned type, struct slice item);
/* Returns false if the piece does not continue its copy. `fields` are its bytes. */
bool redo_add_piece(struct redo *r, const struct piece *piece, struct slice fields);
/* After a last piece. `replaced` is NULL, or the diverged writes that may be dropped. */
void redo_note_copy(struct redo *r, const struct piece *piece, const struct vector *replaced);
/* Returns true while the disk has to catch up. */
bool redo_is_behind(const struct redo *r);
bool redo_awaits_copy(const struct mesh *m);
/* Ends the segment, whose writes form a cut. Only strong mode names it. Returns false if that has
 * to wait. */
bool redo_seal(struct mesh *m, struct cut_id cut, struct slice libraries);
void redo_discard(struct redo *r);
/* Hands a sealed segment to load.c once it is durable. Returns 0, or the errno of a write that has
 * failed. The segment is then of no use. */
int redo_step(struct mesh *m);

/* ---- segment.c ---- */

/* A segment of the redo file is a sequence of items, each a type u8 and a byte string. The items
 * are cut into records (sync/records.c) at any place, but a segment begins with a new record.
 *
 *   those of struct held   as there
 *   WORKER_LOAD_PIECE      a piece of a copy (crdt/copy.h)
 *   SEGMENT_GOAL           partition u8 | copy id u64 | goal | the vector that it replaces
 *   SEGMENT_END            the segment's offset u64 | cut | libraries
 */

enum { SEGMENT_GOAL = 254, SEGMENT_END };

void segment_put_item(struct buf *out, unsigned type, struct slice item);
/* Returns the length of the first item, or 0 if it is incomplete. */
size_t segment_peek_item(struct slice bytes, unsigned *ret_type, struct slice *ret);
/* Appends the goals and the end. */
void segment_put_end(const struct segment *s, struct buf *out);
/* Return false if the item is malformed. */
bool segment_read_goal(struct segment *s, struct slice item);
bool segment_read_end(struct segment *s, struct slice item);
/* Frees `to`, and leaves `from` empty. */
void segment_move(struct segment *to, struct segment *from);
void segment_free(struct segment *s);

/* ---- sizes.c ---- */

void sizes_send(const struct mesh *m, struct peer_link *l);
/* Returns the link to a primary whose data cannot fit into this node's memory, or NULL. */
const struct peer_link *sizes_find_excess(const struct mesh *m);

#endif
