#include "util/containers.h"

#include "bulkhead/base/mem.h"

enum { FIFO_KEEP_BYTES = 4 << 20 };

void fifo_consume(struct fifo *q, uint64_t bytes)
{
	q->head += bytes;
	if (q->head == 0 || q->head < fifo_len(q))
		return;
	buf_drain(&q->buf, q->head, FIFO_KEEP_BYTES);
	q->head = 0;
}

void fifo_free(struct fifo *q)
{
	if (q->buf.data != NULL)
		buf_free(&q->buf);
	q->head = 0;
}

const struct vector *stored_get(const struct stored_vector *s)
{
	static const struct vector empty;
	return s->vector != NULL ? s->vector : &empty;
}

/* Not inlined, so that object size checks do not take the short allocation for an error. */
static __attribute__((noinline)) void grow(struct stored_vector *s, uint64_t spans)
{
	size_t head = offsetof(struct vector, span);
	void *memory = mem_realloc(s->vector, head + spans * sizeof(struct span));
	if (s->capacity == 0)
		memset(memory, 0, head);
	s->vector = memory;
	s->capacity = spans;
}

void stored_set(struct stored_vector *s, const struct vector *v)
{
	if (v->count > s->capacity)
		grow(s, v->count + 1);
	if (s->vector != NULL)
		vector_copy(s->vector, v);
}

void stored_add(struct stored_vector *s, const struct span *span)
{
	if (stored_get(s)->count == s->capacity)
		grow(s, s->capacity + 2);
	(void)vector_add(s->vector, span);
}

void stored_join(struct stored_vector *s, const struct vector *v)
{
	for (uint64_t i = 0; i < v->count; i++)
		stored_add(s, &v->span[i]);
}

bool stored_includes(const struct stored_vector *s, const struct stored_vector *other)
{
	return vector_includes(stored_get(s), stored_get(other));
}

void stored_free(struct stored_vector *s)
{
	if (s->vector != NULL)
		mem_free(s->vector);
	*s = (struct stored_vector){ 0 };
}

void vectors_join(struct vectors *v, unsigned p, const struct vector *other)
{
	stored_join(&v->of[p], other);
	partset_add(&v->used, p);
}

void vectors_remove(struct vectors *v, unsigned p)
{
	stored_free(&v->of[p]);
	partset_remove(&v->used, p);
}

void vectors_free(struct vectors *v)
{
	PARTSET_EACH (p, &v->used)
		vectors_remove(v, p);
}

void nodeset_put(struct buf *out, const struct nodeset *set)
{
	for (unsigned i = 0; i < sizeof(set->word) / sizeof(*set->word); i++) {
		for (uint64_t rest = set->word[i]; rest != 0; rest &= rest - 1)
			wire_put_varint(out, i * 64 + (unsigned)__builtin_ctzll(rest));
	}
	wire_put_varint(out, 0);
}

void nodeset_read(struct wire *in, struct nodeset *ret)
{
	*ret = (struct nodeset){ 0 };
	for (uint64_t id = wire_varint(in); id != 0; id = wire_varint(in)) {
		if (wire_require(in, id <= NODE_ID_MAX))
			ret->word[id / 64] |= 1ull << id % 64;
	}
}

void partset_put(struct buf *out, const struct partset *set)
{
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		wire_put_u64(out, set->word[i]);
}

struct partset partset_read(struct wire *in)
{
	struct partset set;
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		set.word[i] = wire_u64(in);
	return set;
}
