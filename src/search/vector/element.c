#include "vector.h"

#include <math.h>
#include <string.h>

#include "bulkhead/base/panic.h"

/* The 16-bit formats have a sign bit and this many fraction bits; the rest is the exponent. */
enum { FLOAT16_FRACTION = 10, BFLOAT16_FRACTION = 7, SIGN16 = 0x8000 };

size_t vector_type_size(enum vector_type type)
{
	static const uint8_t sizes[VECTOR_TYPE__COUNT] = {
		[VECTOR_FLOAT32] = 4,  [VECTOR_FLOAT64] = 8, [VECTOR_FLOAT16] = 2,
		[VECTOR_BFLOAT16] = 2, [VECTOR_INT8] = 1,    [VECTOR_UINT8] = 1,
	};
	return sizes[type];
}

static int least_exponent(int fraction_bits)
{
	return 2 - (1 << (14 - fraction_bits));
}

static double decode16(uint16_t bits, int fraction_bits)
{
	int magnitude = bits & ~SIGN16;
	int shift = magnitude >> fraction_bits ? (magnitude >> fraction_bits) - 1 : 0;
	double value = ldexp(magnitude - (shift << fraction_bits),
			     least_exponent(fraction_bits) + shift - fraction_bits);
	return bits & SIGN16 ? -value : value;
}

/* Rounds once, to nearest even. A significand that rounds up carries into the exponent. */
static bool encode16(double value, int fraction_bits, void *out)
{
	int least = least_exponent(fraction_bits);
	int exponent = ilogb(value) > least ? ilogb(value) : least;
	long significand = lrint(ldexp(fabs(value), fraction_bits - exponent));
	long magnitude = ((long)(exponent - least) << fraction_bits) + significand;
	if (magnitude >= SIGN16 - (1 << fraction_bits))
		return false;
	uint16_t bits = (uint16_t)(magnitude | (signbit(value) ? SIGN16 : 0));
	memcpy(out, &bits, sizeof(bits));
	return true;
}

static bool encode8(double value, int least, uint8_t *out)
{
	double whole = rint(value);
	if (whole < least || whole > least + UINT8_MAX)
		return false;
	*out = (uint8_t)(int)whole;
	return true;
}

double vector_element(enum vector_type type, const void *elements, size_t i)
{
	switch (type) {
	case VECTOR_FLOAT32:
		return ((const float *)elements)[i];
	case VECTOR_FLOAT64:
		return ((const double *)elements)[i];
	case VECTOR_FLOAT16:
		return decode16(((const uint16_t *)elements)[i], FLOAT16_FRACTION);
	case VECTOR_BFLOAT16:
		return decode16(((const uint16_t *)elements)[i], BFLOAT16_FRACTION);
	case VECTOR_INT8:
		return ((const int8_t *)elements)[i];
	case VECTOR_UINT8:
		return ((const uint8_t *)elements)[i];
	default:
		BH_NEVER("unknown element type");
	}
}

bool vector_element_from_double(enum vector_type type, double value, void *out)
{
	float single = (float)value;
	if (!isfinite(type == VECTOR_FLOAT64 ? value : single))
		return false;
	switch (type) {
	case VECTOR_FLOAT32:
		memcpy(out, &single, sizeof(single));
		return true;
	case VECTOR_FLOAT64:
		memcpy(out, &value, sizeof(value));
		return true;
	case VECTOR_FLOAT16:
		return encode16(value, FLOAT16_FRACTION, out);
	case VECTOR_BFLOAT16:
		return encode16(value, BFLOAT16_FRACTION, out);
	case VECTOR_INT8:
		return encode8(value, INT8_MIN, out);
	case VECTOR_UINT8:
		return encode8(value, 0, out);
	default:
		BH_NEVER("unknown element type");
	}
}

/* Tells whether an element has all bits of `exponent` set in its last two or four bytes. */
static inline bool has_full_exponent(const char *elements, size_t count, size_t size,
				     uint32_t exponent)
{
	unsigned found = 0;
	for (size_t i = 0; i < count; i++) {
		uint32_t top = 0;
		size_t width = size < sizeof(top) ? size : sizeof(top);
		memcpy(&top, elements + (i + 1) * size - width, width);
		found |= (top & exponent) == exponent;
	}
	return found;
}

bool vector_is_finite(enum vector_type type, const void *elements, size_t count)
{
	switch (type) {
	case VECTOR_FLOAT32:
		return !has_full_exponent(elements, count, 4, 0x7f800000);
	case VECTOR_FLOAT64:
		return !has_full_exponent(elements, count, 8, 0x7ff00000);
	case VECTOR_FLOAT16:
		return !has_full_exponent(elements, count, 2, 0x7c00);
	case VECTOR_BFLOAT16:
		return !has_full_exponent(elements, count, 2, 0x7f80);
	default:
		return true;
	}
}
