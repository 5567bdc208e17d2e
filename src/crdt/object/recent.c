/* The backlog can only be read forwards, so a few record boundaries are remembered, at distances
 * that double. A search begins at the nearest, and the deltas' contexts show if that is too late.
 */
#include "object/recent.h"

#include <stdlib.h>

#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/memory.h"
#include "object/object-local.h"
#include "types/zset/store/zset.h"

enum { NEAREST_BYTES = 16 << 10, SEARCH_BYTES_MAX = 8 << 20, READ_BYTES = 64 << 10 };
enum { UNCHECKED_PIECES = 64 }; /* a smaller record is copied in any case */

void recent_note(struct replica *r)
{
	uint64_t end = r->sh->page->replica.end;
	for (unsigned i = 0; i < RECENT_DEPTHS; i++) {
		if (end - r->recent[i].next < (uint64_t)NEAREST_BYTES << i)
			return;
		r->recent[i].position = r->recent[i].next;
		r->recent[i].next = end;
	}
}

bool recent_is_oldest(const struct replica *r, unsigned depth)
{
	return depth >= RECENT_DEPTHS || r->recent[depth].position <= r->sh->page->replica.begin;
}

uint64_t recent_position(const struct replica *r, unsigned depth)
{
	return recent_is_oldest(r, depth) ? r->sh->page->replica.begin : r->recent[depth].position;
}

/* Effects cannot be merged, so a plain stretch of the history is a gap in the backlog. */
static bool is_wanted(const struct backlog_record *record, unsigned partition,
		      const struct vector *seen, struct delta *ret)
{
	return (record->kind == BACKLOG_OWN || record->kind == BACKLOG_MERGED) &&
	       record->payload.ptr[0] == partition && delta_decode(record->payload, ret) &&
	       !vector_covers(seen, ret->span.last) && !vector_is_plain(&ret->context);
}

bool recent_next(struct wire *records, unsigned partition, const struct vector *seen,
		 struct delta *ret)
{
	struct backlog_record record;
	while (backlog_next(records, &record)) {
		if (is_wanted(&record, partition, seen, ret))
			return true;
	}
	return false;
}

static void list_keys(const struct delta *d, void *names)
{
	for (struct wire in = wire_of(d->ops); in.left > 0;) {
		struct wire op = wire_of(wire_bytes(&in));
		unsigned head = wire_u8(&op);
		(void)wire_take(&op, 1 + sizeof(uint64_t));
		const bool is_flush = (head & (BH_MEMBER_DBS - 1)) == OP_FLUSH;
		wire_put_u8(names, is_flush ? RECENT_FLUSH : head >> OP_DB_SHIFT);
		wire_put_bytes(names, wire_bytes(&op));
	}
}

bool recent_read(struct replica *r, const struct recent_reading *reading, uint64_t *position,
		 struct buf *out)
{
	const struct shardpage *page = r->sh->page;
	struct backlog_record record;
	struct delta head;
	while (backlog_read_part(page, *position, 0, DELTA_HEAD_BYTES_MAX, out, &record) &&
	       record.bytes > UNCHECKED_PIECES * r->config.piece_bytes &&
	       !(is_wanted(&record, reading->partition, reading->seen, &head) &&
		 memory_allows_heap(r->sh, reading->copies * record.bytes)))
		*position += record.bytes;
	return backlog_read(page, *position, reading->bytes, out);
}

/* Adds the deltas from the position on to `reached`, as long as it has their contexts. */
static void follow(struct replica *r, const struct recent_search *search, uint64_t position,
		   struct vector *reached)
{
	struct buf *records = replica_buffer(r);
	const struct recent_reading reading = { search->partition, reached, READ_BYTES, 1 };
	struct delta d;
	for (; recent_read(r, &reading, &position, records) && records->len > 0;
	     position += records->len) {
		for (struct wire in = wire_of(slice_of_buf(records));
		     recent_next(&in, search->partition, reached, &d);) {
			if (!vector_includes(reached, &d.context) || !vector_add(reached, &d.span))
				return;
			search->visit(&d, search->arg);
		}
	}
}

static int by_name(const void *a, const void *b)
{
	const struct written_key *x = a, *y = b;
	if (x->db != y->db)
		return x->db < y->db ? -1 : 1;
	return zset_compare_bytes(x->name.ptr, x->name.len, y->name.ptr, y->name.len);
}

static const struct written_key *sort_keys(struct replica *r, struct slice names, size_t *ret_count)
{
	struct buf *index = replica_buffer(r);
	for (struct wire in = wire_of(names); in.left > 0;) {
		struct written_key k = { .db = wire_u8(&in) };
		k.name = wire_bytes(&in);
		buf_append(index, &k, sizeof(k));
	}
	struct written_key *keys = (void *)index->data;
	size_t count = index->len / sizeof(*keys), kept = 0;
	qsort(keys, count, sizeof(*keys), by_name);
	for (size_t i = 0; i < count; i++) {
		if (kept == 0 || by_name(&keys[kept - 1], &keys[i]) != 0)
			keys[kept++] = keys[i];
	}
	*ret_count = kept;
	return keys;
}

bool recent_visit(struct replica *r, const struct recent_search *search, const struct vector *ours,
		  const struct vector *seen)
{
	struct vector reached;
	vector_copy(&reached, seen);
	for (unsigned depth = 0; !vector_includes(&reached, ours); depth++) {
		if (r->config.is_strong)
			return false; /* the backlog's end belongs to the open round */
		backlog_publish(r->sh);
		uint64_t position = recent_position(r, depth);
		if ((depth > 0 && recent_is_oldest(r, depth - 1)) ||
		    r->sh->page->replica.end - position > search->bytes_max)
			return false;
		follow(r, search, position, &reached);
	}
	return true;
}

const struct written_key *recent_keys(struct replica *r, unsigned partition,
				      const struct vector *ours, const struct vector *seen,
				      size_t *ret_count)
{
	struct buf *names = replica_buffer(r);
	const struct recent_search search = { partition, SEARCH_BYTES_MAX, list_keys, names };
	if (!recent_visit(r, &search, ours, seen))
		return NULL;
	return sort_keys(r, slice_of_buf(names), ret_count);
}
