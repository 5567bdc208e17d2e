/* Answers PSYNC: with the stream from the replica's offset, or else with an RDB file first. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "bulkhead/base/log.h"
#include "bulkhead/ipc/export.h"
#include "bulkhead/ipc/follower.h"
#include "feed/feed.h"
#include "persist/persist.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "session/session.h"

static void begin_at(struct link *l, enum feed_state state, const struct feed_cursor *cursor)
{
	l->sent = l->acked = *cursor;
	l->entry->unverified_offset = l->entry->is_unfit = 0;
	l->entry->durable_cuts = 0;
	l->entry->heard_ms = proxy.mono_ms;
	roster_advance(l->entry, cursor);
	l->entry->state = state;
	roster_publish();
}

static void read_acks(struct link *l)
{
	l->entry->heard_ms = proxy.mono_ms;
	client_end_wait(l->client, WAIT_ANSWER);
	client_wake(l->client);
}

/* ---- full sync ---- */

/* The exporter waits meanwhile, so no other export can have replaced these positions. */
static void on_instant(struct client *c, bool is_snapshot)
{
	const enum feed_export kind = is_snapshot ? FEED_EXPORT_OF_SNAPSHOT : FEED_EXPORT_OF_WAL;
	struct link *l = link_of(c);
	struct feed_cursor cursor = { .id = l->sent.id };
	for (unsigned i = 0; i < proxy.shard_count; i++)
		cursor.position[i] = proxy.shards[i].page->feed.exported[kind];
	if (!feed_locate(feed_node(), &cursor) || cursor.cuts <= l->sent.cuts) {
		link_drop_with_feed(l);
		return;
	}
	begin_at(l, FEED_EXPORTING, &cursor);
	l->has_instant = true;
}

static void on_bytes(struct client *c, const struct buf *bytes)
{
	struct link *l = link_of(c);
	const size_t n = bytes->len < RDB_MARK_BYTES ? bytes->len : RDB_MARK_BYTES;
	for (size_t i = 0; i < bytes->len && l->file.bytes + i + 1 < sizeof(l->file.head); i++)
		l->file.head[l->file.bytes + i] = bytes->data[i];
	memmove(l->file.tail, l->file.tail + n, RDB_MARK_BYTES - n);
	memcpy(l->file.tail + RDB_MARK_BYTES - n, bytes->data + bytes->len - n, n);
	l->file.bytes += bytes->len;
	proxy_stats()->net_repl_output_bytes += bytes->len;
}

static bool is_file_complete(const struct link *l)
{
	char *end;
	if (l->request.export_flags & EXPORT_MARKED)
		return l->file.bytes > sizeof(l->file.head) &&
		       memcmp(l->file.head + strlen("$EOF:"), l->file.tail, RDB_MARK_BYTES) == 0;
	const uint64_t len = strtoull(l->file.head + 1, &end, 10);
	return l->file.bytes == (uint64_t)(end - l->file.head) + strlen("\r\n") + len;
}

static void on_end(struct client *c, const char *error)
{
	struct link *l = link_of(c);
	if (error != NULL) {
		link_drop(l, "no RDB file for the replica: %s", error);
	} else if (!is_file_complete(l)) {
		link_drop(l, "the export has failed: see the server's log");
	} else {
		l->file.is_sent = true;
		read_acks(l);
	}
}

static void begin_export(struct link *l, const struct feed_cursor *last)
{
	static const struct export_observer observer = { on_instant, on_bytes, on_end };
	log_info("replica %s:%u begins a full sync", l->entry->host, l->entry->port);
	proxy_stats()->sync_full++;
	proxy_stats()->sync_partial_err += strcmp(l->request.replid, "?") != 0;
	begin_at(l, FEED_EXPORTING, last);
	export_begin_for_replica(l->client, l->request.export_flags, &observer);
}

static void send_file(struct link *l)
{
	char replid[FEED_REPLID_SIZE], line[96];
	feed_replid(l->sent.id, replid);
	snprintf(line, sizeof(line), "+FULLRESYNC %s %" PRIu64 "\r\n", replid, l->sent.offset);
	link_write(l, line);
	l->entry->state = FEED_COPYING;
	export_proceed();
}

/* ---- partial resync ---- */

/* Returns true if the replica has executed the batch that ends there, and nothing after it. */
static bool asks_from(const struct link *l, uint64_t id, uint64_t offset)
{
	char replid[FEED_REPLID_SIZE];
	feed_replid(id, replid);
	return strcmp(replid, l->request.replid) == 0 &&
	       (l->request.offset == offset || l->request.offset + FEED_GETACK_BYTES == offset);
}

/* Finds the cut of this feed at which the replica is. It may lack the GETACK before it. No batch
 * ends at the start of a feed, so the bytes before that are of its parent. */
static bool find_cut(const struct link *l, const struct feed_cursor *last, struct buf *lacked,
		     struct feed_cursor *ret)
{
	if (!asks_from(l, last->id, l->request.offset) ||
	    !feed_seek(feed_node(), last, l->request.offset, 0, ret) ||
	    !asks_from(l, ret->id, ret->offset) || ret->cuts == 0 || roster_is_unverified(ret))
		return false;
	if (l->request.offset < ret->offset)
		buf_append_str(lacked, FEED_GETACK);
	return true;
}

static bool resume(struct link *l, const struct feed_cursor *last)
{
	char replid[FEED_REPLID_SIZE];
	struct buf lacked = { 0 };
	struct feed_cursor cut;
	const bool may_resume =
		find_cut(l, last, &lacked, &cut) || (parent_continue(&l->request, &lacked, &cut) &&
						     cut.id == last->id && cut.cuts <= last->cuts);
	if (may_resume) {
		struct buf *out = output_tail(&l->client->out);
		const uint64_t offset = cut.offset - lacked.len;
		log_info("replica %s:%u resumes, %" PRIu64 " bytes behind", l->entry->host,
			 l->entry->port, last->offset - offset);
		proxy_stats()->sync_partial_ok++;
		proxy_stats()->net_repl_output_bytes += lacked.len;
		feed_replid(cut.id, replid);
		buf_printf(out, "+CONTINUE %s", replid);
		if (l->request.has_since)
			buf_printf(out, " %" PRIu64, offset);
		buf_append_str(out, "\r\n");
		buf_append(out, lacked.data, lacked.len);
		client_wrote(l->client);
		begin_at(l, FEED_ONLINE, &cut);
		read_acks(l);
	}
	buf_free(&lacked);
	return may_resume;
}

/* ---- refusals ---- */

/* A full sync would erase the data of a replica that has failed a test, so it must stay refused,
 * also after this node restarts and by other nodes. The replica itself keeps that record: it adopts
 * the replication id in +CONTINUE, and presents it until REPLICAOF NO ONE. The id also keeps it
 * from resuming on a Redis, without the batch that it has discarded. */
#define UNFIT_REPLID_PREFIX "0000000000000bad"

static void mark_as_unfit(struct link *l)
{
	struct client *c = l->client;
	char unique[FEED_REPLID_SIZE], line[64];
	feed_replid(l->entry->id ^ l->entry->connected_ns, unique);
	snprintf(line, sizeof(line), "+CONTINUE " UNFIT_REPLID_PREFIX "%s\r\n",
		 unique + strlen(UNFIT_REPLID_PREFIX));
	link_write(l, line);
	link_close(l);
	client_end_wait(c, WAIT_ANSWER);
	client_end(c);
}

/* Returns true if it has ended the link. */
static bool refuse(struct link *l)
{
	const struct feed_replica *r = l->entry;
	const bool is_marked =
		strncmp(l->request.replid, UNFIT_REPLID_PREFIX, strlen(UNFIT_REPLID_PREFIX)) == 0;
	if (r->is_unfit && asks_from(l, r->id, r->unverified_offset))
		mark_as_unfit(l);
	else if (is_marked && !r->is_unfit)
		link_drop(l, "the replica could not apply an earlier write; " UNFIT_ADVICE);
	else if (is_marked || proxy.mono_ms < r->retry_ms)
		link_drop(l, "%s", r->problem);
	else if (loader_is_active())
		link_drop(l, "this node is loading its own master's data");
	else if (proxy.settings.replicaof[0] && proxy.clock->follower.state != FOLLOWER_CONNECTED)
		link_drop(l, "this node has no link to its own master, so its data may be old");
	return l->client == NULL;
}

void sync_step(struct link *l)
{
	const struct cuts *cuts = cuts_state();
	if (l->entry->state == FEED_EXPORTING) {
		if (l->has_instant && cuts->last.cuts >= l->sent.cuts)
			send_file(l);
	} else if (refuse(l)) {
		return;
	} else if (cuts->answered < l->first_request) {
		cuts_request(CUTS_CUT);
	} else if (cuts->last.id == 0) {
		cuts_request(cuts->answered == cuts->sent ? CUTS_START : CUTS_CUT);
	} else if (!resume(l, &cuts->last)) {
		begin_export(l, &cuts->last);
	}
}
