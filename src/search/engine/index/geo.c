/* A key is the upper 12 bits of the latitude, the longitude, and the lower 20 of the latitude. */
#include "index/index.h"

#include <math.h>

#define EARTH_RADIUS_M 6372797.560856 /* as for GEODIST */
#define ROUNDING_MARGIN 1e-8          /* radians */

enum { LOW_BITS = 20, LOW_MASK = (1 << LOW_BITS) - 1 };

/* Maps the angles from -limit to limit onto 32 bits. */
static uint32_t quantize(double angle, double limit)
{
	return (uint32_t)fmin(fmax((angle / limit + 1) * 0x1p31, 0), UINT32_MAX);
}

static uint64_t join(uint32_t x, uint32_t y)
{
	return ((uint64_t)(y >> LOW_BITS) << 32 | x) << LOW_BITS | (y & LOW_MASK);
}

static double longitude_of(uint64_t key)
{
	return ((uint32_t)(key >> LOW_BITS) * 0x1p-31 - 1) * M_PI;
}

static double latitude_of(uint64_t key)
{
	uint64_t y = key >> (32 + LOW_BITS) << LOW_BITS | (key & LOW_MASK);
	return ((double)y * 0x1p-31 - 1) * M_PI_2;
}

static double haversine(double angle)
{
	double sine = sin(angle / 2);
	return sine * sine;
}

uint64_t geo_key(double longitude, double latitude)
{
	return join(quantize(longitude, 180), quantize(latitude, 90));
}

struct geo_circle geo_circle_of(double longitude, double latitude, double radius_m)
{
	/* The centre is rounded like a stored place, so that any circle contains its centre. */
	uint64_t centre = geo_key(longitude, latitude);
	struct geo_circle c = { .longitude = longitude_of(centre),
				.latitude = latitude_of(centre),
				.radius = radius_m / EARTH_RADIUS_M };
	c.cos_latitude = cos(c.latitude);
	c.haversine_max = c.radius < M_PI ? haversine(c.radius + ROUNDING_MARGIN / 1000) : INFINITY;
	return c;
}

bool geo_circle_contains(const struct geo_circle *c, uint64_t key)
{
	double latitude = latitude_of(key);
	double across =
		c->cos_latitude * cos(latitude) * haversine(longitude_of(key) - c->longitude);
	return haversine(latitude - c->latitude) + across <= c->haversine_max;
}

static void add_range(struct buf *ranges, uint32_t first_band, uint32_t last_band, double west,
		      double east)
{
	struct key_range range = { join(quantize(west, M_PI), first_band << LOW_BITS),
				   join(quantize(east, M_PI), last_band << LOW_BITS | LOW_MASK) };
	buf_append(ranges, &range, sizeof(range));
}

void geo_circle_cover(const struct geo_circle *c, struct buf *ranges)
{
	double radius = c->radius + ROUNDING_MARGIN;
	uint32_t first = quantize(c->latitude - radius, M_PI_2) >> LOW_BITS;
	uint32_t last = quantize(c->latitude + radius, M_PI_2) >> LOW_BITS;
	if (fabs(c->latitude) + radius >= M_PI_2) { /* it contains a pole */
		add_range(ranges, first, last, -M_PI, M_PI);
		return;
	}
	double half_width = asin(fmin(sin(radius) / c->cos_latitude, 1));
	double west = c->longitude - half_width, east = c->longitude + half_width;
	for (uint32_t band = first; band <= last; band++) {
		add_range(ranges, band, band, west, east);
		if (west < -M_PI)
			add_range(ranges, band, band, west + 2 * M_PI, M_PI);
		if (east > M_PI)
			add_range(ranges, band, band, -M_PI, east - 2 * M_PI);
	}
}
