/* Splits a server's output into replies, and sets aside what answers no request. No I/O. */
#ifndef BULKHEAD_CTL_SHADOW_REPLIES_H
#define BULKHEAD_CTL_SHADOW_REPLIES_H

#include "bulkhead/resp/writer.h"
#include "shadow/call.h"

struct replies {
	struct buf in; /* append to it */
	size_t used;
	struct resp_skipper skipper;
	int64_t channels, patterns, shard_channels; /* subscriptions */
	uint32_t confirmed;                         /* channels of the call that is answered */
	bool is_resp3;
};

enum reply_kind {
	REPLY_INCOMPLETE,
	REPLY_BAD,
	REPLY_MESSAGE, /* Pub/Sub */
	REPLY_OTHER,   /* another push, or a confirmation that is not the last */
	REPLY_ANSWER,
};

void replies_init(struct replies *r);
void replies_fini(struct replies *r);

/* `oldest` is the oldest unanswered call, or NULL. The reply is valid until the next call. */
enum reply_kind replies_next(struct replies *r, const struct call *oldest, const char **ret_reply,
			     size_t *ret_len);

static inline bool replies_are_subscribed(const struct replies *r)
{
	return r->channels + r->patterns + r->shard_channels > 0;
}

#endif
