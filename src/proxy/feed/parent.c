/* The feed has every change to the data. So once a cut is known to have the data of a master's
 * stream at some offset, the feed says exactly how the node differs from that stream ever after.
 *
 *   parent   … ──── backlog ────┤ history.offset
 *   feed                    cut ├──── the node's own batches ──── …
 *
 * The follower asks for that cut whenever its link ends. It becomes the parent's only if no shard
 * has had another writer since the follower began.
 *
 * Usually a new feed starts there, at the parent's offset. It is then seamless: the parent's bytes
 * are also the beginning of this feed's stream. A node with replicas of its own keeps its feed and
 * its offsets, to which only a Bulkhead can switch.
 */
#include "feed/feed.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "budget.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/command/arg.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "session/session.h"

#define NO_CUT "TRYAGAIN the shards cannot make a cut now"

static uint64_t asker;       /* the client whose cut is under way, or 0 */
static uint64_t followed_ms; /* when the present follower began */

static char *backlog_of(const struct proxypage *page)
{
	return (char *)((uintptr_t)page + PROXYPAGE_BACKLOG_OFFSET);
}

static bool is_only_writer(uint64_t client)
{
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		if (proxy.shards[i].page->feed.follower != client)
			return false;
	}
	return true;
}

/* ---- requests to the shards ---- */

static bool ask(struct client *c, const struct feed_order *order,
		void (*on_done)(struct pending *p, void *arg))
{
	struct pending *p = cuts_send(order);
	if (p == NULL) {
		client_error(c, NO_CUT);
		return false;
	}
	p->on_done = on_done;
	asker = c->id;
	client_begin_wait(c, WAIT_ANSWER);
	return true;
}

static bool read_cut(const struct pending *p, struct feed_cursor *ret)
{
	return cuts_read_cursor(&p->reply, ret) && feed_locate(feed_node(), ret);
}

static void answer(const char *text)
{
	struct client *c = client_find(asker);
	asker = 0;
	if (c == NULL)
		return;
	buf_printf(output_tail(&c->out), "+%s\r\n", text);
	client_wrote(c);
	client_end_wait(c, WAIT_ANSWER);
	client_wake(c);
}

/* ---- FOLLOW ---- */

/* Another server may have copied the feed since, and is then the likelier master. */
static bool has_served_since(const struct feed_parent *parent)
{
	struct feed_replica r;
	for (unsigned at = 0; feed_next_replica(feed_node(), &at, &r);) {
		if (r.id == parent->id && r.connected_ns > parent->made_ns)
			return true;
	}
	return false;
}

/* Returns the end of the last test that a replica has not passed, or 0. */
static uint64_t unverified_offset(uint64_t id)
{
	uint64_t offset = 0;
	struct feed_replica r;
	for (unsigned at = 0; feed_next_replica(feed_node(), &at, &r);)
		offset = MAX(offset, r.id == id ? r.unverified_offset : 0);
	return offset;
}

/* Finds a history whose data the node has at the cut. *ret_likely is the offset in it that a
 * promoted Redis is most likely to have reached. */
static bool find_history(const struct feed_cursor *cut, struct feed_history *ret,
			 uint64_t *ret_likely)
{
	struct feed_parent parent;
	struct feed_cursor first;
	uint64_t written = 0;
	for (unsigned i = 0; i < proxy.shard_count; i++)
		written = MAX(written, proxy.shards[i].page->feed.written_cuts);
	if (feed_find_parent(feed_node(), &parent, &first) && first.id == cut->id &&
	    written <= first.cuts && !has_served_since(&parent)) {
		*ret = parent.history;
		*ret_likely = ret->offset;
		return true;
	}
	if (!feed_seek(feed_node(), cut, 0, written, &first))
		return false;
	*ret = (struct feed_history){
		.offset = cut->offset,
		.since = first.offset - (first.cuts > 0 ? FEED_GETACK_BYTES : 0),
		.tested = unverified_offset(cut->id),
	};
	feed_replid(cut->id, ret->replid);
	*ret_likely = first.offset;
	return true;
}

static void on_followed(struct pending *p, void *arg)
{
	char text[192] = "";
	struct feed_cursor cut = { 0 };
	struct feed_history h;
	uint64_t likely;
	(void)arg;
	if (read_cut(p, &cut) && find_history(&cut, &h, &likely))
		snprintf(text, sizeof(text),
			 "%s %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64, h.replid,
			 h.offset, h.since, h.tested, h.db, likely);
	answer(text);
}

/* ---- UNFOLLOW ---- */

/* Those that had left before the follower began were replicas of this node as a master. */
static bool has_replicas(void)
{
	const uint64_t id = feed_status(feed_node()).id;
	struct feed_replica r;
	for (unsigned at = 0; id != 0 && feed_next_replica(feed_node(), &at, &r);) {
		if (r.state != FEED_AWAY || (r.is_pinned && r.id == id && r.heard_ms > followed_ms))
			return true;
	}
	return false;
}

/* The shards never set their follower again. So if they have it now, they had it at the cut. */
static void on_unfollowed(struct pending *p, void *arg)
{
	struct feed_parent *parent = &proxy.page->feed.parent;
	struct feed_cursor cut = { 0 };
	(void)arg;
	if (read_cut(p, &cut) && is_only_writer(asker)) {
		parent->id = cut.id;
		memcpy(parent->position, cut.position, sizeof(parent->position));
		parent->used_ms = proxy.mono_ms;
		parent->made_ns = clock_mono_ns();
		parent->is_pending = false;
	} else {
		roster_drop_parent();
	}
	roster_publish();
	answer("OK");
}

/* replid offset since tested db backlog */
static void unfollow(struct client *c, const struct arg *argv)
{
	struct feed_parent *parent = &proxy.page->feed.parent;
	struct feed_history *h = &parent->history;
	uint64_t *const fields[] = { &h->offset, &h->since, &h->tested, &h->db };
	const struct arg *backlog = &argv[5];
	struct feed_order order = { 0 };
	bool is_valid = argv[0].len == FEED_REPLID_SIZE - 1 && backlog->len <= FEED_BACKLOG_BYTES;
	roster_drop_parent();
	for (unsigned i = 0; i < 4; i++) {
		int64_t n = 0;
		is_valid &= arg_int(&argv[i + 1], 0, INT64_MAX - 1, &n);
		*fields[i] = (uint64_t)n;
	}
	if (!is_valid) {
		client_error(c, "ERR REPLCONF UNFOLLOW has an invalid id, offset or backlog");
		return;
	}
	memcpy(h->replid, argv[0].ptr, argv[0].len);
	memcpy(backlog_of(proxy.page), backlog->ptr, backlog->len);
	parent->backlog_len = backlog->len;
	if (!has_replicas())
		order = (struct feed_order){ .new_id = cuts_make_id(),
					     .next = (int64_t)h->offset + 1 };
	parent->is_pending = true;
	roster_publish();
	if (!ask(c, &order, on_unfollowed))
		roster_drop_parent();
}

bool parent_answer(struct client *c, uint32_t argc, const struct arg *argv)
{
	const bool is_follow = argc == 2 && arg_is(&argv[1], "follow");
	const bool is_unfollow = argc == 8 && arg_is(&argv[1], "unfollow");
	if (!is_follow && !is_unfollow && !(argc == 2 && arg_is(&argv[1], "resumed")))
		return false;
	if (asker != 0) {
		client_error(c, NO_CUT);
	} else if (is_follow) {
		followed_ms = proxy.mono_ms;
		(void)ask(c, &(struct feed_order){ .follower = (int64_t)c->id }, on_followed);
	} else if (is_unfollow) {
		unfollow(c, argv + 2);
	} else {
		roster_drop_parent();
		reply_int(c, is_only_writer(c->id));
	}
	return true;
}

/* ---- PSYNC ---- */

/* Returns the offset of the parent whose data the replica has, or UINT64_MAX. */
static uint64_t find_offset(const struct psync *r, const struct feed_parent *parent,
			    bool is_seamless)
{
	const struct feed_history *h = &parent->history;
	char own[FEED_REPLID_SIZE];
	feed_replid(parent->id, own);
	if (!r->is_bulkhead && r->offset <= h->tested)
		return UINT64_MAX;
	if (strcmp(r->replid, h->replid) != 0) /* its link may have broken within the backlog */
		return is_seamless && strcmp(r->replid, own) == 0 ? r->offset : UINT64_MAX;
	if (!is_seamless && !r->has_since)
		return UINT64_MAX;
	return r->has_since && r->since <= h->offset ? MIN(r->offset, h->offset) : r->offset;
}

/* A replica does not pass its parent on: the server that asks may be its own master. */
bool parent_continue(const struct psync *request, struct buf *backlog, struct feed_cursor *ret_cut)
{
	struct feed_parent parent;
	if (proxy.settings.replicaof[0] || !feed_find_parent(feed_node(), &parent, ret_cut))
		return false;
	const uint64_t end = parent.history.offset;
	const bool is_seamless = ret_cut->cuts == 0 && ret_cut->offset == end;
	const uint64_t offset = find_offset(request, &parent, is_seamless);
	if (offset > end || end - offset > (is_seamless ? parent.backlog_len : 0))
		return false;
	const uint64_t len = end - offset;
	if (len > budget_limit(POOL_FEED_LAG))
		return false;
	buf_append(backlog, backlog_of(proxy.pages[0]) + parent.backlog_len - len, len);
	atomic_thread_fence(memory_order_acquire);
	return proxy.pages[0]->feed.parent.made_ns == parent.made_ns;
}
