/* Sets of partitions, byte queues and compactly stored vectors. All are empty when zeroed. */
#ifndef BULKHEAD_MESH_CONTAINERS_H
#define BULKHEAD_MESH_CONTAINERS_H

#include "bulkhead/ipc/limits.h"
#include "bulkhead/replica/delta.h"

struct partset {
	uint64_t word[BH_PARTITIONS / 64];
};

static inline bool partset_has(const struct partset *set, unsigned p)
{
	return set->word[p / 64] >> p % 64 & 1;
}

static inline void partset_add(struct partset *set, unsigned p)
{
	set->word[p / 64] |= 1ull << p % 64;
}

static inline void partset_remove(struct partset *set, unsigned p)
{
	set->word[p / 64] &= ~(1ull << p % 64);
}

/* Returns the first member from `p` on, or BH_PARTITIONS. */
static inline unsigned partset_next(const struct partset *set, unsigned p)
{
	for (; p < BH_PARTITIONS; p = (p | 63) + 1) {
		uint64_t rest = set->word[p / 64] >> p % 64;
		if (rest != 0)
			return p + (unsigned)__builtin_ctzll(rest);
	}
	return BH_PARTITIONS;
}

static inline bool partset_is_empty(const struct partset *set)
{
	return (set->word[0] | set->word[1] | set->word[2] | set->word[3]) == 0;
}

/* The body may change the set. */
#define PARTSET_RANGE(p, set, first, end) \
	for (unsigned p = partset_next(set, first); p < (end); p = partset_next(set, p + 1))
#define PARTSET_EACH(p, set) PARTSET_RANGE (p, set, 0, BH_PARTITIONS)

unsigned partset_count(const struct partset *set);
void partset_join(struct partset *set, const struct partset *other);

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

#endif
