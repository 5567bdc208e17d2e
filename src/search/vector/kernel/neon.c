#include "kernel/kernel.h"

#if defined(__aarch64__)
#include <arm_neon.h>
#include <sys/auxv.h>

#define TARGET

#define LOAD_F32(p, left) vld1q_f32(p)
#define LOAD_F64(p, left) vld1q_f64(p)
#define LOAD_F16(p, left) vcvt_f32_f16(vreinterpret_f16_u16(vld1_u16(p)))
#define LOAD_BF16(p, left) vreinterpretq_f32_u32(vshll_n_u16(vld1_u16(p), 16))
#define LOAD_I8(p, left) vmovl_s8(vld1_s8(p))
#define LOAD_U8(p, left) vreinterpretq_s16_u16(vmovl_u8(vld1_u8(p)))

static inline int32x4_t madd_int(int32x4_t sum, int16x8_t x, int16x8_t y)
{
	return vmlal_high_s16(vmlal_s16(sum, vget_low_s16(x), vget_low_s16(y)), x, y);
}

SIMD_KERNELS(f32, float, 4, float32x4_t, LOAD_F32, vfmaq_f32, vaddvq_f32)
SIMD_KERNELS(f64, double, 2, float64x2_t, LOAD_F64, vfmaq_f64, vaddvq_f64)
SIMD_KERNELS(f16, uint16_t, 4, float32x4_t, LOAD_F16, vfmaq_f32, vaddvq_f32)
SIMD_KERNELS(bf16, uint16_t, 4, float32x4_t, LOAD_BF16, vfmaq_f32, vaddvq_f32)
SIMD_KERNELS(i8, int8_t, 8, int32x4_t, LOAD_I8, madd_int, vaddvq_s32)
SIMD_KERNELS(u8, uint8_t, 8, int32x4_t, LOAD_U8, madd_int, vaddvq_s32)

static bool is_supported(void)
{
	return getauxval(AT_HWCAP) & HWCAP_ASIMD;
}

const struct kernel_set kernels_neon = { "NEON", is_supported, KERNEL_TABLE };
#endif
