/* The faults. Each seed uses a random subset, so that rare combinations get their turn. A fault
 * returns false if it does not apply now, and is counted only if it does. */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/tx.h"
#include "hello.h"
#include "primary.h"
#include "strong.h"

/* From 10 ms to past every timeout. */
static uint64_t duration_us(void)
{
	uint64_t limit_ms = 32u << below(9);
	return (10 + below(limit_ms)) * MS;
}

static uint64_t until_us(void)
{
	return sim.now_us + duration_us();
}

static struct node *other_than(const struct node *n)
{
	return &sim.node[(n->index + 1 + below(sim.nodes - 1)) % sim.nodes];
}

static struct worker *any_worker(struct node *n)
{
	return &n->worker[below(n->shards)];
}

/* ---- network ---- */

static void cut(struct node *a, struct node *b, uint64_t end_us)
{
	if (a != b)
		a->blocked_until_us[b->index] = b->blocked_until_us[a->index] = end_us;
}

static bool partition(struct node *n)
{
	unsigned side = below(1u << sim.nodes) | 1u << n->index;
	side &= ~(1u << other_than(n)->index);
	uint64_t end_us = until_us();
	EACH_NODE (a) {
		EACH_NODE (b) {
			if ((side >> a->index ^ side >> b->index) & 1)
				cut(a, b, end_us);
		}
	}
	return true;
}

static bool bridge(struct node *n)
{
	struct node *other = other_than(n);
	cut(n, other, until_us());
	return true;
}

static bool one_way(struct node *n)
{
	unsigned other = other_than(n)->index;
	n->blocked_until_us[other] = until_us();
	return true;
}

/* Clogs links, which then open one by one. */
static bool swizzle(struct node *n)
{
	EACH_NODE (a) {
		EACH_NODE (b) {
			if (a == n || one_in(3))
				cut(a, b, until_us());
		}
	}
	return true;
}

/* Both ends lose what is in flight, from any byte on. */
static bool reset(struct node *n)
{
	if (n->sockets == 0)
		return false;
	struct socket *s = n->socket[below(n->sockets)];
	if (s->other != NULL)
		s->other->in.bytes.len = below(s->other->in.bytes.len + 1);
	socket_close(s, "connection reset");
	return true;
}

static bool flap(struct node *n)
{
	bool has_fired = false;
	for (unsigned i = 0; i < 3; i++) {
		while (reset(n))
			has_fired = true;
		workload_random(n);
		sim_run(below(120) * MS);
	}
	return has_fired;
}

static bool half_open(struct node *n)
{
	struct socket *s = n->sockets > 0 ? n->socket[below(n->sockets)] : NULL;
	if (s == NULL || s->other == NULL)
		return false;
	s->other->is_half_open = true;
	socket_close(s, "connection reset");
	return true;
}

static bool delay(struct node *n)
{
	n->delayed_until_us = until_us();
	return true;
}

static bool throttle(struct node *n)
{
	n->throttled_until_us = until_us();
	return true;
}

/* ---- clocks ---- */

/* A node that recovers with its clock behind, and writes before it hears a peer, may reuse stamps.
 * So only power_off() combines the two, and the node then takes no writes until it has a peer. */
static bool may_recover(const struct node *n)
{
	return sim.now_us >= n->clock_safe_us;
}

static bool set_clock(struct node *n, int64_t jump_ms, uint64_t frozen_ms)
{
	EACH_WORKER (w, n) {
		if (w->replica == NULL || !may_recover(n))
			return false;
	}
	n->jump_ms = jump_ms;
	n->frozen_ms = frozen_ms;
	n->clock_wrong_until_us = until_us();
	n->clock_safe_us = n->clock_wrong_until_us + (jump_ms > 0 ? jump_ms * MS : 0);
	return true;
}

static bool clock_ahead(struct node *n)
{
	return set_clock(n, (int64_t)(duration_us() / MS), 0);
}

static bool clock_behind(struct node *n)
{
	return set_clock(n, -(int64_t)below(10000), 0);
}

static bool clock_frozen(struct node *n)
{
	return set_clock(n, 0, node_wall_ms(n));
}

/* The next stamps carry from the logical counter into the milliseconds. */
static bool logical_overflow(struct node *n)
{
	struct shard *sh = &worker_enter(any_worker(n))->sh;
	tx_begin(sh);
	tx_stamp_seen(sh, tx_stamp_at(sh->now_ms + 1) - 2 * (NODE_ID_MAX + 1ull));
	tx_commit(sh);
	workload_random(n);
	return true;
}

/* ---- processes ---- */

static bool kill_gossip(struct node *n)
{
	if (n->mesh == NULL)
		return false;
	node_kill_gossip(n, duration_us());
	return true;
}

static bool stop_gossip(struct node *n)
{
	n->resume_us = until_us();
	return n->mesh != NULL;
}

static bool kill_worker(struct node *n)
{
	struct worker *w = any_worker(n);
	if (w->replica == NULL)
		return false;
	worker_kill(w, duration_us());
	return true;
}

static bool kill_before_commit(struct node *n)
{
	unsigned tag = below(sim.tags);
	struct worker *w = node_worker(n, sim.tag[tag].partition);
	if (!worker_is_running(w))
		return false;
	workload_abort(n, tag);
	worker_kill(w, duration_us());
	return true;
}

static bool stop_worker(struct node *n)
{
	struct worker *w = any_worker(n);
	w->resume_us = until_us();
	return w->replica != NULL;
}

static bool slow_worker(struct node *n)
{
	struct worker *w = any_worker(n);
	w->slow_until_us = until_us();
	return true;
}

static bool press(struct worker *w, enum refusal pressure)
{
	w->pressure = pressure;
	w->pressure_until_us = until_us();
	return true;
}

static bool out_of_memory(struct node *n)
{
	return press(any_worker(n), REFUSAL_MEMORY);
}

/* ---- disks ---- */

static bool disk_error(struct node *n)
{
	return press(any_worker(n), REFUSAL_DISK);
}

static bool slow_fsync(struct node *n)
{
	n->fsync_us = until_us();
	return true;
}

static bool checkpoint(struct node *n)
{
	if (disk_is_between_parts(n))
		return false;
	disk_checkpoint(n);
	return true;
}

static bool power_off(struct node *n, enum loss loss)
{
	if (!may_recover(n) || (sim.is_strong && !strong_may_lose(n, loss)))
		return false;
	if (sim.sets_clocks_back && one_in(2))
		n->awaits_peer |= set_clock(n, -(int64_t)below(one_in(2) ? 10000 : 200000), 0);
	disk_power_off(n, loss, duration_us());
	return true;
}

static bool power_loss(struct node *n)
{
	return power_off(n, LOSE_TAIL);
}

static bool power_loss_between_parts(struct node *n)
{
	if (n->shards == 1 || n->cross.shards != 0 || !node_takes_writes(n) ||
	    !primary_accepts(n, 0) || !primary_accepts(n, sim.tags - 1) ||
	    !worker_is_running(node_worker(n, sim.tag[0].partition)) ||
	    node_worker(n, sim.tag[0].partition) == node_worker(n, sim.tag[sim.tags - 1].partition))
		return false;
	(void)workload_begin_cross_shard(n, 0, sim.tags - 1, 20 * MS);
	sim_run(10 * MS);
	return power_loss(n);
}

static bool stale_snapshot(struct node *n)
{
	return n->worker[0].disk.checkpoint.len > 0 && power_off(n, LOSE_WAL);
}

static bool lost_disk(struct node *n)
{
	return power_off(n, LOSE_DISK);
}

static bool reload_worker(struct node *n)
{
	struct worker *w = any_worker(n);
	enum loss loss = one_in(2) ? LOSE_NOTHING : LOSE_TAIL;
	if (!may_recover(n) || disk_is_between_parts(n))
		return false;
	disk_reload(w, loss, duration_us());
	return true;
}

static bool reshard(struct node *n)
{
	unsigned shards = 1 + below(SHARDS_MAX);
	if (!may_recover(n) || disk_is_between_parts(n) || shards == n->shards)
		return false;
	disk_reshard(n, shards, duration_us());
	return true;
}

/* ---- membership ---- */

/* The first node drops the last from its list, or takes it back. */
static bool change_list(struct node *n)
{
	n = sim.node;
	n->listed ^= 1u << (sim.nodes - 1);
	n->has_partial_list = true;
	node_configure(n);
	return true;
}

static bool intrude(struct node *n, unsigned version, const char *cluster_name, unsigned node_id)
{
	if (n->mesh == NULL)
		return false;
	struct buf bytes = { 0 };
	struct socket *s = socket_open_raw(n);
	hello_put(&bytes, (struct hello){ version, cluster_name, node_id, node_wall_ms(n) });
	(void)socket_write(s, slice_of_buf(&bytes));
	socket_close(s, NULL);
	buf_free(&bytes);
	return true;
}

static bool duplicate_id(struct node *n)
{
	return intrude(n, PEER_VERSION, n->cluster_name, n->id);
}

static bool foreign_cluster(struct node *n)
{
	return intrude(n, PEER_VERSION, "other", NODE_ID_MAX);
}

static bool newer_protocol(struct node *n)
{
	return intrude(n, PEER_VERSION + 1, n->cluster_name, NODE_ID_MAX);
}

#define FAULT(name) { #name, name, 0 }
static struct fault {
	const char *name;
	bool (*inject)(struct node *n);
	uint64_t count;
} faults[] = {
	FAULT(partition),
	FAULT(bridge),
	FAULT(one_way),
	FAULT(swizzle),
	FAULT(reset),
	FAULT(flap),
	FAULT(half_open),
	FAULT(delay),
	FAULT(throttle),
	FAULT(clock_ahead),
	FAULT(clock_behind),
	FAULT(clock_frozen),
	FAULT(logical_overflow),
	FAULT(kill_gossip),
	FAULT(stop_gossip),
	FAULT(kill_worker),
	FAULT(kill_before_commit),
	FAULT(stop_worker),
	FAULT(slow_worker),
	FAULT(out_of_memory),
	FAULT(disk_error),
	FAULT(slow_fsync),
	FAULT(checkpoint),
	FAULT(power_loss),
	FAULT(power_loss_between_parts),
	FAULT(stale_snapshot),
	FAULT(lost_disk),
	FAULT(reload_worker),
	FAULT(reshard),
	FAULT(change_list),
	FAULT(duplicate_id),
	FAULT(foreign_cluster),
	FAULT(newer_protocol),
};

/* Conditions that last for a whole run. */
enum condition { SKEW, FRAGMENTS, SMALL_BUFFERS, SMALL_BACKLOG, FSYNC_ALWAYS, LATE_JOIN, FLUSHES };
static struct fault conditions[] = {
	[SKEW] = { .name = "skew_and_drift" },
	[FRAGMENTS] = { .name = "fragmented_reads" },
	[SMALL_BUFFERS] = { .name = "small_socket_buffers" },
	[SMALL_BACKLOG] = { .name = "small_backlog" },
	[FSYNC_ALWAYS] = { .name = "fsync_always" },
	[LATE_JOIN] = { .name = "late_join" },
	[FLUSHES] = { .name = "flushes" },
};

static uint64_t enabled; /* a bit per fault */

static bool choose(enum condition condition, unsigned odds)
{
	if (!one_in(odds))
		return false;
	conditions[condition].count++;
	sim_trace("  %s", conditions[condition].name);
	return true;
}

void faults_configure(void)
{
	enabled = rng_u64(&sim.rng);
	enabled |= 1ull << below(COUNT_OF(faults));
	sim.audit_interval_ms = 1000;
	primaries.may_idle = sim.seed % 2 != 0;
	sim.tags = 2 + below(4);
	sim.favorite = 1 + below(EFFECT_MEMBERSHIP - 1);
	sim.latency_us = 100ull << below(9);
	sim.fragments = choose(FRAGMENTS, 8);
	sim.flushes = choose(FLUSHES, 8);
	if (choose(SMALL_BUFFERS, 4))
		sim.pipe_bytes = 512 + sim.latency_us / 4;
	bool has_skew = choose(SKEW, 2), has_small_backlog = choose(SMALL_BACKLOG, 2);
	EACH_NODE (n) {
		n->shards = 1 + below(one_in(2) ? 2 : SHARDS_MAX);
		sim_trace("node %u has %u shards", n->id, n->shards);
		n->fsyncs_always = choose(FSYNC_ALWAYS, 5);
		n->listed &= ~(below(2) << n->index);
		if (has_small_backlog)
			n->backlog_bytes = (uint64_t)BACKLOG_BYTES_MIN << below(2);
		if (choose(LATE_JOIN, 10))
			n->resume_us = until_us();
		if (has_skew) {
			n->phase_us = below(2) * 25 * MS;
			n->skew_ms = (int64_t)below(300) - 150;
			n->drift_ppm = (int64_t)below(2000) - 1000;
		}
	}
}

void faults_inject(void)
{
	unsigned i = below(COUNT_OF(faults));
	while (!(enabled >> i & 1))
		i = below(COUNT_OF(faults));
	struct node *n = &sim.node[below(sim.nodes)];
	if (faults[i].inject(n)) {
		faults[i].count++;
		sim_trace("node %u: FAULT %s", n->id, faults[i].name);
	}
}

static void churn_for(uint64_t us)
{
	for (uint64_t end_us = sim.now_us + us; sim.now_us < end_us; sim_run(below(150) * MS)) {
		workload_churn(&sim.node[below(sim.nodes)]);
		workload_churn(&sim.node[below(sim.nodes)]);
		if (one_in(64))
			faults_inject();
	}
}

void faults_long_absence(void)
{
	struct node *absent = &sim.node[below(sim.nodes)];
	uint64_t us = (5000 + below(4000)) * MS;
	churn_for(2 * SECOND);
	sim_trace("node %u: FAULT long absence", absent->id);
	EACH_NODE (n) {
		cut(absent, n, sim.now_us + us + below(2) * SECOND);
		EACH_WORKER (w, n)
			w->short_until_us = one_in(2) ? sim.now_us + us : 0;
	}
	churn_for(us + below(3) * SECOND);
}

void faults_heal(void)
{
	uint64_t end_us = sim.now_us + 10 * MS;
	sim_trace("all faults end");
	EACH_NODE (n) {
		memset(n->blocked_until_us, 0, sizeof(n->blocked_until_us));
		n->delayed_until_us = n->throttled_until_us = n->clock_wrong_until_us = 0;
		lower(&n->resume_us, end_us);
		lower(&n->fsync_us, end_us);
		EACH_WORKER (w, n) {
			w->slow_until_us = w->pressure_until_us = 0;
			lower(&w->resume_us, end_us);
		}
	}
}

static void report(const struct fault *list, size_t count, uint64_t *lowest)
{
	for (size_t i = 0; i < count; i++) {
		printf("%10" PRIu64 " %s\n", list[i].count, list[i].name);
		lower(lowest, list[i].count);
	}
}

uint64_t faults_report(void)
{
	uint64_t lowest = UINT64_MAX;
	report(faults, COUNT_OF(faults), &lowest);
	report(conditions, COUNT_OF(conditions), &lowest);
	return lowest;
}
