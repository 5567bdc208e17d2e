/*
 * Distances between the vectors of one index.
 *
 * Memory bandwidth limits a search, so a FLOAT32 or FLOAT64 vector (its row) has a copy with one
 * byte per element (its code). The code records how far it is from the row. That gives a lower
 * bound of every distance, which keeps scans exact, and shows when an estimate is too coarse to
 * guide a graph search. Codes need no training, and reported distances always come from the rows.
 */
#ifndef BULKHEAD_SEARCH_VECTOR_SPACE_H
#define BULKHEAD_SEARCH_VECTOR_SPACE_H

#include "kernel/kernel.h"

struct space {
	enum vector_type type;
	enum vector_metric metric;
	uint32_t dim, padded_dim;
	size_t vector_bytes;          /* without padding */
	size_t row_bytes, code_bytes; /* multiples of 16 */
	bool is_quantized;            /* otherwise a code has only `row_square` */
	struct kernel row_kernel, code_kernel;
	double trusted_ratio; /* least squared distance of a usable estimate, in squared errors */
	double rounding;      /* bound of a kernel's relative error */
};

/* Stands for the vector low + step * bytes[i]. For COSINE that approximates the normalized row. */
struct code {
	double row_square, square; /* squared lengths of the row and of this vector */
	float low, step;
	float error;  /* bound of the Euclidean distance between the two; may be infinite */
	uint32_t sum; /* of the bytes */
	uint8_t bytes[];
};

struct point {
	void *row;
	struct code *code;
};

void space_init(struct space *s, const struct vector_config *config);

/* Fills the row and the code of `to` from a finite vector. */
void space_encode(const struct space *s, const void *vector, struct point to);

/* Returns the distance between the rows, never NaN. */
double space_distance(const struct space *s, struct point a, struct point b);

/* Returns a value near space_distance(), from the codes if they are precise enough. */
double space_estimate(const struct space *s, struct point a, struct point b);

/* Returns the standard deviation of space_estimate(), assuming independent rounding errors. */
double space_noise(const struct space *s, struct point a, struct point b);

/* Returns at most space_distance(), never NaN. */
double space_lower_bound(const struct space *s, struct point a, struct point b);

#endif
