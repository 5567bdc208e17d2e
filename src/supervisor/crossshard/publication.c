/*
 * The watch over publications, once per tick.
 *
 * Time is counted only by ticks that came when they were due. A late one says that this process did
 * not get its CPU either (an overloaded machine, a frozen control group, a suspended virtual
 * machine), so it says nothing about the proxy.
 *
 * A proxy may be off its CPU for two reasons. Halted: stopped by a signal (T), by a debugger (t),
 * or frozen, which shows as sleeping (S), because a publication never sleeps of itself. That ends
 * only when somebody else wishes, so it dies after publish-stall-ms. Waiting: runnable on a busy
 * machine (R), or for a page under memory pressure (D). That ends by itself, so it gets
 * PUBLICATION_STUCK_FACTOR times as long, and what takes longer still is a fault.
 *
 * The page is written by a living process: two of its words are read, each once, and no value in
 * them can do more than end their writer.
 */
#include "crossshard/publication.h"

#include <stdio.h>

#include "bulkhead/base/log.h"
#include "bulkhead/supervisor/proc.h"

#include "process/process-local.h"

bool publication_is_halted(char state)
{
	return state == 'T' || state == 't' || state == 'S';
}

enum publication_verdict publication_next(struct publication_watch *watch,
					  const struct publication_look *look, uint32_t limit_ms)
{
	if (look->intent == 0 || look->intent != watch->intent || look->ticket != watch->ticket) {
		*watch = (struct publication_watch){ .intent = look->intent,
						     .ticket = look->ticket };
		return PUBLICATION_GOES_ON;
	}
	watch->still_ms += look->elapsed_ms;
	watch->halted_ms = look->is_halted ? watch->halted_ms + look->elapsed_ms : 0;
	if (limit_ms == 0)
		return PUBLICATION_GOES_ON;
	if (watch->halted_ms >= limit_ms)
		return PUBLICATION_HALTED;
	if (watch->still_ms / PUBLICATION_STUCK_FACTOR >= limit_ms)
		return PUBLICATION_STUCK;
	return PUBLICATION_GOES_ON;
}

/* Why it is about to be killed, for the log and for its slot. */
static void say(struct slot *proxy, const char *how, char state, uint32_t ms)
{
	snprintf(proxy->reason, sizeof(proxy->reason),
		 "%s (%c) for %u ms while publishing ticket %llu", how, state, ms,
		 (unsigned long long)proxy->publication.intent);
	log_error("%s is %s and blocks all cross-shard transactions; sending SIGKILL",
		  slot_label(proxy), proxy->reason);
}

static void check(struct slot *proxy, uint32_t elapsed_ms)
{
	const struct proxypage *page = proxy->sup->node.proxy_page[proxy->index];
	struct publication_look look = {
		.intent = atomic_load_explicit(&page->intent, memory_order_relaxed),
		.ticket = atomic_load_explicit(&page->ticket, memory_order_relaxed),
		.elapsed_ms = elapsed_ms,
	};
	char state = '?';

	if (look.intent != 0 && look.intent == proxy->publication.intent)
		state = proc_state(proxy->pid);
	look.is_halted = publication_is_halted(state);
	switch (publication_next(&proxy->publication, &look,
				 (uint32_t)proxy->sup->node.settings.publish_stall_ms)) {
	case PUBLICATION_GOES_ON:
		return;
	case PUBLICATION_HALTED:
		say(proxy, "halted", state, proxy->publication.halted_ms);
		proxy->was_halted = true;
		slot_event(proxy, SLOT_IN_THE_WAY);
		break;
	case PUBLICATION_STUCK:
		say(proxy, "stuck", state, proxy->publication.still_ms);
		slot_event(proxy, SLOT_VIOLATION);
		break;
	}
	proxy->publication = (struct publication_watch){ 0 };
}

/* Only proxies that are ready: before that the page is still as the dead generation left it. */
void publication_tick(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);
	const uint32_t elapsed_ms = node->tick_ms > 2 * TICK_MS ? 0 : node->tick_ms;

	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		if (sup->proxy[i].ready_ns != 0)
			check(&sup->proxy[i], elapsed_ms);
	}
}
