/* The reducers of GROUPBY. */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_REDUCE_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_REDUCE_H

#include "aggregate/set.h"

enum { REDUCER_INPUTS_MAX = 2, REDUCER_SAMPLE_MAX = 1000 };

struct reducer {
	const struct reducer_type *type;
	struct arg inputs[REDUCER_INPUTS_MAX]; /* the property, and that of FIRST_VALUE's BY */
	uint32_t columns[REDUCER_INPUTS_MAX];  /* theirs, set by the caller */
	uint32_t input_count;
	uint32_t sample_size;
	double quantile;
	bool is_descending;
	bool takes_first_row;
	bool needs_order; /* its result depends on that of the rows */
};

/* The state of one reducer in one group. Initially all zero. */
union accumulator {
	struct value_set set;
	struct {
		uint64_t count;
		union {
			struct {
				double number;
				union {
					double squares, rounding;
				};
			};
			struct {
				struct expr_value **sample;
				uint64_t seed;
			};
			struct expr_value *first; /* and after it the value that it is sorted by */
			double *numbers;
			uint64_t *hashes;
		};
	};
};

/* Reads the arguments of `REDUCE name`. On failure it sets their error. */
bool reducer_parse(struct arg name, struct arguments *args, struct reducer *r);

/* Both return false if the pool's budget has failed. The result lies in the pool. */
bool reducer_add(const struct reducer *r, union accumulator *a, struct row_pool *pool,
		 const struct expr_value *row);
bool reducer_result(const struct reducer *r, union accumulator *a, struct row_pool *pool,
		    struct expr_value *ret);

#endif
