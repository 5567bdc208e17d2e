/* The request rings that this worker drains: one per generation of a proxy. A ring survives the
 * worker, so a successor goes on where the committed position says; it survives its proxy too,
 * until this worker has run everything that was published in it.
 *
 * A slot's `intent` word counts only while a live generation of the slot is attached here: a proxy
 * sends nothing to a shard that has not acknowledged its ring, and a dead one's intent is settled
 * by void_from.
 */
#include "request/request.h"

#include <string.h>
#include <sys/mman.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/store/channels.h"
#include "bulkhead/store/watch.h"
#include "blocking/blocking.h"

static struct link *find(struct worker *w, unsigned slot, uint64_t generation)
{
	for (unsigned i = 0; i < w->links_used; i++) {
		struct link *l = &w->links[i];
		if (l->in_use && l->slot == slot && l->generation == generation)
			return l;
	}
	return NULL;
}

static struct link *take_free(struct worker *w)
{
	for (unsigned i = 0; i < WORKER_LINKS_MAX; i++) {
		if (w->links[i].in_use)
			continue;
		if (i >= w->links_used)
			w->links_used = i + 1;
		memset(&w->links[i], 0, sizeof(w->links[i]));
		return &w->links[i];
	}
	panic("more than %d request segments alive", WORKER_LINKS_MAX);
}

static void publish_orphans(struct worker *w)
{
	bool has_orphans = false;
	for (unsigned i = 0; i < w->links_used; i++)
		has_orphans |= w->links[i].in_use && w->links[i].is_dead;
	atomic_store_explicit(&w->page->has_orphans, has_orphans, memory_order_release);
}

void links_add(struct worker *w, const struct control_segment *info,
	       const struct request_segment *seg)
{
	struct link *l = take_free(w);
	l->in_use = true;
	l->slot = info->index;
	l->generation = info->generation;
	l->index = (unsigned)(info->generation % BH_RING_GENERATIONS);
	l->is_dead = info->dead != 0;
	l->void_from = info->void_from;
	l->seg = seg;
	l->bytes = info->bytes;
	publish_orphans(w);
}

static void drop(struct worker *w, struct link *l)
{
	if (l->is_ready) {
		blob_collect(w, l, true);
		messages_drop(w, l);
	}
	struct control_proxy_dead msg = { .slot = l->slot, .generation = l->generation };
	int rc = control_send(PROCFD_CONTROL, w->generation, CONTROL_RING_DRAINED, &msg,
			      sizeof(msg), NULL, 0, -1);
	if (rc < 0)
		return; /* asked again at the next turn */
	if (l->is_ready)
		reply_ring_trim(w->replies, l->slot, l->index);
	munmap((void *)(uintptr_t)l->seg, l->bytes);
	mem_free(l->multis);
	l->in_use = false;
	publish_orphans(w);
	log_info("proxy %u generation %llu drained", l->slot, (unsigned long long)l->generation);
}

void links_proxy_dead(struct worker *w, const struct control_proxy_dead *dead)
{
	struct link *l = find(w, dead->slot, dead->generation);
	if (!l)
		return;
	l->is_dead = true;
	l->void_from = dead->void_from;
	publish_orphans(w);
	w->shard.links_alive &= ~(1ull << links_number(l));
	watch_remove_proxy(&w->shard, dead->slot, dead->generation);
	waiters_remove_link(w, l);
	if (l->is_ready) {
		w->live_proxies &= ~(1ull << l->slot);
		blob_collect(w, l, true); /* nobody will read them */
		messages_drop(w, l);
	} else if (!w->was_started &&
		   w->replies->ring[l->slot][l->index].generation != l->generation) {
		drop(w, l); /* never attached: the segment is not kept until loading ends */
	}
}

static bool owns(enum channel_kind kind, const struct channel *c, void *arg)
{
	const struct worker *w = arg;
	return channels_are_everywhere(kind) ||
	       partition_shard(key_partition(c->name, c->len), w->shards) == w->index;
}

/* Before the first contact nobody waits for this proxy's publications, so it must send none: multis
 * with larger keys may have been run already. */
static bool has_early_multi(const struct link *l)
{
	uint64_t tail = request_reader_tail(&l->reader), position = 0;
	struct request_head head;
	while (request_ring_next(&l->reader, tail, &position, &head) == RING_RECORD) {
		if (request_is_sequenced(&head))
			return true;
		position += head.bytes;
	}
	return false;
}

/* A generation's first contact with this shard: its positions start at zero. */
static void reset_position(struct worker *w, struct link *l)
{
	struct shard *sh = &w->shard;
	struct link_position *pos = link_position(w, l);
	tx_begin(sh);
	tx_touch_quiet(sh, pos, sizeof(*pos));
	BH_ASSERT(pos->blob_first == NULL && !channels_has_link(sh, links_number(l)));
	memset(pos, 0, sizeof(*pos));
	pos->generation = l->generation;
	messages_set_stamp(w, l, 0);
	tx_commit(sh);
}

static void adopt(struct worker *w, struct link *l)
{
	if (!request_reader_init(&l->reader, l->seg, l->bytes, w->index, l->slot, l->generation)) {
		link_broken(w, l, "bad segment header");
		return;
	}
	struct link_position *pos = link_position(w, l);
	if (pos->generation != l->generation) {
		if (has_early_multi(l)) {
			link_broken(w, l,
				    "cross-shard transaction published before the shard was "
				    "attached");
			return;
		}
		reset_position(w, l);
	}
	l->scan_position = pos->applied;
	/* The commit of a run may have ended the predecessor. Alone, the request to blame shows. */
	l->alone_until = request_reader_tail(&l->reader);
	struct reply_ring *ring = &w->replies->ring[l->slot][l->index];
	if (ring->generation != l->generation)
		reply_ring_begin(w->replies, l->slot, l->generation);
	l->published_applied = ring->consumed;
	l->published_tail = l->exempt_tail = ring->tail;
	serve_publish(w, l);
	l->is_ready = true;
	if (l->is_dead) {
		blob_collect(w, l, true);
		messages_drop(w, l);
	} else {
		w->live_proxies |= 1ull << l->slot;
		w->shard.links_alive |= 1ull << links_number(l);
		w->shard.links_unregistered |= 1ull << links_number(l);
	}
	doorbell_kick(w->proxy_bells[l->slot].fd);
}

static bool is_drained(struct worker *w, const struct link *l)
{
	if (!l->is_dead || channels_has_link(&w->shard, links_number(l)))
		return false;
	if (!l->is_ready || l->is_broken)
		return true;
	uint64_t tail = request_reader_tail(&l->reader);
	return link_position(w, l)->applied == tail;
}

static void note_if_registered(struct worker *w, const struct link *l)
{
	if (l->is_dead ||
	    w->proxypages[l->slot]->subscribed_epoch[w->index] == w->page->arena_epoch)
		w->shard.links_unregistered &= ~(1ull << links_number(l));
}

void links_refresh(struct worker *w)
{
	for (unsigned i = 0; i < w->links_used; i++) {
		struct link *l = &w->links[i];
		if (!l->in_use)
			continue;
		if (!l->is_ready && !l->is_broken &&
		    __atomic_load_n(&l->seg->magic, __ATOMIC_ACQUIRE) != 0)
			adopt(w, l);
		if (w->shard.links_unregistered != 0)
			note_if_registered(w, l);
		if (l->is_dead)
			(void)channels_forget_step(&w->shard, links_number(l), owns, w);
		if (is_drained(w, l))
			drop(w, l);
	}
}

/* What a transaction has written already, but not committed, lies behind the tail. */
void links_tick(struct worker *w)
{
	for (unsigned i = 0; i < w->links_used && !w->shard.tx.is_open; i++) {
		struct link *l = &w->links[i];
		if (!l->in_use || !l->is_ready || l->is_dead || l->is_broken)
			continue;
		uint64_t tail = link_position(w, l)->reply_tail;
		uint64_t read = reply_head_load(l->reader.ring);
		if (ring_rest_tick(&l->rest, tail, l->published_tail == tail && read == tail))
			reply_ring_trim(w->replies, l->slot, l->index);
	}
}

bool links_have_work(struct worker *w)
{
	if (w->unpublished != 0 || messages_have_room(w))
		return true;
	for (unsigned i = 0; i < w->links_used; i++) {
		struct link *l = &w->links[i];
		if (l->in_use && l->is_dead && channels_has_link(&w->shard, links_number(l)))
			return true;
		if (!l->in_use || l->is_broken)
			continue;
		if (!l->is_ready) {
			if (__atomic_load_n(&l->seg->magic, __ATOMIC_ACQUIRE) != 0)
				return true;
			continue;
		}
		uint64_t tail = request_reader_tail(&l->reader);
		if (tail != link_position(w, l)->applied)
			return true;
	}
	return false;
}
