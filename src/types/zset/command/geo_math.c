/* Places as numbers of cells, distances, and the cells that cover a shape. */
#include "types/zset/command/geo_math.h"

#include <math.h>
#include <stddef.h>

#define EARTH_RADIUS 6372797.560856 /* metres */
#define MERCATOR_MAX 20037726.37    /* metres, half the side of the map */
#define TEXT_LATITUDE_MAX 90.0      /* of the usual geohash */

enum { TEXT_BITS = 5, TEXT_CHARS = 10 };

static double radians(double degrees)
{
	return degrees * (M_PI / 180.0);
}

static double degrees(double radians)
{
	return radians / (M_PI / 180.0);
}

/* ---- cells ---- */

struct cell {
	uint32_t x, y; /* of longitude and latitude; may be out of range if a score was strange */
	unsigned steps;
};

/* Bit i of v goes to bit 2i. */
static uint64_t spread(uint32_t v)
{
	uint64_t x = v;
	x = (x | x << 16) & 0x0000ffff0000ffffull;
	x = (x | x << 8) & 0x00ff00ff00ff00ffull;
	x = (x | x << 4) & 0x0f0f0f0f0f0f0f0full;
	x = (x | x << 2) & 0x3333333333333333ull;
	return (x | x << 1) & 0x5555555555555555ull;
}

/* Bit 2i of x goes to bit i. */
static uint32_t gather(uint64_t x)
{
	x &= 0x5555555555555555ull;
	x = (x | x >> 1) & 0x3333333333333333ull;
	x = (x | x >> 2) & 0x0f0f0f0f0f0f0f0full;
	x = (x | x >> 4) & 0x00ff00ff00ff00ffull;
	x = (x | x >> 8) & 0x0000ffff0000ffffull;
	return (uint32_t)(x | x >> 16);
}

static uint64_t cell_number(const struct cell *c)
{
	return spread(c->x) << 1 | spread(c->y);
}

static uint32_t step_of(double v, double max, unsigned steps)
{
	double offset = (v + max) / (max + max);
	return (uint32_t)(uint64_t)(offset * (double)(1ull << steps));
}

static struct cell cell_of(const struct geo_point *p, double latitude_max, unsigned steps)
{
	return (struct cell){
		.x = step_of(p->longitude, GEO_LONGITUDE_MAX, steps),
		.y = step_of(p->latitude, latitude_max, steps),
		.steps = steps,
	};
}

/* Edges of a cell, in degrees. */
struct area {
	double west, east, south, north;
};

static double edge(uint32_t step, unsigned steps, double max)
{
	return -max + (double)step / (double)(1ull << steps) * (max + max);
}

static struct area area_of(const struct cell *c)
{
	return (struct area){
		.west = edge(c->x, c->steps, GEO_LONGITUDE_MAX),
		.east = edge(c->x + 1, c->steps, GEO_LONGITUDE_MAX),
		.south = edge(c->y, c->steps, GEO_LATITUDE_MAX),
		.north = edge(c->y + 1, c->steps, GEO_LATITUDE_MAX),
	};
}

/* ---- points ---- */

bool geo_is_valid(const struct geo_point *p)
{
	return p->longitude >= -GEO_LONGITUDE_MAX && p->longitude <= GEO_LONGITUDE_MAX &&
	       p->latitude >= -GEO_LATITUDE_MAX && p->latitude <= GEO_LATITUDE_MAX;
}

uint64_t geo_encode(const struct geo_point *p)
{
	const struct cell c = cell_of(p, GEO_LATITUDE_MAX, GEO_STEPS);
	return cell_number(&c);
}

int64_t geo_cell_number(double score)
{
	return score >= -0x1p63 && score < 0x1p63 ? (int64_t)score : INT64_MIN;
}

/* Scores that are no cells give what the conversion gives on the machines that Redis runs on. */
static uint64_t score_bits(double score)
{
	if (score < 0x1p63)
		return (uint64_t)geo_cell_number(score);
	return score < 0x1p64 ? (uint64_t)score : 0;
}

static double clamp(double v, double max)
{
	return v > max ? max : v < -max ? -max : v;
}

struct geo_point geo_decode(double score)
{
	uint64_t bits = score_bits(score);
	const struct cell c = { gather(bits >> 1), gather(bits), GEO_STEPS };
	const struct area a = area_of(&c);
	return (struct geo_point){
		.longitude = clamp((a.west + a.east) / 2, GEO_LONGITUDE_MAX),
		.latitude = clamp((a.south + a.north) / 2, GEO_LATITUDE_MAX),
	};
}

void geo_hash_text(const struct geo_point *p, char out[GEO_HASH_CHARS + 1])
{
	static const char alphabet[] = "0123456789bcdefghjkmnpqrstuvwxyz";
	const struct cell c = cell_of(p, TEXT_LATITUDE_MAX, GEO_STEPS);
	uint64_t bits = cell_number(&c);
	for (unsigned i = 0; i < TEXT_CHARS; i++)
		out[i] = alphabet[bits >> (2 * GEO_STEPS - (i + 1) * TEXT_BITS) & 31];
	/* 52 bits end in the middle of the eleventh character. */
	out[TEXT_CHARS] = '0';
	out[GEO_HASH_CHARS] = '\0';
}

/* ---- distances ---- */

static double latitude_distance(double a, double b)
{
	return EARTH_RADIUS * fabs(radians(b) - radians(a));
}

/* Haversine formula. */
double geo_distance(const struct geo_point *a, const struct geo_point *b)
{
	double v = sin((radians(b->longitude) - radians(a->longitude)) / 2);
	if (v == 0)
		return latitude_distance(a->latitude, b->latitude);
	double y1 = radians(a->latitude), y2 = radians(b->latitude);
	double u = sin((y2 - y1) / 2);
	return 2.0 * EARTH_RADIUS * asin(sqrt(u * u + cos(y1) * cos(y2) * v * v));
}

struct geo_point geo_centroid(const struct geo_point *vertices, uint32_t count)
{
	double x = 0, y = 0, z = 0;
	for (const struct geo_point *p = vertices; p < vertices + count; p++) {
		x += cos(radians(p->latitude)) * cos(radians(p->longitude));
		y += cos(radians(p->latitude)) * sin(radians(p->longitude));
		z += sin(radians(p->latitude));
	}
	return (struct geo_point){ degrees(atan2(y, x)), degrees(atan2(z, sqrt(x * x + y * y))) };
}

/* The even-odd rule, along the parallel to the east. Edges are straight in degrees. */
static bool is_in_polygon(const struct geo_shape *shape, const struct geo_point *p)
{
	const struct geo_point *to = &shape->vertices[shape->vertex_count - 1];
	unsigned crossings = 0;
	for (uint32_t i = 0; i < shape->vertex_count; to = &shape->vertices[i++]) {
		const struct geo_point *from = &shape->vertices[i];
		if ((from->latitude > p->latitude) == (to->latitude > p->latitude))
			continue;
		double east = (to->longitude - from->longitude) * (p->latitude - from->latitude) /
			      (to->latitude - from->latitude);
		crossings += p->longitude < from->longitude + east;
	}
	return crossings % 2 != 0;
}

bool geo_contains(const struct geo_shape *shape, const struct geo_point *p, double *ret_distance)
{
	if (shape->vertices != NULL) {
		if (!is_in_polygon(shape, p))
			return false;
		*ret_distance = geo_distance(&shape->center, p);
		return true;
	}
	if (shape->is_box) {
		const struct geo_point beside = { shape->center.longitude, p->latitude };
		if (latitude_distance(p->latitude, shape->center.latitude) > shape->height / 2 ||
		    geo_distance(p, &beside) > shape->width / 2)
			return false;
		*ret_distance = geo_distance(&shape->center, p);
		return true;
	}
	double distance = geo_distance(&shape->center, p);
	if (distance > shape->radius)
		return false;
	*ret_distance = distance;
	return true;
}

/* ---- cells that cover a shape ---- */

static struct area bounds_of_polygon(const struct geo_shape *shape)
{
	struct area a = {
		.west = INFINITY, .east = -INFINITY, .south = INFINITY, .north = -INFINITY
	};
	for (uint32_t i = 0; i < shape->vertex_count; i++) {
		const struct geo_point *p = &shape->vertices[i];
		a.west = fmin(a.west, p->longitude);
		a.east = fmax(a.east, p->longitude);
		a.south = fmin(a.south, p->latitude);
		a.north = fmax(a.north, p->latitude);
	}
	return a;
}

static struct area bounds_of(const struct geo_shape *shape)
{
	if (shape->vertices != NULL)
		return bounds_of_polygon(shape);
	const struct geo_point *c = &shape->center;
	double height = shape->is_box ? shape->height / 2 : shape->radius;
	double width = shape->is_box ? shape->width / 2 : shape->radius;
	double dy = degrees(height / EARTH_RADIUS);
	/* The side of the shape that is nearer to a pole spans more degrees. */
	double far = c->latitude < 0 ? c->latitude - dy : c->latitude + dy;
	double dx = degrees(width / EARTH_RADIUS / cos(radians(far)));
	return (struct area){
		.west = c->longitude - dx,
		.east = c->longitude + dx,
		.south = c->latitude - dy,
		.north = c->latitude + dy,
	};
}

/* Of a circle around the center that holds the shape. */
static double radius_of(const struct geo_shape *shape, const struct area *bounds)
{
	if (shape->is_box)
		return sqrt((shape->width / 2) * (shape->width / 2) +
			    (shape->height / 2) * (shape->height / 2));
	if (shape->vertices == NULL)
		return shape->radius;
	double radius = 0;
	for (unsigned i = 0; i < 4; i++) {
		const struct geo_point corner = { i & 1 ? bounds->east : bounds->west,
						  i & 2 ? bounds->north : bounds->south };
		radius = fmax(radius, geo_distance(&shape->center, &corner));
	}
	return radius;
}

/* Steps of cells that are about as large as the shape; towards the poles cells are narrower. */
static unsigned estimate_steps(double radius, double latitude)
{
	int steps = 1;
	if (radius == 0)
		return GEO_STEPS;
	for (; radius < MERCATOR_MAX; radius *= 2)
		steps++;
	steps -= 2;
	if (fabs(latitude) > 66)
		steps -= fabs(latitude) > 80 ? 2 : 1;
	return (unsigned)(steps < 1 ? 1 : steps > GEO_STEPS ? GEO_STEPS : steps);
}

/* The cell so many to the east and to the north, around the edges of the map. A point at the very
 * edge lies in a cell beyond the last one, which stays there in a direction without a move. */
static struct cell neighbour(const struct cell *c, int east, int north)
{
	uint32_t mask = (1u << c->steps) - 1;
	return (struct cell){
		.x = east != 0 ? (c->x + (uint32_t)east) & mask : c->x,
		.y = north != 0 ? (c->y + (uint32_t)north) & mask : c->y,
		.steps = c->steps,
	};
}

static bool neighbours_reach(const struct cell *c, const struct area *bounds)
{
	const struct cell north = neighbour(c, 0, 1), south = neighbour(c, 0, -1);
	const struct cell east = neighbour(c, 1, 0), west = neighbour(c, -1, 0);
	return area_of(&north).north >= bounds->north && area_of(&south).south <= bounds->south &&
	       area_of(&east).east >= bounds->east && area_of(&west).west <= bounds->west;
}

static struct geo_scores scores_of(const struct cell *c)
{
	unsigned shift = 2 * (GEO_STEPS - c->steps);
	uint64_t number = cell_number(c);
	return (struct geo_scores){ (double)(number << shift), (double)((number + 1) << shift) };
}

unsigned geo_cover(const struct geo_shape *shape, struct geo_scores out[GEO_CELLS_MAX])
{
	static const struct {
		int east, north;
	} way[GEO_CELLS_MAX] = { { 0, 0 }, { 0, 1 },  { 0, -1 }, { 1, 0 },  { -1, 0 },
				 { 1, 1 }, { -1, 1 }, { 1, -1 }, { -1, -1 } };
	const struct area bounds = bounds_of(shape);
	double radius = radius_of(shape, &bounds);
	unsigned steps = estimate_steps(radius, shape->center.latitude), n = 0, last = 0;
	struct cell c = cell_of(&shape->center, GEO_LATITUDE_MAX, steps), cells[GEO_CELLS_MAX];
	if (steps > 1 && !neighbours_reach(&c, &bounds)) {
		steps--;
		c = cell_of(&shape->center, GEO_LATITUDE_MAX, steps);
	}
	const struct area a = area_of(&c);
	for (unsigned i = 0; i < GEO_CELLS_MAX; i++) {
		bool is_needless = (way[i].north < 0 && a.south < bounds.south) ||
				   (way[i].north > 0 && a.north > bounds.north) ||
				   (way[i].east < 0 && a.west < bounds.west) ||
				   (way[i].east > 0 && a.east > bounds.east);
		if (steps >= 2 && is_needless)
			continue;
		cells[i] = neighbour(&c, way[i].east, way[i].north);
		/* With few cells on the map, neighbours on both sides are the same. */
		if (last != 0 && cells[i].x == cells[last].x && cells[i].y == cells[last].y)
			continue;
		out[n++] = scores_of(&cells[i]);
		last = i;
	}
	return n;
}
