/* A direct-mapped table at the end of the shardpage's header area, where coordinators and the next
 * worker can read it. A place holds the latest refill of its keys, and a bound for all the others.
 *
 * Invariant: the time that the table gives for a key is never before its last refill. Transactions
 * do not undo the table, since a later time is always allowed.
 */
#include "bulkhead/store/refills.h"

#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/store/undo_spill.h"

enum { PLACES = 512, PUSHERS = 7 };

/* Clients are known by the low half of their ids. */
struct refill {
	_Alignas(64) uint64_t key; /* id_of() */
	uint64_t at_ns;
	uint32_t pushers[PUSHERS]; /* the client that refilled it, then the latest others */
	/* Of the refills that have lost this place: the latest, and the latest of another client.
	 * So a pipeline that fills many keys can still pop them. */
	uint32_t evicted_by;
	uint64_t evicted_ns, evicted_other_ns;
};

struct refills {
	uint64_t all_ns;
	struct refill places[PLACES];
};

#define REFILLS_OFFSET (UNDO_SPILL_WORDS_OFFSET - sizeof(struct refills))
_Static_assert(sizeof(struct shardpage) <= REFILLS_OFFSET, "the table follows the page's words");

static const struct shard *recorded;

static struct refills *table_of(const struct shard *sh)
{
	return (void *)((uintptr_t)sh->page + REFILLS_OFFSET);
}

static uint64_t id_of(unsigned db, const struct key *k)
{
	return k->hash + db;
}

static struct refill *place_of(const struct shard *sh, uint64_t key)
{
	return &table_of(sh)->places[key % PLACES];
}

static bool has_pushed(const struct refill *r, uint64_t client)
{
	for (unsigned i = 0; i < PUSHERS; i++) {
		if (r->pushers[i] == (uint32_t)client)
			return true;
	}
	return false;
}

void refills_start(const struct shard *sh)
{
	recorded = sh;
}

void refills_note(const struct shard *sh, unsigned db, const struct key *k)
{
	if (sh != recorded)
		return;
	const uint64_t key = id_of(db, k);
	struct refill *r = place_of(sh, key);
	if (r->key != key) {
		if (r->evicted_by != r->pushers[0])
			r->evicted_other_ns = r->evicted_ns;
		r->evicted_by = r->pushers[0];
		r->evicted_ns = r->at_ns;
	}
	atomic_signal_fence(memory_order_seq_cst); /* the worker may be killed at any store */
	r->key = key;
	r->at_ns = clock_mono_ns();
	memset(r->pushers, 0, sizeof(r->pushers));
	r->pushers[0] = (uint32_t)sh->origin.client;
}

void refills_note_all(const struct shard *sh)
{
	if (sh == recorded)
		table_of(sh)->all_ns = clock_mono_ns();
}

void refills_note_push(const struct shard *sh, unsigned db, const struct key *k)
{
	if (sh != recorded)
		return;
	struct refill *r = place_of(sh, id_of(db, k));
	if (r->key != id_of(db, k) || has_pushed(r, sh->origin.client))
		return;
	memmove(r->pushers + 2, r->pushers + 1, (PUSHERS - 2) * sizeof(*r->pushers));
	r->pushers[1] = (uint32_t)sh->origin.client;
}

bool refills_had_element(const struct shard *sh, unsigned db, const struct key *k, uint64_t client,
			 uint64_t since_ns)
{
	const struct refill *r = place_of(sh, id_of(db, k));
	const bool is_known = r->key == id_of(db, k);
	if (is_known && r->at_ns >= since_ns)
		return has_pushed(r, client);
	const uint64_t bound_ns =
		r->evicted_by == (uint32_t)client ? r->evicted_other_ns : r->evicted_ns;
	return table_of(sh)->all_ns < since_ns && (is_known || bound_ns < since_ns);
}
