/* Replies too big for the ring, or for what is left of it, become blocks in the arena: the proxy
 * reads them there and the worker frees them once the proxy's reply_head has passed the record that
 * names them, and the proxy has not borrowed them or has given them back.
 *
 * The list of unread blobs hangs in the link's position, in a [tx] word, so a successor finds every
 * one. They are no data: maxmemory does not count them (store/memory.h), so a client that does not
 * read costs no keys.
 */
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/undo_spill.h"
#include "request/request.h"

enum { BLOBS_PER_STEP = 64 };

/* The sum is not kept anywhere that a kill could leave wrong: it follows from the positions. */
void blob_count(struct worker *w)
{
	uint64_t bytes = 0;
	for (unsigned slot = 0; slot < w->proxy_count; slot++) {
		for (unsigned i = 0; i < BH_RING_GENERATIONS; i++)
			bytes +=
				w->page->link[slot][i].blob_bytes + w->page->backlog[slot][i].bytes;
	}
	w->shard.reply_bytes = bytes;
}

static bool visit_list(const struct shard *sh, const struct blob *first, const struct blob *last,
		       uint64_t bytes, void (*visit)(const void *block, void *arg), void *arg)
{
	const struct blob *visited = NULL;
	uint64_t sum = 0;
	for (const struct blob *b = first; b != NULL; visited = b, b = b->next) {
		const uint64_t usable = arena_block_bytes(sh, b);
		sum += usable;
		if (usable < sizeof(*b) || b->len > usable - sizeof(*b) || sum > bytes)
			return false;
		visit(b, arg);
	}
	return sum == bytes && visited == last;
}

void blob_visit_all(const struct shard *sh, void (*visit)(const void *block, void *arg), void *arg)
{
	for (unsigned slot = 0; slot < BH_PROXIES_MAX; slot++) {
		for (unsigned i = 0; i < BH_RING_GENERATIONS; i++) {
			const struct link_position *pos = &sh->page->link[slot][i];
			const struct link_backlog *b = &sh->page->backlog[slot][i];
			if (!visit_list(sh, pos->blob_first, pos->blob_last, pos->blob_bytes, visit,
					arg) ||
			    !visit_list(sh, b->first, b->last, b->bytes, visit, arg))
				visit(NULL, arg); /* is no block, and so fails the check */
		}
	}
}

void blob_note_recent(struct worker *w, uint64_t bytes)
{
	if (bytes < w->page->claim.recent_bytes / 2)
		return;
	w->claim.recent_ms = clock_mono_ms();
	if (bytes > w->page->claim.recent_bytes)
		store_if_changed(&w->page->claim.recent_bytes, bytes);
}

/* A removal whose reply is in the spill file may have run without room for it. */
static struct blob *allocate(struct worker *w, const struct buf *reply)
{
	struct shard *sh = &w->shard;
	const uint64_t bytes = sizeof(struct blob) + reply->len;
	if (!spill_has(reply->data) || w->running == NULL || !exec_may_abort_at_reply(w->running) ||
	    memory_allows(sh, bytes))
		return arena_alloc(sh, bytes);
	struct blob *b = undo_spill_alloc(sh, bytes);
	if (b == NULL)
		tx_out_of_room(sh, TX_SHORT_OF_REPLY, "the reply does not fit into node-memory");
	return b;
}

struct blob *blob_put(struct worker *w, struct link_position *pos, const struct buf *reply,
		      struct reply_blob *out)
{
	struct shard *sh = &w->shard;
	blob_note_recent(w, sh->reply_bytes + reply->len);
	struct blob *b = allocate(w, reply);
	b->next = NULL;
	b->ring_end = UINT64_MAX;
	b->len = reply->len;
	memcpy(b->bytes, reply->data, reply->len);

	tx_touch(sh, pos, sizeof(*pos));
	struct blob *last = pos->blob_last;
	if (last) {
		tx_touch(sh, &last->next, sizeof(last->next));
		last->next = b;
	} else {
		pos->blob_first = b;
	}
	pos->blob_last = b;
	pos->blob_bytes += arena_usable(sh, b);
	blob_count(w);

	out->address = (uint64_t)(uintptr_t)b->bytes;
	out->len = reply->len;
	out->arena_epoch = atomic_load_explicit(&w->page->arena_epoch, memory_order_relaxed);
	return b;
}

uint64_t blob_unread_bytes(const struct link *l, const struct link_position *pos)
{
	uint64_t lent = l->lent_bytes < LINK_LENT_BYTES_MAX ? l->lent_bytes : LINK_LENT_BYTES_MAX;
	return pos->blob_bytes > lent ? pos->blob_bytes - lent : 0;
}

/* Where a pass over the list of blobs stands. */
struct pass {
	struct blob *kept; /* the last one before `next` that stays, NULL: none */
	struct blob *next;
	uint64_t read_up_to, lent_bytes;
	bool all;
};

static void unlink_next(struct worker *w, struct link_position *pos, struct pass *at)
{
	struct blob *b = at->next;
	if (at->kept) {
		tx_touch(&w->shard, &at->kept->next, sizeof(at->kept->next));
		at->kept->next = b->next;
	} else {
		pos->blob_first = b->next;
	}
	if (pos->blob_last == b)
		pos->blob_last = at->kept;
	at->next = b->next;
	pos->blob_bytes -= arena_usable(&w->shard, b);
	arena_free(&w->shard, b);
}

/* One transaction: frees up to BLOBS_PER_STEP blobs that end at or before `read_up_to` and are not
 * on loan. True if there may be more. */
static bool collect_step(struct worker *w, struct link *l, struct link_position *pos,
			 struct pass *at)
{
	struct shard *sh = &w->shard;
	unsigned n = 0;
	tx_begin(sh);
	tx_touch(sh, pos, sizeof(*pos));
	while (at->next && n < BLOBS_PER_STEP &&
	       (at->all || at->next->ring_end <= at->read_up_to)) {
		if (!at->all && reply_is_lent(l->reader.ring, at->next->ring_end)) {
			at->lent_bytes += arena_usable(sh, at->next);
			at->kept = at->next;
			at->next = at->kept->next;
		} else {
			unlink_next(w, pos, at);
			n++;
		}
	}
	tx_commit(sh);
	blob_count(w);
	return n == BLOBS_PER_STEP;
}

void blob_collect(struct worker *w, struct link *l, bool all)
{
	struct link_position *pos = link_position(w, l);
	struct pass at = { .next = pos->blob_first, .all = all };
	if (!at.next)
		return;
	at.read_up_to = reply_head_load(l->reader.ring);
	/* reply_head is the proxy's word: a value beyond what was published frees nothing extra. */
	if (at.read_up_to > l->published_tail)
		at.read_up_to = l->published_tail;
	uint64_t ended = reply_loans_ended(l->reader.ring);
	if (!all && (at.next->ring_end > at.read_up_to ||
		     (at.read_up_to == l->collected_to && ended == l->loans_seen)))
		return;
	while (collect_step(w, l, pos, &at))
		;
	l->collected_to = at.read_up_to;
	l->loans_seen = ended;
	l->lent_bytes = at.lent_bytes;
}
