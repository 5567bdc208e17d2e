/* Sends batches to a replica no faster than it reads them, and takes its acknowledgements. What it
 * lags behind stays in the shards' rings, once for all replicas.
 *
 * A replica does not say which commands it knows, and it reports no errors. But it discards a whole
 * transaction that has an unknown command, including the GETACKs in it. So the first batch with a
 * new need is a test: nothing follows it until the replica's answers show that it was executed. A
 * replica that fails keeps the data of the previous cut.
 */
#include <inttypes.h>

#include "bulkhead/base/log.h"
#include "bulkhead/ipc/export.h"
#include "feed/feed.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "session/session.h"

enum { OWED_MAX = OUTPUT_SLICE_BYTES, LISTED_BYTES = 70 };

/* A replica finds the mark only at the end of a read, so nothing may follow it before an ACK. */
static bool takes_stream(const struct link *l)
{
	return l->entry->state == FEED_ONLINE ||
	       (l->file.is_sent && !(l->request.export_flags & EXPORT_MARKED));
}

static bool has_more(const struct link *l)
{
	return !feed_reader_is_empty(&l->reader) ||
	       (l->entry->unverified_offset == 0 && l->sent.cuts < cuts_state()->last.cuts);
}

/* Bulkhead reports what it cannot apply, and a tool, which announces no port, executes nothing. */
static bool is_tested(const struct link *l)
{
	return l->request.port != 0 && !l->request.is_bulkhead;
}

static bool load_batch(struct link *l)
{
	struct feed_batch batch;
	if (!feed_next(feed_node(), &l->sent, &l->reader, &batch))
		return false;
	l->sent = batch.end;
	l->proof.needs.bits = batch.needs.bits & ~l->proven.bits;
	l->proof.needs.db = batch.needs.db > l->proven.db ? batch.needs.db : 0;
	l->proof.multi_offset = batch.multi_offset;
	l->proof.acks = 0;
	if (is_tested(l) && (l->proof.needs.bits != 0 || l->proof.needs.db != 0))
		l->entry->unverified_offset = batch.end.offset;
	return true;
}

bool stream_send(struct link *l)
{
	struct client *c = l->client;
	const size_t before = client_owed(c);
	if (!takes_stream(l) || !has_more(l) || before >= OWED_MAX / 2 ||
	    (c->flags & CLIENT_CLOSE_AFTER_REPLY))
		return false;
	while (has_more(l) && client_owed(c) < OWED_MAX) {
		const size_t room = OWED_MAX - client_owed(c);
		if ((feed_reader_is_empty(&l->reader) && !load_batch(l)) ||
		    !feed_read(feed_node(), &l->reader, room, output_tail(&c->out))) {
			link_drop_with_feed(l);
			return false;
		}
	}
	proxy_stats()->net_repl_output_bytes += client_owed(c) - before;
	proxy_worked(client_owed(c) - before);
	client_wrote(c);
	return true;
}

/* ---- acknowledgements ---- */

static void drop_unfit(struct link *l)
{
	static const char *const type_names[] = {
#define TYPE(number, id, folder, name, ...) name,
#include "types/types.def"
#undef TYPE
	};
	struct buf what = { 0 };
	if (l->proof.needs.db != 0)
		buf_printf(&what, "database %u", l->proof.needs.db);
	for (unsigned bit = 0; bit < FEED_NEEDS_END; bit++) {
		if (!(l->proof.needs.bits >> bit & 1))
			continue;
		buf_append_str(&what, what.len > 0 ? " or " : "");
		if (what.len > LISTED_BYTES) {
			buf_append_str(&what, "another command");
			break;
		}
		if (bit < TYPE__COUNT)
			buf_printf(&what, "a command for the type %s", type_names[bit]);
		else
			buf_append_str(&what, feed_optional_name(bit));
	}
	l->entry->is_unfit = true;
	l->entry->is_pinned = false;
	link_drop(l, "the replica lacks %.*s; " UNFIT_ADVICE, (int)what.len, what.data);
	buf_free(&what);
}

/* Returns false if the replica has discarded the batch. Redis answers GETACK with its offset before
 * that command, or before MULTI. Tools that only report their progress do neither, and pass. */
static bool check_proof(struct link *l, uint64_t offset)
{
	const uint64_t end = l->entry->unverified_offset;
	if (end == 0 || !feed_reader_is_empty(&l->reader))
		return true;
	l->proof.acks += offset == l->proof.multi_offset;
	if (offset + FEED_GETACK_BYTES < end)
		return true;
	if (offset + FEED_GETACK_BYTES == end && l->proof.acks < FEED_PROOF_ACKS)
		return false;
	l->proven.bits |= l->proof.needs.bits;
	if (l->proof.needs.db != 0)
		l->proven.db = l->proof.needs.db;
	l->entry->unverified_offset = 0;
	return true;
}

/* The rings may have lost the cut at that offset, so it is compared with two known ones. */
static void take_durable_offset(struct link *l, uint64_t offset)
{
	const uint64_t reach = offset + FEED_GETACK_BYTES;
	if (offset == 0 || reach < l->unsynced.offset)
		return;
	l->entry->durable_cuts = reach >= l->acked.offset ? l->acked.cuts : l->unsynced.cuts;
	l->unsynced.offset = l->acked.offset;
	l->unsynced.cuts = l->acked.cuts;
}

void stream_take_ack(struct link *l, uint64_t offset, uint64_t durable_offset)
{
	struct feed_replica *r = l->entry;
	const uint64_t whole_cuts = l->sent.cuts - !feed_reader_is_empty(&l->reader);
	struct feed_batch batch;
	if (offset == 0 && l->request.is_bulkhead)
		return; /* it is still loading */
	if (r->state != FEED_ONLINE)
		log_info("replica %s:%u has loaded its RDB file", r->host, r->port);
	r->state = FEED_ONLINE;
	r->failed_syncs = 0;
	r->problem[0] = '\0';
	if (!check_proof(l, offset)) {
		drop_unfit(l);
		return;
	}
	while (l->acked.cuts < whole_cuts && feed_next(feed_node(), &l->acked, NULL, &batch) &&
	       batch.end.offset <= offset + FEED_GETACK_BYTES)
		l->acked = batch.end;
	take_durable_offset(l, durable_offset);
	roster_advance(r, &l->acked);
}

/* ---- limits ---- */

static bool exceeds_output_limit(struct link *l, uint64_t held)
{
	const struct settings_output_limit *limit =
		&proxy.settings.client_output_buffer_limit.of[CLIENT_CLASS_REPLICA];
	if (limit->soft_bytes == 0 || held <= limit->soft_bytes)
		l->over_since_ms = 0;
	else if (l->over_since_ms == 0)
		l->over_since_ms = proxy.mono_ms;
	if (held <= proxy.settings.repl_backlog_size)
		return false; /* it would resume at once */
	return (limit->hard_bytes != 0 && held > limit->hard_bytes) ||
	       (l->over_since_ms != 0 &&
		(proxy.mono_ms - l->over_since_ms) / 1000 >= (uint64_t)limit->soft_seconds);
}

void stream_check_lag(struct link *l)
{
	const uint64_t held = feed_held_bytes(feed_node(), l->acked.position);
	const bool is_over = exceeds_output_limit(l, held);
	struct feed_batch oldest;
	const bool lags = l->acked.cuts < cuts_state()->last.cuts &&
			  feed_next(feed_node(), &l->acked, NULL, &oldest) &&
			  oldest.closed_ms < proxy.mono_ms;
	l->entry->lag_ms = lags ? proxy.mono_ms - oldest.closed_ms : 0;
	if (!is_over && !roster_lacks_memory(l->acked.position))
		return;
	proxy_stats()->output_buffer_limit_disconnections++;
	l->entry->is_pinned = false;
	link_drop(l, "the replica lagged by %" PRIu64 " bytes, more than %s allows", held,
		  is_over ? "client-output-buffer-limit" : "node-memory");
}
