/* The mutators: the only way to change the dataset. Each runs in the open transaction, touches what
 * it changes, keeps counters, expiry index and stamps right, and emits its effect if a sink is
 * attached. Commands are written with them and with the pure lookups of keyspace.h.
 *
 * Where an entry is passed it must be the live entry of `k` in `db`, found in this transaction; the
 * mutator returns the entry's new place, because an entry may move. A value passed in may lie in
 * another key's entry (what a transaction removes stays readable until its end), but not in the one
 * that is written.
 *
 * All functions: worker only, in the open transaction unless they say that they change nothing,
 * after arena_has_room(). `db` is below BH_DBS.
 */
#ifndef BULKHEAD_STORE_MUTATE_H
#define BULKHEAD_STORE_MUTATE_H

#include "bulkhead/store/effect.h"
#include "bulkhead/store/keyspace.h"

#define TTL_KEEP UINT64_MAX /* leave the key's expiry as it is */
#define TTL_NONE 0ull

/* If the key has expired: removes it, emits the removal, counts it, unless the shard keeps what has
 * expired. Returns the entry if it is there and alive, else NULL. */
struct entry *mut_lookup_write(struct shard *sh, unsigned db, const struct key *k);
/* For commands that return the value: the same, and counts a hit or a miss; with `touch` the key
 * counts as used. */
struct entry *mut_lookup_read(struct shard *sh, unsigned db, const struct key *k, bool touch);

/* Creates or overwrites the key with a string. `expire_ms` absolute, TTL_NONE or TTL_KEEP. A value
 * that is the canonical text of an int64 is stored as an integer. `old` is mut_lookup_write()'s
 * answer. */
struct entry *mut_string_set(struct shard *sh, unsigned db, const struct key *k, struct entry *old,
			     const void *value, uint64_t len, uint64_t expire_ms);
/* Writes bytes at `offset`, growing with zero bytes (SETRANGE, SETBIT, APPEND with offset =
 * length). `e` NULL creates the key. Result is at most 512 MiB: the caller checked. */
struct entry *mut_string_patch(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			       uint64_t offset, const void *bytes, uint64_t len);
/* Replaces the string by a similar one, which becomes "raw" and keeps the expiry. The WAL gets only
 * the differences. Both have at most EDITS_STRING_MAX bytes. */
struct entry *mut_string_update(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
				const uint8_t *value, uint32_t len);
/* Creates or overwrites the key with a "raw" string of `len` bytes, 1 … 512 MiB by the caller.
 * `fill` writes them where they stay; what it reads may be the value that is overwritten. */
typedef void (*string_fill_fn)(uint8_t *bytes, uint64_t len, void *arg);
struct entry *mut_string_fill(struct shard *sh, unsigned db, const struct key *k, struct entry *old,
			      uint64_t len, uint64_t expire_ms, string_fill_fn fill, void *arg);
/* Integer increment; the caller checked type and overflow; `result` is the value to store. */
struct entry *mut_counter_add(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			      int64_t delta, int64_t result);
struct entry *mut_counter_add_float(struct shard *sh, unsigned db, const struct key *k,
				    struct entry *e, const char *delta, size_t delta_len,
				    const char *result, size_t result_len);
/* Absolute expiry in ms, or TTL_NONE to persist. */
struct entry *mut_ttl_set(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			  uint64_t expire_ms);
void mut_key_remove(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
		    enum remove_reason why);
/* Makes `k` in `db`, where `old` is (or NULL), a copy of `from` with its expiry. Takes time in
 * proportion to the value. */
struct entry *mut_value_copy(struct shard *sh, const struct entry *from, unsigned db,
			     const struct key *k, struct entry *old);
/* Moves the value and expiry of `from`, which is removed, to `k` in `db`. O(1), apart from the
 * overwritten value, unless the value must be emitted: to another partition, or for a merge. */
struct entry *mut_value_move(struct shard *sh, unsigned from_db, const struct key *from_key,
			     struct entry *from, unsigned db, const struct key *k,
			     struct entry *old);
/* Tells `sink` the effects that create the target of `move` with its current value. For a sink that
 * has just received the KEY_MOVE and may not know its source. */
void mut_emit_move_target(struct shard *sh, const struct effect *move, struct effect_sink *sink);
/* Makes room for a long string to grow to `len` bytes without being moved. It has no effect. */
void mut_string_reserve(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			uint64_t len);
/* Empties one database, or all with EFFECT_ALL_DBS: O(partitions); the memory is freed in steps. */
void mut_flush(struct shard *sh, unsigned db);
/* The same for one partition, where `db` may also be the staged counterpart of a visible database.
 * The caller tells tracking clients. */
void mut_flush_partition(struct shard *sh, unsigned db, unsigned partition);
/* The context of its effect on a member: the tables that it has detached, or NULL. */
struct flushed_partition {
	const struct keyspace *db[BH_MEMBER_DBS];
};
void mut_swapdb(struct shard *sh, unsigned a, unsigned b);
/* The same for the partitions first … last alone, for reading what another shard had written. No
 * effect is told. */
void mut_flush_partitions(struct shard *sh, unsigned db, unsigned first, unsigned last);
void mut_swapdb_partitions(struct shard *sh, unsigned a, unsigned b, unsigned first, unsigned last);

/* LRU/LFU bookkeeping of one access (OBJECT FREQ/IDLETIME, eviction). Mutators that write an entry
 * do it by themselves. Direct readers are not disturbed by it. */
void mut_touch_access(struct shard *sh, struct entry *e);
/* The same for a client's read, which peers hear of. */
void mut_note_read(struct shard *sh, unsigned db, const struct key *k, struct entry *e);
/* Under an LRU policy: time since the last access, in steps of a second. Changes nothing. */
uint64_t entry_idle_ms(const struct shard *sh, const struct entry *e);
/* Under an LFU policy: the use counter, decayed until now, 0 … 255. Changes nothing. */
unsigned entry_lfu(const struct shard *sh, const struct entry *e);
void mut_set_idle(struct shard *sh, struct entry *e, uint64_t idle_seconds); /* RESTORE IDLETIME */
void mut_set_lfu(struct shard *sh, struct entry *e, unsigned freq);          /* RESTORE FREQ */

#endif
