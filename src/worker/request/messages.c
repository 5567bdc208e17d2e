/* Messages on their way to the proxies that have subscribers.
 *
 * A message is a record in each such proxy's reply ring, written in the transaction that publishes
 * it, before the publisher's reply. So a worker that is killed at any instruction has sent it to
 * all of them or to none, and a successor that runs the request again sends it once.
 *
 * Replies come first: a ring always keeps room for those of all requests in it. What finds no room
 * beside them waits in the arena, in order, until the proxy has read on. A proxy that is too far
 * behind for that loses messages, and is told so in the place where they are missing: it then
 * disconnects its subscribers, for they must not believe that they have seen everything.
 */
#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/list.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/post.h"
#include "memory/memory.h"
#include "request/request.h"

enum { MESSAGES_PER_STEP = 64, MANY_MESSAGES_BYTES = 1 << 20 };

static struct link_backlog *backlog_of(struct worker *w, const struct link *l)
{
	return &w->page->backlog[l->slot][l->index];
}

static bool is_behind(const struct link_backlog *b)
{
	return b->first != NULL || b->is_lost;
}

/* The word by which the proxy knows that it is waited for. */
static void note_behind(struct worker *w, const struct link *l)
{
	uint64_t bit = 1ull << links_number(l);
	bool is_now = is_behind(backlog_of(w, l));
	w->behind = is_now ? w->behind | bit : w->behind & ~bit;
	atomic_store_explicit(&w->replies->ring[l->slot][l->index].backlog, is_now,
			      memory_order_release);
}

static bool tell(struct worker *w, struct link *l, struct reply_head head, char *bytes, size_t len)
{
	const struct buf payload = { .data = bytes, .len = len };
	/* Another proxy must have it by the time the writer has its reply. */
	if (head.token != 0 || w->proxy_count > 1)
		w->unpublished |= 1ull << links_number(l);
	return reply_tell(w, l, &head, &payload);
}

/* At least for a record that names a blob. */
static bool has_room(struct worker *w, const struct link *l)
{
	return reply_has_room(w, l, sizeof(struct reply_blob));
}

/* ---- sending ---- */

/* memory_allows() ignores the heap for a small block, but many small messages can fill it. */
static bool has_memory(struct shard *sh, uint64_t len)
{
	bool are_many = sh->post.letters.len > len + MANY_MESSAGES_BYTES;
	return are_many ? memory_allows_heap(sh, len) : memory_allows(sh, len);
}

/* May the arena hold it for the proxy, which has not read what it holds already? */
static bool may_keep(struct worker *w, const struct link *l, uint64_t len)
{
	uint64_t unread = blob_unread_bytes(l, link_position(w, l)) + backlog_of(w, l)->bytes;
	return (unread == 0 || unread + len <= budget_blob_limit(w)) &&
	       has_memory(&w->shard, len) && arena_has_room(&w->shard, len + REQUEST_ARENA_SLACK);
}

static void let_wait(struct worker *w, struct link_backlog *b, uint64_t stamp, const char *bytes,
		     size_t len)
{
	struct shard *sh = &w->shard;
	struct blob *m = arena_alloc(sh, sizeof(*m) + len), *last = b->last;
	m->next = NULL;
	m->stamp = stamp;
	m->len = len;
	memcpy(m->bytes, bytes, len);
	if (last) {
		tx_touch(sh, &last->next, sizeof(last->next));
		last->next = m;
	} else {
		b->first = m;
	}
	b->last = m;
	b->bytes += arena_usable(sh, m);
	blob_count(w);
}

/* Returns true for a client's or peer's PUBLISH by itself. Events, and the messages of scripts and
 * transactions, can show a write. */
static bool is_plain_publish(const struct worker *w)
{
	if (w->shard.origin.order != 0)
		return false;
	return w->running ? w->running->cmd->where == RUN_CHANNEL : w->shard.journal.frame.len == 0;
}

/* Returns false if the message is dropped. */
static bool send(struct worker *w, struct link *l, uint64_t stamp, char *bytes, size_t len)
{
	struct link_backlog *b = backlog_of(w, l);
	if (b->is_lost)
		return false; /* one more */
	if (FAULT_BREAKS("messages.every") && w->shard.now_ms % 8 == 0)
		return false;
	bool may = reply_has_room(w, l, len) || may_keep(w, l, len);
	const struct reply_head head = { .kind = REPLY_MESSAGE,
					 .flags = is_plain_publish(w) ? REPLY_IS_UNCHANGED : 0,
					 .token = stamp };
	if (may && !b->first && tell(w, l, head, bytes, len))
		return true;
	tx_touch_quiet(&w->shard, b, sizeof(*b));
	if (may_keep(w, l, len))
		let_wait(w, b, stamp, bytes, len);
	else
		b->is_lost = 1;
	note_behind(w, l);
	return !b->is_lost;
}

void messages_set_stamp(struct worker *w, const struct link *l, uint64_t stamp)
{
	_Atomic uint64_t *word = &w->page->message_stamp[l->slot][l->index];
	tx_touch_quiet(&w->shard, word, sizeof(*word));
	atomic_store_explicit(word, stamp, memory_order_release);
}

/* A link's stamps must increase, although notify_first() reorders a command's events. */
static void send_stamped(struct worker *w, struct link *l, uint64_t stamp, char *bytes, size_t len)
{
	uint64_t last = w->page->message_stamp[l->slot][l->index];
	if (stamp != 0 && stamp <= last)
		stamp = last + 1;
	if (send(w, l, stamp, bytes, len) && stamp != 0)
		messages_set_stamp(w, l, stamp);
}

void messages_publish(struct worker *w)
{
	uint64_t links = w->unpublished;
	w->unpublished = 0;
	if (cluster_mode(&w->settings).holds_replies)
		return; /* they wait for the group commit */
	for (; links != 0; links &= links - 1) {
		struct link *l = links_by_number(w, (unsigned)__builtin_ctzll(links));
		if (l && l->is_ready)
			serve_publish(w, l);
	}
}

static void deliver(struct shard *sh)
{
	struct worker *w = list_container(sh, struct worker, shard);
	const struct buf *b = &sh->post.letters;
	for (size_t at = 0; at < b->len;) {
		struct post_letter letter;
		memcpy(&letter, b->data + at, sizeof(letter));
		at += sizeof(letter);
		for (uint64_t links = letter.links; links != 0; links &= links - 1) {
			struct link *l = links_by_number(w, (unsigned)__builtin_ctzll(links));
			if (l)
				send_stamped(w, l, letter.stamp, b->data + at, letter.bytes);
		}
		at += (letter.bytes + 7) & ~7ull;
	}
}

/* ---- those that wait ---- */

/* In a transaction. False: there is none, or no room for it. */
static bool send_first(struct worker *w, struct link *l, struct link_backlog *b)
{
	struct shard *sh = &w->shard;
	struct blob *m = b->first;
	if (!m) {
		const struct reply_head lost = { .kind = REPLY_MESSAGES_LOST };
		if (!b->is_lost || !tell(w, l, lost, NULL, 0))
			return false;
		b->is_lost = 0;
		return true;
	}
	const struct reply_head head = { .kind = REPLY_MESSAGE, .token = m->stamp };
	if (!tell(w, l, head, m->bytes, m->len))
		return false;
	b->first = m->next;
	if (!b->first)
		b->last = NULL;
	b->bytes -= arena_usable(sh, m);
	arena_free(sh, m);
	return true;
}

static void send_some(struct worker *w, struct link *l)
{
	struct link_backlog *b = backlog_of(w, l);
	unsigned n = 0;
	tx_begin(&w->shard);
	tx_touch_quiet(&w->shard, b, sizeof(*b));
	while (n < MESSAGES_PER_STEP && send_first(w, l, b))
		n++;
	tx_commit(&w->shard);
	blob_count(w);
	note_behind(w, l);
}

void messages_step(struct worker *w)
{
	for (uint64_t links = w->behind; links != 0; links &= links - 1) {
		struct link *l = links_by_number(w, (unsigned)__builtin_ctzll(links));
		if (!l)
			w->behind &= ~(links & -links);
		else if (l->is_ready && !l->is_dead && !l->is_broken && has_room(w, l))
			send_some(w, l);
	}
}

bool messages_have_room(struct worker *w)
{
	for (uint64_t links = w->behind; links != 0; links &= links - 1) {
		const struct link *l = links_by_number(w, (unsigned)__builtin_ctzll(links));
		if (l && l->is_ready && !l->is_dead && !l->is_broken && has_room(w, l))
			return true;
	}
	return false;
}

void messages_drop(struct worker *w, struct link *l)
{
	struct shard *sh = &w->shard;
	struct link_backlog *b = backlog_of(w, l);
	while (is_behind(b)) {
		tx_begin(sh);
		tx_touch_quiet(sh, b, sizeof(*b));
		b->is_lost = 0;
		for (unsigned n = 0; n < MESSAGES_PER_STEP && b->first; n++) {
			struct blob *m = b->first;
			b->first = m->next;
			b->bytes -= arena_usable(sh, m);
			arena_free(sh, m);
		}
		if (!b->first)
			b->last = NULL;
		tx_commit(sh);
	}
	blob_count(w);
	note_behind(w, l);
}

void messages_start(struct worker *w)
{
	w->shard.post.deliver = deliver;
	for (unsigned number = 0; number < BH_LINKS_MAX; number++) {
		const struct link_backlog *b = &w->page->backlog[number / BH_RING_GENERATIONS]
								[number % BH_RING_GENERATIONS];
		if (is_behind(b))
			w->behind |= 1ull << number;
	}
}
