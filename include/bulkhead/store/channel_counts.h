/* Numbers of subscribers by channel, in a process's private heap.
 *
 * A reader gets every count once, and then each that changes. It may be arbitrarily slow: it skips
 * to a channel's latest count, so the table needs no queue for it. Any process; nothing blocks.
 */
#ifndef BULKHEAD_STORE_CHANNEL_COUNTS_H
#define BULKHEAD_STORE_CHANNEL_COUNTS_H

#include <stdint.h>

#include "bulkhead/base/list.h"
#include "bulkhead/ipc/message.h"

struct channel_name {
	enum channel_kind kind;
	uint32_t len;
	const uint8_t *ptr;
};

struct channel_count {
	struct channel_name name;
	uint64_t clients; /* 0 only until all readers have got that */
	struct list link;
	unsigned unread; /* by so many readers */
};

struct channel_counts {
	void *tree;
	struct list order; /* counts by their last change, and the readers' positions */
	unsigned readers;
	uint64_t bytes;
};

/* Closed when zeroed. Must not move while it is open. */
struct channel_reader {
	struct channel_count position;
};

typedef void channel_count_fn(const struct channel_count *c, void *arg);

void channel_counts_init(struct channel_counts *t);
/* Empties the table, which stays usable. It has no open reader. */
void channel_counts_clear(struct channel_counts *t);
uint64_t channel_counts_get(const struct channel_counts *t, struct channel_name name);
/* Copies the name. */
void channel_counts_set(struct channel_counts *t, struct channel_name name, uint64_t clients);
/* Visits the counts above 0. `visit` may set the one that it is given to 0. */
void channel_counts_each(const struct channel_counts *t, channel_count_fn *visit, void *arg);

/* Both do nothing if the reader is in that state already. */
void channel_reader_open(struct channel_counts *t, struct channel_reader *r);
void channel_reader_close(struct channel_counts *t, struct channel_reader *r);
/* Passes the next count to `visit`, which may be NULL. Returns false if there is none. */
bool channel_reader_next(struct channel_counts *t, struct channel_reader *r,
			 channel_count_fn *visit, void *arg);

#endif
