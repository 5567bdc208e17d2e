/* Reservations of node-memory (ADR 147; model: tests/model/ledger.pml).
 *
 * Workers, proxies and the search process are *holders*. Each has two words:
 *
 *   measured  its memory at the last measurement                in the clock page
 *   booked    its memory once its reservations are allocated    in its own page
 *
 * A holder counts as the larger of the two. Both are totals, so a reservation is never counted
 * twice, and no reader needs to know whether a measurement has seen it.
 *
 * To reserve, a holder raises its booking, and then loads the words of the others. Of two holders
 * that do so at once, at least one sees the other; both may be refused.
 *
 * Invariant: granted reservations never take the node past the line that they were checked
 * against. For that, a holder keeps its booking until the memory is measured or freed.
 *
 * No function blocks. A process with threads serializes its calls.
 */
#ifndef BULKHEAD_IPC_LEDGER_H
#define BULKHEAD_IPC_LEDGER_H

#include "bulkhead/ipc/clockpage.h"

/* A worker's number is that of its shard. */
enum { LEDGER_FIRST_PROXY = BH_SHARDS_MAX, LEDGER_SEARCH = LEDGER_FIRST_PROXY + BH_PROXIES_MAX };
enum { LEDGER_HOLDERS = LEDGER_SEARCH + 1 };

/* A holder need not book less growth than this, so its word seldom changes. */
enum { LEDGER_STEP_BYTES = 256 << 10 };

/* Added to `measured` for a holder without a process, whose booking is void. */
#define LEDGER_IS_VACANT (UINT64_C(1) << 63)

/* The supervisor's part, at a fixed offset of the clock page. */
struct node_ledger {
	_Atomic uint64_t rest_bytes; /* of everything that is no holder */
	/* Data that has no pages yet: that of recovering shards. */
	_Atomic uint64_t promised_bytes;
	_Atomic uint64_t measured[LEDGER_HOLDERS];
};
enum { CLOCKPAGE_LEDGER_OFFSET = 0xc00 };
_Static_assert(sizeof(struct clockpage) <= CLOCKPAGE_LEDGER_OFFSET &&
		       CLOCKPAGE_LEDGER_OFFSET + sizeof(struct node_ledger) <= CLOCKPAGE_BYTES,
	       "fits its segment");

static inline struct node_ledger *clockpage_ledger(const struct clockpage *page)
{
	return (struct node_ledger *)((uintptr_t)page + CLOCKPAGE_LEDGER_OFFSET);
}

/* One holder's view. It starts as zeros. */
struct ledger {
	const struct clockpage *clock;
	_Atomic uint64_t *booked;
	unsigned holder, other_count;
	struct ledger_holder {
		const _Atomic uint64_t *booked;
		unsigned holder;
	} others[LEDGER_HOLDERS];
};

/* Names the caller and its word, and cancels the booking of its predecessor. */
void ledger_join(struct ledger *l, const struct clockpage *clock, unsigned holder,
		 _Atomic uint64_t *booked);
/* Adds another holder. The view is right once it has all of them. */
void ledger_watch(struct ledger *l, unsigned holder, const _Atomic uint64_t *booked);

/* Returns the caller's memory at the last measurement. */
uint64_t ledger_measured(const struct ledger *l);
/* Returns what the rest of the node uses or has reserved. */
uint64_t ledger_others(const struct ledger *l);
/* Returns node_ledger.promised_bytes. */
uint64_t ledger_promised(const struct ledger *l);
/* Returns what is left below `percent` of node-memory if the caller has `total_bytes`; negative
 * above that line, and INT64_MAX without a limit. */
int64_t ledger_room(const struct ledger *l, unsigned percent, uint64_t total_bytes);

/* Sets the caller's booking without a check. 0: the measurement covers all that it has. */
void ledger_book(struct ledger *l, uint64_t total_bytes);
/* Raises the booking to `total_bytes` if that fits below `percent`; otherwise returns false. */
bool ledger_reserve(struct ledger *l, unsigned percent, uint64_t total_bytes);

#endif
