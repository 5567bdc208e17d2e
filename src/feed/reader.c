/* Other processes write the pages, so every length is checked and every loop is bounded by them. */
#include "bulkhead/feed/reader.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "ring.h"

static const char head[] = FEED_BATCH_HEAD, foot[] = FEED_BATCH_FOOT;

struct piece {
	const char *text; /* NULL: the bytes are in the shard's ring */
	unsigned shard;
	uint64_t position, len;
};

static uint64_t load(const uint64_t *word)
{
	return __atomic_load_n(word, __ATOMIC_RELAXED);
}

/* The first check avoids reading a hole, which would allocate a page. The second one pairs with the
 * fence in feed_release(): if the bytes were freed during the copy, `begin` has passed them. */
static bool copy(const struct shardpage *page, uint64_t position, uint64_t len, void *ret)
{
	const uint64_t end = load(&page->feed.tail.end);
	if (position < page->feed.begin || position > end || len > end - position)
		return false;
	feed_ring_get(page, position, len, ret);
	atomic_thread_fence(memory_order_acquire);
	return position >= page->feed.begin;
}

static bool read_segment(const struct shardpage *page, uint64_t position, struct feed_segment *ret)
{
	return copy(page, position, sizeof(*ret), ret) && ret->position == position &&
	       ret->len < FEED_RING_BYTES;
}

static uint64_t segment_end(const struct feed_segment *s)
{
	return s->position + sizeof(*s) + s->len + s->guard_len;
}

bool feed_locate(const struct feed_node *node, struct feed_cursor *cursor)
{
	struct feed_segment first = { 0 }, s;
	uint64_t bytes = 0;
	for (unsigned i = 0; i < node->shard_count; i++) {
		if (!read_segment(node->shards[i], cursor->position[i], &s) ||
		    node->shards[i]->feed.id != cursor->id)
			return false;
		if (i == 0)
			first = s;
		if (s.number != first.number || s.cuts != first.cuts)
			return false;
		bytes += s.bytes;
	}
	cursor->cuts = first.cuts;
	cursor->offset = bytes + first.cuts * FEED_FRAME_BYTES;
	return cursor->id != 0;
}

/* Shards free their rings at different times, so they may begin at different cuts. */
static bool find_oldest(const struct feed_node *node, const struct feed_cursor *last,
			struct feed_cursor *ret)
{
	struct feed_segment s[BH_SHARDS_MAX];
	uint64_t cuts = 0;
	for (unsigned i = 0; i < node->shard_count; i++) {
		if (!read_segment(node->shards[i], node->shards[i]->feed.begin, &s[i]) ||
		    s[i].cuts > last->cuts)
			return false;
		cuts = s[i].cuts > cuts ? s[i].cuts : cuts;
	}
	for (unsigned i = 0; i < node->shard_count; i++) {
		while (s[i].cuts < cuts) {
			if (!read_segment(node->shards[i], segment_end(&s[i]), &s[i]))
				return false;
		}
		ret->position[i] = s[i].position;
	}
	ret->id = last->id;
	return feed_locate(node, ret);
}

bool feed_seek(const struct feed_node *node, const struct feed_cursor *last, uint64_t offset,
	       uint64_t cuts, struct feed_cursor *ret)
{
	struct feed_cursor at = { 0 };
	struct feed_batch batch;
	if (offset > last->offset || cuts > last->cuts || !find_oldest(node, last, &at))
		return false;
	for (; at.offset < offset || at.cuts < cuts; at = batch.end) {
		if (!feed_next(node, &at, NULL, &batch))
			return false;
	}
	*ret = at;
	return true;
}

static struct piece *piece_at(const struct feed_reader *reader, size_t at)
{
	return (struct piece *)(void *)(reader->pieces.data + at);
}

static void add_piece(struct feed_reader *reader, struct piece piece)
{
	if (reader != NULL)
		buf_append(&reader->pieces, &piece, sizeof(piece));
}

static void add_segment(struct feed_batch *batch, struct feed_reader *reader, unsigned shard,
			const struct feed_segment *s)
{
	const uint64_t body = s->position + sizeof(*s);
	add_piece(reader, (struct piece){ NULL, shard, body, s->len });
	if (reader != NULL)
		*piece_at(reader, shard * sizeof(struct piece)) =
			(struct piece){ NULL, shard, body + s->len, s->guard_len };
	batch->end.position[shard] = segment_end(s);
	batch->multi_offset += s->guard_len;
	batch->closed_ms = s->closed_ms;
	batch->needs.bits |= s->needs.types | (uint64_t)s->more_needs << 32;
	batch->needs.db = s->needs.db > batch->needs.db ? s->needs.db : batch->needs.db;
}

bool feed_next(const struct feed_node *node, const struct feed_cursor *from,
	       struct feed_reader *reader, struct feed_batch *ret)
{
	struct feed_batch batch = { .end = *from, .multi_offset = from->offset };
	struct feed_segment s;
	if (reader != NULL)
		reader->pieces.len = reader->at = 0;
	for (unsigned i = 0; i < node->shard_count; i++)
		add_piece(reader, (struct piece){ 0 }); /* for its guard, which is found last */
	add_piece(reader, (struct piece){ .text = head, .len = sizeof(head) - 1 });
	for (bool is_cut = false; !is_cut;) {
		for (unsigned i = 0; i < node->shard_count; i++) {
			if (!read_segment(node->shards[i], batch.end.position[i], &s))
				return false;
			add_segment(&batch, reader, i, &s);
			is_cut |= s.is_cut != 0;
		}
	}
	add_piece(reader, (struct piece){ .text = foot, .len = sizeof(foot) - 1 });
	if (!feed_locate(node, &batch.end))
		return false;
	*ret = batch;
	return true;
}

bool feed_read(const struct feed_node *node, struct feed_reader *reader, size_t max,
	       struct buf *out)
{
	while (max > 0 && !feed_reader_is_empty(reader)) {
		struct piece *p = piece_at(reader, reader->at);
		const size_t n = p->len < max ? p->len : max;
		buf_reserve(out, n);
		if (p->text != NULL)
			memcpy(out->data + out->len, p->text + p->position, n);
		else if (!copy(node->shards[p->shard], p->position, n, out->data + out->len))
			return false;
		out->len += n;
		max -= n;
		p->position += n;
		p->len -= n;
		if (p->len == 0)
			reader->at += sizeof(*p);
	}
	return true;
}

/* ---- figures ---- */

struct feed_status feed_status(const struct feed_node *node)
{
	struct feed_status status = { .id = node->shards[0]->feed.id };
	for (unsigned i = 0; i < node->shard_count; i++) {
		const struct feed_tail *t = &node->shards[i]->feed.tail;
		if (status.id == 0 || node->shards[i]->feed.id != status.id)
			return (struct feed_status){ 0 };
		/* In the reverse order of feed_cut(), so that a concurrent cut is never missed. */
		const bool has_writes =
			__atomic_load_n(&t->stale_keys, __ATOMIC_ACQUIRE) != 0 ||
			load(&t->last_cut) + sizeof(struct feed_segment) != load(&t->end);
		atomic_thread_fence(memory_order_acquire);
		const uint64_t cuts = load(&t->cuts) + has_writes;
		status.cuts = cuts > status.cuts ? cuts : status.cuts;
		status.needs_cut |= has_writes;
		status.offset += load(&t->bytes);
	}
	status.offset += status.cuts * FEED_FRAME_BYTES;
	return status;
}

uint64_t feed_held_bytes(const struct feed_node *node, const uint64_t *position)
{
	uint64_t bytes = 0;
	for (unsigned i = 0; i < node->shard_count; i++) {
		const struct feed_words *words = &node->shards[i]->feed;
		const uint64_t end = load(&words->tail.end);
		const uint64_t from = position != NULL ? position[i] : words->begin;
		bytes += end > from ? end - from : 0;
	}
	return bytes;
}

uint64_t feed_large_bytes(const struct feed_node *node, const uint64_t *position)
{
	uint64_t bytes = 0;
	for (unsigned i = 0; i < node->shard_count; i++) {
		const struct feed_words *words = &node->shards[i]->feed;
		if (words->large_at >= (position != NULL ? position[i] : words->begin) &&
		    words->large_bytes > bytes)
			bytes = words->large_bytes;
	}
	return bytes;
}

bool feed_find_parent(const struct feed_node *node, struct feed_parent *ret,
		      struct feed_cursor *ret_cut)
{
	const struct feed_parent *parent = &node->proxies[0]->feed.parent;
	const uint64_t made_ns = parent->made_ns;
	if (made_ns == 0)
		return false;
	memcpy(ret, parent, sizeof(*ret));
	atomic_thread_fence(memory_order_acquire);
	ret->history.replid[FEED_REPLID_SIZE - 1] = '\0';
	ret_cut->id = ret->id;
	memcpy(ret_cut->position, ret->position, sizeof(ret->position));
	return parent->made_ns == made_ns && ret->backlog_len <= FEED_BACKLOG_BYTES &&
	       feed_locate(node, ret_cut);
}

/* A hash, because clients must not learn the id: feed_marker() depends on that. */
void feed_replid(uint64_t id, char ret[FEED_REPLID_SIZE])
{
	uint8_t sum[HASH_SHA1_SIZE];
	hash_sha1(&id, sizeof(id), sum);
	num_format_hex(ret, sum, sizeof(sum));
	ret[FEED_REPLID_SIZE - 1] = '\0';
}

bool feed_next_replica(const struct feed_node *node, unsigned *at, struct feed_replica *ret)
{
	while (*at < node->proxy_count * FEED_REPLICAS_MAX) {
		const struct feed_replicas *table = &node->proxies[*at / FEED_REPLICAS_MAX]->feed;
		const unsigned i = (*at)++ % FEED_REPLICAS_MAX;
		if (i >= table->used || table->replica[i].state == FEED_FREE)
			continue;
		*ret = table->replica[i];
		ret->host[FEED_HOST_MAX - 1] = ret->problem[FEED_PROBLEM_MAX - 1] = '\0';
		return true;
	}
	return false;
}

unsigned feed_good_replicas(const struct proxypage *const *proxies, unsigned proxy_count,
			    const struct settings *settings)
{
	if (cluster_mode(settings).is_member)
		return 0;
	/* As in Redis, the lag is rounded down to seconds. */
	const uint64_t silence_ms = ((uint64_t)settings->min_replicas_max_lag + 1) * 1000;
	const uint64_t now_ms = clock_mono_ms();
	unsigned count = 0;
	for (unsigned p = 0; p < proxy_count; p++) {
		const struct feed_replicas *table = &proxies[p]->feed;
		for (unsigned i = 0; i < table->used && i < FEED_REPLICAS_MAX; i++)
			count += table->replica[i].state == FEED_ONLINE &&
				 table->replica[i].heard_ms + silence_ms > now_ms;
	}
	return count;
}
