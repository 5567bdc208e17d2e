/* Finds the records in a transaction's log that later ones have made obsolete. It knows no format:
 * the log's owner describes each record, in order, and then cuts out what it is told. Worker only.
 *
 * Replaying the pruned records gives the same final state as replaying all.
 */
#ifndef BULKHEAD_STORE_PRUNE_H
#define BULKHEAD_STORE_PRUNE_H

#include "bulkhead/store/effect.h"
#include "bulkhead/store/keyspace.h"

/* For less, the time to look costs more than the bytes. */
enum { PRUNE_BYTES_MIN = 1024 };

enum prune_action {
	PRUNE_CHANGES,
	PRUNE_REPLACES, /* gives the same result whatever the key held, and if it was absent */
	PRUNE_REMOVES,  /* a key that has to exist */
	PRUNE_MOVES,    /* the absent key takes over the value of `source` */
};

/* The name has to stay valid until prune_finish() returns. */
struct prune_key {
	const uint8_t *name;
	uint32_t len;
	uint16_t db, partition;
};

struct prune_record {
	enum prune_action action;
	bool is_dependent; /* it may go only together with the key's previous record */
	struct prune_key key, source;
	uint64_t stamp;
	uint64_t begin, end; /* in the log */
};

/* Bytes of the log to replace by the next `text_len` bytes of prune.text. The log before the end of
 * a cut never gets longer, so cuts can be made in place. */
struct prune_cut {
	uint64_t begin, end, text_len;
};

/* The owner sets the first group, and clears the rest. */
struct prune {
	struct shard *sh;
	/* Appends records that remove the key, whether it exists or not. They may take twice the
	 * length of its name plus 64 bytes. */
	void (*put_removal)(const struct prune_key *key, uint64_t stamp, struct buf *out);
	/* Returns true if the shard has nothing under the key. NULL: it has no entry. */
	bool (*is_absent)(const struct shard *sh, unsigned db, const struct key *k);
	uint64_t value_bytes_min; /* the records of a smaller value stay */

	struct buf runs, histories;
	uint32_t *slots;
	uint32_t slot_count, latest;
	uint32_t first_open; /* the runs before it lie behind a barrier */
	bool lacks_memory;

	struct buf cuts, text; /* the result */
};

/* Other nodes raise keyspace events from the records that they get. So if this node has events for
 * writes enabled, a log of so many bytes for other nodes is kept whole, as far as memory allows.
 * Returns the value_bytes_min for that. */
uint64_t prune_announced_bytes(const struct shard *sh, uint64_t log_bytes);

/* Describes an effect on a key, without its place in the log. */
struct prune_record prune_record_of(const struct effect *e);
/* Passes `put` the effects that remove the key, whether it exists or not. */
void prune_put_removing_effects(const struct prune_key *key, uint64_t stamp, struct buf *out,
				void (*put)(const struct effect *e, struct buf *out));

/* Records that concern no key are left out, and stay. */
void prune_add(struct prune *p, const struct prune_record *record);
/* The next record depends on all keys. */
void prune_barrier(struct prune *p);
/* Call it after the last record. Returns the cuts in the order of the log. */
const struct prune_cut *prune_finish(struct prune *p, size_t *ret_count);
void prune_fini(struct prune *p);
/* Does the last two for a log that lies in a buffer, and makes the cuts. */
void prune_apply(struct prune *p, struct buf *log);

#endif
