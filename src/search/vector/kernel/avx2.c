#include "kernel/kernel.h"

#if defined(__x86_64__)
#include <cpuid.h>
#include <immintrin.h>

#define TARGET __attribute__((target("avx2,fma,f16c")))

typedef int16_t i16x16 __attribute__((vector_size(32)));
typedef int32_t i32x8 __attribute__((vector_size(32)));

#define LOAD_F32(p, left) _mm256_loadu_ps(p)
#define LOAD_F64(p, left) _mm256_loadu_pd(p)
#define LOAD_F16(p, left) _mm256_cvtph_ps(_mm_loadu_si128(p))
#define LOAD_BF16(p, left) \
	((__m256)_mm256_slli_epi32(_mm256_cvtepu16_epi32(_mm_loadu_si128(p)), 16))
#define LOAD_I8(p, left) ((i16x16)_mm256_cvtepi8_epi16(_mm_loadu_si128(p)))
#define LOAD_U8(p, left) ((i16x16)_mm256_cvtepu8_epi16(_mm_loadu_si128(p)))

#define MADD_F32(sum, x, y) _mm256_fmadd_ps(x, y, sum)
#define MADD_F64(sum, x, y) _mm256_fmadd_pd(x, y, sum)
#define MADD_INT(sum, x, y) ((sum) + (i32x8)_mm256_madd_epi16((__m256i)(x), (__m256i)(y)))

#define TOTAL_4(v) (((v)[0] + (v)[2]) + ((v)[1] + (v)[3]))
#define TOTAL_8(v) TOTAL_4((v) + (__typeof__(v))_mm256_permute4x64_epi64((__m256i)(v), 0x4e))

SIMD_KERNELS(f32, float, 8, __m256, LOAD_F32, MADD_F32, TOTAL_8)
SIMD_KERNELS(f64, double, 4, __m256d, LOAD_F64, MADD_F64, TOTAL_4)
SIMD_KERNELS(f16, uint16_t, 8, __m256, LOAD_F16, MADD_F32, TOTAL_8)
SIMD_KERNELS(bf16, uint16_t, 8, __m256, LOAD_BF16, MADD_F32, TOTAL_8)
SIMD_KERNELS(i8, int8_t, 16, i32x8, LOAD_I8, MADD_INT, TOTAL_8)
SIMD_KERNELS(u8, uint8_t, 16, i32x8, LOAD_U8, MADD_INT, TOTAL_8)

/* Older versions of clang do not know "f16c" in __builtin_cpu_supports(). */
static bool is_supported(void)
{
	unsigned eax, ebx, ecx, edx;
	return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma") &&
	       __get_cpuid(1, &eax, &ebx, &ecx, &edx) && (ecx & bit_F16C);
}

const struct kernel_set kernels_avx2 = { "AVX2", is_supported, KERNEL_TABLE };
#endif
