/* Places as keys of a tree. Each coordinate has 32 bits, which resolves a centimetre. Keys are
 * ordered by bands of latitude, 5 km high, and then by longitude. So a circle lies within one range
 * of keys per band, or two where it crosses the 180th meridian. */
#ifndef BULKHEAD_SEARCH_ENGINE_INDEX_GEO_H
#define BULKHEAD_SEARCH_ENGINE_INDEX_GEO_H

#include <stdbool.h>

#include "bulkhead/base/buf.h"
#include "index/keys.h"

struct geo_circle {
	double longitude, latitude, radius; /* in radians */
	double cos_latitude, haversine_max;
};

/* The coordinates are valid, and in degrees. */
uint64_t geo_key(double longitude, double latitude);
struct geo_circle geo_circle_of(double longitude, double latitude, double radius_m);

bool geo_circle_contains(const struct geo_circle *c, uint64_t key);
/* Appends the struct key_range that cover the circle. */
void geo_circle_cover(const struct geo_circle *c, struct buf *ranges);

#endif
