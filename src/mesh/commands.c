/* The subcommands of `bulkheadctl cluster` that the mesh runs; see mesh_command(). A handler keeps
 * no state of its own, so a command survives a restart of the gossip process. */
#include "mesh-local.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/peers.h"
#include "bulkhead/store/tx.h"
#include "membership/membership.h"
#include "placement/placement-local.h"
#include "state/lookup.h"
#include "util/containers.h"

enum { JOIN_TIMEOUT_MS = 10000, JOIN_LINGER_US = 1000 * 1000 };

enum mesh_result command_fail(const struct mesh_command *c, const char *fmt, ...)
{
	char line[MESH_ADDRESS_SIZE + 2 * MESH_ERROR_SIZE];
	va_list args;
	va_start(args, fmt);
	vsnprintf(line, sizeof(line), fmt, args);
	va_end(args);
	buf_printf(c->out, "%s\n", line);
	return MESH_FAILED;
}

/* Returns true if the option is among the words from `first` on. */
static bool has_option(const struct mesh_command *c, unsigned first, const char *name)
{
	for (unsigned i = first; i < c->words; i++) {
		if (strcmp(c->word[i], name) == 0)
			return true;
	}
	return false;
}

static enum mesh_result refuse_removed(const struct mesh_command *c)
{
	return command_fail(c, "this node was removed from the cluster; " REMOVED_ADVICE);
}

/* ---- join ---- */

static struct address *seed_for_join(struct mesh *m, const char *text)
{
	unsigned joins = 0;
	for (unsigned i = 0; i < m->addresses; i++)
		joins += !m->address[i]->is_listed;
	return joins < MESH_JOINS_MAX ? seeds_add(m, text) : seeds_find(m, text);
}

static enum mesh_result run_join(struct mesh *m, const struct mesh_command *c)
{
	struct peer_address parsed;
	if (c->words != 2 || !peers_parse_address(c->word[1], strlen(c->word[1]), &parsed))
		return MESH_USAGE;
	if (member_is_removed(members_self(m)))
		return refuse_removed(c);
	struct address *a = seed_for_join(m, parsed.text);
	if (a == NULL)
		return command_fail(c, "%d joins are already running", MESH_JOINS_MAX);
	a->expires_us = m->now.mono_us + JOIN_LINGER_US;
	const struct peer_link *l = address_link(m, a);
	if (l != NULL && l->has_members && members_are_saved(m)) {
		buf_printf(c->out,
			   "joined cluster %s through node %u: %u members; cluster status shows "
			   "when the data has arrived\n",
			   m->cluster_name, l->peer->node_id, members_count(m));
		return MESH_DONE;
	}
	if (a->is_self && a->resolved <= 1)
		return command_fail(c, "%s is this node; give the address of a member", a->text);
	if (l == NULL && !c->is_first && (a->is_refused || c->elapsed_ms >= JOIN_TIMEOUT_MS))
		return command_fail(c, "cannot join through %s: %s", a->text,
				    a->error.text[0] != '\0' ? a->error.text : "no answer");
	buf_printf(c->out, "connecting to %s\n", a->text);
	return MESH_PENDING;
}

/* ---- leave ---- */

static unsigned count_receivers(const struct mesh *m)
{
	unsigned count = 0;
	for (unsigned i = 0; i < m->links; i++)
		count += leave_is_receiver(m, m->link[i]);
	return count;
}

static unsigned count_active(const struct mesh *m)
{
	uint16_t ids[MEMBERS_MAX];
	return members_placed(m, ids);
}

static bool is_voter(const struct mesh *m)
{
	return voters_have(&m->members.table.vote_state.voters, m->self.node_id);
}

static void describe_handover(const struct mesh *m, struct buf *out)
{
	const struct peer_link *slowest = NULL;
	unsigned most = 0, confirmed = 0;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		unsigned missing = leave_is_receiver(m, l) ? leave_missing(m, l) : 0;
		confirmed += leave_is_receiver(m, l) && leave_is_confirmed(m, l);
		if (missing > most) {
			most = missing;
			slowest = l;
		}
	}
	buf_printf(out, "handing over: %u of %u peers have all writes on disk", confirmed,
		   count_receivers(m));
	if (slowest != NULL)
		buf_printf(out, "; node %u lacks writes in %u partitions", slowest->peer->node_id,
			   most);
	if (slowest != NULL && slowest->report.refusal != REFUSAL_NONE)
		buf_printf(out, " (%s)", refusal_text(slowest->report.refusal));
	buf_append_str(out, "\n");
}

static void describe_leave(const struct mesh *m, struct buf *out)
{
	if (members_self(m)->state == MEMBER_LEFT)
		buf_append_str(out, "all writes are handed over; telling the other members\n");
	else if (count_receivers(m) == 0)
		buf_append_str(out, "waiting: no active member is connected to take over the data; "
				    "keep this node running, or use cluster leave --cancel\n");
	else if (m->primary.is_on && !partset_is_empty(&m->primary.named))
		buf_printf(out, "handing over to new primaries: %u partitions left\n",
			   partset_count(&m->primary.named));
	else if (is_voter(m))
		buf_append_str(out, "waiting for the primary to take this node's vote away\n");
	else if (!m->members.table.is_read_only && !ownership_is_empty(m))
		buf_printf(out, "moving this node's partitions to their new owners: %u left\n",
			   partset_count(&m->ownership.wants) +
				   partset_count(&m->ownership.frozen));
	else if (!m->members.leave.has_goal)
		buf_append_str(out, "refusing new writes, and finishing those in progress\n");
	else
		describe_handover(m, out);
}

static enum mesh_result cancel_leave(struct mesh *m, const struct mesh_command *c)
{
	if (member_is_removed(members_self(m)))
		return refuse_removed(c);
	if (c->is_first && members_self(m)->state == MEMBER_LEAVING)
		members_set_state(m, m->self.node_id, MEMBER_ACTIVE);
	if (m->members.table.is_read_only || !members_are_saved(m))
		return MESH_PENDING;
	buf_printf(c->out, "node %u is an active member and accepts writes\n", m->self.node_id);
	return MESH_DONE;
}

static enum mesh_result run_leave(struct mesh *m, const struct mesh_command *c)
{
	enum member_state state = members_self(m)->state;
	if (c->words == 2 && has_option(c, 1, "--cancel"))
		return cancel_leave(m, c);
	if (c->words != 1)
		return MESH_USAGE;
	if (state == MEMBER_FORGOTTEN)
		return refuse_removed(c);
	if (state == MEMBER_ACTIVE && !c->is_first)
		return command_fail(c, "the leave was cancelled or interrupted; this node is still "
				       "an active member");
	if (state == MEMBER_ACTIVE && count_receivers(m) == 0)
		return command_fail(c, "cannot leave: no active member is connected to take over "
				       "the data");
	/* A node that has just joined may be a voter without knowing it. */
	if (state == MEMBER_ACTIVE && m->consensus != NULL && count_active(m) <= VOTERS_MIN)
		return command_fail(c,
				    "cannot leave: consistency = strong needs 3 members; add the "
				    "replacement first");
	if (state == MEMBER_ACTIVE)
		members_set_state(m, m->self.node_id, MEMBER_LEAVING);
	if (m->members.is_removal_known && members_are_saved(m)) {
		buf_printf(c->out, "node %u has left the cluster; it is safe to stop it\n",
			   m->self.node_id);
		return MESH_DONE;
	}
	describe_leave(m, c->out);
	return MESH_PENDING;
}

/* ---- forget ---- */

/* Returns the time of the node's latest write that has arrived here, or 0. */
static uint64_t latest_write_ms(const struct mesh *m, unsigned node_id)
{
	uint64_t latest = 0;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct vector *v = stored_get(&m->partition[p].applied);
		for (uint64_t i = 0; i < v->count; i++) {
			if (span_node(&v->span[i]) == node_id)
				latest = num_max(latest, tx_stamp_ms(v->span[i].last));
		}
	}
	return latest;
}

static uint64_t seconds_since(const struct mesh *m, uint64_t wall_ms)
{
	return (m->now.wall_ms - num_min(wall_ms, m->now.wall_ms)) / 1000;
}

static unsigned count_sole_copies(const struct mesh *m, const struct peer *peer)
{
	struct partset elsewhere = m->ownership.complete;
	for (unsigned i = 0; i < m->links; i++) {
		if (m->link[i]->peer != peer && ownership_is_up(m, m->link[i]))
			partset_join(&elsewhere, &m->link[i]->ownership.serves);
	}
	return BH_PARTITIONS - partset_count(&elsewhere);
}

/* Returns the number of partitions in which the peer has reported writes that are not here. */
static unsigned count_behind(const struct mesh *m, const struct peer *peer)
{
	unsigned behind = 0;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct stored_vector *reported =
			peer->link != NULL ? &peer->link->report.latest[p] : &peer->unreached[p];
		behind += !stored_includes(&m->partition[p].applied, reported);
	}
	return behind;
}

/* Returns why the peer may have the only copy of some data, or NULL. A peer that is up is always a
 * few writes ahead, and --force has accepted the loss of those. */
static const char *find_loss(const struct mesh *m, const struct peer *peer)
{
	if (routes_held_only_by(m, peer->node_id) > 0)
		return "no other node that is up holds some of its partitions";
	if (!partset_is_empty(&m->catch_up.missing))
		return "this node has not caught up, and cannot tell what it lacks";
	if (!reach_is_up(m, peer->node_id) && count_behind(m, peer) > 0)
		return "it has writes that have not arrived here";
	return NULL;
}

static void describe_loss(const struct mesh *m, const struct peer *peer, struct buf *out)
{
	uint64_t written_ms = latest_write_ms(m, peer->node_id);
	if (peer->contact.wall_ms != 0)
		buf_printf(out, "node %u was last heard %" PRIu64 " s ago", peer->node_id,
			   seconds_since(m, peer->contact.wall_ms));
	else
		buf_printf(out, "node %u has not been heard since gossip started here",
			   peer->node_id);
	if (written_ms != 0)
		buf_printf(out, "; its latest write here is %" PRIu64 " s old\n",
			   seconds_since(m, written_ms));
	else
		buf_append_str(out, "; none of its writes is here\n");
	const unsigned behind = count_behind(m, peer);
	if (behind > 0)
		buf_printf(out, "it had reported writes in %u partitions that have not arrived\n",
			   behind);
	unsigned only = routes_held_only_by(m, peer->node_id);
	if (only > 0)
		buf_printf(out,
			   "no other node that is up holds %u of its partitions: they become "
			   "empty unless another owner returns\n",
			   only);
	buf_append_str(out, "forgetting it loses every write that it accepted and that has reached "
			    "no other member\n");
	unsigned down = 0;
	for (const struct peer *other = m->peer; other < m->peer + MESH_PEERS_MAX; other++)
		down += other != peer && other->node_id != 0 && !reach_is_up(m, other->node_id);
	if (down > 0)
		buf_printf(out,
			   "%u other member%s down too: is this node the one that is cut off?\n",
			   down, down == 1 ? " is" : "s are");
	if (m->ownership.factor != 0)
		buf_printf(out, "%u partitions have no copy on any other node that is up\n",
			   count_sole_copies(m, peer));
}

/* Forgetting changes no voter: only a majority can do that. */
static bool is_needed_to_vote(const struct mesh *m, unsigned node_id)
{
	const struct voters *v = &m->members.table.vote_state.voters;
	unsigned others = 0;
	for (unsigned i = 0; i < v->count; i++) {
		const struct member *row = members_row(m, v->id[i]);
		others += v->id[i] != node_id && row != NULL && !member_is_removed(row);
	}
	return voters_have(v, node_id) && others < voters_majority(v);
}

static enum mesh_result forget(struct mesh *m, const struct mesh_command *c, unsigned id,
			       bool is_dry, bool accepts_loss)
{
	const struct peer *peer = members_peer(m, id);
	const char *loss = NULL;
	if (m->consensus != NULL) {
		buf_append_str(c->out, "every acknowledged write is on a majority of the voters\n");
	} else if (peer != NULL) {
		describe_loss(m, peer, c->out);
		loss = find_loss(m, peer);
	}
	if (is_dry)
		return MESH_DONE;
	if (loss != NULL && !accepts_loss)
		return command_fail(c,
				    "node %u may have the only copy of some data: %s. If it cannot "
				    "return, add --accept-data-loss. Nothing was changed",
				    id, loss);
	members_set_state(m, id, MEMBER_FORGOTTEN);
	return MESH_PENDING;
}

static enum mesh_result run_forget(struct mesh *m, const struct mesh_command *c)
{
	bool is_forced = has_option(c, 2, "--force"), is_dry = has_option(c, 2, "--dry-run");
	bool accepts_loss = has_option(c, 2, "--accept-data-loss");
	uint64_t number;
	if (c->words != 2u + is_forced + is_dry + accepts_loss ||
	    !num_parse_u64(c->word[1], strlen(c->word[1]), &number) || number == 0 ||
	    number > NODE_ID_MAX)
		return MESH_USAGE;
	unsigned id = (unsigned)number;
	const struct member *row = members_row(m, id);
	if (member_is_removed(members_self(m)))
		return refuse_removed(c);
	if (id == m->self.node_id)
		return command_fail(c, "node %u is this node; use cluster leave", id);
	if (row == NULL)
		return command_fail(c, "node %u is not a member; see cluster status", id);
	if (!c->is_first || member_is_removed(row)) {
		if (!members_are_saved(m))
			return MESH_PENDING;
		if (!member_is_removed(row))
			return command_fail(c, "node %u is still a member; try again", id);
		if (members_peer(m, id) != NULL)
			return MESH_PENDING; /* status shows it until the next tick */
		buf_printf(c->out, "node %u is no longer a member, and may rejoin only empty\n",
			   id);
		return MESH_DONE;
	}
	if (!is_forced && reach_is_up(m, id))
		return command_fail(c,
				    "node %u is up; run cluster leave on it, which loses nothing, "
				    "or add --force",
				    id);
	if (is_needed_to_vote(m, id))
		return command_fail(c,
				    "without node %u the voters have no majority; if it is lost "
				    "for good, see cluster recover",
				    id);
	if (!is_forced && m->consensus != NULL && row->state == MEMBER_ACTIVE &&
	    count_active(m) <= VOTERS_MIN)
		return command_fail(c, "consistency = strong needs 3 members; add the replacement "
				       "first, or add --force");
	if (!is_forced && elapsed_us(m, m->created_us) < PEER_DOWN_US)
		return MESH_NOT_STARTED; /* too early to tell */
	return forget(m, c, id, is_dry, accepts_loss);
}

/* ---- the table ---- */

static const struct {
	const char *name, *arguments;
	enum mesh_result (*run)(struct mesh *m, const struct mesh_command *c);
} commands[] = {
	{ "join", "HOST:PORT", run_join },
	{ "leave", "[--cancel]", run_leave },
	{ "forget", "ID [--dry-run] [--force] [--accept-data-loss]", run_forget },
	{ "repair-shard", "N [--accept-data-loss]", shard_repair_run },
	{ "rebalance", "[--dry-run] [--reset]", rebalance_run },
	{ "failover", "[--to ID] [--force]", failover_run },
	{ "recover", "--dry-run | --accept-data-loss", recover_run },
};
enum { COMMANDS = sizeof(commands) / sizeof(commands[0]) };

enum mesh_result mesh_command(struct mesh *m, const struct mesh_command *c)
{
	for (unsigned i = 0; i < COMMANDS && c->words > 0; i++) {
		if (strcmp(commands[i].name, c->word[0]) != 0)
			continue;
		enum mesh_result result = commands[i].run(m, c);
		if (result == MESH_USAGE)
			buf_printf(c->out, "usage: cluster %s %s\n", commands[i].name,
				   commands[i].arguments);
		return result;
	}
	buf_append_str(c->out, "usage: cluster status [--json]\n");
	for (unsigned i = 0; i < COMMANDS; i++)
		buf_printf(c->out, "       cluster %s %s\n", commands[i].name,
			   commands[i].arguments);
	return MESH_USAGE;
}
