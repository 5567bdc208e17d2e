/* The numeric functions of expressions. An argument that is no number or place gives NaN. */
#include "expr-local.h"

#include <math.h>

#include "bulkhead/base/num.h"

#define EARTH_RADIUS_M 6372797.560856 /* as in GEODIST */
#define RADIANS (M_PI / 180)

struct place {
	double longitude, latitude;
};

static bool run_math(struct expr_call *call)
{
	double x;
	call->result = expr_number(expr_to_number(call->args, &x) ? call->function->math(x) : NAN);
	return true;
}

static bool is_separator(char c)
{
	return c == ',' || c == ' ';
}

static bool parse_place(struct arg word, struct place *place)
{
	const char *text = (const char *)word.ptr;
	size_t end = 0;
	while (end < word.len && !is_separator(text[end]))
		end++;
	size_t next = end;
	while (next < word.len && is_separator(text[next]))
		next++;
	return num_parse_double(text, end, &place->longitude) &&
	       num_parse_double(text + next, word.len - next, &place->latitude);
}

/* Consumes either two numbers or one "longitude,latitude". */
static bool take_place(const struct expr_call *call, uint32_t *next, struct place *place)
{
	if (*next == call->count)
		return false;
	const struct expr_value *first = &call->args[(*next)++];
	if (!expr_to_number(first, &place->longitude))
		return parse_place(expr_text(first), place);
	return *next < call->count && expr_to_number(&call->args[(*next)++], &place->latitude);
}

static double haversine(double degrees)
{
	double sine = sin(degrees * RADIANS / 2);
	return sine * sine;
}

static bool run_geodistance(struct expr_call *call)
{
	struct place a, b;
	uint32_t next = 0;
	double metres = NAN;
	if (take_place(call, &next, &a) && take_place(call, &next, &b) && next == call->count) {
		double scale = cos(a.latitude * RADIANS) * cos(b.latitude * RADIANS);
		double h = haversine(b.latitude - a.latitude) +
			   scale * haversine(b.longitude - a.longitude);
		metres = 2 * EARTH_RADIUS_M * asin(sqrt(h > 1 ? 1 : h));
	}
	call->result = expr_number(round(metres * 100) / 100);
	return true;
}

const struct expr_function expr_math_functions[] = {
	{ "abs", 1, 1, "", run_math, .math = fabs },
	{ "ceil", 1, 1, "", run_math, .math = ceil },
	{ "exp", 1, 1, "", run_math, .math = exp },
	{ "floor", 1, 1, "", run_math, .math = floor },
	{ "geodistance", 2, 4, "", .run = run_geodistance },
	{ "log", 1, 1, "", run_math, .math = log },
	{ "log2", 1, 1, "", run_math, .math = log2 },
	{ "sqrt", 1, 1, "", run_math, .math = sqrt },
	{ 0 },
};
