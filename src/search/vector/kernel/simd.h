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
#ifndef BULKHEAD_SEARCH_VECTOR_KERNEL_SIMD_H
#define BULKHEAD_SEARCH_VECTOR_KERNEL_SIMD_H

#include "kernel/kernel.h"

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
