#include "feed/feed.h"

#include <stdio.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/region.h"
#include "budget.h"
#include "routing/routing.h"

enum { SHOWN_MS = 60000 }; /* a replica that cannot resume stays in the table for so long */

/* A replica retries each second, and each attempt would cost the node an export. */
enum { FAILED_SYNCS_MAX = 3, SYNC_PAUSE_MS = 30000 };

#define EACH_ENTRY(r) \
	for (struct feed_replica *r = proxy.page->feed.replica; \
	     r < proxy.page->feed.replica + proxy.page->feed.used; r++)

void roster_publish(void)
{
	struct feed_pin *pin = &proxy.page->feed.pin;
	const uint64_t id = feed_status(feed_node()).id;
	const struct feed_replica *oldest = NULL;
	const struct feed_parent *parent = &proxy.page->feed.parent;
	bool is_any_waiting = parent->is_pending;
	EACH_ENTRY (r) {
		is_any_waiting |= r->state == FEED_WAITING;
		if (r->is_pinned && r->id == id && (oldest == NULL || r->cuts < oldest->cuts))
			oldest = r;
	}
	const uint64_t *position = oldest != NULL ? oldest->position : NULL;
	if (parent->made_ns != 0 && parent->id == id &&
	    (position == NULL || parent->position[0] < position[0]))
		position = parent->position;
	for (unsigned i = 0; position != NULL && i < proxy.shard_count; i++)
		pin->position[i] = position[i];
	pin->id = position != NULL ? id : 0;
	pin->keeps_all = is_any_waiting;
}

void roster_drop_parent(void)
{
	struct feed_parent *parent = &proxy.page->feed.parent;
	parent->made_ns = 0;
	parent->is_pending = false;
	atomic_thread_fence(memory_order_seq_cst);
	(void)region_punch(proxy.page, PROXYPAGE_BACKLOG_OFFSET, FEED_BACKLOG_BYTES);
}

void roster_start(void)
{
	if (proxy.page->feed.parent.is_pending)
		roster_drop_parent();
	EACH_ENTRY (r) {
		r->is_pinned &= r->state == FEED_ONLINE || r->state == FEED_AWAY;
		if (r->state != FEED_FREE)
			r->state = FEED_AWAY;
	}
}

static bool has_address(const struct feed_replica *r, const char *host, uint32_t port)
{
	return r->port == port && strcmp(r->host, host) == 0;
}

/* Returns the entry of the last connection from the address, or a free one. */
static struct feed_replica find_latest(const char *host, uint32_t port)
{
	struct feed_replica latest = { 0 }, other;
	for (unsigned at = 0; feed_next_replica(feed_node(), &at, &other);) {
		if (has_address(&other, host, port) && other.connected_ns > latest.connected_ns)
			latest = other;
	}
	return latest;
}

static struct feed_replica *find_place(void)
{
	struct feed_replicas *table = &proxy.page->feed;
	struct feed_replica *oldest = NULL;
	EACH_ENTRY (r) {
		if (r->state == FEED_FREE)
			return r;
		if (r->state == FEED_AWAY && (oldest == NULL || r->heard_ms < oldest->heard_ms))
			oldest = r;
	}
	return table->used < FEED_REPLICAS_MAX ? &table->replica[table->used++] : oldest;
}

bool roster_is_loading(const struct feed_replica *r)
{
	return r->state == FEED_COPYING && r->port != 0;
}

void roster_count_failed_sync(struct feed_replica *r)
{
	if (++r->failed_syncs >= FAILED_SYNCS_MAX)
		r->retry_ms = proxy.mono_ms + SYNC_PAUSE_MS;
}

struct feed_replica *roster_take(const char *host, uint32_t port)
{
	struct feed_replica entry = find_latest(host, port), *r = find_place();
	if (r == NULL)
		return NULL;
	/* A replica can be back before a proxy sees that its last connection has ended. */
	if (roster_is_loading(&entry)) {
		roster_count_failed_sync(&entry);
		snprintf(entry.problem, sizeof(entry.problem), "%s", ROSTER_NOT_LOADED);
	}
	snprintf(entry.host, sizeof(entry.host), "%s", host);
	entry.port = port;
	entry.state = FEED_WAITING;
	entry.connected_ns = clock_mono_ns();
	entry.heard_ms = proxy.mono_ms;
	entry.lag_ms = 0;
	entry.is_pinned = false;
	*r = entry;
	roster_publish();
	return r;
}

void roster_advance(struct feed_replica *r, const struct feed_cursor *cursor)
{
	memcpy(r->position, cursor->position, sizeof(r->position));
	r->offset = cursor->offset;
	r->cuts = cursor->cuts;
	r->id = cursor->id;
	r->is_pinned = true;
	roster_publish();
}

bool roster_is_unverified(const struct feed_cursor *cursor)
{
	struct feed_replica r;
	for (unsigned at = 0; feed_next_replica(feed_node(), &at, &r);) {
		if (r.id == cursor->id && r.unverified_offset == cursor->offset)
			return true;
	}
	return false;
}

bool roster_lacks_memory(const uint64_t *position)
{
	const enum pool pool =
		budget_is_above(NODE_LOAN_PERCENT) ? POOL_TIGHT_FEED_LAG : POOL_FEED_LAG;
	return feed_held_bytes(feed_node(), position) >
	       budget_limit(pool) + feed_large_bytes(feed_node(), position);
}

/* Returns true if the rings are kept for a replica that has been at this place since then. */
static bool may_resume(uint64_t id, const uint64_t *position, uint64_t since_ms)
{
	const uint64_t ttl_s = (uint64_t)proxy.settings.repl_backlog_ttl;
	return id == feed_status(feed_node()).id &&
	       feed_held_bytes(feed_node(), position) <= proxy.settings.repl_backlog_size &&
	       !roster_lacks_memory(position) &&
	       (ttl_s == 0 || (proxy.mono_ms - since_ms) / 1000 < ttl_s);
}

/* As in Redis, repl-backlog-ttl does not run on a replica, which may be promoted at any time. */
static void review_parent(void)
{
	struct feed_parent *parent = &proxy.page->feed.parent;
	if (proxy.settings.replicaof[0])
		parent->used_ms = proxy.mono_ms;
	if (!may_resume(parent->id, parent->position, parent->used_ms))
		roster_drop_parent();
}

void roster_cron(void)
{
	const struct feed_replicas *table = &proxy.page->feed;
	if (table->parent.made_ns != 0)
		review_parent();
	else if (table->used == 0 && table->pin.id == 0 && !table->pin.keeps_all)
		return;
	EACH_ENTRY (r) {
		if (r->state != FEED_AWAY)
			continue;
		const struct feed_replica latest = find_latest(r->host, r->port);
		const bool has_returned =
			latest.connected_ns > r->connected_ns && latest.state != FEED_WAITING;
		r->is_pinned = r->is_pinned && !has_returned &&
			       may_resume(r->id, r->position, r->heard_ms);
		if (proxy.mono_ms - r->heard_ms > SHOWN_MS)
			r->problem[0] = '\0';
		if (has_returned || (!r->is_pinned && proxy.mono_ms - r->heard_ms > SHOWN_MS))
			r->state = FEED_FREE;
	}
	roster_publish();
}
