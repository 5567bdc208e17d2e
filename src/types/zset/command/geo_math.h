/* Places on the earth as scores of a sorted set, by Redis' rules, so that every digit agrees.
 *
 * A place is a cell of a grid: `steps` bits of its longitude and as many of its latitude, taken in
 * turn, longitude first. With 26 steps a cell is smaller than a metre and its number, 52 bits, is
 * exact as a score. Numbers of cells that have their first bits in common lie together, so a cell
 * of fewer steps is a range of scores.
 *
 * Source: https://en.wikipedia.org/wiki/Geohash, and GEOADD in Redis' documentation. Pure.
 */
#ifndef BULKHEAD_TYPES_ZSET_COMMAND_GEO_MATH_H
#define BULKHEAD_TYPES_ZSET_COMMAND_GEO_MATH_H

#include <stdbool.h>
#include <stdint.h>

#define GEO_LONGITUDE_MAX 180.0
#define GEO_LATITUDE_MAX 85.05112878 /* of the square Mercator map */
enum { GEO_STEPS = 26, GEO_HASH_CHARS = 11, GEO_CELLS_MAX = 9 };

struct geo_point {
	double longitude, latitude; /* degrees */
};

bool geo_is_valid(const struct geo_point *p);
uint64_t geo_encode(const struct geo_point *p);
/* The middle of the cell whose number the score is, whatever score that is. */
struct geo_point geo_decode(double score);
/* The cell's number as WITHHASH answers it. */
int64_t geo_cell_number(double score);
/* The usual geohash, with a terminator; its last character carries no information. */
void geo_hash_text(const struct geo_point *p, char out[GEO_HASH_CHARS + 1]);
/* Metres, on a sphere. */
double geo_distance(const struct geo_point *a, const struct geo_point *b);

struct geo_shape {
	bool is_box;
	struct geo_point center;
	double radius;        /* metres; of a box: unused */
	double width, height; /* metres */
	const struct geo_point
		*vertices; /* of a polygon, which needs nothing else but the center */
	uint32_t vertex_count;
};
/* The center of a polygon: the direction of the sum of its vertices, as vectors. */
struct geo_point geo_centroid(const struct geo_point *vertices, uint32_t count);
/* Is the point in the shape? Then its distance from the center. */
bool geo_contains(const struct geo_shape *shape, const struct geo_point *p, double *ret_distance);

/* Scores from `first` on, below `end`. */
struct geo_scores {
	double first, end;
};
/* The cells that cover the shape, each as a range of scores, in the order in which Redis searches
 * them. Returns how many. */
unsigned geo_cover(const struct geo_shape *shape, struct geo_scores out[GEO_CELLS_MAX]);

#endif
