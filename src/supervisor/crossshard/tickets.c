/* The limit on tickets.
 *
 * Every honest ticket is at most one above another that counts, and within the limit as its taker
 * saw it, which only grows. So a ticket above the limit as it is now tells of a lie, and whose; the
 * others never take it for one. A lie within the limit moves everybody's tickets by at most
 * BAKERY_STRIDE each time that this looks: at five looks a second the tickets last for ten weeks.
 *
 * A dead liar's page gets the old limit as its ticket, after the limit has been raised: no honest
 * ticket is larger, so those that it had taken itself before it lied are not taken again.
 */
#include "crossshard/crossshard-local.h"

#include <stdatomic.h>
#include <sysexits.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"

#include "process/process-local.h"

static uint64_t limit_of(const struct supervisor *sup)
{
	return atomic_load_explicit(&sup->node.clock_page->ticket_limit, memory_order_relaxed);
}

/* As far above `ticket` as it may be; never back. */
static void raise_limit(struct supervisor *sup, uint64_t ticket)
{
	uint64_t limit = BAKERY_TICKET_MAX;

	if (ticket < BAKERY_TICKET_MAX - BAKERY_STRIDE)
		limit = ticket + BAKERY_STRIDE;
	if (limit > limit_of(sup))
		atomic_store_explicit(&sup->node.clock_page->ticket_limit, limit,
				      memory_order_release);
}

static uint64_t ticket_of(const struct supervisor *sup, uint32_t slot)
{
	const struct proxypage *page = sup->node.proxy_page[slot];

	return atomic_load_explicit(&page->ticket, memory_order_acquire);
}

static uint64_t largest(const struct supervisor *sup)
{
	uint64_t max = 0, limit = limit_of(sup);

	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		uint64_t ticket = ticket_of(sup, i);

		if (ticket <= limit && ticket > max)
			max = ticket;
	}
	return max;
}

void tickets_open(struct supervisor *sup)
{
	raise_limit(sup, largest(sup));
	for (uint32_t i = 0; i < sup->node.proxies; i++)
		tickets_repair(sup, i);
}

void tickets_tick(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);

	raise_limit(sup, largest(sup));
	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		if (sup->proxy[i].ready_ns != 0 && ticket_of(sup, i) > limit_of(sup))
			slot_violation(&sup->proxy[i], "it took an invalid ticket");
	}
}

void tickets_repair(struct supervisor *sup, uint32_t slot)
{
	uint64_t limit = limit_of(sup);
	struct proxypage *page;

	/* The page has one writer at a time. */
	BH_ASSERT(!sup->proxy[slot].is_granted);
	if (ticket_of(sup, slot) <= limit)
		return;
	page = region_map(sup->segments.proxy[slot].page, 0, PROXYPAGE_BYTES, true);
	if (!page)
		fatal(EX_OSERR, "cannot map the ticket page of proxy %u: %m", slot);
	log_warn("proxy %u left an invalid ticket; using %llu instead", slot,
		 (unsigned long long)limit);
	raise_limit(sup, limit);
	atomic_store_explicit(&page->ticket, limit, memory_order_release);
	region_unmap(page, PROXYPAGE_BYTES);
}
