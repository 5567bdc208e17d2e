#include "kernel/kernel.h"

#if defined(__x86_64__)
#include <immintrin.h>

#define TARGET __attribute__((target("avx512f,avx512bw")))

typedef int16_t i16x32 __attribute__((vector_size(64)));
typedef int32_t i32x16 __attribute__((vector_size(64)));

/* A register takes two blocks of bytes, and the last one may be missing. */
TARGET static inline __m256i load_bytes(const void *p, size_t left)
{
	return left > KERNEL_BLOCK ? _mm256_loadu_si256(p)
				   : _mm256_zextsi128_si256(_mm_loadu_si128(p));
}

#define LOAD_F32(p, left) _mm512_loadu_ps(p)
#define LOAD_F64(p, left) _mm512_loadu_pd(p)
#define LOAD_F16(p, left) _mm512_cvtph_ps(_mm256_loadu_si256(p))
#define LOAD_BF16(p, left) \
	((__m512)_mm512_slli_epi32(_mm512_cvtepu16_epi32(_mm256_loadu_si256(p)), 16))
#define LOAD_I8(p, left) ((i16x32)_mm512_cvtepi8_epi16(load_bytes(p, left)))
#define LOAD_U8(p, left) ((i16x32)_mm512_cvtepu8_epi16(load_bytes(p, left)))

#define MADD_F32(sum, x, y) _mm512_fmadd_ps(x, y, sum)
#define MADD_F64(sum, x, y) _mm512_fmadd_pd(x, y, sum)
#define MADD_INT(sum, x, y) ((sum) + (i32x16)_mm512_madd_epi16((__m512i)(x), (__m512i)(y)))

#define TOTAL_INT(v) _mm512_reduce_add_epi32((__m512i)(v))

SIMD_KERNELS(f32, float, 16, __m512, LOAD_F32, MADD_F32, _mm512_reduce_add_ps)
SIMD_KERNELS(f64, double, 8, __m512d, LOAD_F64, MADD_F64, _mm512_reduce_add_pd)
SIMD_KERNELS(f16, uint16_t, 16, __m512, LOAD_F16, MADD_F32, _mm512_reduce_add_ps)
SIMD_KERNELS(bf16, uint16_t, 16, __m512, LOAD_BF16, MADD_F32, _mm512_reduce_add_ps)
SIMD_KERNELS(i8, int8_t, 32, i32x16, LOAD_I8, MADD_INT, TOTAL_INT)
SIMD_KERNELS(u8, uint8_t, 32, i32x16, LOAD_U8, MADD_INT, TOTAL_INT)

static bool is_supported(void)
{
	return __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512bw");
}

const struct kernel_set kernels_avx512 = { "AVX-512", is_supported, KERNEL_TABLE };
#endif
