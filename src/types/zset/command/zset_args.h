/* What the commands of sorted sets share: bounds, and replies of members with their scores. */
#ifndef BULKHEAD_TYPES_ZSET_COMMAND_ZSET_ARGS_H
#define BULKHEAD_TYPES_ZSET_COMMAND_ZSET_ARGS_H

#include "types/common/command/handler.h"
#include "types/zset/store/mutate_zset.h"

enum zset_by { ZSET_BY_RANK, ZSET_BY_SCORE, ZSET_BY_LEX };

/* The members from rank `first` to before `end`; first ≥ end: none. */
struct zset_span {
	uint64_t first, end;
};

/* A range as the arguments give it. */
struct zset_range {
	enum zset_by by;
	struct zset_bound min, max;
	int64_t first, last; /* ranks, negative ones from the end */
};

/* Arguments `min` and `max`; with their words for an error and false if they are none. */
bool zset_read_range(struct exec *x, enum zset_by by, uint32_t min, uint32_t max,
		     struct zset_range *ret);
/* Where the range lies in the set. Ranks of a reverse range count from the end. */
struct zset_span zset_span_of(const struct entry *e, const struct zset_range *range,
			      bool is_reverse);

/* How members are written. */
enum zset_form {
	ZSET_MEMBERS,
	ZSET_FLAT,  /* member, score, member, score … */
	ZSET_PAIRS, /* [member, score] … */
};
/* What RESP2 and RESP3 do with WITHSCORES. */
enum zset_form zset_form_of(const struct exec *x, bool with_scores);
void zset_reply_head(struct exec *x, enum zset_form form, uint64_t n);
void zset_reply_element(struct exec *x, enum zset_form form, const struct zset_element *element);
/* Bytes that n members take at most in a reply, `bytes` in all themselves. */
uint64_t zset_reply_bytes(uint64_t n, uint64_t bytes);

/* Replaces the key, whatever it holds, by n members; 0 removes it. `source` is the entry that most
 * of them come from, or NULL. */
void zset_store(struct exec *x, const struct key *k, const struct zset_element *elements,
		uint64_t n, const struct entry *source);

#endif
