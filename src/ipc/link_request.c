/* Requests: the parts of link_request.h that are not inline. The writer runs in proxies, the reader
 * and request_body_load() in workers.
 *
 * What the reader guarantees, whatever bytes a hostile proxy leaves in its segment or changes
 * meanwhile: no read outside the ring or the slab, no allocation above REQUEST_BODY_MAX plus the
 * vector for REQUEST_ARGC_MAX arguments, and no loop longer than the record. A broken rule is
 * RING_VIOLATION or false, never an assertion.
 *
 * Most requests are small, so request_body_load() copies the whole body with one memcpy into memory
 * that the last request used, and the vector of arguments lies in front of it in the same block.
 */

#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/link_request.h"
#include "bulkhead/ipc/region.h"
#include "ipc-local.h"

enum {
	BODY_MEMORY_MIN = 4096,
	/* Memory above this is given back when a request needs less: one huge request must not cost
	 * the worker its size for ever. */
	BODY_MEMORY_KEEP = 1 << 20,
};

/* ---- writer ---- */

void request_writer_init(struct request_writer *w, struct request_segment *seg, unsigned shard,
			 const struct reply_ring *peer)
{
	BH_ASSERT(shard < seg->shards);
	*w = (struct request_writer){
		.ring = &seg->ring[shard],
		.bytes = (uint8_t *)seg + LINK_RINGS_OFFSET + (uint64_t)shard * seg->ring_bytes,
		.size = seg->ring_bytes,
		.tail = atomic_load_explicit(&seg->ring[shard].tail, memory_order_relaxed),
		.generation = seg->generation,
		.peer = peer,
	};
	w->reserved = w->tail;
	request_writer_refresh(w, 0);
	w->reusable = w->consumed; /* a predecessor has read all its replies */
}

/* Call after loading `consumed`: the worker publishes a request's reply before that. */
static bool has_room_for_replies(const struct request_writer *w)
{
	const uint64_t unread = atomic_load_explicit(&w->peer->tail, memory_order_acquire) -
				atomic_load_explicit(&w->ring->reply_head, memory_order_relaxed);
	return unread <= reply_ring_bytes_for(w->size) / 2;
}

/* The value is the worker's. One that lies outside [last value, tail] is not taken: the ring then
 * looks full, and the worker's own trouble does not become ours. */
bool request_writer_refresh(struct request_writer *w, uint32_t need)
{
	uint64_t consumed;

	if (!w->attached) {
		if (atomic_load_explicit(&w->peer->generation, memory_order_acquire) !=
		    w->generation)
			return w->size - (w->tail - w->reusable) >= need;
		w->attached = true;
	}
	consumed = atomic_load_explicit(&w->peer->consumed, memory_order_acquire);
	if (consumed - w->consumed <= w->tail - w->consumed)
		w->consumed = consumed;
	if (has_room_for_replies(w))
		w->reusable = w->consumed;
	return w->size - (w->tail - w->reusable) >= need;
}

uint64_t request_body_bytes(const struct request_source *args, uint32_t argc)
{
	uint64_t bytes = (uint64_t)argc * sizeof(struct request_arg);

	for (uint32_t i = 0; i < argc; i++)
		bytes += args[i].unit == 0 ? args[i].len : 0;
	return bytes;
}

/* Returns the bytes written, which the caller compares with what it made room for. */
static uint64_t lay_body(uint8_t *body, uint32_t room, const struct request_source *args,
			 uint32_t argc)
{
	uint64_t used = (uint64_t)argc * sizeof(struct request_arg);

	BH_ASSERT(used <= room);
	for (uint32_t i = 0; i < argc; i++) {
		struct request_arg row = { args[i].len, args[i].unit };

		memcpy(body + (uint64_t)i * sizeof(row), &row, sizeof(row));
		if (row.unit != 0)
			continue;
		BH_ASSERT(row.len < REQUEST_INLINE_MAX && row.len <= room - used);
		short_copy(body + used, args[i].data, row.len);
		used += row.len;
	}
	return used;
}

void request_body_write(void *body, uint32_t bytes, const struct request_source *args,
			uint32_t argc)
{
	BH_ASSERT(lay_body(body, bytes, args, argc) == bytes);
}

bool request_writer_put(struct request_writer *w, const struct request_head *head,
			const struct request_source *args)
{
	bool inline_body = head->body_unit == 0;
	uint32_t bytes = request_record_bytes(inline_body ? head->body_bytes : 0);
	struct request_head *record;

	BH_ASSERT(head->argc <= REQUEST_ARGC_MAX && head->body_bytes <= REQUEST_BODY_MAX);
	record = request_writer_reserve(w, bytes);
	if (record == NULL)
		return false;
	*record = *head;
	record->bytes = bytes;
	if (inline_body)
		request_body_write(record + 1, head->body_bytes, args, head->argc);
	return true;
}

void request_writer_withdraw(struct request_writer *w, request_choose_fn choose, void *arg)
{
	struct request_head head;
	uint32_t room;

	(void)request_writer_refresh(w, 0);
	for (uint64_t at = w->consumed;
	     ring_next(w->bytes, w->size, w->tail, &at, &head, sizeof(head), &room) == RING_RECORD;
	     at += head.bytes) {
		struct request_head *record = (void *)(w->bytes + (at & (w->size - 1)));

		if (head.bytes < sizeof(head) || head.bytes > room)
			return; /* `consumed` is the worker's word, and may be no record's start */
		if (head.kind != REQUEST_SAMPLE && !request_is_marker(&head) &&
		    choose(&head, at, arg))
			__atomic_store_n(&record->flags, (uint16_t)(head.flags | REQUEST_WITHDRAWN),
					 __ATOMIC_RELAXED);
	}
}

void request_writer_trim(struct request_writer *w)
{
	BH_ASSERT(w->consumed == w->tail);
	(void)region_punch(w->bytes, 0, w->size);
}

/* ---- reader ---- */

/* Lets a header pass only if it is exactly what request_segment_init() writes for its sizes. */
static bool header_valid(const struct request_segment *header, uint64_t bytes)
{
	if (header->magic != REQUEST_SEGMENT_MAGIC || header->abi != BH_ABI)
		return false;
	if (!link_sizes_valid(header->shards, header->ring_bytes, header->slab_bytes))
		return false;
	return request_segment_bytes(header->shards, header->ring_bytes, header->slab_bytes) ==
		       bytes &&
	       header->slab_offset == bytes - header->slab_bytes;
}

bool request_reader_init(struct request_reader *r, const struct request_segment *seg,
			 uint64_t bytes, unsigned shard, uint32_t slot, uint64_t generation)
{
	struct request_segment header;

	if (bytes < LINK_RINGS_OFFSET)
		return false;
	copy_once(&header, seg, offsetof(struct request_segment, ring));
	if (!header_valid(&header, bytes) || shard >= header.shards)
		return false;
	if (header.slot != slot || header.generation != generation)
		return false;
	*r = (struct request_reader){
		.ring = &seg->ring[shard],
		.bytes = (const uint8_t *)seg + LINK_RINGS_OFFSET +
			 (uint64_t)shard * header.ring_bytes,
		.slab = (const uint8_t *)seg + header.slab_offset,
		.slab_bytes = header.slab_bytes,
		.generation = generation,
		.shards = header.shards == 64 ? UINT64_MAX : (1ull << header.shards) - 1,
		.shard = 1ull << shard,
		.size = header.ring_bytes,
		.slot = slot,
	};
	return true;
}

static bool body_place_valid(const struct request_reader *r, const struct request_head *head)
{
	if (head->argc > REQUEST_ARGC_MAX || head->body_bytes > REQUEST_BODY_MAX)
		return false;
	if ((uint64_t)head->argc * sizeof(struct request_arg) > head->body_bytes)
		return false;
	if (head->body_unit == 0)
		return request_record_bytes(head->body_bytes) == head->bytes;
	return head->bytes == sizeof(*head) &&
	       request_slab_at(r, head->body_unit, head->body_bytes) != NULL;
}

static bool head_valid(const struct request_reader *r, const struct request_head *head)
{
	if (head->command >= BH_COMMANDS_MAX || head->db >= BH_DBS ||
	    (head->flags & ~REQUEST_FLAGS_ALL) != 0)
		return false;
	switch (head->kind) {
	case REQUEST_MULTI:
		if ((head->shards & r->shard) == 0 || (head->shards & ~r->shards) != 0)
			return false;
		if ((head->flags & REQUEST_FENCED) &&
		    (head->home >= BH_SHARDS_MAX || (head->shards >> head->home & 1) == 0))
			return false;
		if ((head->flags & REQUEST_MEMBER) ||
		    (head->flags & (REQUEST_GROUP | REQUEST_FENCED)) == REQUEST_GROUP)
			return false;
		break;
	case REQUEST_JOINT:
		if (!(head->flags & REQUEST_MEMBER))
			return false;
		__attribute__((fallthrough));
	case REQUEST_SINGLE:
	case REQUEST_BATCH_BEGIN:
	case REQUEST_BATCH_END:
		if (head->flags & (REQUEST_FENCED | REQUEST_GROUP))
			return false;
		break;
	case REQUEST_SAMPLE:
		return body_place_valid(r, head);
	default:
		return false;
	}
	return (head->resp == 2 || head->resp == 3) && body_place_valid(r, head);
}

enum ring_result request_ring_next(const struct request_reader *r, uint64_t tail,
				   uint64_t *position, struct request_head *out)
{
	uint32_t room;
	enum ring_result found =
		ring_next(r->bytes, r->size, tail, position, out, sizeof(*out), &room);

	if (found != RING_RECORD)
		return found;
	if (out->bytes > room || out->bytes < sizeof(*out))
		return RING_VIOLATION;
	return head_valid(r, out) ? RING_RECORD : RING_VIOLATION;
}

/* ---- body ---- */

void request_body_init(struct request_body *body)
{
	*body = (struct request_body){
		.memory = mem_alloc(BODY_MEMORY_MIN),
		.capacity = BODY_MEMORY_MIN,
	};
}

void request_body_fini(struct request_body *body)
{
	mem_free(body->memory);
	*body = (struct request_body){ 0 };
}

static void body_resize(struct request_body *body, size_t need)
{
	size_t capacity = BODY_MEMORY_MIN;

	while (capacity < need)
		capacity *= 2;
	if (capacity > BODY_MEMORY_KEEP)
		capacity = need; /* all of it counts against node-memory */
	mem_free(body->memory);
	body->memory = mem_alloc(capacity);
	body->capacity = capacity;
}

/* Divides the block: argv[argc], then the copy. Returns where that goes. */
static uint8_t *body_divide(struct request_body *body, uint32_t argc, uint32_t body_bytes)
{
	size_t need = argc * sizeof(*body->argv) + body_bytes;

	if (__builtin_expect(need > body->capacity, 0) ||
	    __builtin_expect(body->capacity > BODY_MEMORY_KEEP && need <= BODY_MEMORY_KEEP, 0))
		body_resize(body, need);
	body->argv = body->memory;
	return (uint8_t *)(body->argv + argc);
}

/* One valid encoding: the inline bytes end exactly where the body ends. */
static bool body_read_table(const struct request_reader *r, const uint8_t *copy, uint32_t argc,
			    uint32_t body_bytes, struct request_body *out)
{
	const struct request_arg *table = (const struct request_arg *)(const void *)copy;
	const uint8_t *next = copy + (size_t)argc * sizeof(*table);
	const uint8_t *end = copy + body_bytes;
	struct arg *argv = out->argv;

	out->is_private = true;
	for (uint32_t i = 0; i < argc; i++) {
		uint32_t len = table[i].len;

		argv[i].len = len;
		if (table[i].unit == 0) {
			if (len >= REQUEST_INLINE_MAX || len > (size_t)(end - next))
				return false;
			argv[i].ptr = next;
			next += len;
		} else {
			argv[i].ptr = request_slab_at(r, table[i].unit, len);
			if (argv[i].ptr == NULL)
				return false;
			out->is_private = false;
		}
	}
	return next == end;
}

bool request_body_load(const struct request_reader *r, uint64_t position,
		       const struct request_head *head, struct request_body *out)
{
	uint32_t offset = (uint32_t)position & (r->size - 1);
	const uint8_t *shared = head->body_unit == 0
					? r->bytes + offset + sizeof(*head)
					: r->slab + (uint64_t)head->body_unit * SLAB_UNIT;
	uint8_t *copy = body_divide(out, head->argc, head->body_bytes);

	copy_once(copy, shared, head->body_bytes);
	out->argc = 0;
	if (!body_read_table(r, copy, head->argc, head->body_bytes, out))
		return false;
	out->argc = head->argc;
	return true;
}
