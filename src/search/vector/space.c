#include "space.h"

#include <float.h>
#include <math.h>
#include <string.h>

#include "bulkhead/base/mem.h"

/* Shorter rows take at most two cache lines, so a code would save nothing. */
#define QUANTIZED_DIM_MIN 33

/* Sums of squares outside this range may have underflowed or overflowed in single precision. */
#define SQUARE_MIN 1e-24
#define SQUARE_MAX 1e36

/* An estimate of a squared distance d with squared error e has a relative deviation of
 * 2 * sqrt(e / d / dim). It is used up to this deviation, and only if d is clearly above e. */
#define NOISE_MAX 0.02
#define TRUSTED_RATIO_MIN 16

void space_init(struct space *s, const struct vector_config *config)
{
	const struct kernel_set *kernels = kernels_supported(0);
	size_t size = vector_type_size(config->type);
	uint32_t padded_dim = (config->dim + KERNEL_BLOCK - 1) / KERNEL_BLOCK * KERNEL_BLOCK;
	bool is_quantized = size >= sizeof(float) && config->dim >= QUANTIZED_DIM_MIN;
	*s = (struct space){
		.type = config->type,
		.metric = config->metric,
		.dim = config->dim,
		.padded_dim = padded_dim,
		.vector_bytes = config->dim * size,
		.row_bytes = padded_dim * size,
		.code_bytes = sizeof(struct code) + (is_quantized ? padded_dim : 0),
		.is_quantized = is_quantized,
		.row_kernel = kernels->of[config->type],
		.code_kernel = kernels->of[VECTOR_UINT8],
		.trusted_ratio = fmax(TRUSTED_RATIO_MIN, 4 / (NOISE_MAX * NOISE_MAX) / config->dim),
		.rounding = ((double)padded_dim / KERNEL_BLOCK + 16) * FLT_EPSILON,
	};
}

static bool fits_float(double square)
{
	return square >= SQUARE_MIN && square <= SQUARE_MAX;
}

static inline double code_dot(const struct space *s, const struct code *a, const struct code *b)
{
	double bytes = s->code_kernel.dot(a->bytes, b->bytes, s->padded_dim);
	double low = b->low, step = b->step;
	return a->low * (low * s->dim + step * b->sum) + a->step * (low * a->sum + step * bytes);
}

/* Maps the bits of floats to integers in the same order, and back. Unlike a minimum of floats, one
 * of integers is vectorized by the compiler. */
static inline int32_t flip_negative(int32_t bits)
{
	return bits ^ ((bits >> 31) & INT32_MAX);
}

static void find_range(const float *x, size_t n, float range[2])
{
	int32_t low = INT32_MAX, high = INT32_MIN;
	for (size_t i = 0; i < n; i++) {
		int32_t key;
		memcpy(&key, &x[i], sizeof(key));
		key = flip_negative(key);
		low = key < low ? key : low;
		high = key > high ? key : high;
	}
	int32_t bits[2] = { flip_negative(low), flip_negative(high) };
	memcpy(range, bits, sizeof(bits));
}

static void quantize(const struct space *s, const float *restrict x, struct code *restrict code)
{
	enum { ERROR_UNITS = 1 << 16 }; /* per squared step */
	float range[2];
	find_range(x, s->dim, range);
	float low = range[0], step = (range[1] - low) / UINT8_MAX,
	      per_step = step > 0 ? 1 / step : 0;
	uint32_t sum = 0, errors = 0;
	for (size_t i = 0, n = s->dim; i < n; i++) {
		float steps = (x[i] - low) * per_step, raised = steps + 0.5f;
		int32_t byte = (int32_t)raised;
		float error = steps - (float)byte;
		code->bytes[i] = (uint8_t)byte;
		sum += byte;
		errors += (int32_t)(error * error * ERROR_UNITS) + 1;
	}
	double length = sqrt(code->row_square), scale = s->metric == VECTOR_COSINE ? 1 / length : 1;
	/* The two margins cover the rounding of the floats in this function. */
	double error =
		step * (sqrt((double)errors / ERROR_UNITS) + 1e-3 * sqrt(s->dim)) + 1e-6 * length;
	code->low = (float)(low * scale);
	code->step = (float)(step * scale);
	code->error = (float)(error * scale);
	code->sum = sum;
	code->square = code_dot(s, code, code);
}

static void quantize_doubles(const struct space *s, const double *x, struct code *code)
{
	float *floats = mem_alloc(s->dim * sizeof(*floats));
	for (size_t i = 0; i < s->dim; i++)
		floats[i] = (float)x[i];
	quantize(s, floats, code);
	mem_free(floats);
}

static double precise_dot(const struct space *s, struct point a, struct point b)
{
	return kernels_scalar.of[s->type].dot(a.row, b.row, s->padded_dim);
}

void space_encode(const struct space *s, const void *vector, struct point to)
{
	memcpy(to.row, vector, s->vector_bytes);
	memset((char *)to.row + s->vector_bytes, 0, s->row_bytes - s->vector_bytes);
	memset(to.code, 0, s->code_bytes);
	to.code->row_square = s->row_kernel.dot(to.row, to.row, s->padded_dim);
	if (!fits_float(to.code->row_square)) {
		to.code->row_square = precise_dot(s, to, to);
		to.code->error = INFINITY;
	} else if (s->is_quantized && s->type == VECTOR_FLOAT32) {
		quantize(s, to.row, to.code);
	} else if (s->is_quantized) {
		quantize_doubles(s, to.row, to.code);
	}
}

static double l2_distance(const struct space *s, struct point a, struct point b)
{
	double square = s->row_kernel.l2(a.row, b.row, s->padded_dim);
	return fits_float(square) ? square
				  : kernels_scalar.of[s->type].l2(a.row, b.row, s->padded_dim);
}

static double ip_distance(const struct space *s, struct point a, struct point b)
{
	double dot = s->row_kernel.dot(a.row, b.row, s->padded_dim);
	if (!isfinite(dot))
		dot = precise_dot(s, a, b);
	return isnan(dot) ? INFINITY : 1 - dot;
}

static double cosine_distance(const struct space *s, struct point a, struct point b)
{
	double x = a.code->row_square, y = b.code->row_square, cosine = 0;
	/* With a single square root, a vector's distance from itself is exactly 0. */
	if (fits_float(x) && fits_float(y))
		cosine = s->row_kernel.dot(a.row, b.row, s->padded_dim) / sqrt(x * y);
	else if (isnormal(x) && isnormal(y))
		cosine = precise_dot(s, a, b) / sqrt(x) / sqrt(y);
	return cosine > 1 ? 0 : cosine < -1 ? 2 : 1 - cosine;
}

double space_distance(const struct space *s, struct point a, struct point b)
{
	if (s->metric == VECTOR_L2)
		return l2_distance(s, a, b);
	return s->metric == VECTOR_IP ? ip_distance(s, a, b) : cosine_distance(s, a, b);
}

static double squared_error(struct point p)
{
	return (double)p.code->error * p.code->error;
}

double space_estimate(const struct space *s, struct point a, struct point b)
{
	if (!s->is_quantized)
		return space_distance(s, a, b);
	double dot = code_dot(s, a.code, b.code);
	double square = a.code->square + b.code->square - 2 * dot;
	double error = squared_error(a) + squared_error(b);
	if (square <= s->trusted_ratio * error)
		return space_distance(s, a, b);
	if (s->metric == VECTOR_IP)
		return 1 - dot;
	/* Rounding adds `error` on average. For unit vectors, 1 - cosine is half the square. */
	return s->metric == VECTOR_L2 ? square - error : (square - error) / 2;
}

double space_noise(const struct space *s, struct point a, struct point b)
{
	if (!s->is_quantized)
		return 0;
	double square = a.code->square + b.code->square - 2 * code_dot(s, a.code, b.code);
	double error = squared_error(a) + squared_error(b);
	if (square <= s->trusted_ratio * error)
		return 0;
	if (s->metric == VECTOR_IP)
		return sqrt(
			(a.code->square * squared_error(b) + b.code->square * squared_error(a)) /
			s->dim);
	return (s->metric == VECTOR_L2 ? 2 : 1) * sqrt(square * error / s->dim);
}

double space_lower_bound(const struct space *s, struct point a, struct point b)
{
	if (!s->is_quantized || isinf(a.code->error) || isinf(b.code->error))
		return space_distance(s, a, b);
	double dot = code_dot(s, a.code, b.code);
	if (s->metric == VECTOR_IP) { /* by the Cauchy-Schwarz inequality */
		double x = sqrt(a.code->square), y = sqrt(b.code->square);
		double product = (x + a.code->error) * (y + b.code->error);
		return 1 - (dot + product * (1 + s->rounding) - x * y);
	}
	/* by the triangle inequality */
	double gap = sqrt(fabs(a.code->square + b.code->square - 2 * dot)) - a.code->error -
		     b.code->error;
	if (gap <= 0)
		return 0;
	return s->metric == VECTOR_L2 ? gap * gap * (1 - s->rounding)
				      : gap * gap / 2 - 4 * s->rounding;
}
