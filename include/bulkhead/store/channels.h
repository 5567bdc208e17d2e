/* Who is subscribed to what, as far as a shard has to know it: for each link, a proxy generation's,
 * how many of its clients there are for each channel and each pattern.
 *
 * It lies in the arena and changes in transactions, so a worker's successor knows what it knew, and
 * loses no message. Only a cold start empties it; then the proxies tell it all again. Requests that
 * were queued meanwhile run before that, so each message also goes to sh->links_unregistered.
 *
 * A link is known by its number, slot * BH_RING_GENERATIONS + ring index. Which of them are alive
 * the worker says in sh->links_alive: the others do not count, and are removed in steps.
 *
 * Worker only; nothing here blocks.
 */
#ifndef BULKHEAD_STORE_CHANNELS_H
#define BULKHEAD_STORE_CHANNELS_H

#include "bulkhead/ipc/message.h"
#include "bulkhead/store/dict.h"
#include "bulkhead/store/shard.h"

/* A channel or pattern of one link. */
struct channel {
	uint64_t clients; /* not 0 */
	uint32_t len;
	uint8_t name[];
};

/* Part of the keyspace's root. All [tx]. */
struct channels {
	uint64_t links[CHANNEL_KINDS]; /* a bit for each whose table is not empty */
	struct dict of[CHANNEL_KINDS][BH_LINKS_MAX];
};

extern const struct dict_type channel_dict_type;

/* Memory that channels_set() may take for a name that it does not know. */
uint64_t channels_bytes_for(uint32_t len);
/* So many clients of the link are subscribed to it from now on; 0: none. `is_own`: the name belongs
 * to this shard, so it is counted in page->channels. In the open transaction. */
void channels_set(struct shard *sh, unsigned link, enum channel_kind kind, const void *name,
		  uint32_t len, uint64_t clients, bool is_own);
/* How many clients of that link are. Pure. */
uint64_t channels_get(const struct shard *sh, unsigned link, enum channel_kind kind,
		      const void *name, uint32_t len);
/* How many clients of living links are subscribed to the name; *ret_links: of which. Pure. */
uint64_t channels_count(const struct shard *sh, enum channel_kind kind, const void *name,
			uint32_t len, uint64_t *ret_links);
/* The same for clients whose patterns match the name, each pattern counted; or, of kind
 * CHANNEL_PREFIX, whose prefixes it begins with. Pure. */
uint64_t channels_count_matching(const struct shard *sh, enum channel_kind kind, const void *name,
				 uint32_t len, uint64_t *ret_links);
/* Does each shard know all names of the kind? The others belong to one shard. */
static inline bool channels_are_everywhere(enum channel_kind kind)
{
	return kind == CHANNEL_PATTERN || kind == CHANNEL_PREFIX;
}
/* Calls visit once for each name with subscribers of living links. Pure. */
void channels_each(const struct shard *sh, enum channel_kind kind,
		   void (*visit)(const struct channel *c, void *arg), void *arg);

/* Is anything known of the link? */
bool channels_has_link(const struct shard *sh, unsigned link);
/* One bounded step, a transaction of its own, of forgetting a dead link. True: there is more.
 * `owns` tells whether a name of that kind belongs to this shard. */
bool channels_forget_step(struct shard *sh, unsigned link,
			  bool (*owns)(enum channel_kind kind, const struct channel *c, void *arg),
			  void *arg);

#endif
