/* What the files of bulkhead-export --unsent share (ADR 249).
 *
 *   unsent.c           finds the writes that the primary lacks, shard by shard
 *   unsent_commands.c  turns effects and values into commands
 *   unsent_order.c     joins the shards' parts into transactions, and writes the file
 */
#ifndef BULKHEAD_LIBEXEC_EXPORT_UNSENT_LOCAL_H
#define BULKHEAD_LIBEXEC_EXPORT_UNSENT_LOCAL_H

#include "bulkhead/crdt/wire.h"
#include "bulkhead/log/cut.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/entry.h"

/* ---- unsent_commands.c ---- */

/* Returns true if the effect's commands depend on the key's value. */
bool commands_need_value(const struct effect *e);
/* Appends the commands for an effect, if it has any. `before` is the value that the effect meets,
 * or NULL. Returns false, with nothing appended, if only the whole new value can express it. */
bool commands_of_effect(const struct effect *e, const struct entry *before, struct buf *out);
/* Appends the command that gives the key this value and TTL, or that deletes it for NULL. */
void commands_of_value(struct slice key, const struct entry *value, struct buf *out);
/* Appends a command that names the key and changes nothing. */
void commands_of_mention(struct slice key, struct buf *out);
void commands_of_select(unsigned db, struct buf *out);

/* ---- unsent_order.c ---- */

/* One shard's part of a transaction. Its commands follow it. */
struct unsent_part {
	struct log_point cut;   /* the earliest one that includes it */
	struct log_point point; /* of its section */
	uint64_t stamp;
	uint64_t key, shards; /* of its cross-shard operation, or as in struct wal_view */
	uint64_t bytes;
	uint32_t first_db, last_db;
	bool is_whole; /* a frame that this node's clients wrote on one shard */
};

/* `parts` has those of one shard after the other, each in the order of its WAL. Those of shard i
 * end at ends[i]. */
void unsent_write_in_order(int fd, struct slice parts, const size_t *ends, unsigned shards);

#endif
