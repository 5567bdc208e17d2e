/* The interface of src/search/vector/kernel, with a section for each file. */
#ifndef BULKHEAD_SEARCH_VECTOR_KERNEL_KERNEL_H
#define BULKHEAD_SEARCH_VECTOR_KERNEL_KERNEL_H

#include "bulkhead/search/vector/index.h"

/* ---- kernel.c ---- */

/* Inner products and squared distances, for each instruction set and element type. */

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

/* ---- simd ---- */

/*
 * The loop that all SIMD kernels share. The including file defines TARGET, the attribute that
 * enables its instructions, and passes:
 *
 *   load(p, left)       a register of `lanes` widened elements; `left` elements remain at p
 *   madd(sum, x, y)     sum + x * y
 *   total(sum)          the sum of the lanes
 *
 * Four independent sums hide the latency of madd.
 */

_Static_assert((int64_t)VECTOR_DIM_MAX *UINT8_MAX *UINT8_MAX <= INT32_MAX,
	       "the sums of integer kernels have 32 bits");

#define SIMD_LOOP(function, element, lanes, sum_type, total) \
	TARGET static double function(const void *a, const void *b, size_t n) \
	{ \
		const element *x = a, *y = b; \
		sum_type s0 = { 0 }, s1 = { 0 }, s2 = { 0 }, s3 = { 0 }; \
		for (; n >= 4 * lanes; n -= 4 * lanes, x += 4 * lanes, y += 4 * lanes) { \
			s0 = function##_step(s0, x, y, lanes); \
			s1 = function##_step(s1, x + lanes, y + lanes, lanes); \
			s2 = function##_step(s2, x + 2 * lanes, y + 2 * lanes, lanes); \
			s3 = function##_step(s3, x + 3 * lanes, y + 3 * lanes, lanes); \
		} \
		s0 = (s0 + s1) + (s2 + s3); \
		for (size_t i = 0; i < n; i += lanes) \
			s0 = function##_step(s0, x + i, y + i, n - i); \
		return total(s0); \
	}

#define SIMD_KERNELS(name, element, lanes, sum_type, load, madd, total) \
	TARGET static inline sum_type dot_##name##_step(sum_type sum, const void *x, \
							const void *y, size_t left) \
	{ \
		(void)left; \
		return madd(sum, load(x, left), load(y, left)); \
	} \
	TARGET static inline sum_type l2_##name##_step(sum_type sum, const void *x, const void *y, \
						       size_t left) \
	{ \
		(void)left; \
		__auto_type difference = load(x, left) - load(y, left); \
		return madd(sum, difference, difference); \
	} \
	SIMD_LOOP(dot_##name, element, lanes, sum_type, total) \
	SIMD_LOOP(l2_##name, element, lanes, sum_type, total)

#endif
