/* Turns changed and scanned keys into batches of records.
 *
 * A document is read when it is sent, so many writes to a key cost one. Nothing is forgotten before
 * it has been acknowledged, and the search process holds the cursors of scans. A successor can
 * therefore answer the same request again.
 */
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/store/memory.h"
#include "source/source-local.h"

enum {
	/* Work is counted in bytes. A FETCH takes a fraction of a millisecond. */
	FETCH_WORK = 128 << 10,
	CUT_WORK = 4 << 20,
	/* For a while, each incomplete cut shrinks the window. It also doubles the work of the
	 * next, for writers that cannot be throttled, such as peers. */
	FAILED_CUTS_MAX = 4,
	FAILED_CUT_MS = 5000,
	WINDOW_SHIFT = 3,
	WINDOW_BYTES_MIN = 1024,
	RECORD_WORK = 256,
	VISIT_WORK = 32,
	UNCHECKED_BYTES = 1 << 20, /* a shorter document is sent even if memory is full */
	COPIES = 2,                /* of a document: here and in the search process */
	/* Searches wait so long for the memory to copy a document. Then it is deferred: its name
	 * stays in the ring, and the searches of its indexes fail until it has been sent. */
	STALL_MS = 1000,
	SHORTAGE_GAP_MS = 3000, /* without a refusal, after which a shortage has ended */
	DOCUMENT_BYTES_MAX = 256 << 20,
	/* A key that takes this much work is sent once per period, and at cuts. */
	COSTLY_WORK = 64 << 10,
	COSTLY_PERIOD_MS = 1000,
	COSTLY_KEYS = 256,
	/* Writers are throttled for so long after a batch or BUSY. A stopped reader holds none. */
	LEASE_MS = 500,
	BUSY_MS_MAX = 10000, /* after a batch */
};

struct batch {
	struct source *s;
	struct buf *out;
	size_t begin;
	struct batch_head head;
	int64_t work;      /* what is left */
	uint64_t key_room; /* bytes that the current key may still take in its other indexes */
	uint64_t now_ms;
	bool has_deferred; /* the current key */
};

static struct costly_key {
	uint64_t hash, due_ms;
} costly_keys[COSTLY_KEYS];

enum document_result source_write_document(const struct source *s, const struct projection *p,
					   const struct projected_value *value, uint64_t bytes_max,
					   struct buf *out)
{
	const size_t before = out->len, begin = wire_begin_section(out);
	const uint64_t unchecked = bytes_max < UNCHECKED_BYTES ? bytes_max : UNCHECKED_BYTES;
	const uint64_t bytes = projection_write(p, value, unchecked, out);
	if (bytes > unchecked) {
		if (bytes > bytes_max || !memory_reserve(s->sh, POOL_RECOVERY, COPIES * bytes)) {
			out->len = before;
			return bytes > bytes_max ? DOCUMENT_TOO_LARGE : DOCUMENT_NO_MEMORY;
		}
		buf_reserve(out, bytes);
		(void)projection_write(p, value, bytes, out);
	}
	wire_end_section(out, begin);
	return DOCUMENT_WRITTEN;
}

uint64_t source_document_bytes_max(const struct source *s)
{
	const uint64_t share = source_bytes_max(s) * s->shards;
	return share < DOCUMENT_BYTES_MAX ? share : DOCUMENT_BYTES_MAX;
}

static bool has_stalled_enough(struct source *s, uint64_t now_ms)
{
	if (now_ms - s->short_ms > SHORTAGE_GAP_MS)
		s->short_since_ms = now_ms;
	s->short_ms = now_ms;
	return now_ms - s->short_since_ms >= STALL_MS;
}

/* A new deadline must reach the index even if there is no memory to copy a large document. */
static void write_record(struct batch *b, const struct definition *index, struct arg key,
			 const struct projected_value *value, bool is_deadline_only)
{
	const size_t begin = b->out->len;
	const bool exists = projection_fits(index->projection, value->entry);
	enum document_result result = DOCUMENT_WRITTEN;
	wire_put_u8(b->out, exists ? CHANGES_PUT : CHANGES_REMOVE);
	wire_put_u64(b->out, index->id);
	put_word(b->out, key);
	if (exists) {
		wire_put_u64(b->out, projection_deadline(value->entry, &b->work));
		const size_t document = b->out->len;
		result = source_write_document(b->s, index->projection, value, b->key_room, b->out);
		const uint64_t bytes = b->out->len - document;
		b->key_room -= bytes < b->key_room ? bytes : b->key_room;
	}
	b->work -= RECORD_WORK + (int64_t)(b->out->len - begin);
	if (result == DOCUMENT_TOO_LARGE) {
		b->out->data[begin] = is_deadline_only ? CHANGES_DEADLINE : CHANGES_REFUSE;
	} else if (result == DOCUMENT_NO_MEMORY && has_stalled_enough(b->s, b->now_ms)) {
		b->out->data[begin] = CHANGES_DEFER;
		b->work -= COSTLY_WORK;
		b->has_deferred = true;
		b->s->words->deferred_ms = b->now_ms;
	} else if (result == DOCUMENT_NO_MEMORY) {
		b->out->len = begin;
		b->head.flags |= BATCH_IS_STALLED;
	}
}

static bool may_continue(const struct batch *b)
{
	return b->work > 0 && !(b->head.flags & BATCH_IS_STALLED) &&
	       b->out->len - b->begin < source_bytes_max(b->s);
}

/* ---- changes ---- */

/* Returns false if the key has to wait for a later batch. */
static bool write_change(struct batch *b, const struct key *k, bool is_deadline_only)
{
	struct costly_key *costly = &costly_keys[k->hash % COSTLY_KEYS];
	const struct arg name = { k->ptr, k->len };
	const int64_t work = b->work;
	b->work -= VISIT_WORK;
	if (b->head.cut == 0 && costly->hash == k->hash && b->now_ms < costly->due_ms)
		return false;
	const struct entry *e = keyspace_find(b->s->sh, 0, k);
	b->has_deferred = false;
	b->key_room = is_deadline_only ? UNCHECKED_BYTES : source_document_bytes_max(b->s);
	for (struct definition *const *at = indexes_covering(&b->s->indexes, name); *at; at++) {
		struct projected_value value = { e, .work = &b->work };
		if (!definition_admits(&(*at)->entry, (*at)->projection, &value))
			value.entry = NULL;
		write_record(b, *at, name, &value, is_deadline_only);
	}
	if (work - b->work > COSTLY_WORK)
		*costly = (struct costly_key){ k->hash, b->now_ms + COSTLY_PERIOD_MS };
	return !(b->head.flags & BATCH_IS_STALLED) && !b->has_deferred;
}

/* Returns the bytes of names that may wait: about what the reader takes in a second or two. So a
 * search waits no longer than that, however costly the documents are. */
static uint64_t adapt_window(const struct batch *b, uint64_t taken_bytes)
{
	struct source *s = b->s;
	const uint64_t seconds = (b->now_ms - s->halved_ms) / 1000;
	s->halved_ms += seconds * 1000;
	s->recent_bytes = (seconds < 64 ? s->recent_bytes >> seconds : 0) + taken_bytes;
	return MIN(MAX(s->recent_bytes, WINDOW_BYTES_MIN), CHANGES_WINDOW_BYTES / s->shards);
}

/* Beyond the window, writers may add half of what the reader takes, so that it catches up. */
static void throttle(const struct batch *b, uint64_t taken_bytes)
{
	struct source *s = b->s;
	if (b->now_ms >= s->lease_ms)
		s->allowed_tail = s->words->tail;
	if (b->now_ms >= s->failed_ms + FAILED_CUT_MS)
		s->failed_cuts = 0;
	if (b->head.cut != 0 && (b->head.flags & BATCH_HAS_MORE)) {
		s->failed_cuts += s->failed_cuts < FAILED_CUTS_MAX;
		s->failed_ms = b->now_ms;
		s->allowed_tail = 0;
	}
	const uint64_t window_end =
		s->ring.sent + (adapt_window(b, taken_bytes) >> WINDOW_SHIFT * s->failed_cuts);
	s->allowed_tail += taken_bytes / 2;
	s->allowed_tail = s->allowed_tail > window_end ? s->allowed_tail : window_end;
	s->lease_ms = b->head.flags & BATCH_IS_STALLED ? 0 : b->now_ms + LEASE_MS;
	s->batch_ms = b->now_ms;
	const bool is_behind = (b->head.flags & BATCH_HAS_MORE) && s->words->tail > s->allowed_tail;
	store_if_changed(&s->words->throttled_until_ms, is_behind ? s->lease_ms : 0);
}

void source_extend_lease(struct source *s)
{
	const uint64_t now_ms = clock_mono_ms();
	if (s->lease_ms == 0 || now_ms > s->batch_ms + BUSY_MS_MAX)
		return;
	if (now_ms >= s->lease_ms && s->allowed_tail < s->words->tail)
		s->allowed_tail = s->words->tail;
	s->lease_ms = now_ms + LEASE_MS;
	if (s->words->throttled_until_ms != 0)
		s->words->throttled_until_ms = s->lease_ms;
}

static void write_next_change(struct batch *b)
{
	struct name_ring *ring = &b->s->ring;
	const bool is_partition = name_ring_is_partition(ring, ring->sent);
	const bool is_deadline_only = name_ring_is_deadline_only(ring, ring->sent);
	const struct arg name = name_ring_next(ring, &ring->sent);
	struct key k;
	if (is_partition) {
		wire_put_u8(b->out, CHANGES_REPLACED);
		wire_put_u8(b->out, name.ptr[0]);
		return;
	}
	key_init(&k, name.ptr, name.len);
	if (!write_change(b, &k, is_deadline_only))
		source_queue(b->s, &k, is_deadline_only);
}

static void write_changes(struct batch *b)
{
	struct source *s = b->s;
	const uint64_t first = s->ring.sent, end = s->words->tail;
	while (s->ring.sent < end && may_continue(b))
		write_next_change(b);
	if (s->ring.sent < end || (b->head.flags & BATCH_IS_STALLED))
		b->head.flags |= BATCH_HAS_MORE;
	throttle(b, s->ring.sent - first);
}

/* ---- scans ---- */

static void scan_key(struct entry *e, void *batch)
{
	struct batch *b = batch;
	struct arg name;
	b->work -= VISIT_WORK;
	if (!type_is_indexable((int)entry_type(e)))
		return;
	name.ptr = entry_key(e, &name.len);
	b->has_deferred = false;
	b->key_room = source_document_bytes_max(b->s);
	for (struct definition *const *at = indexes_covering(&b->s->indexes, name); *at; at++) {
		struct projected_value value = { e, .work = &b->work };
		if ((*at)->is_scanned &&
		    definition_admits(&(*at)->entry, (*at)->projection, &value))
			write_record(b, *at, name, &value, false);
	}
	if (b->has_deferred) {
		struct key k;
		key_init(&k, name.ptr, name.len);
		source_queue(b->s, &k, false);
	}
}

static void mark_scanned(const struct source *s, struct wire ids, bool is_scanned)
{
	while (ids.left > 0) {
		struct definition *index = indexes_find(&s->indexes, wire_u64(&ids));
		if (index != NULL)
			index->is_scanned = is_scanned;
	}
}

static void scan(struct batch *b, struct wire ids)
{
	const struct source *s = b->s;
	const unsigned next_shard = s->sh->index + 1;
	const unsigned last_partition = partition_first(next_shard, s->shards) - 1;
	mark_scanned(s, ids, true);
	b->work = FETCH_WORK;
	while (b->head.cursor < first_cursor(next_shard, s->shards) && may_continue(b)) {
		const uint64_t next =
			keyspace_scan(s->sh, 0, b->head.cursor, last_partition, scan_key, b);
		b->work -= VISIT_WORK;
		if (!(b->head.flags & BATCH_IS_STALLED))
			b->head.cursor = next;
	}
	mark_scanned(s, ids, false);
}

/* ---- batches ---- */

/* The reader gets every state of the table, so it knows when an index was not being followed. */
static void write_catalog(struct source *s, struct buf *out)
{
	if (!s->has_sent_catalog)
		indexes_write(&s->indexes, out);
	s->has_sent_catalog = true;
	if (!s->has_new_catalog)
		return;
	s->has_new_catalog = false;
	if (indexes_refresh(&s->indexes, s->sh))
		source_forget_versions(s);
	indexes_write_change(&s->indexes, out);
}

static void write_batch(struct batch *b, struct wire scanned_ids)
{
	struct source *s = b->s;
	snapshots_write(&s->snapshots, b->out);
	b->begin = begin_message(b->out, CHANGES_BATCH);
	b->now_ms = clock_mono_ms();
	buf_append(b->out, &b->head, sizeof(b->head));
	if (s->words->session == s->session) {
		write_catalog(s, b->out);
		write_changes(b);
		if (scanned_ids.left > 0)
			scan(b, scanned_ids);
	}
	if (s->words->session != s->session)
		b->head.flags |= s->session > s->words->cut ? BATCH_IS_STALLED : BATCH_IS_LOST;
	b->head.session = s->session;
	b->head.position = s->ring.sent;
	memcpy(b->out->data + b->begin + 1, &b->head, sizeof(b->head));
	wire_end_section(b->out, b->begin);
	s->seen_tail = s->words->tail;
	s->has_sent_news = false;
}

void source_fetch(struct source *s, struct wire *request, struct buf *out)
{
	const uint64_t session = wire_u64(request), received = wire_u64(request);
	struct batch b = { s, out, .head.cursor = wire_u64(request), .work = FETCH_WORK };
	if (!wire_require(request, session != 0))
		return;
	s->session = session;
	/* After a cold start, the definitions come from another shard. */
	if (session > s->words->cut && s->sh->page->scripts_lost == 0) {
		source_begin_session(s, session);
		b.head.flags = BATCH_IS_FIRST;
	}
	name_ring_acknowledge(&s->ring, received);
	write_batch(&b, *request);
}

void changes_source_cut(uint64_t cut, unsigned keep, struct buf *out)
{
	struct source *s = &changes_source;
	struct batch b = { s, out, .head.cut = cut, .work = (int64_t)CUT_WORK << s->failed_cuts };
	if (s->session == 0 || cut <= s->session || cut <= s->words->cut)
		return; /* the reader has abandoned it */
	write_batch(&b, (struct wire){ 0 });
	s->words->cut = cut;
	if (b.head.flags == 0)
		versions_pin(&s->versions, cut, keep);
}
