/* Byte queues, compactly stored vectors and sets of nodes. All are empty when zeroed. */
#ifndef BULKHEAD_MESH_UTIL_CONTAINERS_H
#define BULKHEAD_MESH_UTIL_CONTAINERS_H

#include "bulkhead/crdt/delta.h"
#include "bulkhead/mesh/partset.h"

/* Writers append to `buf`. */
struct fifo {
	struct buf buf;
	size_t head;
};

static inline uint64_t fifo_len(const struct fifo *q)
{
	return q->buf.len - q->head;
}

static inline struct slice fifo_bytes(const struct fifo *q)
{
	return (struct slice){ slice_of_buf(&q->buf).ptr + q->head, fifo_len(q) };
}

/* May move the remaining bytes. */
void fifo_consume(struct fifo *q, uint64_t bytes);
void fifo_free(struct fifo *q);

/* A vector with memory only for the spans in use: a whole one takes 6 KiB, and there are three per
 * peer and partition. */
struct stored_vector {
	struct vector *vector;
	uint64_t capacity;
};

const struct vector *stored_get(const struct stored_vector *s);
void stored_set(struct stored_vector *s, const struct vector *v);
/* Spans that do not fit are left out: the worker refuses their writes. */
void stored_add(struct stored_vector *s, const struct span *span);
void stored_join(struct stored_vector *s, const struct vector *v);
bool stored_includes(const struct stored_vector *s, const struct stored_vector *other);
void stored_free(struct stored_vector *s);

/* A vector for each partition. */
struct vectors {
	struct partset used;
	struct stored_vector of[BH_PARTITIONS];
};

void vectors_join(struct vectors *v, unsigned p, const struct vector *other);
void vectors_remove(struct vectors *v, unsigned p);
void vectors_free(struct vectors *v);

struct nodeset {
	uint64_t word[(NODE_ID_MAX + 1) / 64];
};

static inline bool nodeset_has(const struct nodeset *set, unsigned node_id)
{
	return set->word[node_id / 64] >> node_id % 64 & 1;
}

static inline void nodeset_add(struct nodeset *set, unsigned node_id)
{
	set->word[node_id / 64] |= 1ull << node_id % 64;
}

/* On the wire: the ids as varints, ended by 0; and four u64. */
void nodeset_put(struct buf *out, const struct nodeset *set);
void nodeset_read(struct wire *in, struct nodeset *ret);
void partset_put(struct buf *out, const struct partset *set);
struct partset partset_read(struct wire *in);

#endif
