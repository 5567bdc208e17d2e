/* What the commands of several types share. A function that takes the command and returns false
 * has answered with an error. */
#ifndef BULKHEAD_TYPES_COMMON_COMMAND_HANDLER_H
#define BULKHEAD_TYPES_COMMON_COMMAND_HANDLER_H

#include "bulkhead/base/rand.h"
#include "exec/exec-local.h"

#define ERR_NOT_POSITIVE "ERR value is out of range, must be positive"

/* ---- arguments ---- */

/* These two answer the error, and return false. */
static inline bool refuse(struct exec *x, const char *error)
{
	exec_error(x, error);
	return false;
}
bool refuse_arity(struct exec *x);

/* Integer argument i. Unlike in exec_i64_within(), `error` is only for one below `min`. */
bool read_at_least(struct exec *x, uint32_t i, int64_t min, const char *error, int64_t *ret);
/* An integer whose sign has a meaning of its own: not -2^63, which has no opposite. */
bool read_signed_count(struct exec *x, uint32_t i, int64_t *ret);

/* ---- keys ---- */

/* The value of the key in argument i, or NULL, for returning its content. False: WRONGTYPE. */
static inline bool lookup_read(struct exec *x, uint32_t i, enum value_type type, struct entry **ret)
{
	struct key k;
	exec_key(x, i, &k);
	*ret = exec_lookup(x, &k);
	return exec_is_type(x, *ret, type);
}

/* The same for changing it. */
static inline bool lookup_write(struct exec *x, uint32_t i, enum value_type type,
				struct key *ret_key, struct entry **ret)
{
	exec_key(x, i, ret_key);
	*ret = exec_lookup_write(x, ret_key);
	return exec_is_type(x, *ret, type);
}

/* ---- pops ---- */

/* Finds the first of `count` keys, from argument `first` on, from which the command may pop. *ret
 * is NULL if there is none. */
bool lookup_poppable(struct exec *x, uint32_t first, uint32_t count, enum value_type type,
		     struct key *ret_key, struct entry **ret);

/* How LMPOP and ZMPOP differ. */
struct mpop {
	enum value_type type;
	enum exec_awaited awaited;
	uint16_t command; /* the form that does not wait */
	const char *name;
	const char *head, *tail; /* the words for the two ends */
	/* Removes up to n elements, and answers them as an array. */
	void (*pop)(struct exec *x, const struct key *k, struct entry *e, bool at_head, uint64_t n);
};

/* Runs NAME [timeout] numkeys key [key …] END [COUNT count]. */
void mpop_run(struct exec *x, const struct mpop *how, bool has_timeout);

/* ---- random elements ---- */

/* The count in argument 2, and the only `option` that may follow it and double the reply. */
bool read_random_count(struct exec *x, const char *option, int64_t *ret, bool *ret_has_option);

/* Takes the shard's generator for many draws, and gives it back. */
struct rng draws_begin(const struct exec *x);
void draws_end(struct exec *x, const struct rng *rng);

/* What has been drawn: a set of numbers other than 0, by open addressing, at most half full. */
struct drawn {
	uint64_t *slots;
	uint64_t mask;
};

void drawn_init(struct drawn *d, uint64_t capacity);
void drawn_fini(struct drawn *d);
/* Returns false if the number was there. */
bool drawn_add(struct drawn *d, uint64_t number);

#endif
