/* The interface of src/proxy/direct, with a section for each file. */
#ifndef BULKHEAD_PROXY_DIRECT_DIRECT_H
#define BULKHEAD_PROXY_DIRECT_DIRECT_H

#include <stdbool.h>

#include "bulkhead/store/reader.h"
#include "proxy.h"

struct answer;

/* ---- answer.c ---- */

/* The replies to the commands that direct reads can serve. */

struct answer {
	const struct keyed_call *call;
	uint32_t argc;
	const struct arg *argv;
	int resp;
	const struct read_entry *const *entries; /* one per key; NULL for an absent key */
	struct buf *out;
	/* Asked before each piece of a long text, of which `left` bytes are still to be copied. */
	bool (*may_copy)(const struct answer *a, uint64_t left);
};

/* Replies up to here are built without asking. */
enum { ANSWER_SHORT_BYTES = 64 << 10 };

struct answer_kind {
	/* Appends the reply, which is valid only if the snapshot is. Returns false to leave the
	 * command to the worker, which also words all errors. */
	bool (*write)(const struct answer *a);
	bool is_access; /* for LRU and LFU */
	bool is_timed;  /* it can be slow, although its reply is short */
};

/* Returns NULL if the command is no direct read. */
const struct answer_kind *answer_kind_of(const struct command *cmd);

/* ---- range.c ---- */

/* Direct reads of lists and sorted sets by position or score. Each is an answer_kind's `write`. */

bool range_lindex(const struct answer *a);
bool range_lrange(const struct answer *a);
bool range_zcount(const struct answer *a);
bool range_zrange(const struct answer *a);
bool range_zrangebyscore(const struct answer *a);
bool range_zrank(const struct answer *a);
bool range_zrevrange(const struct answer *a);
bool range_zrevrangebyscore(const struct answer *a);
bool range_zrevrank(const struct answer *a);

#endif
