/* The undo records and the hooks of the BH_UNDO_CHECK build. */
#ifndef BULKHEAD_STORE_TX_TX_LOCAL_H
#define BULKHEAD_STORE_TX_TX_LOCAL_H

#include "bulkhead/store/tx.h"

/* One undo record. */
struct tx_record {
	uint8_t *target;
	const uint8_t *image;
	uint64_t len;
};

/* Memory without meaning when the transaction began. */
struct tx_range {
	uintptr_t begin;
	uint64_t len;
	bool is_block; /* allocated in this transaction, as opposed to spare capacity */
};

/* May this range be saved and restored? Arena or page header, but not seq and undo_len
 * themselves. */
bool tx_range_is_legal(const struct shard *sh, uint64_t address, uint64_t len);
/* Reads the record that ends at *at and moves *at to the end of the previous one. False if there is
 * no record that makes sense; *at is 0 after the first record. */
bool tx_record_before(const struct shard *sh, uint64_t *at, struct tx_record *ret);
/* Restores all images from `from` on, newest first; false, with nothing changed, if a record makes
 * no sense. */
bool tx_apply_undo(struct shard *sh, bool with_arena, uint64_t from);
/* Drops the records from `len` on; the transaction stays open. */
void tx_cut_undo(struct shard *sh, uint64_t len);
/* Returns the start of the area that has the record or gap which ends at `end`: the page's, or its
 * copy in the spill file. NULL: that file is missing. */
const uint8_t *undo_spill_area(const struct shardpage *page, uint64_t end);
/* Moves the records to the file once there are enough. Returns false if that has no room. */
bool undo_spill_move(struct shard *sh);
/* Drops the file's records from `len` on, after the page's undo_len has been lowered to that. */
void undo_spill_cut(struct shard *sh, uint64_t len);
/* Appends to tx.fresh. */
void tx_fresh_add(struct shard *sh, const void *ptr, uint64_t len, bool is_block);
/* Makes the shard's `seq` odd until the transaction ends. */
void tx_lock_shard(struct shard *sh);
/* After the commit or rollback: publishes `done`, and releases the transaction's locks. */
void tx_unlock(struct shard *sh);

#ifdef BH_UNDO_CHECK /* defined in tests/instrument */
/* Update, outdate and drop the map that tx_assert_locked() uses. */
void lock_check_begin(struct shard *sh);
void lock_check_end(struct shard *sh);
void lock_check_fini(struct shard *sh);
/* Proves that rolling back now would restore the state at the begin. */
void undo_check_prepare(struct shard *sh);
/* Right before the commit point: from here on this is the state to compare with. */
void undo_check_commit(struct shard *sh);
/* After a rollback: proves that the state is that at the begin. */
void undo_check_rollback(struct shard *sh);
void undo_check_begin(struct shard *sh);
void undo_check_reset(struct shard *sh);
void undo_check_fini(struct shard *sh);
#else
#define lock_check_begin(sh) ((void)(sh))
#define lock_check_end(sh) ((void)(sh))
#define lock_check_fini(sh) ((void)(sh))
#define undo_check_prepare(sh) ((void)(sh))
#define undo_check_commit(sh) ((void)(sh))
#define undo_check_rollback(sh) ((void)(sh))
#define undo_check_begin(sh) ((void)(sh))
#define undo_check_reset(sh) ((void)(sh))
#define undo_check_fini(sh) ((void)(sh))
#endif

#endif
