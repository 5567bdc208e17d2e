/* What scripts need of the worker that runs them.
 *
 * A script looks here every now and then (script_look). Its worker shows that it lives, and once
 * the script is slow, says so in the shardpage: proxies answer BUSY then. Whoever wants it killed
 * stores its number in its proxy's page, so that no later script is killed in its place. A worker
 * that is to stop meanwhile does so at once, like one that is killed: its successor undoes the
 * script and runs it again.
 *
 * A script that has only read is cancelled while a change of primary waits for this node's workers
 * (mesh/primary/busy.c).
 */
#include "bulkhead/redis_cluster/min_replicas.h"
#include "bulkhead/script/script.h"

#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/feed/reader.h"
#include "bulkhead/info/checkpoints.h"
#include "bulkhead/info/info.h"
#include "bulkhead/info/query.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/memory.h"
#include "crossshard/crossshard.h"
#include "request/request.h"
#include "wal/wal.h"

/* Between two looks at what may end a script from outside; and what it gets to end by itself when
 * its worker is to stop. */
#define OUTSIDE_EVERY_NS 20000000ull
#define STOP_PATIENCE_NS 1000000000ull
/* What it gets before a change of primary cancels it. */
#define CANCEL_PATIENCE_NS 100000000ull
/* And before its run is rolled back, which wastes that time. */
#define RUN_PATIENCE_NS 2000000ull

#define ERR_CANCELLED \
	"TRYAGAIN the script was cancelled because a failover or a planned stop was waiting for " \
	"its shard; it has written nothing"

static bool is_cancelled;

static const char *refusal(void *arg, const struct exec *x, unsigned shard, bool is_hard)
{
	struct worker *w = arg;
	uint32_t flags = x->cmd->flags;
	const char *not_served =
		x->in_script && w->checks_ownership ? ownership_script_refusal(x) : NULL;
	if (not_served)
		return not_served;
	if (shard == w->index)
		return serve_memory_refusal(w, x, is_hard);
	const char *read_only = (flags & CMD_WRITE) ? clockpage_write_refusal(w->clock) : NULL;
	if (read_only)
		return read_only;
	if ((flags & CMD_WRITE) && exec_log_refusal(w->peers[shard].page))
		return exec_log_refusal(w->peers[shard].page);
	if (!(flags & CMD_WRITE) || !(flags & CMD_DENYOOM) || (flags & CMD_FREES))
		return NULL;
	uint32_t pressure =
		atomic_load_explicit(&w->peers[shard].page->pressure, memory_order_relaxed);
	if (w->room == EVICT_FAILED && memory_is_over_maxmemory(&w->shard) && !is_hard)
		return ERR_OOM;
	if (pressure & PRESSURE_NODE)
		return ERR_OOM_NODE;
	return (pressure & PRESSURE_FULL) ? ERR_OOM_ARENA : NULL;
}

static const char *write_refusal(void *arg, const struct exec *x)
{
	const struct worker *w = arg;
	const struct settings *s = placed_settings(w);
	if (clockpage_save_refuses_writes(w->clock, s))
		return ERR_SAVE_FAILED;
	if (settings_min_replicas(s) == 0)
		return NULL;
	const unsigned replicas = feed_good_replicas(w->proxypages, w->proxy_count, s);
	return min_replicas_are_missing(w->gossip, replicas, s, x->cmd, x->argc, x->argv)
		       ? ERR_NO_REPLICAS
		       : NULL;
}

static void begin(void *arg, const struct exec *x, bool is_function, const char *name,
		  uint64_t now_ns)
{
	struct worker *w = arg;
	w->script.begin_ns = w->script.looked_ns = now_ns;
	w->script.shards = 1ull << w->index | (x->home ? x->home->shards : 0);
	w->script.x = x;
	w->script.is_function = is_function;
	w->script.is_slow = false;
	w->script.is_watched = calls_are_watched(w);
	w->script.name = name;
}

/* The command as far as there is room. */
static void write_line(struct script_words *s, const struct exec *x)
{
	uint32_t at = 0, n = 0;
	for (; n < x->argc && SCRIPT_LINE_MAX - at > sizeof(uint32_t); n++) {
		uint32_t room = SCRIPT_LINE_MAX - at - (uint32_t)sizeof(uint32_t);
		uint32_t len = x->argv[n].len < room ? x->argv[n].len : room;
		memcpy(s->line + at, &len, sizeof(len));
		memcpy(s->line + at + sizeof(len), x->argv[n].ptr, len);
		at += (uint32_t)sizeof(len) + len;
	}
	s->argc = n;
	s->line_len = at;
}

static void tell(struct worker *w)
{
	struct script_words *s = &w->page->script;
	atomic_fetch_add_explicit(&s->number, 1, memory_order_relaxed);
	atomic_store_explicit(&s->begin_ms, w->script.begin_ns / 1000000, memory_order_relaxed);
	s->is_function = w->script.is_function;
	s->name_len = (uint32_t)strnlen(w->script.name, SCRIPT_NAME_MAX);
	memcpy(s->name, w->script.name, s->name_len);
	write_line(s, w->script.x);
	atomic_store_explicit(&s->shards, w->script.shards, memory_order_release);
	w->script.is_slow = true;
	log_warn("a %s has been running for %d ms", w->script.is_function ? "function" : "script",
		 placed_settings(w)->busy_reply_threshold);
}

static bool is_killed(const struct worker *w)
{
	uint64_t number = atomic_load_explicit(&w->page->script.number, memory_order_relaxed);
	for (unsigned i = 0; i < w->proxy_count; i++) {
		if (atomic_load_explicit(&w->proxypages[i]->script_kill[w->index],
					 memory_order_relaxed) == number)
			return true;
	}
	return false;
}

/* Most of what else may come in is for between requests. */
static void look_at_stop(struct worker *w)
{
	ev_io_stop(w->loop, &w->control_watcher);
	ev_io_stop(w->loop, &w->bell_watcher);
	ev_timer_stop(w->loop, &w->ticker.timer);
	ev_run(w->loop, EVRUN_NOWAIT);
	ev_io_start(w->loop, &w->control_watcher);
	ev_io_start(w->loop, &w->bell_watcher);
	ev_timer_again(w->loop, &w->ticker.timer);
	if (w->is_stopping || w->hooks.glance_at_control(w))
		w->hooks.stop(w);
}

static bool look(void *arg)
{
	struct worker *w = arg;
	uint64_t now = clock_mono_ns();
	uint64_t limit = (uint64_t)placed_settings(w)->busy_reply_threshold * 1000000;
	crashpage_beat(w->crash);
	FAULT_POINT("script.look");
	serve_ring_for_published(w);
	/* A long script is run again outside its group or run, where it holds up nothing that it
	 * need not. */
	uint64_t spent = now - w->script.begin_ns;
	if (w->run.count > 0)
		return spent >= RUN_PATIENCE_NS;
	if (w->group.link && (spent >= SCRIPT_LONG_MS * 1000000ull || spent >= limit)) {
		w->group.has_failed = true;
		return true;
	}
	if (spent >= SCRIPT_LONG_MS * 1000000ull)
		atomic_store_explicit(&w->page->script.long_shards, w->script.shards,
				      memory_order_relaxed);
	if (spent >= CANCEL_PATIENCE_NS && w->gossip != NULL && w->gossip->needs_workers &&
	    script_has_only_read()) {
		log_warn("cancelled a script that held up a change of primary");
		is_cancelled = true;
		return true;
	}
	if (!w->script.is_slow && spent >= limit)
		tell(w);
	if (now - w->script.looked_ns >= OUTSIDE_EVERY_NS) {
		w->script.looked_ns = now;
		log_serve_others(w);
		if (spent >= STOP_PATIENCE_NS)
			look_at_stop(w);
		/* Its successor is not ready before this operation is over. */
		if (w->script.x->home && fence_has_lost_one(w->script.x))
			return true;
	}
	return w->script.is_slow && is_killed(w);
}

static const char *end(void *arg, bool has_written)
{
	struct worker *w = arg;
	w->script.begin_ns = 0;
	if (w->script.is_slow ||
	    atomic_load_explicit(&w->page->script.long_shards, memory_order_relaxed) != 0)
		script_host_forget(w);
	if (is_cancelled) {
		is_cancelled = false;
		return ERR_CANCELLED;
	}
	if (!has_written)
		return NULL;
	const char *read_only = clockpage_write_refusal(w->clock); /* may have refused the rest */
	if (read_only != NULL)
		return read_only;
	return w->shard.fence.has_primary ? ownership_late_refusal() : NULL;
}

static void report(void *arg, struct exec *x)
{
	const struct worker *w = arg;
	struct node_view node = {
		.settings = placed_settings(w),
		.omits_proxy_counts = w->follows_placed_reset,
		.clock = w->clock,
		.routes = ownership_routes(),
		.gossip = w->gossip,
		.search = w->search_page,
		.proxies = w->proxypages,
		.shard_count = w->shards,
		.proxy_count = w->proxy_count,
		.rates = &w->proxypages[x->link / BH_RING_GENERATIONS]->rates,
		.good_peers = gossippage_good_peers(w->gossip, &w->settings, clock_mono_ms(), NULL),
		.uses_epoll = ev_backend(w->loop) == EVBACKEND_EPOLL,
	};
	for (unsigned s = 0; s < w->shards; s++)
		node.shards[s] = worker_page_of(w, s);
	if (ownership_answers(x))
		return;
	if (x->cmd->id == COMMAND_lastsave) {
		struct checkpoints saves;
		checkpoints_look(&node, &saves);
		resp_write_int(x->reply, (int64_t)(checkpoints_last_ms(&node, &saves) / 1000));
		return;
	}
	if (x->cmd->id != COMMAND_info) {
		const struct query q = { &node, x->reply, x->resp, x->argc, x->argv, NULL };
		const char *error = query_answer(x->cmd->id, &q);
		if (error)
			exec_error(x, error);
		return;
	}
	struct buf text = { 0 };
	info_write(&node, x->argc, x->argv, NULL, &text);
	resp_write_verbatim(x->reply, x->resp, "txt", text.data, text.len);
	buf_free(&text);
}

void script_host_forget(struct worker *w)
{
	w->script.is_slow = false;
	atomic_store_explicit(&w->page->script.shards, 0, memory_order_release);
	atomic_store_explicit(&w->page->script.long_shards, 0, memory_order_relaxed);
	/* Before the next request's REQUEST_WITHDRAWN is read (proxy/routing/busy.c). */
	atomic_thread_fence(memory_order_seq_cst);
}

void script_host_start(struct worker *w)
{
	w->host = (struct exec_host){ .arg = w,
				      .refusal = refusal,
				      .write_refusal = write_refusal,
				      .ran = calls_note,
				      .denied = calls_note_denied,
				      .failed = calls_note_error,
				      .script_begin = begin,
				      .script_look = look,
				      .script_end = end,
				      .report = report };
	info_init();
	script_start();
}
