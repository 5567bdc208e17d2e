/* Clients that wait for acknowledgements: of the disks (WAITAOF), or of peers (WAIT). */
#include "bulkhead/base/mem.h"
#include "routing/blocked-local.h"
#include "routing/routing.h"

#define DISK_POLL_S 0.01 /* for what no doorbell announces, such as the first checkpoint */

static struct list disk_waits = { &disk_waits, &disk_waits };
static struct list peer_waits = { &peer_waits, &peer_waits };
static struct ev_timer disk_timer; /* runs while `disk_waits` is not empty */

static void finish_savings(void)
{
	list_each_safe (it, &disk_waits) {
		struct blocked *b = list_container(it, struct blocked, acks_link);
		if (b->is_counted && saving_is_over(b->saving))
			blocked_finish(b);
	}
}

static void on_disk_timer(struct ev_loop *loop, struct ev_timer *timer, int events)
{
	(void)loop;
	(void)timer;
	(void)events;
	finish_savings();
}

static void count_saving(const struct saving *s, int count)
{
	proxy.page->disk_waits += (uint32_t)count;
	if (peer_wait_wanted(s->peers) > 0)
		proxy.page->peer_disk_waits += (uint32_t)count;
}

void blocked_begin_saving(struct pending *p, const struct saving *saving, uint64_t timeout_ms)
{
	blocked_begin_timer(p, timeout_ms);
	p->blocked->saving = mem_memdup(saving, sizeof(*saving));
	if (list_empty(&disk_waits)) {
		ev_timer_init(&disk_timer, on_disk_timer, DISK_POLL_S, DISK_POLL_S);
		ev_timer_start(proxy.loop, &disk_timer);
	}
	list_append(&disk_waits, &p->blocked->acks_link);
	count_saving(saving, 1);
	saving_start_syncs(saving);
}

void blocked_begin_peers(struct pending *p, struct peer_wait *wait, uint64_t timeout_ms)
{
	blocked_begin_timer(p, timeout_ms);
	p->blocked->peers = wait;
	list_append(&peer_waits, &p->blocked->acks_link);
}

void blocked_acks_step(void)
{
	const bool has_news = peer_wait_has_news();
	if (!list_empty(&disk_waits) && (saving_has_news() || has_news))
		finish_savings();
	if (!has_news)
		return;
	list_each_safe (it, &peer_waits) {
		struct blocked *b = list_container(it, struct blocked, acks_link);
		if (b->is_counted && peer_wait_is_over(b->peers))
			blocked_finish(b);
	}
}

void blocked_acks_end(struct blocked *b)
{
	if (!b->saving && !b->peers)
		return;
	list_remove(&b->acks_link);
	if (list_empty(&disk_waits))
		ev_timer_stop(proxy.loop, &disk_timer);
	if (b->saving) {
		count_saving(b->saving, -1);
		saving_end(b->saving);
	}
	mem_free(b->saving);
	peer_wait_destroy(b->peers);
}
