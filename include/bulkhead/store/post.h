/* Messages that the open transaction has for subscribers. They wait in private memory until the
 * transaction is about to end, are handed to the worker's sh->post.deliver, and are gone when it is
 * rolled back, wholly or to a savepoint.
 *
 * Worker only; nothing here blocks.
 */
#ifndef BULKHEAD_STORE_POST_H
#define BULKHEAD_STORE_POST_H

#include <string.h>

#include "bulkhead/ipc/message.h"
#include "bulkhead/store/shard.h"

/* In sh->post.letters, one after the other; the payload of a reply record follows, padded to 8:
 * struct message_head, the channel, the message. */
struct post_letter {
	uint64_t links; /* to which it goes, a bit each */
	uint64_t bytes; /* of the payload */
	uint64_t stamp; /* monotonic time of creation in ns; 0: not ordered across shards */
};

/* What one takes there. */
static inline size_t post_letter_bytes(const char *at)
{
	struct post_letter letter;
	memcpy(&letter, at, sizeof(letter));
	return sizeof(letter) + ((letter.bytes + 7) & ~7ull);
}

/* A range of stamps. */
struct post_stamps {
	uint64_t next, end;
	bool is_overrun; /* a message has found none left, or needs a transaction of its own */
};
/* From now on this process takes stamps from the range, which the caller owns. NULL: from the
 * clock. */
void post_use_stamps(struct post_stamps *stamps);

/* Adds a message for the links; `kind` as in struct message_head. Both parts are copied. */
void post_add(struct shard *sh, uint64_t links, uint32_t kind, const void *channel,
	      uint32_t channel_len, const void *message, size_t len);
/* Posts it to all subscribers of living links, also those whose patterns match, unless it is a
 * shard channel. Returns how many clients that are. In the open transaction. */
uint64_t post_publish(struct shard *sh, enum channel_kind kind, const void *channel,
		      uint32_t channel_len, const void *message, size_t len);
/* Has them delivered now, within the open transaction; otherwise its end does it. */
void post_deliver_all(struct shard *sh);
static inline void post_deliver(struct shard *sh)
{
	if (__builtin_expect(sh->post.letters.len > 0, 0))
		post_deliver_all(sh);
}
/* Forgets what was added beyond `len` bytes of letters. */
void post_cut(struct shard *sh, size_t len);

#endif
