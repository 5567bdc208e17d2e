/* A node that serves clients must have every write that its writes depend on, whatever their keys.
 * Excepted are writes whose origin has lost them or was forgotten, and runs in which
 * consistency-wait has passed. */
#include "causal.h"

#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/crdt/round.h"

#define OPEN_LIMIT_US (20 * SECOND)
enum { WORDS = WRITES_MAX / 64, BELL_US = 300 };

struct writes {
	uint64_t word[WORDS];
};

static struct view {
	struct round_host host;
	struct writes has;
	struct writes checked; /* their dependencies are all in `has` */
	uint64_t lost_us;      /* of the node, when those two were begun */
	uint64_t merges[SHARDS_MAX], apply_us[SHARDS_MAX];
	unsigned first_part; /* of the outstanding cross-shard transaction */
	uint64_t first_part_key;
	bool was_forgotten;
} views[NODES_MAX];

static struct writes needs[WRITES_MAX];
static bool has_timed_out;
static uint64_t rounds, gated_rounds, unordered_merges, staged_states, timeouts;

static bool contains(const struct writes *set, unsigned write)
{
	return set->word[write / 64] >> write % 64 & 1;
}

static void add(struct writes *set, unsigned write)
{
	set->word[write / 64] |= 1ull << write % 64;
}

void causal_enable(bool is_causal)
{
	memset(views, 0, sizeof(views));
	has_timed_out = false;
	sim.checks_causality = true;
	sim.is_causal = is_causal;
	sim.consistency_wait_ms = 600 * 1000;
}

void causal_enable_randomly(void)
{
	causal_enable(true);
	if (one_in(2))
		sim.pending_bytes = 2048 << below(4);
	if (one_in(4))
		sim.consistency_wait_ms = 200;
	sim_trace("causal mode, %" PRIu64 " bytes pending, %" PRIu64 " ms wait", sim.pending_bytes,
		  sim.consistency_wait_ms);
}

/* ---- the checker ---- */

static struct worker *worker_for(struct node *n, unsigned write)
{
	return node_worker(n, sim.tag[sim.write[write].tag].partition);
}

static struct view *look_at(struct node *n)
{
	struct view *v = &views[n->index];
	if (v->lost_us != n->lost_us || n->lost_us == sim.now_us) {
		v->lost_us = n->lost_us;
		v->has = v->checked = (struct writes){ 0 };
	}
	for (unsigned i = 0; i < sim.writes; i++) {
		if (!contains(&v->has, i) && node_has(n, i))
			add(&v->has, i);
	}
	return v;
}

void causal_note_write(struct node *n, unsigned write)
{
	if (!sim.checks_causality || sim.is_strong)
		return;
	needs[write] = look_at(n)->has;
}

/* The second part arrived with the first, and each needs the other. */
void causal_note_part(struct node *n, unsigned write)
{
	struct view *v = &views[n->index];
	if (!sim.is_causal)
		return;
	if (v->first_part_key == n->cross.key) {
		needs[write] = needs[v->first_part];
		add(&needs[write], v->first_part);
		add(&needs[v->first_part], write);
	}
	v->first_part = write;
	v->first_part_key = n->cross.key;
}

/* A client's request waits for a worker that is down, or that has a round to apply. */
static bool can_be_read(struct worker *w)
{
	uint64_t key;
	return w->replica != NULL && round_check(w->replica, &key) == ROUND_UNDECIDED;
}

void causal_note_forgotten(const struct node *n)
{
	views[n->index].was_forgotten = true;
}

/* Its origin has handed it over and left, and the members that had it have lost their disks. */
static bool is_lost_after_leave(unsigned write)
{
	const struct write *w = &sim.write[write];
	bool is_lost = sim.node[w->origin].members.is_doomed && sim.disk_lost_us > w->at_us;
	EACH_NODE (n)
		is_lost = is_lost && (n->members.is_doomed || !node_has(n, write));
	return is_lost;
}

static bool is_lost(unsigned write)
{
	return sim.write[write].origin_lost || views[sim.write[write].origin].was_forgotten ||
	       is_lost_after_leave(write);
}

static void check_causality(struct node *n)
{
	if (!sim.checks_causality || has_timed_out || causal_is_gated(n) || sim.is_strong)
		return;
	struct view *v = look_at(n);
	for (unsigned i = 0; i < sim.writes; i++) {
		if (!contains(&v->has, i) || contains(&v->checked, i) ||
		    worker_for(n, i)->replica == NULL)
			continue;
		bool is_complete = true;
		for (unsigned at = 0; at * 64 < sim.writes; at++) {
			for (uint64_t left = needs[i].word[at] & ~v->has.word[at]; left != 0;
			     left &= left - 1) {
				unsigned missing = at * 64 + (unsigned)__builtin_ctzll(left);
				is_complete = false;
				sim_require(is_lost(missing) ||
						    !can_be_read(worker_for(n, missing)),
					    "node %u shows write %u without its cause, write %u",
					    n->id, i, missing);
			}
		}
		if (is_complete)
			add(&v->checked, i);
	}
}

void causal_note_warning(const char *line)
{
	bool is_timeout = strstr(line, "may lack writes") != NULL;
	timeouts += is_timeout;
	has_timed_out |= is_timeout;
}

void causal_note_request(struct worker *w, struct slice message)
{
	struct wire in = wire_of(message);
	unsigned type = wire_u8(&in);
	unordered_merges += sim.is_causal && (type == WORKER_DELTAS || type == WORKER_STATE_PUT);
	if (type != WORKER_ROUND)
		return;
	(void)wire_take(&in, 2 * sizeof(uint64_t));
	gated_rounds += wire_u8(&in);
	(void)wire_take(&in, 3 * sizeof(uint64_t));
	while (in.left > 0) {
		struct buf item = { 0 };
		wire_put_u8(&item, type = wire_u8(&in));
		struct slice bytes = wire_bytes(&in);
		buf_append(&item, bytes.ptr, bytes.len);
		check_request(w, slice_of_buf(&item));
		staged_states += type == WORKER_STATE_PUT;
		buf_free(&item);
	}
}

/* ---- the workers ---- */

static uint64_t bound(void *context)
{
	return FAULT_BREAKS("causal.bound") ? 0 : ((const struct node *)context)->cross.key;
}

const struct round_host *causal_host(struct node *n)
{
	struct round_host *host = &views[n->index].host;
	*host = (struct round_host){ .bound = bound, .context = n };
	for (unsigned i = 0; i < n->shards; i++)
		host->pages[i] = n->worker[i].h.sh.page;
	return host;
}

bool causal_is_gated(const struct node *n)
{
	for (unsigned i = 0; i < n->shards; i++) {
		if (shardpage_is_gated(n->worker[i].h.sh.page))
			return true;
	}
	return false;
}

static bool has_part_to_run(struct worker *w)
{
	struct node *n = w->node;
	return n->cross.shards != 0 && node_worker(n, sim.tag[n->cross.tag].partition) == w;
}

static void apply_round(struct worker *w)
{
	(void)worker_enter(w);
	round_apply(w->replica, &w->answers, NULL);
	(void)worker_enter(w); /* the fence may have moved */
	worker_leave(w);
	views[w->node->index].apply_us[w->h.sh.index] = 0;
	w->node->due_us = sim.now_us;
	rounds++;
	check_causality(w->node);
}

void causal_admit_part(struct worker *w)
{
	uint64_t key;
	if (round_check(w->replica, &key) == ROUND_DECIDED && key < w->node->cross.key)
		apply_round(w);
}

void causal_admit(struct worker *w)
{
	uint64_t key;
	if (sim.is_causal && has_part_to_run(w))
		workload_end_cross_shard(w->node);
	if (round_check(w->replica, &key) == ROUND_DECIDED)
		apply_round(w);
}

void causal_turn(struct worker *w)
{
	struct node *n = w->node;
	struct view *v = &views[n->index];
	const struct shardpage *page = w->h.sh.page;
	uint64_t key, merges = page->replica.deltas_merged + page->replica.states_merged +
			       page->arena_epoch + n->lost_us;
	if (v->merges[w->h.sh.index] != merges)
		check_causality(n);
	v->merges[w->h.sh.index] = merges;
	if (v->apply_us[w->h.sh.index] != 0 && v->apply_us[w->h.sh.index] <= sim.now_us)
		causal_admit(w);
	EACH_WORKER (other, n) {
		uint64_t *apply_us = &v->apply_us[other->h.sh.index];
		if (!worker_is_running(other) ||
		    round_check(other->replica, &key) != ROUND_DECIDED) {
			*apply_us = 0;
			continue;
		}
		if (*apply_us == 0)
			*apply_us =
				sim.now_us + (other->h.sh.page->round.is_alone
						      ? 0
						      : below(one_in(4) ? 10 * BELL_US : BELL_US));
		lower(&n->due_us, *apply_us);
	}
}

static bool all_are_open(void)
{
	static struct mesh_status status;
	EACH_NODE (n) {
		mesh_status(n->mesh, &status);
		if (causal_is_gated(n) || status.gate != MESH_GATE_OPEN || status.pending_bytes > 0)
			return false;
	}
	return true;
}

void causal_check_open(void)
{
	if (sim.is_causal)
		sim_require(sim_run_until(all_are_open, OPEN_LIMIT_US), "a gate stays closed");
}

uint64_t causal_report(void)
{
	const struct {
		const char *name;
		uint64_t count;
	} rows[] = {
		{ "shares of rounds", rounds },
		{ "shares of rounds with a closed gate", gated_rounds },
		{ "states in rounds", staged_states },
		{ "merges outside rounds", unordered_merges },
		{ "gates opened by consistency-wait", timeouts },
	};
	uint64_t lowest = UINT64_MAX;
	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		printf("%10" PRIu64 " %s\n", rows[i].count, rows[i].name);
		lower(&lowest, rows[i].count);
	}
	return lowest;
}
