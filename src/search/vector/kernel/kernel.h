/* Inner products and squared distances, for each instruction set and element type. */
#ifndef BULKHEAD_SEARCH_VECTOR_KERNEL_KERNEL_H
#define BULKHEAD_SEARCH_VECTOR_KERNEL_KERNEL_H

#include "bulkhead/search/vector/index.h"

/* Vectors are padded with zeros to a multiple of this many elements. */
#define KERNEL_BLOCK 16

/* Both take `n` elements, a multiple of KERNEL_BLOCK. The results for integers are exact. */
struct kernel {
	double (*dot)(const void *a, const void *b, size_t n);
	double (*l2)(const void *a, const void *b, size_t n);
};

struct kernel_set {
	const char *name;
	bool (*is_supported)(void); /* by this CPU; NULL: by all */
	struct kernel of[VECTOR_TYPE__COUNT];
};

/* Initializes `of` with the functions dot_TYPE and l2_TYPE. */
#define KERNEL_TABLE \
	{ \
		[VECTOR_FLOAT32] = { dot_f32, l2_f32 }, [VECTOR_FLOAT64] = { dot_f64, l2_f64 }, \
		[VECTOR_FLOAT16] = { dot_f16, l2_f16 }, [VECTOR_BFLOAT16] = { dot_bf16, l2_bf16 }, \
		[VECTOR_INT8] = { dot_i8, l2_i8 },      [VECTOR_UINT8] = { dot_u8, l2_u8 }, \
	}

/* The scalar set computes in double precision, so it also serves where a float overflows. */
extern const struct kernel_set kernels_scalar, kernels_avx2, kernels_avx512, kernels_neon;

/* Returns the sets that this CPU supports, the fastest at rank 0, and NULL after the last. */
const struct kernel_set *kernels_supported(unsigned rank);

#endif
