/* The interface of src/worker/wal, with a section for each file. */
#ifndef BULKHEAD_WORKER_WAL_WAL_H
#define BULKHEAD_WORKER_WAL_WAL_H

#include "worker.h"

/* ---- log.c ---- */

/* The shard's WAL. With the WAL disabled, these functions do nothing. */

/* Before the sandbox: begins the thread that writes. */
void log_prepare(struct worker *w);
void log_apply_settings(struct worker *w);
/* Before the page is touched: waits until nobody else writes the log. */
void log_lock(struct worker *w);
/* After a crash and its rollback, before anything that takes time in proportion to the data: with
 * appendfsync always, tries to make the last writes final. Other shards and peers wait for that. */
void log_finish_predecessor(struct worker *w);
/* A successor whose arena is in order goes on with its predecessor's files. */
void log_resume(struct worker *w);
/* Fills the empty arena. False: there is no log, or a new one that has not got this shard's data
 * yet. */
bool log_load(struct worker *w);
/* Could the shard be loaded from its log? */
bool log_has_data(const struct worker *w);
/* From here on what transactions change is logged. */
void log_attach(struct worker *w);
/* Between transactions, at least once a turn: what was committed is handed over. */
void log_turn(struct worker *w);
/* Called by the timer: returns the written pages of a buffer that is little used. */
void log_tick(struct worker *w);
/* Returns true while pages are left to return, or transactions wait for other shards' disks. */
bool log_needs_tick(const struct worker *w);
/* Before a request's commit, with a WAL: syncs wait for a group only if several clients write. */
void log_note_client(struct worker *w, uint64_t client_id);
/* Before an operation over several shards begins: with appendfsync always it may wait for the disk,
 * for its reply would wait longer. */
void log_make_room_for_part(struct worker *w);
/* The open transaction is the shard's part in this one: its frame says so, even if it is empty. */
void log_note_part(struct worker *w, const struct request_head *head);
/* In the transaction that passes a batch's marker: logs that, if the batch orders writes here. */
void log_note_marker(struct worker *w, const struct request_head *marker);
/* Between transactions: the batch that the proxy of this slot has begun, if any, will not end. */
void log_abandon_batch(struct worker *w, unsigned slot);
/* Call after reading a ring's tail, and before running the requests that it shows. */
void log_note_arrival(struct worker *w);
/* Makes what the other shards log from now on depend on this shard's frames, as a reply does. */
void log_release(struct worker *w);
/* Between transactions: logs an empty frame that begins a section (log/section.h). Returns false if
 * the buffer has no room now. */
bool log_begin_section(struct worker *w);
/* Call often during a long script: has the log synced if other shards or the escrow wait for it. */
void log_serve_others(struct worker *w);
/* With a WAL: returns true if the disk refuses, but the command reads only durable keys. Its reply
 * stands if link.exempt_tail covers it. */
bool log_exempts(const struct worker *w, const struct exec *x);
/* Which of the link's positions may be shown. False: none that has not been. */
bool log_shows(struct worker *w, struct link *l, uint64_t *applied, uint64_t *reply_tail);
/* Instead of sleeping: naps until a sync ends, if one is under way, and returns true. */
bool log_nap(struct worker *w);
/* Before sleeping: may more be shown than in the last turn? */
bool log_has_news(struct worker *w);
/* Everything is on the disk afterwards, unless that refuses for long. */
void log_stop(struct worker *w);
/* Has all shards' logs synced soon, until this one is final up to its present end. */
void log_hurry(struct worker *w);
/* The same, unless there is no WAL or all of it is durable. */
void log_sync_for_client(struct worker *w);
/* Has the log go on in a new file, so that a checkpoint whose cut lies there covers all before. */
void log_leave_file(struct worker *w);
/* False: it does, or it cannot be written. */
bool log_leaves_file(const struct worker *w);
/* log_files.c: an answer of the supervisor; takes the descriptor. */
void log_told(struct worker *w, struct control_message *msg);

/* ---- spill_file.c ---- */

/* Gets the worker's spill file (base/spill.h) from the supervisor. */

/* Call it before taking over, with the WAL's lock if there is a WAL. It waits for the predecessor's
 * file if a rollback needs that, and otherwise asks for the worker's own. */
void spill_file_start(struct worker *w);
/* Call it after the rollback. It exchanges the predecessor's file for the worker's own. */
void spill_file_end_rollback(struct worker *w);
/* Returns false if the answer is about another file. */
bool spill_file_told(struct worker *w, struct control_message *msg);
/* Waits for the worker's own file. For recovery, after the rollback. */
void spill_file_await(struct worker *w);
/* Asks again from time to time if there was no file. */
void spill_file_retry(struct worker *w);

#endif
