/* Finds out by direct reads which shard, if any, has something for a pop (PROTOCOLS 3, "Pops").
 * Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_PEEK_H
#define BULKHEAD_PROXY_ROUTING_PEEK_H

#include "bulkhead/store/effect.h"
#include "proxy.h"
#include "routing/pop_form.h"

struct peek_key {
	unsigned shard, partition;
	uint64_t version; /* of its partition */
	bool exists;
	bool has_queued_push;
	bool is_unreadable;       /* such as an expired key */
	struct stream_id last_id; /* of a stream */
};

struct peek {
	struct pop_form form;
	bool is_empty; /* at one instant, no key had anything for the command */
	unsigned home; /* otherwise: the only shard that it needs */
	/* The keys that were read. Those that are not the home's had nothing. */
	uint32_t count;
	struct peek_key keys[POP_ARGS_MAX];
	uint64_t empty_shards;          /* of the keys that had nothing, without the home */
	uint32_t epochs[BH_SHARDS_MAX]; /* quiet_epoch() before the reads */
};

/* What the caller knows beyond the arenas. */
struct peek_hint {
	bool is_new;       /* the command has just been received */
	bool is_retry;     /* an attempt on one shard has failed */
	bool expects_push; /* a push to the key at position `pushed` is on its way */
	uint32_t pushed;
};

/* Reads the keys, which are on `shards`, of a command that has no earlier request of c in flight.
 * Returns NULL if it needs a two-phase commit. The result is valid until the next call. */
const struct peek *peek_keys(const struct client *c, unsigned db, const struct command *cmd,
			     uint32_t argc, const struct arg *argv, uint64_t shards,
			     struct peek_hint hint);
/* Returns true if no key of the blocking command seems to have anything. This is only a
 * prediction. */
bool peek_will_block(const struct client *c, const struct command *cmd, uint32_t argc,
		     const struct arg *argv);

#endif
