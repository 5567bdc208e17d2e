/* The copy is a checkpoint whose end is deferred, so it follows the writes (ADR 19). It runs beside
 * ordinary checkpoints. Nothing here survives the worker: the builder fails at the end of an
 * incomplete stream, and the node keeps its shards.
 *
 * Invariant: no transaction runs after the cut, and all shards cut after the same rounds.
 */
#include "worker-local.h"

#include <poll.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/ipc/reshard.h"
#include "bulkhead/log/checkpoint.h"
#include "bulkhead/log/reshard_stream.h"
#include "bulkhead/net/loop.h"
#include "request/request.h"

enum {
	STEP_BYTES = 32 << 10,
	KEEP_BYTES = 1 << 20, /* of the empty buffer */
	/* Clients that write faster than the builder loads are delayed, or it would never catch
	 * up. The delay per iteration is bounded, because the builder may have stalled. */
	BACKLOG_BYTES = 64 << 10,
	DELAY_MS = 2,
	DELAY_MS_MAX = 20,
};
#define TICK_S 0.002

static struct {
	int next_fd; /* of an order that has not been followed; -1: none */
	uint32_t next_number;
	uint32_t cut;                  /* number of the RESHARD_CUT; 0: none */
	struct checkpoint *checkpoint; /* NULL: there is no stream */
	struct ev_io writer;
	struct ev_timer tick;
	struct buf out;
	size_t sent;
} stream = { .next_fd = -1 };

void reshard_told(struct control_message *msg)
{
	const struct control_reshard *order = (const void *)msg->payload;
	if (order->step == RESHARD_CUT) {
		stream.cut = order->number;
		return;
	}
	if (stream.next_fd >= 0)
		close(stream.next_fd);
	stream.next_fd = msg->fd;
	stream.next_number = order->number;
	msg->fd = -1;
}

static void end(struct worker *w)
{
	if (stream.checkpoint == NULL)
		return;
	ev_timer_stop(w->loop, &stream.tick);
	loop_unwatch(&stream.writer);
	close(stream.writer.fd);
	checkpoint_end(stream.checkpoint);
	stream.checkpoint = NULL;
	buf_free(&stream.out);
	stream.sent = 0;
	w->page->reshard.progress = 0;
}

/* Only wakes the main loop. */
static void on_writable(struct ev_loop *loop, struct ev_io *io, int events)
{
	(void)events;
	ev_io_stop(loop, io);
}

static void begin(struct worker *w)
{
	end(w);
	ev_io_init(&stream.writer, on_writable, stream.next_fd, EV_WRITE);
	stream.next_fd = -1;
	w->page->reshard.progress = 0;
	w->page->reshard.number = stream.next_number;
	ev_timer_init(&stream.tick, worker_on_wakeup, TICK_S, TICK_S);
	ev_timer_start(w->loop, &stream.tick);
	stream.checkpoint = checkpoint_begin_stream(&w->shard, w->shards);
	reshard_stream_put_head(&w->shard, &stream.out);
}

/* Returns true once the socket has taken everything. */
static bool flush(void)
{
	while (stream.sent < stream.out.len) {
		const ssize_t n = write(stream.writer.fd, stream.out.data + stream.sent,
					stream.out.len - stream.sent);
		if (n <= 0)
			return false;
		stream.sent += (size_t)n;
	}
	stream.sent = 0;
	buf_reset(&stream.out, KEEP_BYTES);
	return true;
}

/* Waits up to timeout_ms for room in the socket. Returns false if the builder has ended. */
static bool await_builder(int timeout_ms)
{
	struct pollfd socket = { .fd = stream.writer.fd, .events = POLLOUT };
	return poll(&socket, 1, timeout_ms) <= 0 || !(socket.revents & (POLLHUP | POLLERR));
}

static enum checkpoint_state step(void)
{
	const enum checkpoint_state state =
		checkpoint_step(stream.checkpoint, 0, 2 * BACKLOG_BYTES, STEP_BYTES, &stream.out);
	if (state == CHECKPOINT_LOST)
		log_error("cannot reshard: the data changes faster than it can be copied");
	else if (state == CHECKPOINT_TOO_LONG)
		log_error("cannot reshard: a key, string or element is longer than 512 MiB");
	else if (state == CHECKPOINT_NO_SPACE)
		log_error("cannot reshard: a large element fits neither on the disk nor in memory");
	return state;
}

/* Returns false if the stream has failed. */
static bool copy(void)
{
	const uint64_t delay_ms = DELAY_MS + (checkpoint_backlog(stream.checkpoint) >> 20);
	const uint64_t until_ms =
		clock_mono_ms() + (delay_ms < DELAY_MS_MAX ? delay_ms : DELAY_MS_MAX);
	for (;;) {
		if (flush() && step() != CHECKPOINT_GOES_ON)
			return false;
		if (checkpoint_backlog(stream.checkpoint) <= BACKLOG_BYTES ||
		    clock_mono_ms() >= until_ms)
			return await_builder(0);
		if (!await_builder(1))
			return false;
	}
}

bool reshard_turn(struct worker *w)
{
	struct reshard_words *words = &w->page->reshard;
	if (stream.next_fd >= 0)
		begin(w);
	if (stream.checkpoint == NULL)
		return false;
	if (!copy()) {
		end(w);
		return false;
	}
	const bool has_room = flush(), is_copied = checkpoint_is_copied(stream.checkpoint);
	words->backlog = checkpoint_backlog(stream.checkpoint) + stream.out.len - stream.sent;
	words->progress = is_copied ? RESHARD_COPIED : checkpoint_progress(stream.checkpoint);
	if (!has_room)
		ev_io_start(w->loop, &stream.writer);
	return has_room && (!is_copied || words->backlog > 0);
}

bool reshard_is_starting(const struct worker *w)
{
	return w->clock->is_resharding && stream.checkpoint == NULL;
}

/* ---- the cut ---- */

/* In strong mode, held messages wait for gossip, which has stopped. */
static bool has_undelivered_messages(const struct worker *w)
{
	for (unsigned i = 0; i < w->links_used && !w->hold.is_on; i++) {
		if (w->links[i].in_use && w->links[i].held_count > 0)
			return true;
	}
	return w->behind != 0 && !w->hold.is_on;
}

/* A round takes effect once all shards have staged it. So whether the last one does is known only
 * when every worker has read its socket from gossip to the end. */
static bool may_cut(struct worker *w)
{
	if (w->replication.is_connected || links_have_work(w))
		return false;
	if (w->page->reshard.sealed != stream.cut) {
		w->page->reshard.sealed = stream.cut;
		fence_ring(w, UINT64_MAX);
	}
	for (unsigned i = 0; i < w->shards && w->replication.replica != NULL; i++) {
		if (i != w->index && w->peers[i].page->reshard.sealed != stream.cut)
			return false;
	}
	return !causal_has_work(w) && !has_undelivered_messages(w);
}

static bool cut(struct worker *w)
{
	enum checkpoint_state state;
	checkpoint_defer_end(stream.checkpoint, false);
	while ((state = step()) == CHECKPOINT_GOES_ON)
		(void)flush();
	if (state != CHECKPOINT_DONE)
		return false;
	reshard_stream_put_tail(&w->shard, &stream.out);
	while (!flush() && await_builder(DELAY_MS_MAX))
		crashpage_beat(w->crash);
	return flush();
}

bool reshard_finish(struct worker *w)
{
	bool has_cut = false;
	while (stream.cut != 0 && stream.checkpoint != NULL && !w->is_orphan) {
		crashpage_beat(w->crash);
		(void)serve_turn(w);
		if (may_cut(w)) {
			has_cut = cut(w);
			break;
		}
		ev_run(w->loop, EVRUN_ONCE);
		(void)reshard_turn(w);
	}
	end(w);
	return has_cut;
}
