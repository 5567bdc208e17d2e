/* Applies a batch to an empty copy, one transaction per record, so that the undo area stays small.
 *
 * The limit is checked after each record. A short record can create a large value (SETRANGE,
 * BF.RESERVE), so the store also aborts a transaction before it exceeds shard.node_ceiling.
 * Whether a batch fits into memory depends only on its records. */
#include <sys/mman.h>
#include <sys/param.h>
#include <sysexits.h>

#include "export-local.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"

enum {
	MEMORY_MIN = 16 << 10,
	PARTS_MIN = 4,
	MARGIN_SHARE = 4,               /* parts are planned for 1/n more than their weight */
	FIXED_OVERHEAD_BYTES = 4 << 20, /* a chunk of each size class; no split reduces it */
	CHECK_BYTES = 1 << 20,          /* of paged growth between two looks at the free space */
	FREE_US = 10000,
};

static struct {
	uint64_t memory, now_ms;
	enum evict_policy policy;
	unsigned lfu_decay_minutes;
} config;

static struct copy copy;

struct loading {
	const struct batch *batch;
	batch_apply_fn *apply;
	const struct record *record;
	uint64_t check_at; /* the footprint at which the ceiling is set anew */
};

void batch_configure(uint64_t memory, enum evict_policy policy, unsigned lfu_decay_minutes)
{
	config.memory = MAX(memory, MEMORY_MIN);
	config.now_ms = clock_real_ms(); /* idle times must not change between two passes */
	config.policy = policy;
	config.lfu_decay_minutes = lfu_decay_minutes;
}

unsigned batch_parts_needed(const struct batch *b)
{
	const uint64_t parts = (b->weight + b->weight / MARGIN_SHARE) / config.memory + 1;
	return parts < PARTS_MIN ? PARTS_MIN : (unsigned)MIN(parts, BATCH_PARTS_MAX - 1);
}

static uint64_t footprint(void)
{
	const uint64_t overhead = arena_overhead_bytes(&copy.sh);
	return arena_used_bytes(&copy.sh) + overhead - MIN(overhead, FIXED_OVERHEAD_BYTES);
}

static void set_ceiling(struct loading *ld)
{
	const uint64_t room = copy.is_paged ? temp_room() : config.memory;
	copy.sh.node_ceiling = footprint() + MIN(room, ARENA_BYTES_MAX);
	ld->check_at = copy.is_paged ? footprint() + CHECK_BYTES : UINT64_MAX;
}

static void apply_and_commit(void *arg)
{
	const struct loading *ld = arg;
	const struct stored_effect *stored = &ld->record->stored;
	const struct effect *e = stored->effect;
	bool fits;
	if (e->partition == EFFECT_ALL_PARTITIONS)
		fits = wal_apply_to_all(&copy.sh, e, stored->first, stored->last);
	else if (ld->apply != NULL && e->key != NULL)
		fits = ld->apply(ld->batch, &copy.sh, e);
	else
		fits = effect_apply(&copy.sh, e);
	if (!fits)
		fatal(EX_DATAERR,
		      "the files of shard %u are corrupt: a record is inconsistent with "
		      "earlier records",
		      ld->batch->source->shard);
	tx_commit(&copy.sh);
}

static bool load_record(void *arg, const struct record *r)
{
	struct loading *ld = arg;
	ld->record = r;
	tx_begin(&copy.sh);
	if (tx_try(&copy.sh, apply_and_commit, ld) != TX_SHORT_OF_NOTHING) {
		tx_rollback(&copy.sh);
		return false;
	}
	while (lazyfree_step(&copy.sh, FREE_US))
		;
	const uint64_t bytes = footprint();
	if (bytes > copy.sh.node_ceiling)
		return false;
	if (bytes >= ld->check_at)
		set_ceiling(ld);
	return true;
}

static bool may_abort(struct shard *sh)
{
	(void)sh;
	return true;
}

static bool load(const struct batch *b, batch_apply_fn *apply)
{
	struct loading ld = { .batch = b, .apply = apply };
	copy.sh.now_ms = config.now_ms;
	copy.sh.policy = config.policy;
	copy.sh.lfu_decay_minutes = config.lfu_decay_minutes;
	copy.sh.account.may_abort = may_abort;
	copy.sh.account.heap_bytes =
		UINT64_MAX; /* the heap does not count: temp_heap.c bounds it */
	set_ceiling(&ld);
	return batch_read(b, load_record, &ld);
}

const struct shard *batch_load(const struct batch *b, batch_apply_fn *apply)
{
	copy_begin(&copy, COPY_OF_BATCH, MIN(config.memory, b->weight));
	if (load(b, apply))
		return &copy.sh;
	batch_unload();
	return NULL;
}

const struct shard *batch_load_paged(const struct batch *b, batch_apply_fn *apply)
{
	copy_begin_paged(&copy, COPY_OF_BATCH);
	/* With readahead, each store would keep many pages in the cache and write them to disk. */
	(void)madvise(copy.sh.arena, copy.space, MADV_RANDOM);
	if (!load(b, apply))
		temp_exhausted();
	(void)madvise(copy.sh.arena, copy.space, MADV_NORMAL);
	return &copy.sh;
}

void batch_unload(void)
{
	copy_end(&copy);
}
