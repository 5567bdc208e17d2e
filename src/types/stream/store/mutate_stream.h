/* The mutators of streams. A command opens the stream of a key and makes any number of changes;
 * the first one creates the key if it is absent, and marks it as changed.
 *
 * All functions: worker only, in the open transaction; see mutate.h.
 */
#ifndef BULKHEAD_TYPES_STREAM_STORE_MUTATE_STREAM_H
#define BULKHEAD_TYPES_STREAM_STORE_MUTATE_STREAM_H

#include "bulkhead/store/mutate.h"
#include "types/stream/store/stream.h"

struct stream_edit {
	struct shard *sh;
	const struct key *key;
	struct entry *entry; /* NULL: the key is absent */
	struct stream *stream;
	unsigned db;
	bool is_renewed;
};

/* While writes are recorded for replication, two effects have a field that is not encoded:
 * STREAM_TRIM has the first removed id in `id`, and the GROUP_SET of mut_group_advance() this in
 * `count`. */
enum { GROUP_SET_BY_READING = 1 };

/* A new entry: names and values in turn, as elements of packs. */
struct stream_fields {
	const uint8_t *elements;
	uint64_t bytes; /* at most STREAM_ENTRY_BYTES_MAX */
	uint64_t fields;
};

/* Appends a value as an element. */
void stream_put_element(struct buf *out, const void *bytes, uint64_t len);
/* Bytes that appending to the stream may copy, beyond the new entry. */
uint64_t stream_append_cost(const struct stream *s);

/* `e` is the live entry of `k`, a stream, or NULL. */
void mut_stream_open(struct stream_edit *ed, struct shard *sh, unsigned db, const struct key *k,
		     struct entry *e);

/* For XADD * on a cluster member: returns an id, `lowest` or above, that no other node generates.
 * Counts as a change. */
struct stream_id mut_stream_unique_id(struct stream_edit *ed, struct stream_id lowest);
/* The id is above stream->last; in a merge, any free id but 0-0. The elements must not lie in this
 * stream. */
void mut_stream_add(struct stream_edit *ed, struct stream_id id, const struct stream_fields *f);
/* False, and nothing changes, if there is no such entry. */
bool mut_stream_remove(struct stream_edit *ed, struct stream_id id);
/* Removes the oldest entries; count ≤ stream->length. */
void mut_stream_trim(struct stream_edit *ed, uint64_t count);
/* `last` is not below any entry. */
void mut_stream_set_id(struct stream_edit *ed, struct stream_id last, struct stream_id max_deleted,
		       uint64_t added);

/* Creates the group, or changes what it has read. */
struct stream_group *mut_group_set(struct stream_edit *ed, struct stream_name name,
				   struct stream_id last, int64_t entries_read);
/* The same for a group that moves forward by reading. */
void mut_group_advance(struct stream_edit *ed, const struct stream_group *g, struct stream_id last,
		       int64_t entries_read);
void mut_group_remove(struct stream_edit *ed, struct stream_group *g);
/* Creates the consumer, or changes its times. */
struct stream_consumer *mut_consumer_set(struct stream_edit *ed, struct stream_group *g,
					 struct stream_name name, int64_t seen_ms,
					 int64_t active_ms);
/* Its pending entries go with it. */
void mut_consumer_remove(struct stream_edit *ed, struct stream_group *g, struct stream_consumer *c);
/* Makes the entry one that is pending for the consumer, whoever had it before. */
void mut_pending_set(struct stream_edit *ed, struct stream_group *g, struct stream_consumer *c,
		     struct stream_id id, uint64_t time_ms, uint64_t count);
/* False if it was not pending. */
bool mut_pending_remove(struct stream_edit *ed, struct stream_group *g, struct stream_id id);

/* Keeps s->quiet_groups up to date. No effect is emitted. */
void stream_group_set_standing(struct shard *sh, struct stream *s, struct stream_group *g,
			       enum stream_standing standing);

/* Fills g->deliveries, which is then kept up to date until nothing is pending. So only groups that
 * use CLAIM pay for it. No effect is emitted. */
void stream_group_index(struct shard *sh, unsigned partition, struct stream_group *g);

/* ---- building ---- */

/* A stream that no key holds yet, with state STREAM_BUILDING: undo remembers nothing of each of
 * its entries. Its words that no function here changes are the caller's to set. */
struct stream *stream_create(struct shard *sh);
/* The id is above s->last. Sets length and last, but not `added`. */
void stream_append(struct shard *sh, struct stream *s, struct stream_id id,
		   const struct stream_fields *f);
/* Add a group to a stream, a consumer to a group; there must be none of the name. */
struct stream_group *stream_group_add(struct shard *sh, struct stream *s, struct stream_name name);
struct stream_consumer *stream_consumer_add(struct shard *sh, struct stream_group *g,
					    struct stream_name name);
struct stream_pending *stream_pending_create(struct shard *sh, uint64_t time_ms, uint64_t count);
/* Makes the absent key hold what was built. */
struct entry *mut_stream_place(struct shard *sh, unsigned db, const struct key *k,
			       struct stream *s);

#endif
