/* A shard whose files are damaged takes its data from the peers (ADR 124).
 *
 *   1. Its worker marks the shardpage and exits.
 *   2. If peers have every partition of the shard, these become `lost` in the member table.
 *   3. Once that is saved, the supervisor sets the files aside, and a worker starts empty.
 *   4. The node catches up as after any loss of writes.
 *   5. When the copy is durable, the partitions are no longer lost.
 *
 * Invariant: a lost partition serves no client, is no source for a peer, and does not make this
 * node a primary or a voter. No timeout and no restart ends that.
 */
#include "mesh-local.h"

#include "bulkhead/base/num.h"
#include "consensus/consensus.h"
#include "membership/membership.h"
#include "state/lookup.h"
#include "sync/causal/causal.h"
#include "util/util.h"

enum {
	SOURCE_WAIT_MS = 5000, /* for connections and an election */
	REPLACE_WAIT_MS = 60000,
};

/* Numbers of the shard's partitions. */
struct survey {
	unsigned unavailable; /* no peer can send them */
	unsigned with_data;   /* on some peer */
	unsigned only_here;   /* they had data here, and have none on any peer */
	unsigned ahead;       /* they had a write that no peer has */
};

static bool is_damaged(const struct worker_channel *channel)
{
	return !channel->is_ready && channel->page->has_damaged_files;
}

static bool is_source(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	if (!reach_hears(m, l) || !l->report.has_arrived || report_shard(l, p)->is_stalled)
		return false;
	if (m->consensus != NULL)
		return l->consensus.election.role == ROLE_PRIMARY;
	if (m->ownership.factor == 0 && !l->ownership.has_arrived)
		return true;
	return partset_has(&l->ownership.serves, p);
}

static struct survey survey_peers(const struct mesh *m, const struct worker_channel *channel)
{
	struct survey s = { 0 };
	for (unsigned p = channel->first; p < channel->end; p++) {
		const struct stored_vector *own = &m->partition[p].applied;
		struct stored_vector theirs = { 0 };
		bool has_source = false;
		for (unsigned i = 0; i < m->links; i++) {
			if (!is_source(m, m->link[i], p))
				continue;
			has_source = true;
			stored_join(&theirs, peer_latest(m->link[i], p));
		}
		const bool has_data = stored_get(&theirs)->count > 0;
		s.unavailable += !has_source;
		s.with_data += has_data;
		s.only_here += !has_data && stored_get(own)->count > 0;
		s.ahead += !stored_includes(&theirs, own);
		stored_free(&theirs);
	}
	return s;
}

/* Returns why the shard cannot be taken from the peers, or NULL. */
static const char *find_obstacle(const struct mesh *m, const struct worker_channel *channel,
				 bool accepts_loss)
{
	const struct survey s = survey_peers(m, channel);
	if (m->links == 0)
		return members_count(m) > 1 ? "no peer is connected" : "this node has no peer";
	if (m->consensus != NULL) /* the primary has every committed write */
		return s.unavailable > 0 ? "no peer is the primary" : NULL;
	if (s.unavailable > 0)
		return m->ownership.factor == 1
			       ? "no peer has its partitions, because replication-factor is 1"
			       : "no connected peer has a complete copy of some of its partitions";
	/* What the shard held is unknown if it has not run since this process started. */
	if (!accepts_loss && (channel->has_reported ? s.only_here > 0 : s.with_data == 0))
		return "no connected peer has any data of some of its partitions; cluster "
		       "repair-shard with --accept-data-loss goes on without it";
	return NULL;
}

static void begin(struct mesh *m, const struct worker_channel *channel)
{
	for (unsigned p = channel->first; p < channel->end; p++)
		partset_add(&m->members.table.lost, p);
	m->members.version++;
	if (m->consensus != NULL)
		vote_state_note_loss(m);
	catch_up_note_lost(m);
	events_log(m, true, "shard %u has damaged files: taking its data from the peers",
		   channel->shard);
}

static unsigned count_missing(const struct mesh *m, const struct worker_channel *channel)
{
	unsigned count = 0;
	for (unsigned p = channel->first; p < channel->end; p++)
		count += !has_caught_up(m, p);
	return count;
}

static bool is_complete(const struct mesh *m, const struct worker_channel *channel)
{
	if (!channel->is_ready)
		return false;
	if (m->consensus != NULL)
		return vote_state_recovery(m) == RECOVERED && !log_is_partial(m);
	/* Once it is no longer lost, its gate would keep the clients of all shards out. */
	return count_missing(m, channel) == 0 &&
	       (m->causal == NULL || !shardpage_is_gated(channel->page));
}

static void end_when_durable(struct mesh *m, struct worker_channel *channel)
{
	if (!is_complete(m, channel)) {
		channel->repaired_lsn = 0;
		return;
	}
	if (channel->repaired_lsn == 0)
		channel->repaired_lsn = channel->vectors_lsn;
	if (load_acquire(&channel->page->log.stable) < channel->repaired_lsn)
		return;
	channel->repaired_lsn = 0;
	for (unsigned p = channel->first; p < channel->end; p++)
		partset_remove(&m->members.table.lost, p);
	m->members.version++;
	events_log(m, false, "shard %u is repaired", channel->shard);
}

static void begin_if_possible(struct mesh *m, struct worker_channel *channel)
{
	const char *obstacle = find_obstacle(m, channel, false);
	if (obstacle == NULL)
		begin(m, channel);
	else if (obstacle != channel->repair_obstacle)
		events_log(m, true, "cannot repair shard %u yet: %s", channel->shard, obstacle);
	channel->repair_obstacle = obstacle;
}

void shard_repair_tick(struct mesh *m)
{
	for (struct worker_channel *c = m->channel; c < m->channel + m->self.shards; c++) {
		if (is_shard_lost(m, c))
			end_when_durable(m, c);
		else if (m->repairs_shards && is_damaged(c))
			begin_if_possible(m, c);
	}
}

/* ---- the command ---- */

static enum mesh_result start(struct mesh *m, const struct mesh_command *c,
			      const struct worker_channel *channel, bool accepts_loss)
{
	if (channel->is_ready)
		return command_fail(c,
				    "shard %u is up, so its data is intact in memory; bulkheadctl "
				    "checkpoint replaces its files",
				    channel->shard);
	const char *obstacle =
		is_damaged(channel)
			? find_obstacle(m, channel, accepts_loss)
			: "its worker has found no damaged file; see bulkheadctl health";
	if (obstacle != NULL && c->elapsed_ms < SOURCE_WAIT_MS)
		return MESH_NOT_STARTED;
	if (obstacle != NULL)
		return command_fail(c, "cannot repair shard %u: %s. Nothing was changed",
				    channel->shard, obstacle);
	const unsigned ahead = m->consensus == NULL ? survey_peers(m, channel).ahead : 0;
	if (ahead > 0)
		buf_printf(c->out, "%u partitions lose writes that no connected peer has\n", ahead);
	begin(m, channel);
	return MESH_PENDING;
}

static enum mesh_result watch(const struct mesh *m, const struct mesh_command *c,
			      const struct worker_channel *channel)
{
	if (is_damaged(channel) && c->elapsed_ms > REPLACE_WAIT_MS)
		return command_fail(c, "shard %u still has damaged files; see the server log",
				    channel->shard);
	if (!channel->is_ready) {
		buf_append_str(c->out, "setting the damaged files aside and starting a worker\n");
	} else if (!is_shard_lost(m, channel) && members_are_saved(m)) {
		buf_printf(c->out,
			   "shard %u is repaired; its old files are in damaged-shard-%u-*, in the "
			   "data directory\n",
			   channel->shard, channel->shard);
		return MESH_DONE;
	} else if (is_complete(m, channel)) {
		buf_append_str(c->out, "syncing the copy to disk\n");
	} else if (!partset_is_empty(&m->paused)) {
		buf_append_str(c->out, "waiting: merging is paused; see cluster status\n");
	} else if (survey_peers(m, channel).unavailable > 0) {
		buf_append_str(c->out, "waiting for a peer that has the data\n");
	} else if (m->consensus != NULL) {
		buf_append_str(c->out, "copying from the primary\n");
	} else {
		buf_printf(c->out, "copying: %u of %u partitions left\n", count_missing(m, channel),
			   channel->end - channel->first);
	}
	return MESH_PENDING;
}

enum mesh_result shard_repair_run(struct mesh *m, const struct mesh_command *c)
{
	const bool accepts_loss = c->words == 3 && strcmp(c->word[2], "--accept-data-loss") == 0;
	uint64_t shard;
	if (c->words != 2u + accepts_loss || !num_parse_u64(c->word[1], strlen(c->word[1]), &shard))
		return MESH_USAGE;
	if (shard >= m->self.shards)
		return command_fail(c, "there is no shard %s", c->word[1]);
	const struct worker_channel *channel = &m->channel[shard];
	/* A gossip process may have begun the repair, and died before that was saved. */
	if (!is_shard_lost(m, channel) && (c->is_first || is_damaged(channel)))
		return start(m, c, channel, accepts_loss);
	return watch(m, c, channel);
}
