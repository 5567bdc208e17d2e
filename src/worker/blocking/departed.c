/* The rule at a close: a blocking pop that has had to wait takes an element only while its client
 * is connected (ADR 149; tests/model/close.pml).
 *
 * The worker asks the kernel after the push has run and before it pops. So it sees every close that
 * preceded the push, however late the client's proxy is. The command then goes on waiting, until
 * the proxy reads the end of the input and cancels it.
 *
 * A command that was only delayed has had to wait if its key was refilled after the proxy received
 * it. Otherwise it runs as it would have in Redis: its client may have closed only its sending
 * side.
 */
#include "blocking/blocking.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/may_pop.h"
#include "bulkhead/ipc/consumers.h"
#include "bulkhead/store/refills.h"

enum { EVENTS_MIN = 16, EVENTS_MAX = 1 << 22 };

static struct hangup_set {
	int fd;
	int count, capacity;
	struct epoll_event *events; /* sorted by their data */
} sets[BH_PROXIES_MAX];
static uint64_t fresh_sets;

static int compare_events(const void *a, const void *b)
{
	const struct epoll_event *x = a, *y = b;
	return (x->data.u64 > y->data.u64) - (x->data.u64 < y->data.u64);
}

static void grow(struct hangup_set *set)
{
	set->capacity = set->capacity == 0 ? EVENTS_MIN : 2 * set->capacity;
	set->events = mem_realloc(set->events, (size_t)set->capacity * sizeof(*set->events));
}

/* A live proxy's set always has an event, so only a dead proxy's makes this wait. With a timeout of
 * 0, Linux looks without a lock and can miss the events that another worker is reading. */
static void read_set(struct hangup_set *set)
{
	for (;;) {
		set->count =
			(int)TEMP_FAILURE_RETRY(epoll_wait(set->fd, set->events, set->capacity, 1));
		if (set->count < 0)
			panic("cannot read a proxy's hangup set: errno %d", errno);
		if (set->count < set->capacity || set->capacity == EVENTS_MAX)
			break;
		grow(set);
	}
	qsort(set->events, (size_t)set->count, sizeof(*set->events), compare_events);
}

static bool has_event(const struct hangup_set *set, uint64_t data)
{
	const struct epoll_event wanted = { .data.u64 = data };
	return bsearch(&wanted, set->events, (size_t)set->count, sizeof(wanted), compare_events);
}

void departed_attach(unsigned slot, int fd)
{
	BH_ASSERT(slot < BH_PROXIES_MAX && !sets[slot].events);
	sets[slot].fd = fd;
	grow(&sets[slot]);
}

void departed_refresh(void)
{
	fresh_sets = 0;
}

bool departed_has(const struct worker *w, const struct link *l, uint64_t client)
{
	struct hangup_set *set = &sets[l->slot];
	if (l->is_dead)
		return true;
	if (FAULT_BREAKS("departed.hangups"))
		return false;
	if (!(fresh_sets >> l->slot & 1))
		read_set(set);
	fresh_sets |= 1ull << l->slot;
	/* The note is read last, because the proxy writes it before the socket leaves the set. */
	return has_event(set, client) || !has_event(set, HANGUP_PROXY_LIVES) ||
	       consumer_note_read(w->proxypages[l->slot], client) == CONSUMER_CLOSED;
}

static const struct link *running_link(const struct worker *w)
{
	for (const struct link *l = w->links; l < w->links + w->links_used; l++) {
		if (l->in_use && ((uint64_t)l->slot << 8 | l->index) == w->page->open_link)
			return l;
	}
	panic("a blocking pop runs outside a request");
}

static bool may_pop(const struct exec *x, const struct key *k, void *worker)
{
	const struct worker *w = worker;
	if (x->woken_key != 0) /* waiters_serve.c has asked */
		return true;
	const struct link *l = running_link(w);
	const unsigned shard = partition_shard(k->partition, w->shards);
	const uint64_t present_ns = consumer_note_read(w->proxypages[l->slot], x->client_id);
	if (!l->is_dead && present_ns > CONSUMER_CLOSED &&
	    refills_had_element(shard == w->index ? &w->shard : &w->peers[shard], x->db, k,
				x->client_id, present_ns))
		return true;
	departed_refresh();
	return !departed_has(w, l, x->client_id);
}

void departed_start(struct worker *w)
{
	refills_start(&w->shard);
	exec_set_pop_check(may_pop, w);
}
