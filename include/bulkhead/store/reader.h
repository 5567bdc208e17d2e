/* Direct reads: a proxy answers a read-only command from the shards' arenas without asking their
 * workers (PROTOCOLS 3). Nothing found in an arena is trusted: every pointer is checked and every
 * walk is bounded. No function blocks.
 *
 *   1. arena_read_begin() on the partition of every key
 *   2. arena_read_includes() on each shard, with a horizon that was read after all of step 1
 *   3. lookups, whose results may be arbitrary
 *   4. arena_read_is_valid() on each partition; only then do the results count
 */
#ifndef BULKHEAD_STORE_READER_H
#define BULKHEAD_STORE_READER_H

#include "bulkhead/base/buf.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/keyspace.h"

struct arena_view {
	const struct arena *arena;
	const struct shardpage *page;
	uint64_t bytes; /* mapped */
};

enum {
	READ_VALUE_MAX = 16 << 10, /* copied at once; a longer value is read in pieces */
	READ_PACK_MAX = 8 << 10,
	READ_PACK_PADDING = 16,
	READ_COPIES_BYTES = 9 << 10, /* of one command; they bound its work in the proxy */
	READ_RANGE_MAX = 128,        /* elements */
	READ_TOGETHER_MAX = 32,      /* lookups whose cache misses overlap */
};

enum read_result {
	READ_FOUND,
	READ_ABSENT,
	READ_ASK, /* ask the worker: expired, too long, torn, … */
};

/* A private copy of a key's header. The pointers lead into the arena. */
struct read_entry {
	const struct arena_view *view;
	enum value_type type;
	enum value_encoding encoding;
	uint64_t expire_ms; /* 0: never */
	uint32_t idle_s;    /* as far as the worker knows; meaningless under LFU */
	uint32_t embedded_len;
	const uint8_t *embedded; /* NULL if the value has a block */
	const void *block;       /* not checked yet */
};

/* A checked range in the arena, in a read_collection, or in `digits`; so it is never copied. That
 * of a compressed string or field is private, and lasts until the next one is located. */
struct read_text {
	const uint8_t *bytes;
	uint64_t len;
	char digits[NUM_I64_MAX];
};

struct read_collection {
	const struct read_entry *entry;
	uint32_t pack_bytes;
	uint8_t pack[READ_PACK_MAX + READ_PACK_PADDING];
};

struct read_copies {
	uint64_t used;
	uint8_t room[READ_COPIES_BYTES + READ_PACK_PADDING];
};

/* Consecutive elements of a list or sorted set. */
struct read_range {
	uint64_t first, count;
	bool with_scores;
};

struct read_element {
	struct read_text text;
	double score; /* if the range asks for it */
};

/* A position in a sorted set: before the member with this score and name. Without a name, it is
 * before all members with the score, or after them. */
struct read_bound {
	double score;
	const uint8_t *name;
	uint32_t len;
	bool is_after;
};

struct read_lookup {
	struct key key;
	unsigned shard;
	const struct arena_view *view;
};

/* Waits briefly for a transaction that changes the partition. Returns false if it does not end. */
bool arena_read_begin(const struct arena_view *view, unsigned partition, uint64_t *ret_seq);
/* Has the shard committed all cross-shard transactions up to this sequence number? */
bool arena_read_includes(const struct arena_view *view, uint64_t horizon);
/* Is the partition unchanged since arena_read_begin()? */
bool arena_read_is_valid(const struct arena_view *view, unsigned partition, uint64_t seq);

/* An expired key and a hash with expiring fields give READ_ASK. */
enum read_result arena_read_entry(const struct arena_view *view, unsigned db, const struct key *k,
				  uint64_t now_ms, struct read_entry *ret);

/* The same for several keys, which is faster. Sets each of `found` to its entry, or to NULL for an
 * absent key. Returns how many keys come before the first READ_ASK. */
unsigned arena_read_entries(const struct read_lookup *lookups, unsigned count, unsigned db,
			    uint64_t now_ms, struct read_entry *entries,
			    const struct read_entry **found);

/* In the functions below, false means READ_ASK. */

/* Locates a string's value. False for other types. */
bool arena_read_text(const struct read_entry *e, struct read_text *ret);
/* The same for its length alone. */
bool arena_read_length(const struct read_entry *e, uint64_t *ret);
/* False, with nothing appended, above READ_VALUE_MAX. */
bool arena_read_append(const struct read_text *text, struct buf *out);
/* Counts the elements of a list, hash, set or sorted set. */
bool arena_read_count(const struct read_entry *e, uint64_t *ret);
/* Prepares lookups in a hash, set or sorted set. `e` must outlive `ret`. */
bool arena_read_open(const struct read_entry *e, struct read_collection *ret);
/* Lookups in a hash, a set and a sorted set respectively; the caller has checked the type. */
enum read_result arena_read_field(const struct read_collection *c, const uint8_t *name,
				  uint32_t len, struct read_text *ret);
enum read_result arena_read_member(const struct read_collection *c, const uint8_t *name,
				   uint32_t len);
enum read_result arena_read_score(const struct read_collection *c, const uint8_t *name,
				  uint32_t len, double *ret);
/* Iterates over a pack, from *cursor = 0 until READ_ABSENT. Other encodings give READ_ASK. */
enum read_result arena_read_next(const struct read_collection *c, uint32_t *cursor,
				 struct read_text *ret);
/* Visits all fields of a hash, until `visit` returns false. False also for a large table. */
typedef bool (*read_field_fn)(const struct read_text *name, const struct read_text *value,
			      void *arg);
bool arena_read_fields(const struct read_collection *c, read_field_fn visit, void *arg);
/* Locates range->count > 0 elements of a list or sorted set; the caller has checked the type. False
 * above READ_RANGE_MAX, or if it takes many steps to reach the first. */
bool arena_read_range(const struct read_entry *e, const struct read_range *range,
		      struct read_element *ret);
/* Counts the members of a sorted set that precede the bound. */
bool arena_read_rank(const struct read_entry *e, const struct read_bound *bound, uint64_t *ret);

/* Returns a private, well-formed entry with the same value and expiry, but without its name. The
 * value must be a string, or a hash, set or sorted set of one block. Returns NULL for any other,
 * or if `c` has no room. */
struct entry *arena_read_copy(const struct read_entry *e, struct read_copies *c);

/* These two are complete reads, with their own validation. */

/* Which links have clients that are subscribed to anything of this kind, as channels.h numbers
 * them. False: ask the owner. Never blocks. Proxy. */
bool arena_read_listeners(const struct arena_view *view, enum channel_kind kind,
			  uint64_t *ret_links);
/* Adds the database's committed keys to *sum, and sets *ret_seq for arena_read_is_unchanged().
 * Returns false if a transaction is open. */
bool arena_read_key_count(const struct arena_view *view, unsigned db, uint64_t *sum,
			  uint64_t *ret_seq);
bool arena_read_is_unchanged(const struct arena_view *view, uint64_t seq);
/* Has the database no keys? False also if only the owner can tell. `tau` is the horizon. */
bool arena_read_is_empty(const struct arena_view *view, unsigned db, uint64_t tau);

/* Copies the script with this SHA-1. Needs no arena_read_begin(), but may miss a script while the
 * owner is adding or removing others. Finds nothing until the owner has run SCRIPT FLUSH
 * `flushes` times. Any process. */
bool arena_read_script(const struct arena_view *view, const uint8_t sha[HASH_SHA1_SIZE],
		       uint64_t flushes, struct buf *ret);

#endif
