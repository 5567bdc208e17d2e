/* What the readers and writers of the types share. */
#ifndef BULKHEAD_RDB_RDB_LOCAL_H
#define BULKHEAD_RDB_RDB_LOCAL_H

#include "bulkhead/base/num.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/store/pack.h"

#define RDB_MAGIC_REDIS "REDIS"
#define RDB_MAGIC_VALKEY "VALKEY"

/* The byte before a value. */
enum rdb_kind {
	RDB_STRING = 0,
	RDB_LIST = 1,
	RDB_SET = 2,
	RDB_ZSET = 3,
	RDB_HASH = 4,
	RDB_ZSET_2 = 5,
	RDB_MODULE_2 = 7,
	RDB_HASH_ZIPMAP = 9,
	RDB_LIST_ZIPLIST = 10,
	RDB_SET_INTSET = 11,
	RDB_ZSET_ZIPLIST = 12,
	RDB_HASH_ZIPLIST = 13,
	RDB_LIST_QUICKLIST = 14,
	RDB_STREAM_LISTPACKS = 15,
	RDB_HASH_LISTPACK = 16,
	RDB_ZSET_LISTPACK = 17,
	RDB_LIST_QUICKLIST_2 = 18,
	RDB_STREAM_LISTPACKS_2 = 19,
	RDB_SET_LISTPACK = 20,
	RDB_STREAM_LISTPACKS_3 = 21,
	/* From here on Valkey and Redis give the numbers different meanings. */
	RDB_HASH_VALKEY = 22,
	RDB_PATH_HASH_VALKEY = 23,
	RDB_HASH_METADATA = 24,
	RDB_HASH_LISTPACK_EX = 25,
	RDB_STREAM_LISTPACKS_4 = 26,
	RDB_STREAM_LISTPACKS_5 = 27,
	RDB_ARRAY = 28,
	RDB_HASH_TEMPLATE_LISTPACK = 29, /* for these four, see template.c */
	RDB_HASH_TEMPLATE_LISTPACK_REF = 30,
	RDB_HASH_TEMPLATE_ARRAY = 31,
	RDB_HASH_TEMPLATE_ARRAY_REF = 32,
	RDB_KIND__COUNT
};

/* What stands in its place where no key begins. */
enum rdb_operation {
	RDB_OP_HASH_TEMPLATE = 242, /* in Redis' files */
	RDB_OP_KEY_METADATA = 243,  /* likewise */
	RDB_OP_SLOT_IMPORT = 243,   /* in Valkey's */
	RDB_OP_SLOT_INFO = 244,
	RDB_OP_LIBRARY = 245,
	RDB_OP_LIBRARY_BEFORE_7_0 = 246,
	RDB_OP_MODULE = 247,
	RDB_OP_IDLE_SECONDS = 248,
	RDB_OP_USE_COUNT = 249,
	RDB_OP_AUX = 250,
	RDB_OP_SIZES = 251,
	RDB_OP_EXPIRE_MS = 252,
	RDB_OP_EXPIRE_SECONDS = 253,
	RDB_OP_SELECT = 254,
	RDB_OP_END = 255,
};

/* The form of a node of RDB_LIST_QUICKLIST_2. */
enum { RDB_NODE_PLAIN = 1, RDB_NODE_LISTPACK = 2 };

/* In RDB_ZSET, instead of the length of a score's text. */
enum { RDB_SCORE_NAN = 253, RDB_SCORE_PLUS_INF = 254, RDB_SCORE_MINUS_INF = 255 };

/* A field's expiry in RDB_HASH_VALKEY if it has none. */
#define RDB_VALKEY_NO_EXPIRY UINT64_MAX

/* Longest string in a value. */
#define RDB_STRING_MAX (512ull << 20)

/* A string that was read: a length and bytes, a small integer, or bytes compressed by LZF. `bytes`
 * lies in the input, in `digits` or in `owned`. */
struct rdb_string {
	const uint8_t *bytes;
	uint64_t len;
	void *owned;
	char digits[NUM_I64_MAX];
};

struct rdb_reader {
	const uint8_t *p, *end;
	uint64_t string_max; /* 0: RDB_STRING_MAX */
	/* Whose memory compressed strings take, and who is asked for it; NULL: private memory. */
	struct rdb_target *target;
	bool (*may_take)(struct rdb_target *t, uint64_t bytes, uint64_t blocks);
	unsigned module_version; /* of the RDB_MODULE_2 value that is being read */
};

static inline uint64_t rdb_rest(const struct rdb_reader *r)
{
	return (uint64_t)(r->end - r->p);
}

/* Is there memory for `bytes` bytes more, in `blocks` blocks? False is noted in the target. What
 * lies in the payload as it is stored was asked for when the request came. */
bool rdb_may_take(struct rdb_target *t, uint64_t bytes, uint64_t blocks);
/* The same for what the tables take beside an element's own bytes; to be called for each element
 * with its number, it asks for many at a time. */
bool rdb_may_add(struct rdb_target *t, uint64_t n);

/* All return false if the bytes are not of that form, or not enough. */
bool rdb_get_byte(struct rdb_reader *r, uint8_t *ret);
bool rdb_get_len(struct rdb_reader *r, uint64_t *ret);
/* To be released by rdb_string_fini(), also after false. */
bool rdb_get_string(struct rdb_reader *r, struct rdb_string *ret);
void rdb_string_fini(struct rdb_string *s);
/* Eight bytes, little endian. */
bool rdb_get_word(struct rdb_reader *r, uint64_t *ret);
bool rdb_get_double(struct rdb_reader *r, double *ret);
/* A field's expiry in RDB_HASH_VALKEY, as the store has it: 0 for none, at most HASH_EXPIRE_MAX. */
bool rdb_get_valkey_expiry(struct rdb_reader *r, uint64_t *ret);

/* The elements of a listpack that was read as a string, all of them known to be whole. */
struct rdb_listpack {
	const uint8_t *at, *end;
	uint64_t count;
};
/* May replace the bytes of `s`, which then owns them. */
bool rdb_listpack_open(struct rdb_string *s, struct rdb_listpack *ret);
/* The next element, as in a pack; NULL behind the last one. */
const uint8_t *rdb_listpack_next(struct rdb_listpack *lp);

enum { RDB_INTSET_HEAD_BYTES = 8 };

/* Several elements in one string: a listpack, an intset, a ziplist or a zipmap. */
struct rdb_packed {
	uint8_t kind;
	uint64_t count;         /* of elements in the whole; a pair is two */
	struct rdb_listpack lp; /* what is left of a listpack, */
	struct rdb_reader rest; /* or of the others */
	bool is_at_value;       /* in a zipmap */
	unsigned width;         /* of an intset's numbers */
	int64_t number;         /* that an intset has given last; their order is not checked */
};
/* Checks the whole string, which is of the container that values of this kind have. May replace
 * its bytes, as rdb_listpack_open() does. */
bool rdb_packed_open(struct rdb_packed *z, uint8_t kind, struct rdb_string *s);
/* Gives the elements in the order they are stored, then false. Each lies in the string or in its
 * own `digits`, and owns nothing. */
bool rdb_packed_next(struct rdb_packed *z, struct rdb_string *ret);
/* Takes the next element of a RDB_HASH_LISTPACK_EX, which is there, as an expiry. */
bool rdb_packed_expiry(struct rdb_packed *z, uint64_t *ret);

/* Gets field number n of a hash. False stops the reader. */
typedef bool (*rdb_field_fn)(void *arg, uint64_t n, const struct rdb_string *name,
			     const struct rdb_string *value);
/* Reads a RDB_HASH_TEMPLATE_LISTPACK or RDB_HASH_TEMPLATE_ARRAY. */
bool rdb_template_read(struct rdb_reader *r, uint8_t kind, rdb_field_fn take, void *arg);

/* A pack as a string with a listpack. */
void rdb_put_listpack(struct buf *out, const struct pack *pk);

void rdb_put_byte(struct buf *out, unsigned v);
void rdb_put_len(struct buf *out, uint64_t len);
/* Integers short, others as they are. */
void rdb_put_string(struct buf *out, const void *bytes, uint64_t len);
void rdb_put_word(struct buf *out, uint64_t word);
void rdb_put_double(struct buf *out, double v);

#endif
