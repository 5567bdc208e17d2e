/* Client-side caching (CLIENT TRACKING): which clients may hold a key in a cache of their own, and
 * telling them when that is not what they believe any more.
 *
 * A client that reads a key is remembered with it, in the same transaction. What changes the key
 * forgets the clients and sends them a message, in its transaction. So no change comes between
 * reading and remembering, and none is missed or told twice, whoever dies. Only a cold start
 * empties the table; then proxies tell their clients to forget everything.
 *
 * Keys are known by name alone, as in Redis: the databases share the entries. A shard may forget a
 * key at any time, for want of memory or beyond tracking-table-max-keys; it then tells its clients
 * as if the key had changed.
 *
 * Clients that want to hear of all keys with a prefix (BCAST) are subscribers: store/channels.h.
 *
 * Worker only; nothing here blocks.
 */
#ifndef BULKHEAD_STORE_TRACKING_H
#define BULKHEAD_STORE_TRACKING_H

#include "bulkhead/store/dict.h"
#include "bulkhead/store/shard.h"

/* A key that clients may hold. */
struct tracked {
	struct intset *clients; /* their ids, at least one */
	uint32_t len;
	uint8_t name[];
};

struct tracking_table {
	struct dict keys;            /* of struct tracked */
	struct tracking_table *next; /* among the dead */
};

/* Part of the keyspace's root. All [tx]. */
struct tracking {
	struct tracking_table *table; /* NULL: no key is tracked */
	struct tracking_table *dead;  /* of before a flush; taken apart in steps */
};

extern const struct dict_type tracked_dict_type;

/* Hears of changes from here on, if anybody is to be told of them. After the start of a worker, and
 * when the first client has subscribed to a prefix. */
void tracking_listen(struct shard *sh);
/* The client has read the key. In the open transaction. */
void tracking_add(struct shard *sh, uint64_t client, const struct key *k);
/* It has, but this cannot be remembered with the key: tells it not to keep it. In the open
 * transaction, on any shard. */
void tracking_refuse(struct shard *sh, uint64_t client, const struct key *k);
/* All keys of a database are others now: tells everybody. By the mutators, in their transaction. */
void tracking_flushed(struct shard *sh);

/* One bounded step of upkeep, in a transaction of its own: taking dead tables apart, keeping to the
 * limit. True: there is more to do. */
bool tracking_step(struct shard *sh);

/* The id of a client tells its proxy's slot. */
static inline unsigned tracking_slot_of(uint64_t client)
{
	return (unsigned)(client % BH_PROXIES_MAX);
}
/* The links of living generations of that slot, a bit each. */
uint64_t tracking_links_of(const struct shard *sh, uint64_t client);

#endif
