/* What the commands on streams share: ids among the arguments, looking up, replies of entries. */
#ifndef BULKHEAD_TYPES_STREAM_COMMAND_STREAM_ARGS_H
#define BULKHEAD_TYPES_STREAM_COMMAND_STREAM_ARGS_H

#include "types/common/command/handler.h"
#include "types/stream/store/stream_idmp.h"

#define ERR_NO_GROUP "NOGROUP No such key '%.*s' or consumer group '%.*s'"

/* Is the argument an id "ms" or "ms-seq"? Without a sequence number it is `missing_seq`. With
 * `ret_has_seq`, "ms-*" is one too. Changes nothing if not. */
bool stream_arg_id(const struct arg *a, uint64_t missing_seq, bool *ret_has_seq,
		   struct stream_id *ret);
/* Argument i as an id; answers an error if it is none. With `takes_ends`, "-" and "+" are ids. */
bool exec_stream_id(struct exec *x, uint32_t i, bool takes_ends, struct stream_id *ret);
/* Checks that the arguments from `first` to before `end` are ids, and answers the error if not. */
bool exec_stream_ids(struct exec *x, uint32_t first, uint32_t end);
/* Argument i as the begin or the end of an interval: "(" excludes the id itself. */
bool exec_stream_bound(struct exec *x, uint32_t i, bool is_end, struct stream_id *ret);

/* "COUNT n" and nothing else from argument i on; *ret stays if there is none. */
bool exec_stream_count(struct exec *x, uint32_t i, int64_t *ret);

static inline struct stream_name stream_arg_name(const struct arg *a)
{
	return (struct stream_name){ a->ptr, a->len };
}
/* For messages with "%.*s". */
#define ARG_TEXT(a) (int)((a)->len < 512 ? (a)->len : 512), (const char *)(a)->ptr

/* Opens the key in argument i for writing. Unless `absent` is NULL, that is the error if there is
 * no such key. */
bool stream_open(struct exec *x, uint32_t i, const char *absent, struct key *k,
		 struct stream_edit *ed);

/* "ERR unknown subcommand or wrong number of arguments …" */
void exec_error_subcommand(struct exec *x, const char *container);

void reply_stream_id(struct exec *x, struct stream_id id);
/* False: memory is too short; see exec_may_reply(). */
bool reply_stream_entry(struct exec *x, struct stream_entry *e);
/* The same as XREADGROUP CLAIM has it. */
bool reply_stream_claimed(struct exec *x, struct stream_entry *e, uint64_t idle_ms,
			  uint64_t deliveries);
/* An array of the entries, at most `count` unless that is 0. */
bool reply_stream_range(struct exec *x, const struct stream *s, struct stream_id low,
			struct stream_id high, uint64_t count, bool is_backward);

/* One more delivery. XNACK FATAL has set the highest number, which stays. */
static inline uint64_t stream_count_delivery(uint64_t count)
{
	return count + (count < INT64_MAX);
}
/* When the group's first entry will have been idle for so long; never 0, UINT64_MAX if none is
 * pending. The stream is this shard's. In stream_read.c. */
uint64_t stream_claim_due_ms(struct exec *x, const struct key *k, const struct stream *s,
			     struct stream_group *g, int64_t idle_ms);

/* ---- stream_references.c ---- */

/* What removing an entry does about the groups that have not acknowledged it. */
enum references { REFERENCES_UNSET, REFERENCES_KEEP, REFERENCES_DELETE, REFERENCES_ACKED };
/* True if *references is unset and the argument is KEEPREF, DELREF or ACKED, which sets it. */
bool stream_arg_references(const struct arg *a, enum references *references);
/* Trims the stream, which exists, and raises the event. Returns how many entries went. */
uint64_t stream_trim(struct exec *x, struct stream_edit *ed, const struct stream_trim *t,
		     enum references references);

/* ---- stream_idmp.c ---- */

/* IDMP and IDMPAUTO of XADD. */
struct idempotency {
	struct stream_idmp_record record; /* producer.len is 0 without the option */
	uint64_t digest[2];               /* the idempotent id of IDMPAUTO */
};
/* True if argument *i is one of them, which moves *i to its last argument; see x->is_error. */
bool stream_idempotency_option(struct exec *x, uint32_t *i, struct idempotency *o);
/* Completes the record from the fields, which begin at argument `first`. */
void stream_idempotency_digest(const struct exec *x, uint32_t first, struct idempotency *o);
/* If the entry was added before, answers its id and returns true. */
bool stream_reply_duplicate(struct exec *x, struct stream_edit *ed, const struct idempotency *o);

static inline bool stream_arg_is_sign(const struct arg *a, char c)
{
	return a->len == 1 && a->ptr[0] == c;
}

#endif
