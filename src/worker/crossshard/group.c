/* Runs a group's members as the ordinary requests that they are, but in one transaction.
 *
 * A client must not be able to tell a group from separate requests. Where it could, the group
 * fails: it is rolled back everywhere, and the proxy sends the members again one by one.
 *
 * Members run out of order across shards, so their Pub/Sub messages cannot be stamped with the
 * time. Each member has a range of stamps instead, counted from the coordinator's start.
 */
#include "crossshard/crossshard.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/command/coordinator.h"
#include "bulkhead/command/run.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/tx.h"
#include "blocking/blocking.h"
#include "memory/memory.h"
#include "request/request.h"
#include "wal/wal.h"

enum { MEMBER_STAMPS = 256, GROUP_NS_MAX = 250000000 };

/* Not the worker's: the request loop holds a pointer into that one. */
static struct ahead ahead;

/* Of the members that have run. They count only if the group commits. */
static struct tally tallies[GROUP_MEMBERS_MAX];
static unsigned tally_count;

static uint64_t last_stamp; /* no message of this shard has a later one */

void group_begin(struct worker *w, struct link *l, const struct request_head *head,
		 uint64_t position)
{
	w->last_ns = clock_mono_ns();
	w->group = (struct group){
		.link = l,
		.key = head->order,
		.position = position + head->bytes,
		.tail = request_reader_tail(&l->reader),
		.first_stamp = (w->last_ns / MEMBER_STAMPS + 1) * MEMBER_STAMPS,
		.deadline_ns = w->last_ns + GROUP_NS_MAX,
	};
	post_use_stamps(&w->group.stamps);
	ahead_forget(&ahead);
	tally_count = 0;
	last_stamp = 0;
}

/* ---- stamps ---- */

static uint64_t first_stamp_of(const struct group *g, unsigned member)
{
	return g->first_stamp + (uint64_t)member * MEMBER_STAMPS;
}

static void lend_stamps(struct worker *w, uint64_t first, unsigned count)
{
	w->group.stamps.next = first;
	w->group.stamps.end = first + count;
}

/* A message that is created after the commit must have a later stamp than the group's. */
static void await_stamps(struct worker *w)
{
	const uint64_t limit = w->last_ns + GROUP_MEMBERS_MAX * MEMBER_STAMPS + MEMBER_STAMPS;
	while (last_stamp > w->last_ns && last_stamp <= limit && clock_mono_ns() <= last_stamp)
		continue;
}

/* ---- members ---- */

const struct request_head *group_next(struct worker *w, unsigned end)
{
	struct group *g = &w->group;
	const struct request_head *head;
	uint64_t position = g->position;
	if (g->has_failed ||
	    ahead_next(&ahead, &w->shard, &g->link->reader, g->tail, &position, &head) !=
		    RING_RECORD ||
	    !(head->flags & REQUEST_MEMBER) || head->member >= end)
		return NULL;
	g->position = position;
	g->has_failed = head->member < g->member || head->member >= GROUP_MEMBERS_MAX ||
			(head->kind != REQUEST_SINGLE && head->kind != REQUEST_JOINT) ||
			(head->flags & REQUEST_READ_ONLY) ||
			request_is_withdrawn(&g->link->reader, position);
	return g->has_failed ? NULL : head;
}

/* A blocking member must neither wait nor pass a client that does. */
static bool may_pass_waiter(struct worker *w, const struct request_head *member)
{
	return (command_table[member->command].flags & CMD_BLOCKING) && waiters_are_ready(w);
}

void group_notice_waiting(struct worker *w, const struct request_head *member, struct exec *x)
{
	/* Inside EXEC or a script, a blocking command answers at once. */
	const bool blocks = (x->cmd->flags & CMD_BLOCKING) && x->cmd->id == member->command;
	w->waiting.is_waiting = false;
	x->waiting = blocks ? &w->waiting : NULL;
}

bool group_goes_on(struct worker *w, const struct request_head *member)
{
	const struct post_stamps *stamps = &w->group.stamps;
	/* A blocked client is served before the connection's next command. */
	const bool has_woken = (member->flags & REQUEST_IS_FOLLOWED) && waiters_are_ready(w);
	if (stamps->next > first_stamp_of(&w->group, member->member))
		last_stamp = stamps->next;
	w->group.has_failed |= stamps->is_overrun || w->waiting.is_waiting ||
			       (has_woken && !FAULT_BREAKS("group.waiters"));
	return !w->group.has_failed;
}

/* Between requests the worker would let others run, wait for the proxy, or refuse writes. */
static bool needs_break(struct worker *w, const struct exec *x)
{
	const struct link *l = w->group.link;
	return w->last_ns > w->group.deadline_ns ||
	       (!l->is_dead && blob_unread_bytes(l, link_position(w, l)) > budget_blob_limit(w)) ||
	       (!settings_is_cache(&w->settings) && memory_is_over_maxmemory(&w->shard) &&
		exec_may_write(x));
}

static bool run(struct worker *w, const struct request_head *head, struct exec_home *home)
{
	struct group *g = &w->group;
	struct exec x;
	if (!serve_open(w, &ahead, g->link, head, g->position, &x) || needs_break(w, &x) ||
	    may_pass_waiter(w, head))
		return false;
	const bool is_joint = head->kind == REQUEST_JOINT;
	x.home = home;
	if (!is_joint) {
		delegation_make_way(&x);
		x.home = NULL;
	}
	if (x.is_aborted)
		return false;
	group_notice_waiting(w, head, &x);
	crashpage_beat(w->crash);
	serve_mark_open(w, g->link, g->position, &x);
	serve_set_origin(w, head);
	w->shard.keeps_expired = serve_keeps_expired(w, &x);
	lend_stamps(w, first_stamp_of(g, head->member), MEMBER_STAMPS);
	FAULT_POINT("group.member");
	const bool is_admitted = serve_admits(w, &x, head);
	if (is_admitted && is_joint)
		command_run(&x, &x, RUN_BY_KEYS);
	else if (is_admitted)
		command_handler(x.cmd->id)(&x);
	if (is_admitted)
		exec_track(&x);
	if (x.is_aborted || x.is_foreign || x.needs_all || !group_goes_on(w, head))
		return false;
	if (w->log)
		log_note_client(w, head->client_id);
	const uint32_t usec = serve_record(w, g->link, head, g->position, &x, 0);
	tallies[tally_count++] =
		(struct tally){ x.cmd->id, !is_joint, is_admitted, x.is_error, usec };
	return true;
}

void group_run_next(struct worker *w, struct exec_home *home)
{
	struct group *g = &w->group;
	const struct request_head *head = &ahead_find(&ahead, &g->link->reader, g->position)->head;
	g->member = head->member;
	if (head->kind == REQUEST_JOINT && !home) {
		g->has_failed |= head->home == w->index || may_pass_waiter(w, head);
		part_reply_record(w, g->link, head, g->position);
		part_reply_clear(w);
	} else if (!run(w, head, home)) {
		g->has_failed = true;
	}
	serve_forget(w);
	g->position += head->bytes;
	g->member++;
}

void group_run_local(struct worker *w, unsigned end)
{
	while (group_next(w, end))
		group_run_next(w, NULL);
	w->group.member = end;
	if (end == GROUP_MEMBERS_MAX && w->shard.fence.has_primary && ownership_late_refusal())
		w->group.has_failed = true;
}

/* ---- between the workers ---- */

struct group_place group_place(const struct group *g)
{
	return (struct group_place){ .stamp = first_stamp_of(g, g->member), .member = g->member };
}

struct advance {
	struct worker *w;
	unsigned end;
};

static void advance(void *arg)
{
	const struct advance *a = arg;
	group_run_local(a->w, a->end);
}

bool group_prepare_for(struct worker *w, const struct fence_message *msg,
		       const struct group_place *place, const struct request_head **ret_head,
		       uint64_t *ret_position)
{
	struct group *g = &w->group;
	g->first_stamp = (place->stamp / MEMBER_STAMPS - place->member) * MEMBER_STAMPS;
	w->shard.now_ms = msg->now_ms;
	w->last_ns = clock_mono_ns();
	if (tx_try(&w->shard, advance, &(struct advance){ w, place->member }) !=
		    TX_SHORT_OF_NOTHING ||
	    !tx_can_end(&w->shard)) {
		serve_forget(w);
		g->has_failed = true;
	}
	buf_clear(&w->reply);
	if (msg->argc == 0)
		return !g->has_failed;
	const struct request_head *head = group_next(w, place->member + 1u);
	if (!head || head->kind != REQUEST_JOINT) {
		g->has_failed = true;
		return false;
	}
	lend_stamps(w, place->stamp, place->stamps);
	*ret_head = head;
	*ret_position = g->position;
	return true;
}

/* ---- the end ---- */

void group_settle(struct worker *w, struct link *l, const struct request_head *head,
		  uint64_t position)
{
	struct link_position *pos = link_position(w, l);
	tx_touch_quiet(&w->shard, pos, sizeof(*pos));
	settle(w, pos, head, position);
	if (!w->group.link)
		return;
	pos->applied = w->group.position;
	await_stamps(w);
}

void group_end(struct worker *w, bool is_committed)
{
	if (!w->group.link)
		return;
	for (unsigned i = 0; is_committed && i < tally_count; i++)
		serve_count(w, &tallies[i]);
	part_reply_end_group(w, is_committed);
	w->group = (struct group){ 0 };
	post_use_stamps(NULL);
	serve_forget(w);
}
