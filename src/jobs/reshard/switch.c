/*
 * The pause in which the new shards replace the old ones. The model is tests/model/reshard.pml.
 *
 *   PAUSE ──> DETACH ──> CUT ──> COMMIT ──> ATTACH ──> START ──> RESTORE ──> SERVE
 *     │         │         └─────────┴───── failed ───────^          ^          ^
 *     │         └───────────────────────── failed ──────────────────┘          │
 *     └─────────────────────────────────── too slow; later again ──────────────┘
 *
 * Invariant: from the cut to START no worker runs, so both sets of shards hold the same data, in
 * memory and on disk. Whichever set a crash leaves is complete. Before the cut only the old one is,
 * and after START only the new one.
 */
#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/proc.h"

#include "reshard/reshard-local.h"

enum stage { PAUSE, DETACH, CUT, COMMIT, ATTACH, START, RESTORE, SERVE };

enum {
	PAUSE_MS = 40,      /* for the requests in flight; it doubles with every second attempt */
	DOUBLINGS_MAX = 5,  /* of that */
	PEER_ATTEMPTS = 10, /* later ones do not wait for a lagging peer */
	STAGE_MS = 5000,    /* for each of the other stages */
	PEERS_MS = 1500,    /* for them to reconnect; one may have failed meanwhile */
};

struct peer_counts {
	unsigned connected, good; /* the latter up to min-replicas-to-write */
};

static struct {
	struct disk_job job; /* of COMMIT */
	struct reshard *r;
	enum stage stage;
	uint64_t begun_ms, entered_ms;
	struct control_reshard order; /* the last one to the proxies */
	uint32_t echoes;              /* the set of those that have done it */
	bool awaits_gossip;           /* its echo of RESHARD_DETACH */
	int exchanged;                /* the job's result, or -EINPROGRESS */
	pid_t old_worker[BH_SHARDS_MAX];
	struct peer_counts peers; /* at the cut */
	uint64_t started_ms;      /* when a process was last seen starting */
} sw;

static void tell_proxies(const struct node *node, enum reshard_step step)
{
	struct buf message = { 0 };

	sw.order = (struct control_reshard){ step, sw.order.number + 1 };
	sw.echoes = 0;
	buf_append(&message, &sw.order, sizeof(sw.order));
	if (step == RESHARD_ATTACH)
		buf_append(&message, node->settings.colocate, strlen(node->settings.colocate) + 1);
	roles_broadcast(node, ROLE_PROXY, CONTROL_RESHARD, message.data, message.len);
	buf_free(&message);
}

void reshard_on_echo(const struct node *node, const struct role_status *from,
		     const struct control_message *msg)
{
	(void)node;
	if (memcmp(msg->payload, &sw.order, sizeof(sw.order)) != 0)
		return;
	if (from->role == ROLE_GOSSIP)
		sw.awaits_gossip = false;
	else
		sw.echoes |= 1u << from->index;
}

/* Returns a proxy that owes its echo, or -1. One that has died owes none, and its successor waits
 * for the end of the switch. */
static int awaited_proxy(const struct node *node)
{
	for (uint32_t i = 0; i < node->proxies; i++) {
		if (role_status(node, ROLE_PROXY, i).is_granted && !(sw.echoes >> i & 1))
			return (int)i;
	}
	return -1;
}

/* Returns true if all workers and gossip are in that state. */
static bool are_shards(const struct node *node, enum slot_state state)
{
	return roles_are(node, ROLE_WORKER, state) && roles_are(node, ROLE_GOSSIP, state);
}

static bool has_taken(uint64_t ms)
{
	return clock_mono_ms() - sw.entered_ms > ms;
}

static struct peer_counts count_peers(const struct node *node)
{
	const struct gossippage *page = node->gossip_page;

	if (!node->has_gossip)
		return (struct peer_counts){ 0 };
	const unsigned good = gossippage_good_peers(page, &node->settings, clock_mono_ms(), NULL);

	return (struct peer_counts){ (unsigned)page->acks[page->acks_version & 1].peers,
				     MIN(good, (unsigned)node->settings.min_replicas_to_write) };
}

/* ---- before the commit ---- */

static void begin_pause(struct reshard *r)
{
	r->node->clock_page->is_resharding = true;
	tell_proxies(r->node, RESHARD_PAUSE);
	if (r->node->has_gossip)
		role_wake(r->node, ROLE_GOSSIP, 0); /* peers then acknowledge at once */
}

/* The new shards have no backlog, so a peer that lacks a write would need a state sync. */
static enum stage await_pause(struct reshard *r)
{
	checks_node(r);
	if (r->failure[0] || checks_obstacle(r))
		return SERVE;
	if (awaited_proxy(r->node) < 0 && builder_is_current(r) &&
	    (r->attempts >= PEER_ATTEMPTS || !r->node->shard_hooks->has_lagging_peer(r->node)))
		return DETACH;
	return has_taken((uint64_t)PAUSE_MS << MIN(r->attempts / 2, DOUBLINGS_MAX)) ? SERVE : PAUSE;
}

/* Gossip has the peers hold their Pub/Sub messages. */
static void begin_detach(struct reshard *r)
{
	tell_proxies(r->node, RESHARD_DETACH);
	roles_broadcast(r->node, ROLE_GOSSIP, CONTROL_RESHARD, &sw.order, sizeof(sw.order));
	sw.awaits_gossip = r->node->has_gossip;
}

static enum stage await_detach(struct reshard *r)
{
	checks_node(r);
	if (r->failure[0] || checks_obstacle(r))
		return RESTORE;
	if (awaited_proxy(r->node) < 0 && !sw.awaits_gossip)
		return CUT;
	return has_taken(STAGE_MS) ? RESTORE : DETACH;
}

/* The old WALs need no sync: the new checkpoints replace them, or successors continue them. */
static void begin_cut(struct reshard *r)
{
	const struct control_reshard order = { RESHARD_CUT, r->spare.number };

	for (uint32_t i = 0; i < r->from; i++)
		sw.old_worker[i] = role_status(r->node, ROLE_WORKER, i).pid;
	sw.peers = count_peers(r->node);
	sole_primary_begin_pause(r->node);
	if (!FAULT_BREAKS("reshard.cut"))
		roles_broadcast(r->node, ROLE_WORKER, CONTROL_RESHARD, &order, sizeof(order));
	roles_broadcast(r->node, ROLE_WORKER, CONTROL_UPGRADING, NULL, 0);
	r->node->shard_hooks->stop(r->node, false);
}

/* Returns true once successors may take over the old shards. */
static bool end_old_workers(const struct reshard *r)
{
	bool have_ended = true;

	for (uint32_t i = 0; i < r->from; i++)
		have_ended &= early_exit_end_retired(r->node, i, sw.old_worker[i]);
	return have_ended;
}

static enum stage await_cut(struct reshard *r)
{
	for (uint32_t i = 0; i < r->from && r->builder.state == RESHARD_BUILT; i++)
		early_exit_check_retired(r->node, i);
	const bool are_down = are_shards(r->node, SLOT_DOWN);

	if (are_down && r->failure[0])
		return end_old_workers(r) ? START : CUT;
	if (are_down && r->builder.state == RESHARD_BUILT)
		return COMMIT;
	if (has_taken(STAGE_MS)) {
		r->node->shard_hooks->stop(r->node, true);
		reshard_fail(r, "the last writes were not copied and synced within %d s",
			     STAGE_MS / 1000);
	}
	if (r->failure[0])
		service_signal(SERVICE_BUILDER, SIGKILL); /* workers may be waiting for it */
	return CUT;
}

/* ---- the commit ---- */

/* Returns a negative errno if nothing has changed, and a positive one if the sync has failed. */
static int exchange_directories(struct disk_job *job)
{
	const int dir_fd = sw.r->node->dir_fd, err = log_exchange_new_dir(dir_fd);

	(void)job;
	if (err != 0)
		return err;
	return fsync(dir_fd) == 0 ? 0 : errno;
}

static void on_exchanged(struct disk_job *job, int result)
{
	(void)job;
	sw.exchanged = result;
}

/* Freeing their page tables takes CPU time in proportion to the data. */
static void defer_old_workers(const struct reshard *r)
{
	for (uint32_t i = 0; i < r->from; i++) {
		if (sw.old_worker[i] != 0 && early_exit_is_unreaped(sw.old_worker[i]))
			proc_lower_priority(sw.old_worker[i]);
	}
}

/* The job follows the old workers' requests in their queue, so none of those finds a new file. */
static void begin_commit(struct reshard *r)
{
	defer_old_workers(r);
	r->is_decided = true;
	r->node->clock_page->rule_changes += r->changes_rule;
	nodepage_prepare_shards(r->node, r->spare.number, r->to, r->rule);
	sw.exchanged = r->has_wal ? -EINPROGRESS : 0;
	sw.job = (struct disk_job){ .what = "replacing the WAL directory",
				    .run = exchange_directories,
				    .done = on_exchanged,
				    .timed_out = disk_give_up,
				    .timeout_ms = STAGE_MS,
				    .owner = &sw.job };
	if (r->has_wal)
		disk_submit(DISK_DATA, &sw.job);
}

static enum stage await_commit(struct reshard *r)
{
	if (sw.exchanged == -EINPROGRESS || (sw.exchanged < 0 && !end_old_workers(r)))
		return COMMIT;
	if (sw.exchanged < 0) {
		nodepage_settle_shards(r->node, false);
		r->is_decided = false;
		reshard_fail(r, "cannot replace the WAL directory: %s", strerror(-sw.exchanged));
		return START;
	}
	r->is_committed = true;
	r->keeps_old_files = sw.exchanged != 0;
	if (r->keeps_old_files)
		log_error("reshard: cannot sync %s: %s; a power failure may undo the reshard and "
			  "all later writes",
			  r->node->dir, strerror(sw.exchanged));
	return ATTACH;
}

/* ---- after it ---- */

static void begin_attach(struct reshard *r)
{
	const struct node *node = r->node;

	for (uint32_t i = 0; i < r->from; i++)
		logfiles_forget(i, true);
	node->shard_hooks->replace(node, &r->spare, r->rule);
	escrow_reset(node);
	if (!FAULT_BREAKS("reshard.archive"))
		archiver_renew(node);
	tell_proxies(node, RESHARD_UNMAP);
	node->shard_hooks->attach(node);
	tell_proxies(node, RESHARD_ATTACH);
}

/* A new worker would run the old requests in a ring that its proxy has not emptied. The rings of a
 * dead proxy are dropped, because no new shard has attached to them. */
static enum stage await_attach(struct reshard *r)
{
	const int proxy = awaited_proxy(r->node);

	if (proxy >= 0 && has_taken(STAGE_MS))
		role_fail(r->node, ROLE_PROXY, (uint32_t)proxy,
			  "it did not attach to the new shards");
	return proxy >= 0 ? ATTACH : START;
}

static void begin_start(struct reshard *r)
{
	r->node->shard_hooks->start(r->node);
}

/* Until the peers are back, they would miss Pub/Sub messages, and writes could get NOREPLICAS. */
static enum stage await_start(struct reshard *r)
{
	if (!are_shards(r->node, SLOT_UP)) {
		sw.started_ms = clock_mono_ms();
		return has_taken(STAGE_MS) ? RESTORE : START;
	}
	const struct peer_counts peers = count_peers(r->node);
	const bool are_back = peers.connected >= sw.peers.connected && peers.good >= sw.peers.good;

	return are_back || clock_mono_ms() - sw.started_ms > PEERS_MS ? RESTORE : START;
}

static void begin_restore(struct reshard *r)
{
	tell_proxies(r->node, RESHARD_RESTORE);
}

static enum stage await_restore(struct reshard *r)
{
	return awaited_proxy(r->node) < 0 || has_taken(STAGE_MS) ? SERVE : RESTORE;
}

static void begin_serve(struct reshard *r)
{
	const struct node *node = r->node;

	node->clock_page->is_resharding = false;
	tell_proxies(node, RESHARD_RESUME);
	r->attempts++;
	r->longest_pause_ms = MAX(r->longest_pause_ms, clock_mono_ms() - sw.begun_ms);
	node->shard_hooks->resume(node);
}

/* ---- the course ---- */

static const struct {
	const char *name;
	void (*begin)(struct reshard *r);
	enum stage (*await)(struct reshard *r); /* returns its own stage until that is over */
} stages[] = {
	[PAUSE] = { "pause", begin_pause, await_pause },
	[DETACH] = { "detach", begin_detach, await_detach },
	[CUT] = { "cut", begin_cut, await_cut },
	[COMMIT] = { "commit", begin_commit, await_commit },
	[ATTACH] = { "attach", begin_attach, await_attach },
	[START] = { "start", begin_start, await_start },
	[RESTORE] = { "restore", begin_restore, await_restore },
	[SERVE] = { "serve", begin_serve, NULL },
};

static void assert_may_enter(const struct reshard *r, enum stage stage)
{
	/* No worker runs while the shards are replaced, and no proxy uses their rings. */
	if (stage == COMMIT || stage == ATTACH || stage == START)
		BH_ASSERT(are_shards(r->node, SLOT_DOWN) && awaited_proxy(r->node) < 0);
	/* It commits at most once, and either commits or fails. */
	BH_ASSERT(stage > COMMIT || (!r->is_decided && !r->failure[0]));
	BH_ASSERT(r->is_decided == r->is_committed && !(r->is_committed && r->failure[0]));
	/* The node has the new shards exactly after the commit. */
	BH_ASSERT(stage != ATTACH || r->is_committed);
	BH_ASSERT(r->node->shards == (r->is_committed && stage > ATTACH ? r->to : r->from));
}

static void switch_enter(enum stage stage)
{
	assert_may_enter(sw.r, stage);
	sw.stage = stage;
	sw.entered_ms = clock_mono_ms();
	log_debug("reshard: %s after %u ms", stages[stage].name,
		  (unsigned)(sw.entered_ms - sw.begun_ms));
	stages[stage].begin(sw.r);
}

void switch_begin(struct reshard *r)
{
	sw.r = r;
	sw.begun_ms = clock_mono_ms();
	switch_enter(PAUSE);
}

bool switch_advance(struct reshard *r)
{
	for (enum stage next; sw.stage != SERVE && (next = stages[sw.stage].await(r)) != sw.stage;)
		switch_enter(next);
	return sw.stage == SERVE;
}

bool switch_has_old_worker(const struct reshard *r)
{
	for (uint32_t i = 0; i < r->from && r->is_committed; i++) {
		if (sw.old_worker[i] == 0 || !early_exit_is_unreaped(sw.old_worker[i]))
			continue;
		if (has_taken(STAGE_MS))
			(void)kill(sw.old_worker[i], SIGKILL);
		return true;
	}
	return false;
}

void switch_release(struct reshard *r)
{
	tell_proxies(r->node, RESHARD_RELEASE);
}
