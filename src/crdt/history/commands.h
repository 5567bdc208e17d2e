/* Changes as the RESP commands that repeat them, for an operator. */
#ifndef BULKHEAD_CRDT_HISTORY_COMMANDS_H
#define BULKHEAD_CRDT_HISTORY_COMMANDS_H

#include "bulkhead/crdt/wire.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/entry.h"

struct rdb_cursor;

#define LENGTH_UNKNOWN UINT64_MAX
/* Of a key that holds the source of PFMERGE, a payload, or a value that is being built. */
#define TEMPORARY_SUFFIX ":bulkhead:unsent"
/* Such a key expires so long after its last piece, in case the replay is interrupted. */
#define TEMPORARY_SECONDS "3600"

/* Appends the commands for an effect; none for an expiry or an eviction. Returns false, with
 * nothing appended, if only the key's whole value can express it. A list's insertion becomes RPUSH.
 * Removals from lists and trims of streams are left to commands_of_removal(), and
 * EFFECT_GROUP_SET to commands_of_group(). */
bool commands_of_effect(const struct effect *e, struct buf *out);
/* For the write of a string that a MARK_PATCH describes (marks.h). */
void commands_of_patch(const struct effect *e, uint64_t first_bit, unsigned bits, struct buf *out);
/* Turns the commands of a list's insertion into LPUSH. */
void commands_push_at_head(char *commands);
/* Replaces the id in the commands of a stream's entry by `*`. Returns how much later they begin. */
size_t commands_use_next_id(char *commands, size_t key_len);
void commands_of_group(const struct effect *e, bool creates, bool moves, struct buf *out);
/* For EFFECT_LIST_REMOVE and EFFECT_STREAM_TRIM, given the value's length afterwards. Returns false
 * like commands_of_effect(). */
bool commands_of_removal(const struct effect *e, uint64_t length, struct buf *out);
/* Appends the command that gives the key this value and TTL, or that deletes it for NULL. */
void commands_of_value(struct slice key, const struct entry *value, struct buf *out);
/* The same for a value of rdb_payload_has_pieces(), about so many bytes at a time. The commands
 * collect its DUMP in another key, and RESTORE checks that it is whole. Returns true after the
 * last. */
bool commands_of_value_piece(struct slice key, const struct entry *value, struct rdb_cursor *at,
			     uint64_t bytes, struct buf *out);
/* Returns true for a HyperLogLog. Its effects are raw bytes, which fit no other state of it. */
bool commands_need_union(const struct entry *value);
/* For such a value: appends the commands that add it to the key's, and set its TTL, if any. */
void commands_of_union(struct slice key, const struct entry *value, struct buf *out);

/* Returns a name in the key's slot that has the key's name and the suffix. The caller frees it. */
struct buf commands_name_beside(struct slice key, const char *suffix);
/* Returns true for the effect of XCFGSET. */
bool commands_set_limits(const struct effect *e);

#endif
