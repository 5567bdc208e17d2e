/* Which keys have writes that a power failure can still lose.
 *
 * With `appendfsync always`, no reply may show such a write. So the worker notes, in a table that
 * is indexed by the key's hash, the WAL position that must be durable before the key is read. Keys
 * that share a slot only make each other wait. The table lies in the shardpage, so it outlives a
 * worker as the WAL buffer does.
 *
 * A slot is written before its transaction unlocks the partition. A direct read that has begun
 * (store/reader.h) therefore sees the slot of every write that it can see.
 */
#ifndef BULKHEAD_LOG_UNSYNCED_H
#define BULKHEAD_LOG_UNSYNCED_H

#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/shard.h"

enum { UNSYNCED_SLOTS = 16384 };

struct unsynced_table {
	_Atomic uint64_t epoch; /* shardpage.arena_epoch + 1 while the table is maintained */
	_Atomic uint64_t all;   /* counts for every key */
	_Alignas(64) _Atomic uint64_t slot[UNSYNCED_SLOTS];
};

#define UNSYNCED_OFFSET 0x1d0000ull
_Static_assert(sizeof(struct shardpage) <= UNSYNCED_OFFSET, "follows the header");
_Static_assert(UNSYNCED_OFFSET + sizeof(struct unsynced_table) <= 0x1f7fc0, "precedes the refills");

static inline struct unsynced_table *unsynced_table(const struct shardpage *page)
{
	return (struct unsynced_table *)((uintptr_t)page + UNSYNCED_OFFSET);
}

/* Returns true if the key may have a write that is not durable. Any process may call it. */
static inline bool unsynced_has(const struct shardpage *page, const struct key *k)
{
	const struct unsynced_table *t = unsynced_table(page);
	const uint64_t end = page->log.end, stable = page->log.stable;
	if (stable >= end)
		return false;
	return t->epoch != page->arena_epoch + 1 || t->slot[k->hash % UNSYNCED_SLOTS] > stable ||
	       t->all > stable;
}

/* Starts or stops maintaining the table. A predecessor's table is continued. Worker only. */
void unsynced_maintain(struct shard *sh, bool is_wanted);
/* Notes an effect of the open transaction. Worker only. */
void unsynced_note(struct shard *sh, const struct effect *e);

#endif
