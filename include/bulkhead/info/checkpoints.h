/* Checkpoints of all shards, taken together: for INFO, LASTSAVE, and who waits for one.
 * Without a WAL, the figures describe the saves to the RDB file. */
#ifndef BULKHEAD_INFO_CHECKPOINTS_H
#define BULKHEAD_INFO_CHECKPOINTS_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/info/view.h"

struct checkpoints {
	uint64_t begun_ms;  /* wall clock: the oldest one that is under way; 0: none is */
	unsigned progress;  /* of those under way, in thousandths */
	uint64_t saved_ms;  /* all shards have one that is at least as new; 0: not all have one */
	uint64_t took_ms;   /* the longest of the last ones */
	uint64_t count;     /* of the shard that has made the fewest */
	uint64_t saves;     /* RDB files written; without rdb-on-save, the same as `count` */
	uint64_t bytes;     /* of all files */
	uint64_t changes;   /* since the last ones */
	uint64_t log_bytes; /* that the logs hold beyond them */
	/* Rises with each save that rdb-on-save must follow with an RDB file. */
	uint64_t rdb_number;
	bool is_wal_new;   /* its first checkpoints are incomplete, so it cannot be exported */
	bool has_failed;   /* one of the last ones */
	bool is_under_way; /* or was asked for */
	bool is_scheduled; /* a request waits behind an earlier one */
};
void checkpoints_look(const struct node_view *node, struct checkpoints *ret);
/* When all shards were saved last; before the first time, when the node was started. */
uint64_t checkpoints_last_ms(const struct node_view *node, const struct checkpoints *s);

#endif
