/* What the files of src/worker share. */
#ifndef BULKHEAD_WORKER_WORKER_LOCAL_H
#define BULKHEAD_WORKER_WORKER_LOCAL_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/crdt/round.h"
#include "worker.h"

/* ---- attach.c ---- */

/* Control messages from the supervisor: segments, doorbells, settings, proxy deaths. */

/* Sets w->hooks, before anything else uses the worker. */
void worker_install_hooks(struct worker *w);
/* Handles every message that is waiting; at end of file the worker is to stop. */
void worker_read_control(struct worker *w);

/* ---- backlog_expiry.c ---- */

/* Frees the records of the replication backlog that every peer has had for a while. */

/* Called by the timer, between transactions. Does nothing on a standalone node. */
void backlog_expiry_tick(struct worker *w);

/* ---- causal_state.c ---- */

/* Returns what a replica needs for rounds. */
const struct round_host *causal_host(struct worker *w);
/* Wakes the other workers if the staged round is decided. After staging one, and after a start. */
void causal_announce(struct worker *w);
/* Returns true if a decided round waits for this worker. */
bool causal_has_work(const struct worker *w);
/* Returns the error for a command that must not run while the gate is closed, or NULL. */
const char *causal_refusal(const struct worker *w, const struct exec *x);

/* ---- crash.c ---- */

/* Describes the running request to the fatal-signal handler. */

void crash_watch(struct worker *w);
/* Returns the fingerprint to report if `cmd` crashes the shard that x sends it to. Returns 0 if the
 * client has sent that command itself. */
uint64_t crash_blame(struct worker *w, const struct exec *x, const struct command *cmd);

/* ---- exit_pipe.c ---- */

/* Tells the supervisor early that this process is exiting (ADR 41). */

/* Takes over `fd`, the write end of a pipe, and gives it to a thread that has a descriptor table of
 * its own. The pipe closes when that thread exits. Call once, before entering the sandbox. */
void exit_pipe_hold(int fd);

/* ---- format.c ---- */

/* An empty dataset over whatever the arena holds. Nothing is attached to the shard yet. */
void worker_format(struct worker *w);

/* ---- life.c ---- */

/* Shows the other processes whether this worker lives, without the supervisor (ADR 164). */

/* Asks the kernel to mark `life` when the calling thread ends. Call it before the sandbox. */
void life_prepare(struct fence_words *own);
/* Shows that this worker serves the shard from now on. Call it before the first request. */
void life_begin(struct fence_words *own);

/* ---- peer_throttle.c ---- */

/* Slows peers' writes to indexed keys down to the rate of indexing, while searches wait for it. */

/* After merging what one read from gossip has brought; `tail` was changes_words.tail before that.
 * Returns true if it has stopped the channel's watcher, which it will start again. */
bool peer_throttle_pause(struct worker *w, uint64_t tail);

/* ---- reshard.c ---- */

/* The worker's part in an online reshard: it streams its shard to the builder (ipc/reshard.h). */

/* Notes an order and takes its descriptor. May be called during a request. */
void reshard_told(struct control_message *msg);

/* Between transactions: copies a little. Returns true if it can copy more at once. */
bool reshard_turn(struct worker *w);

/* Before the worker stops: if a cut was ordered, serves what is left and ends the stream. Blocks
 * until the builder has all of it or has ended. Returns true in the first case. */
bool reshard_finish(struct worker *w);

/* Returns true while clients wait for the new workers, which then need the CPUs to start. */
bool reshard_is_starting(const struct worker *w);

/* ---- rest.c ---- */

/* How a worker waits for requests. */

void rest_start(struct worker *w);
/* After a turn that has run requests. */
void rest_end(struct worker *w);
/* After one that has not. Blocks until a request or an event may have come. */
void rest_wait(struct worker *w);

/* ---- scheduling.c ---- */

/* Suspends SCHED_BATCH while other programs keep the worker from its CPU (ADR 107). */

/* The totals of /proc/PID/schedstat. */
struct schedstat {
	uint64_t running_ns, waiting_ns, slices;
};

/* All zero at first. */
struct batch_policy {
	struct schedstat before;
	uint64_t pause_ms, paused_until_ms;
	bool is_paused;
};

/* Returns true if the worker is to run with SCHED_BATCH until the next call. */
bool batch_policy_decide(struct batch_policy *b, const struct schedstat *totals, uint64_t now_ms);

/* Call before entering the sandbox. */
void scheduling_prepare(void);
void scheduling_tick(void);
/* For a worker that sleeps outside its event loop, where no ticks arrive. */
void scheduling_tick_if_overdue(void);

/* ---- stop.c ---- */

/* Graceful shutdown. */

/* Everything committed is published; what is open is rolled back by the successor. */
_Noreturn void worker_stop(struct worker *w);

/* The same after a reshard's cut, but the exit is delayed. Freeing the page tables takes CPU time
 * in proportion to the data, and clients are waiting for the new workers to start. */
_Noreturn void worker_retire(struct worker *w);

/* ---- successor.c ---- */

/* Taking over the shard from a dead worker. */

/* Returns true if it has given up its part of a split write. */
bool worker_take_over(struct worker *w);

/* ---- upkeep.c ---- */

/* Background maintenance: expiry, eviction, memory, statistics. */

void upkeep_start(struct worker *w);
/* The share of a turn under load that eviction and the allocator's reserve of pages need, or they
 * would never catch up. */
void upkeep_busy_step(struct worker *w);
/* Steps as when idle, for a part of the time that requests have taken. */
void upkeep_take_share(struct worker *w);
/* Small background step between turns; true if there is more to do right now. */
bool upkeep_idle_step(struct worker *w);

#endif
