#include "vector.h"

#define LINE_BYTES 64

/* The start of a vector is requested early, which also resolves its page. More of it follows
 * shortly before its turn, and the hardware prefetcher does the rest. */
#define START_AHEAD 8
#define BODY_AHEAD 1
#define BODY_BYTES_MAX 4096

void vnodes_measure(const struct vector_index *ix, enum measure how, struct point from,
		    const uint32_t *ids, size_t count, double *out)
{
	static double (*const functions[])(const struct space *, struct point, struct point) = {
		[MEASURE_ESTIMATE] = space_estimate,
		[MEASURE_EXACT] = space_distance,
		[MEASURE_LOWER_BOUND] = space_lower_bound,
	};
	const struct space *s = &ix->space;
	bool reads_codes = s->is_quantized && how != MEASURE_EXACT;
	const char *column = ix->columns[reads_codes ? COLUMN_CODES : COLUMN_ROWS].data;
	size_t stride = reads_codes ? s->code_bytes : s->row_bytes;
	size_t body_bytes = stride < BODY_BYTES_MAX ? stride : BODY_BYTES_MAX;

	for (size_t i = 0, starts = 0, bodies = 0; i < count; i++) {
		for (; starts < count && starts <= i + START_AHEAD; starts++) {
			__builtin_prefetch(column + ids[starts] * stride);
			if (!reads_codes && s->metric == VECTOR_COSINE)
				__builtin_prefetch(vnode_point(ix, ids[starts]).code);
		}
		for (; bodies < count && bodies <= i + BODY_AHEAD; bodies++) {
			const char *body = column + ids[bodies] * stride;
			for (size_t at = LINE_BYTES; at < body_bytes; at += LINE_BYTES)
				__builtin_prefetch(body + at);
			__builtin_prefetch(body + body_bytes - 1);
		}
		out[i] = functions[how](s, from, vnode_point(ix, ids[i]));
	}
}
