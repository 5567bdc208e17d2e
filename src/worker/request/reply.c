/* Reply records: into the ring of a link, inside the open transaction.
 *
 * They are written behind reply_tail, where nobody looks; the commit makes them permanent together
 * with what the request has changed, and serve_publish() shows them. What does not fit the ring
 * goes to the arena, as a blob.
 */
#include <string.h>

#include "bulkhead/base/spill.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "request/request.h"

enum {
	REPLY_SPENT_BYTES = 4096,    /* from here on a reply counts as memory of its client */
	REPLY_RECORD_MAX_SMALL = 64, /* a blob's record */
	REPLY_ROOM_SLACK = 8192,     /* PADs and rounding */
};

/* The reply of a write has been earned: it is kept from its client only if there is no place. */
static bool may_hold_reply(struct worker *w, const struct link *l, const struct link_position *pos,
			   uint64_t bytes)
{
	const struct exec *x = w->running;
	uint64_t unread = blob_unread_bytes(l, pos);
	if (unread > 0 && unread + bytes > WORKER_BLOB_MAX)
		return false;
	if (x && (x->cmd->flags & CMD_READONLY) && !memory_allows(&w->shard, bytes))
		return false;
	return arena_has_room(&w->shard, bytes + REQUEST_ARENA_SLACK);
}

/* Beyond this record, the ring must be able to take a small one for each request that it holds. */
static bool fits_beside_replies(const struct link *l, uint64_t room, uint32_t len)
{
	return room >= 2ull * reply_record_bytes(len) + l->reader.size + REPLY_ROOM_SLACK;
}

static bool fits_inline(const struct worker *w, const struct link *l, uint64_t room, uint64_t len)
{
	return len <= reply_inline_max(w->replies->ring_bytes) &&
	       fits_beside_replies(l, room, (uint32_t)len);
}

static uint64_t room_of(const struct worker *w, const struct link *l,
			const struct link_position *pos)
{
	return reply_ring_room(w->replies, pos->reply_tail, reply_head_load(l->reader.ring));
}

static void write_inline(struct worker *w, struct link *l, struct reply_head *head,
			 const void *payload, size_t len)
{
	struct link_position *pos = link_position(w, l);
	if (head->kind == 0)
		head->kind = REPLY_INLINE;
	head->len = (uint32_t)len;
	pos->reply_tail =
		reply_ring_write(w->replies, l->slot, l->index, pos->reply_tail, head, payload);
}

static void write_blob(struct worker *w, struct link *l, struct reply_head *head,
		       const struct buf *payload)
{
	struct link_position *pos = link_position(w, l);
	struct reply_blob ref;
	struct blob *b = blob_put(w, pos, payload, &ref);
	head->kind = head->kind == REPLY_MESSAGE ? REPLY_MESSAGE_BLOB : REPLY_BLOB;
	write_inline(w, l, head, &ref, sizeof(ref));
	b->ring_end = pos->reply_tail;
}

/* For a reply that nothing can hold. A write has taken effect, and its client must learn that. In a
 * ring that is nearly full, the record must stay as small as a blob's. */
static void write_refusal(struct worker *w, struct link *l, struct reply_head *head, uint64_t room)
{
	static const char refused[] = "-OOM no reply memory\r\n",
			  ran[] = "-OOM ran, reply lost\r\n";
	static const char dropped[] = "-" ERR_REPLY_DROPPED "\r\n";
	_Static_assert(sizeof(ran) == sizeof(refused) &&
			       sizeof(struct reply_head) + sizeof(ran) - 1 <=
				       REPLY_RECORD_MAX_SMALL - 16,
		       "as small as the record of a blob");
	const struct exec *x = w->running;
	const char *text = refused;
	if (x && !x->is_aborted && !(x->cmd->flags & CMD_READONLY) &&
	    (exec_flags(x) & (CMD_WRITE | CMD_SCRIPT)))
		text = fits_inline(w, l, room, sizeof(dropped)) ? dropped : ran;
	head->flags = REPLY_IS_ERROR;
	write_inline(w, l, head, text, strlen(text));
}

void reply_write(struct worker *w, struct link *l, struct reply_head *head,
		 const struct buf *payload)
{
	struct link_position *pos = link_position(w, l);
	uint64_t room = room_of(w, l, pos);
	/* A spilled reply is a removal's, and the removed elements make room for a copy. */
	if (payload->len >= REPLY_SPENT_BYTES && !spill_has(payload->data))
		memory_spend(&w->shard, payload->len); /* its copy in the proxy */
	if (fits_inline(w, l, room, payload->len)) {
		write_inline(w, l, head, payload->data, payload->len);
		return;
	}
	if (head->kind == REPLY_SLOW)
		return; /* not worth a blob */
	if (room < 2 * REPLY_RECORD_MAX_SMALL) {
		/* Cannot happen with a proxy that keeps to the ring sizes: reply_head is behind. */
		link_broken(w, l, "reply_head moved backwards");
		return;
	}
	if (!may_hold_reply(w, l, pos, payload->len)) {
		write_refusal(w, l, head, room);
		return;
	}
	write_blob(w, l, head, payload);
}

bool reply_note(struct worker *w, struct link *l, struct reply_head *head,
		const struct buf *payload)
{
	if (!fits_inline(w, l, room_of(w, l, link_position(w, l)), payload->len))
		return false;
	reply_write(w, l, head, payload);
	return true;
}

bool reply_tell(struct worker *w, struct link *l, struct reply_head *head,
		const struct buf *payload)
{
	struct link_position *pos = link_position(w, l);
	if (!l->is_ready || l->is_dead || l->is_broken)
		return true;
	uint64_t room = room_of(w, l, pos);
	bool is_inline = fits_inline(w, l, room, payload->len);
	if (!is_inline && (!fits_beside_replies(l, room, sizeof(struct reply_blob)) ||
			   !may_hold_reply(w, l, pos, payload->len)))
		return false;
	tx_touch_quiet(&w->shard, pos, sizeof(*pos));
	if (payload->len >= REPLY_SPENT_BYTES)
		memory_spend(&w->shard, payload->len);
	if (is_inline)
		write_inline(w, l, head, payload->data, payload->len);
	else
		write_blob(w, l, head, payload);
	return true;
}

bool reply_has_room(struct worker *w, const struct link *l, uint64_t len)
{
	return reply_has_room_at(w, l, link_position(w, l)->reply_tail, len);
}

bool reply_has_room_at(struct worker *w, const struct link *l, uint64_t tail, uint64_t len)
{
	return fits_inline(w, l, reply_ring_room(w->replies, tail, reply_head_load(l->reader.ring)),
			   len);
}
