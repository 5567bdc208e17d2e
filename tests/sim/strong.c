/* Every tracked write adds its number to a set, so a command shows exactly which writes it follows.
 * The commands whose replies have left are then strictly serializable if
 *
 *   - each has seen every write that an earlier reply had shown or acknowledged,
 *   - of any two, one has seen all that the other has, in the tags that both read,
 *   - no two writes that a reply shows ran on the same state of their tag, and
 *   - a read of all tags shows both parts of a transaction or neither.
 *
 * A write may be lost only if the cluster says so, and two nodes have lost data since it ran.
 */
#include "strong.h"

#include <inttypes.h>
#include <stdio.h>

#include "causal.h"
#include "primary.h"

enum { WORDS = WRITES_MAX / 64, COMMANDS_MAX = 2 * WRITES_MAX };
#define HEAL_LIMIT_US (30 * SECOND)

struct writes {
	uint64_t word[WORDS];
};

struct command_record {
	enum { HELD, ANSWERED, DROPPED } state;
	const struct node *node;
	bool is_write;
	unsigned tag;     /* TAGS_MAX: all */
	unsigned missing; /* a write that it should have seen, + 1; or 0 */
	uint64_t leadership, position[SHARDS_MAX];
	struct writes seen; /* with its own */
};

struct strong_counts strong;

static struct {
	struct mesh_commit commit[LISTED_MAX];
	uint64_t lease_us[LISTED_MAX], forgot_us[LISTED_MAX];
	struct writes shown, of_tag[TAGS_MAX + 1];
	unsigned rank[WRITES_MAX];    /* among the writes of its tag */
	unsigned partner[WRITES_MAX]; /* the other part of its transaction, + 1; or 0 */
	unsigned first_part[LISTED_MAX];
	unsigned commands, first_held;
} history;

static struct command_record commands[COMMANDS_MAX];

static bool contains(const struct writes *set, unsigned write)
{
	return set->word[write / 64] >> write % 64 & 1;
}

static void add(struct writes *set, unsigned write)
{
	set->word[write / 64] |= 1ull << write % 64;
}

void strong_enable(void)
{
	memset(&history, 0, sizeof(history));
	strong = (struct strong_counts){ 0 };
	causal_enable(true);
	primary_enable(false);
	sim.is_strong = true;
	sim.consistency_wait_ms = 5000;
	EACH_NODE (n)
		n->fsyncs_always = true;
}

const struct mesh_commit *strong_commit(const struct node *n)
{
	return &history.commit[n->index];
}

bool strong_is_acknowledged(unsigned write)
{
	return contains(&history.shown, write);
}

static bool has_lease(const struct node *n)
{
	return node_mono_us(n) < history.lease_us[n->index];
}

struct node *strong_primary(void)
{
	struct node *found = NULL;
	EACH_NODE (n) {
		if (!has_lease(n))
			continue;
		sim_require(found == NULL, "not linearizable: nodes %u and %u have a lease",
			    found->id, n->id);
		found = n;
	}
	return found;
}

/* ---- the checker ---- */

static void check_order(const struct command_record *a, const struct command_record *b)
{
	uint64_t only_a = 0, only_b = 0;
	for (unsigned i = 0; i * 64 < sim.writes; i++) {
		uint64_t common = history.of_tag[a->tag].word[i] & history.of_tag[b->tag].word[i];
		only_a |= a->seen.word[i] & ~b->seen.word[i] & common;
		only_b |= b->seen.word[i] & ~a->seen.word[i] & common;
	}
	sim_require(only_a == 0 || only_b == 0,
		    "not linearizable: nodes %u and %u have shown different histories", a->node->id,
		    b->node->id);
}

static void check_reply(const struct command_record *c)
{
	struct writes ranks[TAGS_MAX] = { 0 };
	sim_require(c->missing == 0, "not linearizable: node %u has answered without write %u",
		    c->node->id, c->missing - 1);
	for (unsigned i = 0; i < sim.writes; i++) {
		if (!contains(&c->seen, i))
			continue;
		sim_require(!contains(&ranks[sim.write[i].tag], history.rank[i]),
			    "not linearizable: node %u shows write %u and a concurrent one",
			    c->node->id, i);
		add(&ranks[sim.write[i].tag], history.rank[i]);
		sim_require(c->tag != TAGS_MAX || strong.is_torn || history.partner[i] == 0 ||
				    contains(&c->seen, history.partner[i] - 1),
			    "not linearizable: node %u shows a part of a transaction, write %u",
			    c->node->id, i);
		add(&history.shown, i);
	}
	for (unsigned i = 0; i < history.commands; i++) {
		if (commands[i].state == ANSWERED)
			check_order(&commands[i], c);
	}
}

/* As gossippage_commit_state() decides. */
static void review(struct command_record *c)
{
	const struct mesh_commit *commit = strong_commit(c->node);
	if (commit->leadership != c->leadership) {
		c->state = DROPPED;
		strong.uncertain++;
		return;
	}
	for (unsigned i = 0; i < c->node->shards; i++) {
		if (commit->position[i] < c->position[i])
			return;
	}
	if (!has_lease(c->node))
		return;
	check_reply(c);
	c->state = ANSWERED;
	strong.replies++;
	if (c->is_write)
		strong.replied_us = sim.now_us;
}

static void release_replies(const struct node *n)
{
	for (unsigned i = history.first_held; i < history.commands; i++) {
		if (commands[i].state == HELD && commands[i].node == n)
			review(&commands[i]);
		history.first_held += i == history.first_held && commands[i].state != HELD;
	}
}

/* The history starts over from what the new primary has. */
static void excuse_loss(struct node *n)
{
	const uint64_t term = node_status(n)->consensus.loss_term;
	if (term <= strong.loss_term)
		return;
	strong.loss_term = term;
	for (unsigned i = 0; i < sim.writes; i++) {
		unsigned forgetful = 0;
		if (!contains(&history.shown, i) || node_has(n, i))
			continue;
		EACH_NODE (other)
			forgetful += history.forgot_us[other->index] >= sim.write[i].at_us ||
				     other->members.is_doomed;
		sim_require(forgetful >= 2 || strong.is_torn,
			    "not linearizable: a minority has lost write %u", i);
		history.shown.word[i / 64] &= ~(1ull << i % 64);
		strong.lost_writes++;
		for (unsigned k = 0; k < history.commands; k++) {
			if (contains(&commands[k].seen, i))
				commands[k].state = DROPPED;
			/* It has waited since an earlier term, and comes after the loss. */
			if (commands[k].node == n && commands[k].missing == i + 1)
				commands[k].missing = 0;
		}
	}
}

void strong_after_step(struct node *n)
{
	const bool had_lease = has_lease(n), had_leadership = strong_commit(n)->leadership != 0;
	history.commit[n->index] = *mesh_commit(n->mesh);
	history.lease_us[n->index] = mesh_lease_us(n->mesh);
	if ((has_lease(n) && !had_lease) || (strong_commit(n)->leadership != 0 && !had_leadership))
		excuse_loss(n);
	(void)strong_primary();
	release_replies(n);
}

void strong_note_loss(struct node *n, enum loss loss)
{
	if (loss >= LOSE_WAL)
		history.forgot_us[n->index] = sim.now_us;
}

void strong_note_power_off(struct node *n)
{
	history.commit[n->index] = (struct mesh_commit){ 0 };
	history.lease_us[n->index] = 0;
	release_replies(n);
}

bool strong_may_lose(const struct node *n, enum loss loss)
{
	bool is_known = false;
	EACH_NODE (other) {
		const struct buf *file = &other->members.on_disk;
		is_known |=
			other != n && !other->members.is_doomed && file->len > 0 &&
			memmem(file->data, file->len, "\nvoters ", strlen("\nvoters ")) != NULL &&
			(n->listed >> other->index & 1);
	}
	return loss != LOSE_DISK || is_known;
}

/* ---- clients ---- */

static bool accepts(struct worker *w)
{
	const struct node *n = w->node;
	if (!worker_is_running(w) || strong_commit(n)->leadership == 0 ||
	    primaries.fence[n->index].is_draining || causal_is_gated(n))
		return false;
	causal_admit(w);
	return w->h.sh.page->leads != 0 && !causal_is_gated(n);
}

bool strong_accepts(struct node *n, unsigned tag)
{
	return accepts(node_worker(n, sim.tag[tag].partition));
}

bool strong_accepts_all(struct node *n)
{
	EACH_WORKER (w, n) {
		if (!accepts(w))
			return false;
	}
	return n->cross.shards == 0;
}

static struct command_record *record(struct node *n, unsigned tag)
{
	BH_ASSERT(history.commands < COMMANDS_MAX);
	struct command_record *c = &commands[history.commands++];
	*c = (struct command_record){ .node = n,
				      .tag = tag,
				      .leadership = strong_commit(n)->leadership };
	for (unsigned i = 0; i < sim.writes; i++) {
		if (!contains(&history.of_tag[tag], i))
			continue;
		if (node_has(n, i))
			add(&c->seen, i);
		else if (contains(&history.shown, i))
			c->missing = i + 1;
	}
	EACH_WORKER (w, n) {
		if (tag == TAGS_MAX || w == node_worker(n, sim.tag[tag].partition))
			c->position[w->h.sh.index] = w->h.sh.page->replica.end;
	}
	if (c->leadership == 0) /* the second part of a transaction */
		c->state = DROPPED;
	return c;
}

void strong_note_write(struct node *n, unsigned write)
{
	const unsigned tag = sim.write[write].tag;
	add(&history.of_tag[tag], write);
	add(&history.of_tag[TAGS_MAX], write);
	struct command_record *c = record(n, tag);
	c->is_write = true;
	for (unsigned i = 0; i < write; i++)
		history.rank[write] += contains(&c->seen, i);
	if (!sim.write[write].is_part)
		return;
	/* Until the second part has run, the first one lacks a write that nobody has. */
	unsigned *first = &history.first_part[n->index];
	const bool is_second = n->cross.shards != 0 && n->cross.tag == tag;
	history.partner[write] = is_second ? *first + 1 : WRITES_MAX;
	if (is_second)
		history.partner[*first] = write + 1;
	*first = write;
}

void strong_read(struct node *n, unsigned tag)
{
	if (tag == TAGS_MAX ? strong_accepts_all(n) : strong_accepts(n, tag))
		review(record(n, tag));
}

/* ---- faults ---- */

static uint64_t duration_us(void)
{
	return (10 + below(one_in(2) ? 1500 : 6000)) * MS;
}

void strong_stop(struct node *n, uint64_t for_us)
{
	primaries.host[n->index].is_stopping = true;
	n->step_us = sim.now_us;
	sim_run(300 * MS);
	disk_fsync(n);
	disk_power_off(n, LOSE_TAIL, for_us);
}

static bool isolate(struct node *n)
{
	const uint64_t end_us = sim.now_us + duration_us();
	const unsigned ways = 1 + below(3), spared = below(2 * sim.nodes);
	EACH_NODE (other) {
		if ((ways & 1) && other->index != spared)
			other->blocked_until_us[n->index] = end_us;
		if ((ways & 2) && other->index != spared)
			n->blocked_until_us[other->index] = end_us;
	}
	return true;
}

static bool pause_node(struct node *n)
{
	n->resume_us = sim.now_us + duration_us();
	EACH_WORKER (w, n)
		w->resume_us = one_in(2) ? n->resume_us : w->resume_us;
	return true;
}

static bool restart_gossip(struct node *n)
{
	node_kill_gossip(n, below(20) * MS);
	return true;
}

static bool crash(struct node *n)
{
	if (sim.now_us < n->clock_safe_us)
		return false;
	disk_power_off(n, LOSE_TAIL, one_in(2) ? 10 * MS : duration_us());
	return true;
}

static bool crash_all(struct node *n)
{
	(void)n;
	if (!one_in(3))
		return false;
	EACH_NODE (any)
		(void)crash(any);
	return true;
}

static bool shut_down(struct node *n)
{
	if (sim.now_us < n->clock_safe_us)
		return false;
	strong_stop(n, duration_us());
	return true;
}

static bool hand_over(struct node *n)
{
	return n->mesh != NULL && membership_command(n, "failover", 0) == MESH_PENDING;
}

static bool slow_member_file(struct node *n)
{
	n->members.slow_until_us = sim.now_us + duration_us();
	return true;
}

static struct {
	const char *name;
	bool (*inject)(struct node *n);
	uint64_t count;
} faults[] = {
	{ "isolate", isolate, 0 },
	{ "pause_node", pause_node, 0 },
	{ "restart_gossip", restart_gossip, 0 },
	{ "crash", crash, 0 },
	{ "crash_all", crash_all, 0 },
	{ "shut_down", shut_down, 0 },
	{ "hand_over", hand_over, 0 },
	{ "slow_member_file", slow_member_file, 0 },
};

void strong_inject(void)
{
	const unsigned i = one_in(3) ? 0 : below(COUNT_OF(faults));
	struct node *n = strong_primary();
	if (n == NULL || one_in(3))
		n = &sim.node[below(sim.nodes)];
	sim_trace("node %u: FAULT %s", n->id, faults[i].name);
	faults[i].count += faults[i].inject(n);
}

uint64_t strong_report(void)
{
	uint64_t lowest = UINT64_MAX;
	for (size_t i = 0; i < COUNT_OF(faults); i++) {
		printf("%10" PRIu64 " %s\n", faults[i].count, faults[i].name);
		lower(&lowest, faults[i].count);
	}
	return lowest;
}

/* ---- the end ---- */

static bool is_whole(void)
{
	bool is_whole = membership_is_whole() && strong_primary() != NULL;
	unsigned voters = 0;
	EACH_NODE (n) {
		const uint32_t vote = is_whole ? node_status(n)->consensus.vote : MESH_VOTE_NONE;
		is_whole &= vote != MESH_VOTE_RECOVERING && !causal_is_gated(n);
		voters += vote == MESH_VOTE_FULL;
	}
	return is_whole && voters == ((sim.nodes - 1) | 1);
}

/* If the only node with the latest cut is partial, the status sends the operator to it. */
static bool recover_by_hand(void)
{
	EACH_NODE (n) {
		if (n->mesh == NULL || !causal_is_gated(n) ||
		    strstr(node_status(n)->primary.obstacle, "see cluster recover") == NULL)
			continue;
		strong.is_torn =
			membership_command(n, "recover --accept-data-loss", 0) == MESH_PENDING;
		if (strong.is_torn)
			return true;
	}
	return false;
}

void strong_check_end(void)
{
	const bool has_healed = sim_run_until(is_whole, HEAL_LIMIT_US) ||
				(recover_by_hand() && sim_run_until(is_whole, HEAL_LIMIT_US));
	if (!has_healed)
		liveness_describe();
	sim_require(has_healed, "the cluster does not get a primary and all its voters back");
	for (const uint64_t replies = strong.replies, end_us = sim.now_us + HEAL_LIMIT_US;
	     strong.replies == replies; sim_run(100 * MS)) {
		sim_require(sim.now_us < end_us, "the primary does not answer");
		EACH_NODE (n)
			strong_read(n, TAGS_MAX);
	}
	for (unsigned i = 0; i < sim.writes; i++)
		sim.write[i].all_lost = !contains(&history.shown, i);
	check_convergence();
}
