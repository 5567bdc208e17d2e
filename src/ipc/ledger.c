/* Reservations of node-memory; see the header. All accesses are sequentially consistent. */
#include "bulkhead/ipc/ledger.h"

#include <sys/param.h>

#include "bulkhead/base/panic.h"

void ledger_join(struct ledger *l, const struct clockpage *clock, unsigned holder,
		 _Atomic uint64_t *booked)
{
	BH_ASSERT(holder < LEDGER_HOLDERS);
	l->clock = clock;
	l->holder = holder;
	l->booked = booked;
	ledger_book(l, 0);
}

void ledger_watch(struct ledger *l, unsigned holder, const _Atomic uint64_t *booked)
{
	BH_ASSERT(holder < LEDGER_HOLDERS && l->other_count < LEDGER_HOLDERS);
	l->others[l->other_count++] = (struct ledger_holder){ booked, holder };
}

uint64_t ledger_measured(const struct ledger *l)
{
	return clockpage_ledger(l->clock)->measured[l->holder] & ~LEDGER_IS_VACANT;
}

uint64_t ledger_others(const struct ledger *l)
{
	const struct node_ledger *node = clockpage_ledger(l->clock);
	uint64_t bytes = node->rest_bytes;
	for (unsigned i = 0; i < l->other_count; i++) {
		/* In this order: a holder drops its booking after it has seen the measurement. */
		const uint64_t booked = *l->others[i].booked;
		const uint64_t measured = node->measured[l->others[i].holder];
		/* The word is another process's, and must not make the sum overflow. */
		const uint64_t bounded = MIN(booked, INT64_MAX / 2 / LEDGER_HOLDERS);
		bytes += MAX(bounded, measured) & ~LEDGER_IS_VACANT;
	}
	return bytes;
}

uint64_t ledger_promised(const struct ledger *l)
{
	return clockpage_ledger(l->clock)->promised_bytes;
}

int64_t ledger_room(const struct ledger *l, unsigned percent, uint64_t total_bytes)
{
	const uint64_t limit = l->clock->memory.limit;
	if (limit == 0)
		return INT64_MAX;
	return (int64_t)(limit / 100 * percent) - (int64_t)(ledger_others(l) + total_bytes);
}

void ledger_book(struct ledger *l, uint64_t total_bytes)
{
	if (*l->booked != total_bytes)
		*l->booked = total_bytes;
}

bool ledger_reserve(struct ledger *l, unsigned percent, uint64_t total_bytes)
{
	const uint64_t before = *l->booked;
	/* A hopeless attempt is not published, because it could make others fail. */
	if (ledger_room(l, percent, total_bytes) < 0)
		return false;
	ledger_book(l, MAX(before, total_bytes));
	if (ledger_room(l, percent, total_bytes) >= 0)
		return true;
	ledger_book(l, before);
	return false;
}
