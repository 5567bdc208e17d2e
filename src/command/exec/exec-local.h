/* What handlers share: reading arguments, looking keys up, the replies that many give.
 *
 * Without CMD_COPIES_ARGS, arguments lie in memory that a hostile proxy can change at any time. So
 * keys and numbers are read through these functions, which copy first and judge the copy; a value
 * is only ever handed to one mutator.
 */
#ifndef BULKHEAD_COMMAND_EXEC_EXEC_LOCAL_H
#define BULKHEAD_COMMAND_EXEC_EXEC_LOCAL_H

#include "bulkhead/command/exec.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/notify.h"

/* Longest string, Redis' default of proto-max-bulk-len. */
#define STRING_BYTES_MAX (512ull << 20)

/* True if the argument is `word` (lower case) in any case. */
bool exec_arg_is(const struct arg *a, const char *word);

/* Integer argument i; answers `error` (NULL: ERR_NOT_INT) and returns false if it is none. */
bool exec_i64(struct exec *x, uint32_t i, const char *error, int64_t *ret);
/* The same for what Redis keeps in an int, which has words of its own for a number out of range. */
bool exec_int(struct exec *x, uint32_t i, const char *error, int *ret);
/* The same for a number in [min, max], with `error` for everything else. */
bool exec_i64_within(struct exec *x, uint32_t i, int64_t min, int64_t max, const char *error,
		     int64_t *ret);
/* A score, a weight, a coordinate; answers `error` (NULL: ERR_NOT_FLOAT). */
bool exec_double(struct exec *x, uint32_t i, const char *error, double *ret);
/* Turns positions that may count from the end (-1: the last) into places of `count` elements, both
 * ends included. False: the range is empty. */
bool exec_clip_range(int64_t count, int64_t *start, int64_t *end);
/* Database number; answers "ERR DB index is out of range". */
bool exec_db(struct exec *x, uint32_t i, unsigned *ret);

/* What strtoul() takes, as in Redis: an empty text is 0, and signs are allowed. */
bool exec_cursor(struct exec *x, uint32_t arg, uint64_t *ret);
#define ERR_NOVALUES "ERR NOVALUES option can only be used in HSCAN"

/* Argument i as a key, over a private copy. Without CMD_COPIES_ARGS two such keys can be in use at
 * a time: the third call overwrites the first copy. A key of a shard that takes no part sets
 * x->is_foreign; the handler may go on, for all it does will be undone. */
void exec_key(struct exec *x, uint32_t i, struct key *ret);

/* Is it this shard's key? With x->home keys of others may be looked up too: their entries are only
 * read, and changed by exec_ship(). */
bool exec_is_own(const struct exec *x, const struct key *k);
/* Runs the command (an enum command_id) with these arguments, of which the first is its name, on
 * the shard of `k`, as part of this one; appends its reply to `reply` (NULL: not wanted). False: it
 * could not be done, and x is aborted. Entries of that shard that were looked up before mean
 * nothing any more. */
bool exec_ship(struct exec *x, const struct key *k, uint16_t command, uint32_t argc,
	       const struct arg *argv, struct buf *reply);
struct arg exec_key_arg(const struct key *k);
/* value_bytes(), wherever the entry lies. */
uint64_t exec_value_bytes(const struct exec *x, const struct entry *e, uint64_t samples);

/* The command found nothing, and waits for one of `count` keys, which the arguments from `first` on
 * name, each `step` behind the other. False: it cannot wait, and answers that there is nothing.
 * Nothing has been changed, and nothing is answered. */
bool exec_wait(struct exec *x, enum exec_awaited kind, uint32_t first, uint32_t count,
	       uint32_t step, uint64_t timeout_ms);
/* Argument i of a waiting command is to be read as these bytes when it is tried again. */
void exec_wait_change(struct exec *x, uint32_t i, const void *bytes, uint32_t len);
/* A timeout in seconds, or in ms; answers the error. */
bool exec_timeout(struct exec *x, uint32_t i, uint64_t *ret_ms);
bool exec_timeout_ms(struct exec *x, uint32_t i, uint64_t *ret_ms);

/* All three remove the key first if it has expired and is this shard's.
 * For returning the value: marks the key as used. This one and the next count a hit or a miss. */
struct entry *exec_lookup(struct exec *x, const struct key *k);
/* For looking at a key without using it: EXISTS, TTL, OBJECT. */
struct entry *exec_peek(struct exec *x, const struct key *k);
/* For writing: mutators count as use, so this does not. */
struct entry *exec_lookup_write(struct exec *x, const struct key *k);
/* For a walk over keys: returns true if `e` has expired. After the walk, exec_walk_end() removes
 * those keys if the shard must (shard.removes_expired); it may abort x. */
bool exec_walk_skips(const struct exec *x, const struct entry *e);
void exec_walk_end(struct exec *x);

/* True if `e` is NULL or of the type; else answers WRONGTYPE. */
bool exec_is_type(struct exec *x, const struct entry *e, enum value_type type);
bool exec_is_string(struct exec *x, const struct entry *e);
/* Is there memory for a collection's `elements` more elements of `bytes` bytes in all, beyond what
 * the request itself brought? If not, aborts the command with the error. */
bool exec_may_store(struct exec *x, uint64_t bytes, uint64_t elements);
/* Longest string that the settings allow. */
uint64_t exec_string_max(const struct exec *x);
/* Is there memory for a string that grows to `len` bytes? If not, answers the error. Ask before
 * anything is changed. */
bool exec_may_hold_string(struct exec *x, uint64_t len);
/* The string as a bulk reply; nil for NULL. False: memory is too short for a reply of this size,
 * and the whole reply is now that error. Ask before anything is changed. */
bool exec_reply_string(struct exec *x, const struct entry *e);
/* The same answer for other replies with `len` bytes more. */
bool exec_may_reply(struct exec *x, uint64_t len);
/* Like these two, for a stored element. The first one that a command removes needs no room. */
bool exec_may_reply_element(struct exec *x, uint64_t len);
bool exec_reserve_element(struct exec *x, uint64_t len);

/* A keyspace event of a key of x->db; what mutators tell themselves is in store/notify.h. */
static inline void exec_notify(const struct exec *x, const struct key *k, unsigned class,
			       const char *event)
{
	notify(x->sh, x->db, k, class, event);
}

/* Now plus what the client gave: turns `value` (seconds if in_seconds) with `base_ms` into
 * absolute ms. False: it does not fit. May be negative. */
bool exec_expiry(int64_t value, bool in_seconds, int64_t base_ms, int64_t *ret_ms);
/* Answers "ERR invalid expire time in 'NAME' command". */
void exec_error_expiry(struct exec *x);

/* Returns the shard that has the key or channel. */
static inline unsigned exec_owner(const struct exec *x, const void *name, uint32_t len)
{
	return partition_shard(key_partition(name, len), x->shards);
}

#endif
