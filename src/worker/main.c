/* bulkhead-worker: owns one shard's dataset and runs its commands.
 *
 * It has no network socket and opens no file: what it needs comes from the supervisor over
 * descriptor 3, and requests come through shared memory. When the supervisor goes away it finishes
 * the request at hand and exits; when it is killed, its successor goes on in the same memory.
 *
 * The loop: serve until the rings are empty; then declare sleep, look once more, and wait for the
 * doorbell. While requests keep coming it looks at its descriptors only now and then, because that
 * costs a system call.
 */
#include <signal.h>
#include <stdlib.h>
#include <sysexits.h>
#include <time.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/log_queue.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/proctitle.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/command/numbers.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/startup.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/net/loop.h"
#include "bulkhead/sandbox/sandbox.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/digest.h"
#include "worker-local.h"
#include "blocking/blocking.h"
#include "checkpoint/checkpoint.h"
#include "memory/memory.h"
#include "request/request.h"
#include "wal/wal.h"

enum { TURNS_PER_POLL = 64, BLOCKED_SLEEP_NS = 100000 };

static void on_control(struct ev_loop *loop, struct ev_io *io, int events)
{
	(void)loop;
	(void)events;
	worker_read_control(io->data);
}

static void on_bell(struct ev_loop *loop, struct ev_io *io, int events)
{
	(void)loop;
	(void)events;
	struct worker *w = io->data;
	w->is_bell_unread = loop_mutes(io);
	if (!w->is_bell_unread)
		doorbell_clear(w->own_bell);
	w->page->stats.bells++;
}

static void on_term(struct ev_loop *loop, struct ev_signal *sig, int events)
{
	(void)loop;
	(void)events;
	struct worker *w = sig->data;
	w->is_stopping = true;
}

/* Blocks until everything up to GO has arrived. */
static void receive_everything(struct worker *w)
{
	control_greet(PROCFD_CONTROL, ROLE_WORKER, w->index, w->generation, command_numbers(),
		      sizeof(struct command_numbers));
	while (!w->is_going) {
		worker_read_control(w);
		if (w->is_stopping)
			exit(EX_OK);
	}
}

static void start_watching(struct worker *w)
{
	io_set_nonblock(PROCFD_CONTROL, true);
	ev_io_init(&w->control_watcher, on_control, PROCFD_CONTROL, EV_READ);
	w->control_watcher.data = w;
	ev_io_start(w->loop, &w->control_watcher);
	ev_io_init(&w->bell_watcher, on_bell, w->own_bell, EV_READ);
	w->bell_watcher.data = w;
	ev_io_start(w->loop, &w->bell_watcher);
	ev_signal_init(&w->term_watcher, on_term, SIGTERM);
	w->term_watcher.data = w;
	ev_signal_start(w->loop, &w->term_watcher);
}

static void start(struct worker *w)
{
	if (w->replies->magic != REPLY_SEGMENT_MAGIC)
		reply_segment_init(w->replies, w->index,
				   reply_ring_bytes_for((uint32_t)w->settings.ring_bytes));
	w->shard.index = w->index;
	w->shard.actor = 1;
	rand_bytes(w->shard.rng_state, sizeof(w->shard.rng_state));
	w->shard.now_ms = clock_real_ms();
	huge_pages_prepare(w);
	start_watching(w);
	log_prepare(w);
	saver_prepare(w);
	if (w->settings.worker_sched_batch)
		scheduling_prepare();
	life_prepare(&w->page->fence);
	/* Before anything that a proxy has written is looked at. */
	sandbox_enter(ROLE_WORKER, w->settings.sandbox);
	log_lock(w);
	spill_file_start(w);
	const bool has_lost_part = worker_take_over(w);
	spill_file_end_rollback(w);
	w->was_started = true;
	rest_start(w);
	departed_start(w);
	mem_keep_freed(); /* from here on, the timer returns what is idle */
	upkeep_start(w);
	crashpage_set_phase(w->crash, CRASH_PHASE_RUNNING);

	struct control_ready ready = { 0 };
	ready.keys = shardpage_sum(w->page, w->page->keys);
	ready.bytes = w->page->stats.used_memory;
	ready.mode = w->go.mode;
	ready.has_lost_part = has_lost_part;
	if (control_send(PROCFD_CONTROL, w->generation, CONTROL_READY, &ready, sizeof(ready), NULL,
			 0, -1) < 0)
		w->is_stopping = true;
}

/* Nothing was runnable in the last turn. */
static void rest(struct worker *w)
{
	bool has_saved = saver_turn(w);
	has_saved |= reshard_turn(w);
	calls_report_dropped(w);
	if ((!reshard_is_starting(w) && upkeep_idle_step(w)) || has_saved) {
		ticker_note_work(&w->ticker);
		ev_run(w->loop, EVRUN_NOWAIT);
		return;
	}
	if (w->blocked_turns) {
		/* A proxy is between intent and publication: nanoseconds, unless it was stopped
		 * there. */
		ev_run(w->loop, EVRUN_NOWAIT);
		if (w->blocked_turns > WORKER_BLOCKED_SPINS)
			nanosleep(&(struct timespec){ .tv_nsec = BLOCKED_SLEEP_NS }, NULL);
		return;
	}
	if (!log_nap(w))
		rest_wait(w);
}

static void run(struct worker *w)
{
	unsigned turns = 0;
	while (!w->is_stopping) {
		crashpage_beat(w->crash);
		w->page->stats.loop_turns++;
		if (!serve_turn(w)) {
			rest(w);
			continue;
		}
		ticker_note_work(&w->ticker);
		rest_end(w);
		if (!reshard_is_starting(w))
			upkeep_busy_step(w);
		(void)saver_turn(w);
		(void)reshard_turn(w);
		bool is_due = w->busy_ns >= WORKER_TURN_NS;
		if (++turns % TURNS_PER_POLL == 0 || is_due)
			ev_run(w->loop, EVRUN_NOWAIT);
		if (is_due)
			upkeep_take_share(w);
	}
}

int main(int argc, char **argv, char **envp)
{
	static struct worker w;
	version_answer(argc, argv, "bulkhead-worker", arena_layout_hash());
	command_numbers_answer(argc, argv);
	region_require_window();
	if (argc != 3)
		fatal(EX_USAGE, "usage: bulkhead-worker SHARD GENERATION (started by bulkheadd)");
	w.index = startup_parse_number(argv[1], "shard", BH_SHARDS_MAX - 1);
	w.generation = startup_parse_number(argv[2], "generation", UINT32_MAX);
	log_open("worker", (int)w.index);
	log_queue_start_for_logfile();
	proctitle_init(argc, argv, envp);
	proctitle_set("bulkhead-worker: shard %u", w.index);
	w.loop = loop_create();
	signal(SIGPIPE, SIG_IGN);
	worker_install_hooks(&w);
	buf_init(&w.reply);
	request_body_init(&w.body);
	script_host_start(&w);
	placed_install(&w, upkeep_publish_memory);
	receive_everything(&w);
	w.started_us = clock_mono_ns() / 1000;
	digest_set_progress(worker_beat, &w);
	ownership_start(&w);
	start(&w);
	run(&w);
	if (reshard_finish(&w))
		worker_retire(&w);
	worker_stop(&w);
}
