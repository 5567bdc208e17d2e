/* A request that may be retried makes its connection's next command wait, since that must not
 * overtake the retry. The members of a group commit or abort together, so they need not wait for
 * each other (ADR 34; tests/model/group.pml).
 *
 * The open group is private memory. It reaches the rings only when it is published, because its
 * shards and its coordinator are not known earlier. again.c has the members' requests, and sends
 * them one by one if the group aborts or cannot be published.
 */
#include "routing/routing.h"

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/member_hints.h"
#include "budget.h"
#include "reply/reply.h"
#include "session/session.h"

/* A group is full at this much expected work. A request that takes a part of that time gains
 * nothing. */
enum { USEC_MAX = 5000, BYTES_MAX = 1 << 20, REPLY_BYTES_MAX = 32 << 20, WORTHWHILE_PART = 8 };
/* Its records take at most this part of a ring, plus one record. */
enum { RING_PART = 8 };
/* A group waits so long for the previous one. If nothing wakes the proxy, until its next tick. */
enum { GATHER_MS = 2 };

uint64_t group_number = 1;

static struct open_group {
	unsigned count;
	unsigned multi_shard_end; /* the index that follows the last multi-shard member */
	unsigned home; /* coordinates the first multi-shard member, or else the first member */
	uint64_t shards;
	uint64_t usec, bytes, reply_bytes;
	uint32_t ring_bytes; /* an upper bound for each ring */
	bool is_logged;      /* as a cross-shard transaction */
} group;

/* The last two-phase commit that was published here. */
static struct {
	unsigned home;
	uint64_t key, at_ms;
} previous;

static struct group_member {
	struct pending *pending;
	bool is_followed;
} members[GROUP_MEMBERS_MAX];

static bool is_multi_shard(uint64_t shards)
{
	return (shards & (shards - 1)) != 0;
}

/* Otherwise requests go alone, so that only those of the affected shards wait. */
static bool are_all_ready(void)
{
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		struct shard_link *l = &proxy.shards[s];
		if (l->state != SHARD_UP || !shards_is_attached(l) || scripts_may_become_busy(s))
			return false;
	}
	return true;
}

bool group_accepts(const struct client *c, const struct command *cmd)
{
	/* MONITOR shows a command when it is sent, and a script when it ends. */
	if (proxy.is_monitored)
		return false;
	if (replicaof_is_read_only(c)) /* a worker aborts the group for such a member */
		return false;
	if (cmd->flags & CMD_ADMIN) /* an abort may not undo it */
		return false;
	if (c->request_usec > USEC_MAX / WORTHWHILE_PART) /* it would delay the other members */
		return false;
	return group.count > 0 || are_all_ready();
}

bool group_wants(const struct client *c, uint64_t shards, bool may_be_retried)
{
	switch (c->grouping) {
	case GROUPING_NEEDED:
	case GROUPING_SPECULATIVE:
		return true;
	case GROUPING_PIPELINED:
		return may_be_retried;
	case GROUPING_SHARED:
		/* It must not pause further shards, nor lose its own coordinator for nothing. */
		return may_be_retried && is_multi_shard(shards) &&
		       (group.count == 0 ||
			((shards & ~group.shards) == 0 && (shards >> group.home & 1)));
	default:
		return false;
	}
}

/* A group that does not fit into the rings is sent one member at a time. So pipelines pause while
 * there is still room for the open one. */
static bool has_ample_room(uint64_t shards)
{
	for (; shards != 0; shards &= shards - 1) {
		struct request_writer *w = &proxy.shards[__builtin_ctzll(shards)].writer;
		if (!request_writer_leaves(w, 0, w->size / 2))
			return false;
	}
	return true;
}

/* A multi-shard member is answered by the coordinator too. If that shard stalls, it must not hold
 * up a client that does not use it. */
bool group_make_way(const struct client *c, uint64_t shards)
{
	if (c->first && !has_ample_room(shards))
		return false;
	if (!is_multi_shard(shards) || group.multi_shard_end == 0 ||
	    ((shards | c->busy_shards) >> group.home & 1))
		return true;
	if (group_has(c)) /* in the next group it could overtake a retry of its earlier members */
		return false;
	group_publish();
	return true;
}

static bool is_full(void)
{
	return group.count == GROUP_MEMBERS_MAX || group.usec >= USEC_MAX ||
	       group.bytes >= BYTES_MAX || group.reply_bytes >= REPLY_BYTES_MAX ||
	       group.ring_bytes >= proxy.shards[0].writer.size / RING_PART;
}

/* With appendfsync always, a reply also waits for what the request has read on other shards. */
static bool needs_shared_log(uint32_t flags)
{
	return (flags & (CMD_WRITE | CMD_SCRIPT)) ||
	       (proxy.settings.appendonly && proxy.settings.appendfsync == FSYNC_ALWAYS);
}

void group_add(struct pending *p, uint32_t flags)
{
	struct client *c = p->client;
	const struct request_head *head = again_head(p);
	if (group_has(c))
		members[c->group_member].is_followed = true;
	again_make_member(p, group_has(c));
	c->group_number = group_number;
	c->group_member = group.count;
	c->flags |= CLIENT_FENCED;
	if (group.count == 0 || (is_multi_shard(head->shards) && group.multi_shard_end == 0))
		group.home = head->home;
	members[group.count++] = (struct group_member){ .pending = p };
	if (is_multi_shard(head->shards)) {
		group.multi_shard_end = group.count;
		group.is_logged |= needs_shared_log(flags);
	}
	/* The connection's earlier messages are created before the group starts. */
	group.shards |= head->shards | c->message_shards;
	/* No shard releases its part of a shared commit until all have synced theirs, and with it
	 * the connection's earlier writes. */
	group.shards |= c->syncing_shards;
	group.is_logged |=
		c->syncing_shards != 0 && is_multi_shard(c->syncing_shards | head->shards);
	if (command_is_logged(&command_table[head->command])) {
		if (batch_needs_link(c, head->shards)) { /* the group serves as the link */
			group.shards |= c->write_shards & -c->write_shards;
			group.is_logged = true;
		}
		batch_note_write(c, head->shards);
	}
	group.usec += c->request_usec;
	group.reply_bytes += c->reply_bytes;
	group.bytes += again_argument_bytes(p);
	group.ring_bytes += request_record_bytes(head->body_unit ? 0 : head->body_bytes);
	if (is_full())
		group_publish();
}

unsigned group_runner(const struct client *c, unsigned home)
{
	return group_has(c) && is_multi_shard(c->last_shards) ? group.home : home;
}

bool group_is_empty(void)
{
	return group.count == 0;
}

/* ---- publishing ---- */

static bool can_publish(void)
{
	/* A PAD is shorter than the record that follows it. */
	const uint32_t bytes = 2 * (group.ring_bytes + (uint32_t)sizeof(struct request_head));
	for (uint64_t s = group.shards; s != 0; s &= s - 1) {
		struct shard_link *l = &proxy.shards[__builtin_ctzll(s)];
		if (l->state != SHARD_UP ||
		    !request_writer_leaves(&l->writer, 0, bytes + BATCH_MARKER_ROOM))
			return false;
	}
	return !bakery_is_exhausted(proxy.pages, proxy.page_count, proxy.horizon_max >> 8);
}

static struct request_head *stage_head(struct shard_link *l)
{
	/* An open batch would precede the group in the ring, but get a later ticket. */
	BH_ASSERT(!l->batch_begin);
	struct request_head *head = request_writer_reserve(&l->writer, sizeof(*head));
	BH_ASSERT(head);
	*head = (struct request_head){
		.bytes = sizeof(*head),
		.kind = REQUEST_MULTI,
		/* The row tells the workers and the escrow whether the WALs share the commit. */
		.command = group.is_logged ? COMMAND_shard_exec : COMMAND_exec,
		.shards = group.shards,
		.flags = REQUEST_FENCED | REQUEST_GROUP,
		.home = group.home,
		.resp = 2,
		.member = (uint16_t)group.multi_shard_end,
	};
	request_writer_stage(&l->writer);
	return head;
}

static void stage(unsigned shard, const struct request_head *head,
		  const struct request_source *args)
{
	struct shard_link *l = &proxy.shards[shard];
	const bool fits = request_writer_put(&l->writer, head, args);
	BH_ASSERT(fits);
	request_writer_stage(&l->writer);
	l->in_flight++;
	proxy.in_flight++;
}

/* Like a two-phase commit of its own, a multi-shard member is answered by each of its shards. */
static void stage_multi_shard(struct pending *p, struct request_head *head)
{
	const uint64_t others = head->shards & ~(1ull << group.home);
	unsigned part = 0;
	pending_renew(p, 1 + (unsigned)__builtin_popcountll(others));
	head->kind = REQUEST_JOINT;
	head->token = pending_token(p);
	head->shards = p->shard_mask = others | 1ull << group.home;
	head->home = p->parts[part++].shard = group.home;
	stage(group.home, head, again_sources(p));
	head->argc = head->body_bytes = head->body_unit = 0;
	for (uint64_t s = others; s != 0; s &= s - 1) {
		p->parts[part].shard = (unsigned)__builtin_ctzll(s);
		stage(p->parts[part++].shard, head, NULL);
	}
	if (p->client && command_is_logged(&command_table[p->command]))
		p->client->written_shards |= p->shard_mask;
}

/* *follows_access: a participant has a member with keys since the last multi-shard one. */
static void stage_member(unsigned index, bool *follows_access)
{
	struct pending *p = members[index].pending;
	struct request_head head = *again_head(p);
	head.flags |= REQUEST_MEMBER | (members[index].is_followed ? REQUEST_IS_FOLLOWED : 0);
	head.member = (uint16_t)index;
	if (is_multi_shard(head.shards)) {
		member_set_hints(&head, MEMBER_TAKES_REFERENCE |
						(*follows_access ? 0 : MEMBER_FOLLOWS_NO_ACCESS));
		*follows_access = false;
		stage_multi_shard(p, &head);
		return;
	}
	if (head.home != group.home && command_table[head.command].where != RUN_CHANNEL &&
	    head.command != COMMAND_shard_watch)
		*follows_access = true;
	p->shard_mask = head.shards;
	pending_forget_marks(p->client);
	stage(head.home, &head, again_sources(p));
}

static void send_together(void)
{
	struct request_head *heads[BH_SHARDS_MAX];
	for (uint64_t s = group.shards; s != 0; s &= s - 1)
		heads[__builtin_ctzll(s)] = stage_head(&proxy.shards[__builtin_ctzll(s)]);
	bool follows_access = false;
	for (unsigned i = 0; i < group.count; i++)
		stage_member(i, &follows_access);
	const uint64_t key =
		bakery_begin(proxy.page, proxy.pages, proxy.page_count, proxy.horizon_max >> 8);
	for (uint64_t s = group.shards; s != 0; s &= s - 1) {
		struct shard_link *l = &proxy.shards[__builtin_ctzll(s)];
		heads[l->index]->order = key;
		batch_submit(l);
		bakery_sent(proxy.page, l->index, key);
	}
	bakery_end(proxy.page);
}

static bool needs_no_group(void)
{
	const struct pending *p = members[0].pending;
	return group.count == 1 &&
	       !again_is_speculative(p) &&            /* only a group keeps it from blocking */
	       again_head(p)->shards == group.shards; /* further shards order its messages */
}

void group_publish(void)
{
	if (group.count == 0)
		return;
	group_number++;
	batch_publish();
	const uint64_t key_before = proxy.page->last_multi[group.home];
	if (needs_no_group()) {
		again_send_alone(members[0].pending);
	} else if (can_publish()) {
		send_together();
	} else {
		for (unsigned i = 0; i < group.count; i++)
			again_send_in_turn(members[i].pending);
	}
	queued_note_group_sent(group.shards);
	const uint64_t key = proxy.page->last_multi[group.home];
	previous.home = group.home;
	previous.key = key != key_before && is_multi_shard(group.shards) ? key : 0;
	previous.at_ms = proxy.mono_ms;
	group = (struct open_group){ 0 };
}

/* A two-phase commit costs far more than a member. So, as in a database's group commit, members
 * gather while the previous one runs. Its coordinator's reply then wakes the proxy. */
static bool is_gathering(void)
{
	if (cluster_mode(&proxy.settings).holds_replies)
		return false; /* that reply comes long after the commit */
	return (group.shards >> previous.home & 1) && proxy.mono_ms - previous.at_ms < GATHER_MS &&
	       !arena_read_includes(&proxy.shards[previous.home].view, previous.key);
}

void group_publish_if_due(void)
{
	if (group.count > 0 && !is_gathering())
		group_publish();
}
