/* The replies to the commands that direct reads can serve. */
#ifndef BULKHEAD_PROXY_DIRECT_ANSWER_H
#define BULKHEAD_PROXY_DIRECT_ANSWER_H

#include "bulkhead/store/reader.h"
#include "proxy.h"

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

#endif
