/* Writes a shard's keys in bounded memory (ADR 137).
 *
 * A shard's files are a sequence of effects. An effect on a key depends only on earlier effects on
 * its *lineage*, the names that renames connect, and on effects on whole databases or partitions.
 * A *batch* is a subsequence with all of these for some lineages, so it can be loaded alone.
 *
 *   lineage.c     which names belong together
 *   batch.c       the batch of a whole shard; reading and splitting a batch
 *   batch_load.c  loading it, in memory or in temporary files
 *   keys.c        splitting by lineage until the batches fit
 *   slices.c      splitting one hash, set or sorted set by element
 */
#ifndef BULKHEAD_LIBEXEC_EXPORT_BATCH_H
#define BULKHEAD_LIBEXEC_EXPORT_BATCH_H

#include "bulkhead/store/effect.h"
#include "export-local.h"
#include "temp.h"

/* The shard numbers, and so the addresses, of the copies that exist at the same time. */
enum { COPY_OF_BATCH, COPY_OF_SCAN, COPY_OF_CATALOG };

/* ---- lineage.c ---- */

/* Joins the lineages of the two names of a KEY_MOVE. */
void lineage_join(const struct effect *move);
/* Returns the lineage of the effect's key: a well-mixed number, or 0 if it has no key. */
uint64_t lineage_of(const struct effect *e);
/* Returns the number that a lineage has after the joins since it was obtained. */
uint64_t lineage_resolve(uint64_t lineage);

/* ---- batch.c ---- */

struct record {
	struct stored_effect stored;
	uint64_t position; /* among the shard's effects */
	uint64_t lineage;
};

enum { BATCH_PARTS_MAX = 128, ROUTE_TO_ALL = BATCH_PARTS_MAX, ROUTE_TO_NONE };

struct split {
	const struct batch *whole;
	/* Returns the index of the record's part, or ROUTE_TO_*. Always the same for a record. */
	unsigned (*route)(const struct split *split, const struct record *r);
	unsigned count;
	unsigned first_spooled; /* earlier parts are always read from `whole` */
	struct batch *parts;
};

struct batch {
	const struct source *source;
	const struct split *split; /* that it is a part of; NULL: it is the whole shard */
	bool is_spooled;
	struct spool spool;
	uint64_t weight; /* estimates the memory of its keys; 0: it has none */
	bool has_many_lineages;
	/* One of its lineages. If any has most of the weight, it is that one. */
	uint64_t dominant, dominant_lead;
};

/* Returns false to end the reading. */
typedef bool record_fn(void *arg, const struct record *r);

/* Passes the batch's records to `fn` in order. Returns false if `fn` has ended that. */
bool batch_read(const struct batch *b, record_fn *fn, void *arg);
/* Creates split->parts from the other members, in one pass. `whole` must outlive them. */
void split_init(struct split *split);
void split_fini(struct split *split);

struct survey {
	struct batch all;
	/* The files give a field a TTL or a stream idempotency records, even if only for a time. */
	bool may_need_newer_version;
};

/* Also loads the shard's libraries into `catalog`. Survey all shards before using any batch. */
void survey_shard(struct survey *s, const struct source *source, struct copy *catalog);

/* ---- batch_load.c ---- */

/* Sets the memory for a batch's data, and how keys record their use. */
void batch_configure(uint64_t memory, enum evict_policy policy, unsigned lfu_decay_minutes);
/* Returns the number of parts that the batch should be split into, below BATCH_PARTS_MAX. */
unsigned batch_parts_needed(const struct batch *b);
/* Has the contract of effect_apply(), for an effect on a key of `b`. */
typedef bool batch_apply_fn(const struct batch *b, struct shard *sh, const struct effect *e);
/* Returns the batch's data, or NULL if it does not fit into memory. `apply` may be NULL for
 * effect_apply(). One batch can be loaded at a time. */
const struct shard *batch_load(const struct batch *b, batch_apply_fn *apply);
/* The same in temporary files; never NULL. */
const struct shard *batch_load_paged(const struct batch *b, batch_apply_fn *apply);
void batch_unload(void);

/* ---- keys.c, slices.c ---- */

/* Writes all keys of the batch. Each call produces the same bytes. */
void keys_write(const struct batch *b, struct output *o);
/* The same for a batch of one lineage. Returns false, with nothing written, if it cannot be
 * sliced. */
bool slices_write(const struct batch *b, struct output *o);

#endif
