/* Building and changing streams, below the mutators: nothing here emits effects or marks the key
 * as changed. In the open transaction.
 */
#ifndef BULKHEAD_TYPES_STREAM_STORE_STREAM_LOCAL_H
#define BULKHEAD_TYPES_STREAM_STORE_STREAM_LOCAL_H

#include "keyspace/value-local.h"
#include "types/stream/store/stream_idmp.h"

enum { STREAM_ENTRY_DELETED = 1, STREAM_ENTRY_SAME_NAMES = 2 };

/* A group that was given up has a row too, under this encoding, so that it goes in steps. */
enum { STREAM_GROUP_ENCODING = ENCODING_HASHTABLE };
extern const struct value_ops value_ops_stream_group;
/* Likewise for idempotency records. */
enum { STREAM_IDMP_ENCODING = ENCODING_SKIPLIST };
extern const struct value_ops value_ops_stream_idmp;

/* ---- nodes: stream.c ---- */

/* What is at the begin of an entry. `p` is behind the names, or behind another entry; the entry's
 * end is returned. */
const uint8_t *stream_entry_read(struct stream_node *node, struct stream_id first, const uint8_t *p,
				 struct stream_entry *ret, bool *ret_deleted);
/* The last node that begins at the id or before it; the end if there is none. */
struct otree_pos stream_node_before(const struct stream *s, struct stream_id id);

/* ---- changing entries: stream_change.c ---- */

/* The id is not above s->last, and no entry has it. Sets length, but not `added`. */
void stream_insert(struct shard *sh, struct stream *s, struct stream_id id,
		   const struct stream_fields *f);
/* False: there is none. */
bool stream_remove(struct shard *sh, struct stream *s, struct stream_id id);
/* Removes the oldest entries, `count` ≤ length of them. */
void stream_drop_oldest(struct shard *sh, struct stream *s, uint64_t count);

/* ---- changing groups: stream_group.c ---- */

void stream_group_remove(struct shard *sh, struct stream *s, struct stream_group *g);
/* Its pending entries go with it. */
void stream_consumer_remove(struct shard *sh, struct stream_group *g, struct stream_consumer *c);
void stream_pending_set(struct shard *sh, struct stream_group *g, struct stream_consumer *c,
			struct stream_id id, uint64_t time_ms, uint64_t count);
void stream_pending_remove(struct shard *sh, struct stream_group *g, struct stream_id id,
			   struct stream_pending *p);

struct stream_delivery stream_delivery_of(struct stream_id id, const struct stream_pending *p);

/* ---- idempotency: stream_idmp.c ---- */

/* The producer must have a record. */
struct stream_idmp_record stream_idmp_oldest_of(const struct stream *s,
						struct stream_name producer);
bool stream_idmp_remove(struct shard *sh, struct stream *s, const struct stream_idmp_record *r);
/* Gives up the facts and all records. */
void stream_idmp_drop(struct shard *sh, struct stream *s);
void stream_idmp_copy(struct shard *sh, struct stream *to, const struct stream *from);
/* Fill in the fields of IDMP_SET; of IDMP_PUT and IDMP_REMOVE. In stream_tell.c. */
void stream_tell_idmp_facts(struct effect *effect, const struct stream_idmp_facts *f, bool clears);
void stream_tell_idmp_record(struct effect *effect, const struct stream_idmp_record *r);

/* ---- a group as a value: value_stream_group.c ---- */

struct stream_group *stream_group_copy(struct shard *sh, const struct stream_group *from);
void stream_group_digest(const struct stream_group *g, uint8_t sum[VALUE_DIGEST_BYTES]);
/* For otree_shed() of a tree of struct stream_item: frees what the item points to. */
void stream_item_free(void *item, void *sh);
uint64_t stream_group_bytes(const struct shard *sh, const struct stream_group *g);

#endif
