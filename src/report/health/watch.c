/* Compares each shard's page with the one of the last tick. That shows throughput, and trouble that
 * a worker cannot report: a disk that hangs returns no error, and a worker in a long request keeps
 * its heartbeat. The beginning and the end of each stall are logged. */
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/ipc/fence.h"
#include "bulkhead/ipc/shardpage.h"

#include "health/saturation.h"
#include "report-local.h"

enum {
	HELD_MS = 3000,     /* below the 5 s after which many clients give up */
	STALL_MS = 5000,    /* everysec syncs once a second; a checkpoint syncs 16 MiB at a time */
	REFUSAL_MS = 10000, /* for which a write waits for room in the WAL before it fails */
	TICK_MAX_MS = 1000, /* a longer tick suggests that the whole machine was paused */
	RATE_MS = 1000,
};

/* Each *_ms is the time for which the members before it have shown no progress. */
struct watch {
	uint64_t loop_turns, held_ms;
	uint64_t wal_position, wal_job, wal_ms;
	uint64_t copier_job[COPIER_KINDS], copier_ms[COPIER_KINDS];
	struct saturation saturation;
	uint64_t ops, ops_per_sec, ops_time_ms;
};

static struct watch watches[BH_SHARDS_MAX];
static uint32_t shard_swaps; /* node.shard_swaps of the shards that are watched */

/* A participant that has not been asked to run anything has no open request. */
static bool is_in_request(const struct shardpage *page)
{
	const enum fence_state state = fence_state_of(fence_ready(&page->fence));

	return page->open_link != UINT64_MAX || state == FENCE_READY || state == FENCE_PREPARED;
}

static void watch_request(const struct role_status *worker, const struct shardpage *page,
			  uint32_t elapsed_ms)
{
	struct watch *w = &watches[worker->index];
	const uint64_t loop_turns = page->stats.loop_turns, was_ms = w->held_ms;

	if (worker->state != SLOT_UP || worker->heartbeat == HEARTBEAT_FROZEN) {
		w->held_ms = 0; /* it is reported as a process that is not up */
	} else if (loop_turns != w->loop_turns || !is_in_request(page)) {
		if (was_ms >= HELD_MS)
			log_info("worker %u: the long request has ended after %" PRIu64 " s",
				 worker->index, was_ms / 1000);
		w->held_ms = 0;
	} else {
		w->held_ms += elapsed_ms;
		if (was_ms < HELD_MS && w->held_ms >= HELD_MS)
			log_warn("worker %u: one request has held the shard for %d s; other "
				 "requests wait",
				 worker->index, HELD_MS / 1000);
	}
	w->loop_turns = loop_turns;
}

/* Watches the LSNs rather than the system calls of the WAL thread. That costs the worker nothing,
 * and covers every cause: a write, a sync, or a next file that does not arrive. An idle shard moves
 * no LSN, though a checkpoint waits for the thread, so its jobs count too. */
static void watch_wal(const struct node *node, const struct role_status *worker,
		      const struct shardpage *page, uint32_t elapsed_ms)
{
	struct watch *w = &watches[worker->index];
	const struct log_words *wal = &page->log;
	/* A worker that waits for the disk in the mirror has not handed that frame over. */
	const uint64_t committed = page->undo_len == 0 ? wal->end : wal->committed;
	const uint64_t was_ms = w->wal_ms;
	const uint64_t position =
		node->settings.appendfsync == FSYNC_NO ? wal->written : wal->synced;
	const uint64_t job = wal->disk_job;
	const bool is_in_same_job = job != 0 && job == w->wal_job;

	if (worker->log == 0 || wal->number != worker->log || wal->error != 0 ||
	    worker->state != SLOT_UP) {
		w->wal_ms = 0; /* there is no WAL, or its trouble is reported elsewhere */
	} else if (position != w->wal_position || (position >= committed && !is_in_same_job)) {
		if (was_ms >= STALL_MS)
			log_info("worker %u: the WAL is making progress again after %" PRIu64 " s",
				 worker->index, was_ms / 1000);
		w->wal_ms = 0;
	} else {
		w->wal_ms += elapsed_ms;
		if (was_ms < STALL_MS && w->wal_ms >= STALL_MS)
			log_warn("worker %u: a WAL write or sync is stalled for %d s; new writes "
				 "are not durable, check the disk",
				 worker->index, STALL_MS / 1000);
	}
	w->wal_position = position;
	w->wal_job = job;
}

/* Returns 0 if no checkpoint or snapshot is stalled. */
static uint64_t copier_stalled_ms(const struct watch *w)
{
	for (int kind = 0; kind < COPIER_KINDS; kind++) {
		if (w->copier_ms[kind] >= STALL_MS)
			return w->copier_ms[kind];
	}
	return 0;
}

/* While no client writes, the WAL does not show that a checkpoint's file operation hangs. */
static void watch_copiers(const struct role_status *worker, const struct checkpoint_words *words,
			  uint32_t elapsed_ms)
{
	struct watch *w = &watches[worker->index];
	const uint64_t was_ms = copier_stalled_ms(w);
	const bool is_up = worker->state == SLOT_UP;

	for (int kind = 0; kind < COPIER_KINDS; kind++) {
		const uint64_t job = is_up ? words->disk_job[kind] : 0;

		if (job == 0 || job != w->copier_job[kind])
			w->copier_ms[kind] = 0;
		else
			w->copier_ms[kind] += elapsed_ms;
		w->copier_job[kind] = job;
	}
	if (was_ms == 0 && copier_stalled_ms(w) != 0)
		log_warn("worker %u: writing a checkpoint or snapshot is stalled for %d s; check "
			 "the disk",
			 worker->index, STALL_MS / 1000);
	else if (was_ms != 0 && copier_stalled_ms(w) == 0 && is_up)
		log_info("worker %u: the checkpoint or snapshot is making progress again after "
			 "%" PRIu64 " s",
			 worker->index, was_ms / 1000);
}

struct work work_of(const struct node *node, enum role role, uint32_t index)
{
	if (role == ROLE_PROXY) {
		const struct proxypage *p = node->proxy_page[index];

		return (struct work){ p->stats.commands_processed,
				      p->stats.cpu_user_us + p->stats.cpu_sys_us,
				      p->stats.resident_bytes, p->commands, p->latency };
	}
	if (role != ROLE_WORKER)
		return (struct work){ 0 };
	const struct shard_stats *s = &node_shard_page(node, index)->stats;
	struct work work = { s->commands_processed, s->cpu_user_us + s->cpu_sys_us,
			     s->resident_bytes, s->commands, s->latency };

	for (uint32_t i = 0; i < node->proxies; i++)
		work.commands += node->proxy_page[i]->direct_reads[index];
	return work;
}

static void watch_rate(const struct node *node, uint32_t shard)
{
	struct watch *w = &watches[shard];
	const uint64_t now_ms = clock_mono_ms(), elapsed_ms = now_ms - w->ops_time_ms;

	if (elapsed_ms < RATE_MS)
		return;
	const uint64_t ops = work_of(node, ROLE_WORKER, shard).commands;
	/* CONFIG RESETSTAT restarts the count. */
	const bool is_valid = w->ops_time_ms != 0 && ops >= w->ops;

	w->ops_per_sec = is_valid ? (ops - w->ops) * 1000 / elapsed_ms : 0;
	w->ops = ops;
	w->ops_time_ms = now_ms;
}

uint64_t watch_ops_per_sec(uint32_t shard)
{
	return watches[shard].ops_per_sec;
}

void watch_tick(const struct node *node)
{
	bool is_wal_stalled = false;

	if (shard_swaps != node->shard_swaps)
		memset(watches, 0, sizeof(watches));
	shard_swaps = node->shard_swaps;
	for (uint32_t i = 0; i < node->shards; i++) {
		const struct role_status worker = role_status(node, ROLE_WORKER, i);
		const struct shardpage *page = node_shard_page(node, i);
		/* The time for which the worker could run. */
		const uint32_t elapsed_ms =
			worker.heartbeat == HEARTBEAT_FROZEN ? 0 : MIN(node->tick_ms, TICK_MAX_MS);

		watch_request(&worker, page, elapsed_ms);
		watch_wal(node, &worker, page, elapsed_ms);
		watch_copiers(&worker, &page->checkpoint, elapsed_ms);
		watch_rate(node, i);
		saturation_note(&watches[i].saturation,
				page->stats.cpu_user_us + page->stats.cpu_sys_us, node->tick_ms);
		is_wal_stalled |= watches[i].wal_ms >= REFUSAL_MS;
	}
	if (node->clock_page->is_wal_stalled != is_wal_stalled)
		node->clock_page->is_wal_stalled = is_wal_stalled;
}

static bool answers_busy(const struct node *node, uint32_t shard)
{
	for (uint32_t i = 0; i < node->shards; i++) {
		if (role_status(node, ROLE_WORKER, i).state == SLOT_UP &&
		    node_shard_page(node, i)->script.shards >> shard & 1)
			return true;
	}
	return false;
}

static void check_shard(const struct node *node, uint32_t shard, struct health *h)
{
	const struct watch *w = &watches[shard];
	const uint64_t copier_ms = copier_stalled_ms(w), busy_ms = saturation_ms(&w->saturation);

	if (w->wal_ms >= STALL_MS)
		health_add(h, HEALTH_WAL_STALLED,
			   amount(w->wal_ms / 1000, "s without progress").text,
			   "worker %u: a WAL write or sync is stalled, new writes are not durable",
			   shard);
	if (copier_ms != 0)
		health_add(h, HEALTH_DISK_STALLED, amount(copier_ms / 1000, "s so far").text,
			   "worker %u: a disk does not respond: writing a checkpoint or snapshot "
			   "is stalled",
			   shard);
	if (w->held_ms >= HELD_MS && !answers_busy(node, shard))
		health_add(h, HEALTH_LONG_REQUEST, amount(w->held_ms / 1000, "s so far").text,
			   "worker %u: one request or transaction holds the shard, other requests "
			   "wait",
			   shard);
	if (busy_ms != 0)
		health_add(h, HEALTH_WORKER_SATURATED, amount(busy_ms / 1000, "s so far").text,
			   "worker %u: uses a whole CPU; add shards with bulkheadctl reshard N, "
			   "unless bulkheadctl hotkeys shows one hot key",
			   shard);
}

void watch_check_health(const struct node *node, struct health *h)
{
	for (uint32_t i = 0; i < node->shards && shard_swaps == node->shard_swaps; i++) {
		if (role_status(node, ROLE_WORKER, i).state == SLOT_UP)
			check_shard(node, i, h);
	}
}
