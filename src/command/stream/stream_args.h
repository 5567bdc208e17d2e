/* What the commands on streams share: ids among the arguments, looking up, replies of entries. */
#ifndef BULKHEAD_COMMAND_STREAM_STREAM_ARGS_H
#define BULKHEAD_COMMAND_STREAM_STREAM_ARGS_H

#include "bulkhead/store/mutate_stream.h"
#include "exec/exec-local.h"

#define ERR_NO_GROUP "NOGROUP No such key '%.*s' or consumer group '%.*s'"

/* Is the argument an id "ms" or "ms-seq"? Without a sequence number it is `missing_seq`. With
 * `ret_has_seq`, "ms-*" is one too. Changes nothing if not. */
bool stream_arg_id(const struct arg *a, uint64_t missing_seq, bool *ret_has_seq,
		   struct stream_id *ret);
/* Argument i as an id; answers an error if it is none. With `takes_ends`, "-" and "+" are ids. */
bool exec_stream_id(struct exec *x, uint32_t i, bool takes_ends, struct stream_id *ret);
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

static inline struct stream_name stream_consumer_name(const struct stream_consumer *c)
{
	return (struct stream_name){ c->name, c->name_len };
}

/* "ERR unknown subcommand or wrong number of arguments …" */
void exec_error_subcommand(struct exec *x, const char *container);

void reply_stream_id(struct exec *x, struct stream_id id);
/* False: memory is too short; see exec_may_reply(). */
bool reply_stream_entry(struct exec *x, struct stream_entry *e);
/* An array of the entries, at most `count` unless that is 0. */
bool reply_stream_range(struct exec *x, const struct stream *s, struct stream_id low,
			struct stream_id high, uint64_t count, bool is_backward);

#endif
