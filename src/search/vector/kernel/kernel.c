/* The scalar kernels, and the choice among the sets. */
#include "kernel/kernel.h"

#include "vector.h"

#define SCALAR_KERNELS(name, element, read) \
	static double dot_##name(const void *a, const void *b, size_t n) \
	{ \
		const element *x = a, *y = b; \
		double sum = 0; \
		for (size_t i = 0; i < n; i++) \
			sum += read(x, i) * read(y, i); \
		return sum; \
	} \
	static double l2_##name(const void *a, const void *b, size_t n) \
	{ \
		const element *x = a, *y = b; \
		double sum = 0; \
		for (size_t i = 0; i < n; i++) { \
			double difference = read(x, i) - read(y, i); \
			sum += difference * difference; \
		} \
		return sum; \
	}

#define READ_NATIVE(x, i) ((double)(x)[i])
#define READ_F16(x, i) vector_element(VECTOR_FLOAT16, x, i)
#define READ_BF16(x, i) vector_element(VECTOR_BFLOAT16, x, i)

SCALAR_KERNELS(f32, float, READ_NATIVE)
SCALAR_KERNELS(f64, double, READ_NATIVE)
SCALAR_KERNELS(f16, uint16_t, READ_F16)
SCALAR_KERNELS(bf16, uint16_t, READ_BF16)
SCALAR_KERNELS(i8, int8_t, READ_NATIVE)
SCALAR_KERNELS(u8, uint8_t, READ_NATIVE)

const struct kernel_set kernels_scalar = { .name = "scalar", .of = KERNEL_TABLE };

const struct kernel_set *kernels_supported(unsigned rank)
{
	static const struct kernel_set *const sets[] = {
#if defined(__x86_64__)
		&kernels_avx512,
		&kernels_avx2,
#elif defined(__aarch64__)
		&kernels_neon,
#endif
		&kernels_scalar,
	};
	for (size_t i = 0; i < sizeof(sets) / sizeof(*sets); i++)
		if ((!sets[i]->is_supported || sets[i]->is_supported()) && rank-- == 0)
			return sets[i];
	return NULL;
}
