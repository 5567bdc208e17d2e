/* Reads a shard's request rings beside its worker. Proxies are trusted no more than by that one:
 * where a ring breaks the rules, it ends. */
#include "agent.h"
#include "bulkhead/command/redo.h"

struct cursor {
	const struct control_segment *told;
	const struct reply_ring *replies;
	struct request_reader reader;
	uint64_t position, tail;
	uint64_t copied;          /* bytes of arguments */
	struct request_head head; /* of the record at the position */
	bool has_ended;
};

static bool is_logged_batch(const struct request_head *head)
{
	return head->kind == REQUEST_BATCH_END && head->shards != 0;
}

/* To the next multi, or end of a logged batch, from the position on. What the worker has consumed,
 * the proxy may have written over; so a record counts only if it still was not consumed after it
 * had been read. */
static void seek(struct cursor *c)
{
	while (c->position < c->tail) {
		uint64_t from = c->position;
		enum ring_result r = request_ring_next(&c->reader, c->tail, &c->position, &c->head);
		atomic_thread_fence(memory_order_acquire);
		uint64_t consumed = c->replies->consumed;
		if (c->replies->generation != c->told->generation)
			break; /* the shard has never taken this ring, or has drained it */
		if (consumed > from)
			c->position = consumed;
		else if (r != RING_RECORD)
			break;
		else if (c->head.kind == REQUEST_MULTI || is_logged_batch(&c->head))
			return;
		else
			c->position += c->head.bytes;
	}
	c->has_ended = true;
}

static void open_cursor(struct cursor *c, const struct agent_requests *from, unsigned shard,
			const struct reply_segment *replies)
{
	const struct control_segment *told = &from->told;
	*c = (struct cursor){ .told = told };
	c->replies = &replies->ring[told->index][told->generation % BH_RING_GENERATIONS];
	if (request_reader_init(&c->reader, from->segment, told->bytes, shard, told->index,
				told->generation)) {
		c->position = c->replies->consumed;
		c->tail = request_reader_tail(&c->reader);
	}
	seek(c);
}

static struct cursor *smallest(struct cursor *cursors, unsigned n)
{
	struct cursor *best = NULL;
	for (unsigned i = 0; i < n; i++) {
		if (!cursors[i].has_ended && (!best || cursors[i].head.order < best->head.order))
			best = &cursors[i];
	}
	return best;
}

/* Will the other shards' logs have it? An operation with a home is in none before that decides. */
static bool is_owed(const struct agent *a, const struct cursor *c)
{
	const struct request_head *head = &c->head;
	if ((head->order & 255) != c->told->index)
		return false; /* it would hide the operation of the proxy whose key that is */
	if (c->told->dead && bakery_is_void(head->order, c->told->void_from))
		return false;
	if (is_logged_batch(head))
		return true;
	if (head->command >= COMMAND__COUNT || !command_is_logged(&command_table[head->command]))
		return false;
	if (!(head->flags & REQUEST_FENCED))
		return true;
	return head->home < a->order.shards &&
	       fence_verdict(&a->shard[head->home].page->fence, head->order) == FENCE_COMMIT;
}

/* Honest arguments do not share their bytes. */
static bool fits_segment(struct cursor *c, const struct request_body *body)
{
	for (uint32_t i = 0; i < body->argc; i++)
		c->copied += sizeof(struct request_arg) + body->argv[i].len;
	return c->copied <= c->told->bytes;
}

/* Who has written for a home has that in its log buffer; so here it owes an empty frame only. So
 * does a batch: its requests that have not run may yet be withdrawn. */
static bool owes_empty_frame(const struct request_head *head)
{
	return (head->flags & REQUEST_FENCED) || is_logged_batch(head);
}

static void copy_part(struct cursor *c, struct escrow_part *part, struct escrow *e)
{
	struct request_body body;
	struct buf commands = { 0 };
	request_body_init(&body);
	if (!owes_empty_frame(&c->head) &&
	    request_body_load(&c->reader, c->position, &c->head, &body) && body.argc > 0 &&
	    fits_segment(c, &body)) {
		const struct exec x = { .cmd = &command_table[c->head.command],
					.db = c->head.db,
					.argc = body.argc - !!(c->head.flags & REQUEST_HAS_RULES),
					.argv = body.argv };
		redo_pack(&x, &commands);
	}
	part->bytes = commands.len;
	escrow_add(e, part, commands.data);
	buf_free(&commands);
	request_body_fini(&body);
}

bool rings_copy(const struct agent *a, unsigned shard, struct escrow *e)
{
	struct cursor cursors[BH_LINKS_MAX], *c;
	uint64_t base = a->shard[shard].page->log.key_base, after = e->head.kept[shard];
	uint64_t all = UINT64_MAX >> (BH_SHARDS_MAX - a->order.shards);
	bool was_read = false;
	for (unsigned i = 0; i < a->request_count; i++)
		open_cursor(&cursors[i], &a->requests[i], shard, a->shard[shard].replies);
	while ((c = smallest(cursors, a->request_count)) && c->head.order <= e->head.key - base) {
		struct escrow_part part = { .key = base + c->head.order,
					    .shards = (c->head.shards & all) | 1ull << shard,
					    .shard = shard };
		if (part.key > after && is_owed(a, c)) {
			copy_part(c, &part, e);
			after = part.key;
			was_read |= (c->head.flags & REQUEST_FENCED) != 0;
		}
		c->position += c->head.bytes;
		seek(c);
	}
	return was_read;
}
