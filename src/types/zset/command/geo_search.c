/* Finding the places of a geo index that lie in a circle, a box or a polygon.
 *
 * The shape is covered by up to nine cells of the grid, each of which is a range of scores; what is
 * found there is measured. Places are collected in private memory, so the index may be the target.
 */
#include <stdlib.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/zset/command/geo_args.h"
#include "types/zset/command/zset_args.h"
#include "types/zset/command/zset_table.h"

enum search_kind { SEARCH_AROUND_POINT, SEARCH_AROUND_MEMBER, SEARCH_ANY };
enum search_sort { SORT_NONE, SORT_ASC, SORT_DESC };

struct search {
	enum search_kind kind;
	bool may_store;  /* has the options STORE and STOREDIST */
	bool is_to_key;  /* GEOSEARCHSTORE */
	uint32_t source; /* argument of the index */
	uint32_t target; /* argument of the key to store in; 0: none */
	uint32_t options;
	const struct entry *e;
	struct geo_shape shape;
	struct geo_point *vertices; /* of the shape; owned */
	double unit;                /* metres */
	bool has_member, has_point, has_radius, has_box;
	bool with_distance, with_cell, with_place, stores_distance, is_any;
	enum search_sort sort;
	int64_t count; /* 0: all */
};

struct found {
	struct zset_element element;
	double distance;
	struct geo_point place;
};

struct finds {
	struct zset_table members;
	struct found *found;
	uint64_t cap;
};

/* ---- arguments ---- */

static bool read_radius(struct exec *x, struct search *s, uint32_t i)
{
	double radius;
	if (!exec_double(x, i, "ERR need numeric radius", &radius))
		return false;
	if (radius < 0)
		return refuse(x, "ERR radius cannot be negative");
	if (!geo_read_unit(x, i + 1, &s->unit))
		return false;
	s->shape.is_box = false;
	s->shape.radius = radius * s->unit;
	return true;
}

static bool read_box(struct exec *x, struct search *s, uint32_t i)
{
	double width, height;
	if (!exec_double(x, i, "ERR need numeric width", &width) ||
	    !exec_double(x, i + 1, "ERR need numeric height", &height))
		return false;
	if (width < 0 || height < 0)
		return refuse(x, "ERR height or width cannot be negative");
	if (!geo_read_unit(x, i + 2, &s->unit))
		return false;
	s->shape.is_box = true;
	s->shape.width = width * s->unit;
	s->shape.height = height * s->unit;
	return true;
}

/* The number of vertices at argument i, then these. */
static bool read_polygon(struct exec *x, struct search *s, uint32_t i)
{
	int64_t count;
	if (!exec_i64(x, i, "ERR invalid number of vertices", &count))
		return false;
	if (count < 3 || count > (x->argc - i - 1) / 2)
		return refuse(x, "ERR GEOSEARCH BYPOLYGON must have at least 3 vertices");
	s->shape.vertex_count = (uint32_t)count;
	s->vertices = mem_realloc(s->vertices, (size_t)count * sizeof(*s->vertices));
	s->shape.vertices = s->vertices;
	for (uint32_t j = 0; j < count; j++) {
		if (!geo_read_point(x, i + 1 + 2 * j, &s->vertices[j]))
			return false;
	}
	s->shape.center = geo_centroid(s->vertices, (uint32_t)count);
	return true;
}

static bool read_member(struct exec *x, struct search *s, uint32_t i)
{
	double score;
	if (!zset_score(s->e, x->argv[i].ptr, x->argv[i].len, &score))
		return refuse(x, "ERR could not decode requested zset member");
	s->shape.center = geo_decode(score);
	return true;
}

/* What stands before the options. */
static bool read_head(struct exec *x, struct search *s)
{
	switch (s->kind) {
	case SEARCH_AROUND_POINT:
		s->options = 6;
		return geo_read_point(x, 2, &s->shape.center) && read_radius(x, s, 4);
	case SEARCH_AROUND_MEMBER:
		s->options = 5;
		return s->e == NULL || (read_member(x, s, 2) && read_radius(x, s, 3));
	case SEARCH_ANY:
	default:
		s->options = s->source + 1;
		s->unit = 1;
		return true;
	}
}

static bool read_flag(struct search *s, const struct arg *a)
{
	if (exec_arg_is(a, "withdist"))
		s->with_distance = true;
	else if (exec_arg_is(a, "withhash"))
		s->with_cell = true;
	else if (exec_arg_is(a, "withcoord"))
		s->with_place = true;
	else if (exec_arg_is(a, "any"))
		s->is_any = true;
	else if (exec_arg_is(a, "asc"))
		s->sort = SORT_ASC;
	else if (exec_arg_is(a, "desc"))
		s->sort = SORT_DESC;
	else if (s->is_to_key && exec_arg_is(a, "storedist"))
		s->stores_distance = true;
	else
		return false;
	return true;
}

/* How many arguments the option takes; 0 after an error. */
static uint32_t read_shape_option(struct exec *x, struct search *s, uint32_t i, uint32_t rest)
{
	const struct arg *a = &x->argv[i];
	bool has_other = s->has_member || s->has_point || s->has_radius || s->has_box;
	if (rest > 2 && !has_other && exec_arg_is(a, "bypolygon"))
		return read_polygon(x, s, i + 1) ? 2 + 2 * s->shape.vertex_count : 0;
	if (s->vertices != NULL) {
		exec_error(x, ERR_SYNTAX);
		return 0;
	}
	if (rest > 1 && !s->has_point && exec_arg_is(a, "frommember")) {
		s->has_member = true;
		return s->e == NULL || read_member(x, s, i + 1) ? 2 : 0;
	}
	if (rest > 2 && !s->has_member && exec_arg_is(a, "fromlonlat")) {
		s->has_point = true;
		return geo_read_point(x, i + 1, &s->shape.center) ? 3 : 0;
	}
	if (rest > 2 && !s->has_box && exec_arg_is(a, "byradius")) {
		s->has_radius = true;
		return read_radius(x, s, i + 1) ? 3 : 0;
	}
	if (rest > 3 && !s->has_radius && exec_arg_is(a, "bybox")) {
		s->has_box = true;
		return read_box(x, s, i + 1) ? 4 : 0;
	}
	exec_error(x, ERR_SYNTAX);
	return 0;
}

static uint32_t read_option(struct exec *x, struct search *s, uint32_t i)
{
	const struct arg *a = &x->argv[i];
	uint32_t rest = x->argc - i;
	if (read_flag(s, a))
		return 1;
	if (rest > 1 && exec_arg_is(a, "count"))
		return read_at_least(x, i + 1, 1, "ERR COUNT must be > 0", &s->count) ? 2 : 0;
	if (s->may_store && rest > 1 && (exec_arg_is(a, "store") || exec_arg_is(a, "storedist"))) {
		s->stores_distance = exec_arg_is(a, "storedist");
		s->target = i + 1;
		return 2;
	}
	if (s->kind == SEARCH_ANY)
		return read_shape_option(x, s, i, rest);
	exec_error(x, ERR_SYNTAX);
	return 0;
}

static bool options_fit(struct exec *x, const struct search *s)
{
	const char *name = s->is_to_key ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS";
	int len = (int)x->argv[0].len;
	bool needs_shape = s->kind == SEARCH_ANY && s->vertices == NULL;
	if (s->target != 0 && (s->with_distance || s->with_cell || s->with_place))
		exec_errorf(
			x, "ERR %s is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
			name);
	else if (needs_shape && !s->has_member && !s->has_point)
		exec_errorf(x,
			    "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for %.*s",
			    len, (const char *)x->argv[0].ptr);
	else if (needs_shape && !s->has_radius && !s->has_box)
		exec_errorf(x, "ERR exactly one of BYRADIUS and BYBOX can be specified for %.*s",
			    len, (const char *)x->argv[0].ptr);
	else if (s->is_any && s->count == 0)
		exec_error(x, "ERR the ANY argument requires COUNT argument");
	else
		return true;
	return false;
}

static bool read_search(struct exec *x, struct search *s)
{
	if (!read_head(x, s))
		return false;
	for (uint32_t i = s->options, n; i < x->argc; i += n) {
		n = read_option(x, s, i);
		if (n == 0)
			return false;
	}
	return options_fit(x, s);
}

/* ---- searching ---- */

static bool is_enough(const struct search *s, const struct finds *f)
{
	return s->is_any && f->members.n >= (uint64_t)s->count;
}

static bool keep(struct exec *x, struct finds *f, const struct zset_element *element,
		 const struct geo_point *place, double distance)
{
	if (f->members.n == f->cap) {
		f->cap = f->cap != 0 ? f->cap * 2 : 64;
		if (!exec_may_reply(x, f->cap * (sizeof(*f->found) + sizeof(*element))))
			return false;
		f->found = mem_realloc(f->found, f->cap * sizeof(*f->found));
	}
	f->found[f->members.n] = (struct found){ .distance = distance, .place = *place };
	zset_table_add(&f->members, element);
	return true;
}

static bool search_cell(struct exec *x, const struct search *s, const struct geo_scores *scores,
			struct finds *f)
{
	const struct zset_bound from = { .score = scores->first };
	struct zset_iter it;
	struct zset_element element;
	zset_iter_init(&it, s->e, zset_before(s->e, &from), false);
	while (!is_enough(s, f) && zset_iter_next(&it, &element) && element.score < scores->end) {
		const struct geo_point place = geo_decode(element.score);
		double distance;
		if (geo_contains(&s->shape, &place, &distance) &&
		    !keep(x, f, &element, &place, distance))
			return false;
	}
	return true;
}

static int compare_near(const void *a, const void *b)
{
	const struct found *x = a, *y = b;
	return (x->distance > y->distance) - (x->distance < y->distance);
}

static int compare_far(const void *a, const void *b)
{
	return compare_near(b, a);
}

/* False after an error. */
static bool search(struct exec *x, const struct search *s, struct finds *f)
{
	struct geo_scores cells[GEO_CELLS_MAX];
	unsigned n = geo_cover(&s->shape, cells);
	enum search_sort sort = s->sort;
	for (unsigned i = 0; i < n && !is_enough(s, f); i++)
		if (!search_cell(x, s, &cells[i], f))
			return false;
	for (uint64_t i = 0; i < f->members.n; i++)
		f->found[i].element = f->members.elements[i];
	/* The nearest ones are asked for, unless any will do. */
	if (s->count != 0 && sort == SORT_NONE && !s->is_any)
		sort = SORT_ASC;
	if (sort != SORT_NONE && f->members.n > 1)
		qsort(f->found, f->members.n, sizeof(*f->found),
		      sort == SORT_ASC ? compare_near : compare_far);
	return true;
}

/* ---- results ---- */

static void reply(struct exec *x, const struct search *s, const struct found *found, uint64_t n)
{
	unsigned more = s->with_distance + s->with_cell + s->with_place;
	uint64_t bytes = 0;
	for (uint64_t i = 0; i < n; i++)
		bytes += found[i].element.len;
	if (!exec_may_reply(x, zset_reply_bytes(n * (1 + more), bytes)))
		return;
	resp_write_array_head(x->reply, n);
	for (uint64_t i = 0; i < n; i++) {
		const struct found *f = &found[i];
		if (more > 0)
			resp_write_array_head(x->reply, more + 1);
		resp_write_bulk(x->reply, f->element.bytes, f->element.len);
		if (s->with_distance)
			geo_reply_distance(x, f->distance / s->unit);
		if (s->with_cell)
			resp_write_int(x->reply, geo_cell_number(f->element.score));
		if (!s->with_place)
			continue;
		resp_write_array_head(x->reply, 2);
		resp_write_long_double(x->reply, x->resp, f->place.longitude);
		resp_write_long_double(x->reply, x->resp, f->place.latitude);
	}
}

static void store(struct exec *x, const struct search *s, struct finds *f, uint64_t n)
{
	struct key target;
	uint64_t bytes = 0;
	for (uint64_t i = 0; i < n; i++) {
		f->members.elements[i] = f->found[i].element;
		bytes += f->found[i].element.len;
		if (s->stores_distance)
			f->members.elements[i].score = f->found[i].distance / s->unit;
	}
	if (n > 0 && !exec_may_store(x, bytes, n))
		return;
	f->members.n = n;
	zset_table_sort(&f->members);
	exec_key(x, s->target, &target);
	zset_store(x, &target, f->members.elements, n, s->e);
	resp_write_int(x->reply, (int64_t)n);
}

static void finish(struct exec *x, const struct search *s, struct finds *f)
{
	uint64_t n = f->members.n;
	if (s->count != 0 && (uint64_t)s->count < n)
		n = (uint64_t)s->count;
	if (s->target != 0)
		store(x, s, f, n);
	else
		reply(x, s, f->found, n);
}

static void run(struct exec *x, struct search *s)
{
	struct finds f = { 0 };
	struct entry *e;
	if (!lookup_read(x, s->source, TYPE_ZSET, &e))
		return;
	s->e = e;
	zset_table_init(&f.members, false);
	if (read_search(x, s) && (e == NULL || search(x, s, &f)))
		finish(x, s, &f);
	zset_table_fini(&f.members);
	mem_free(f.found);
	mem_free(s->vertices);
}

void run_georadius(struct exec *x)
{
	struct search s = { .kind = SEARCH_AROUND_POINT, .source = 1, .may_store = true };
	run(x, &s);
}

void run_georadius_ro(struct exec *x)
{
	struct search s = { .kind = SEARCH_AROUND_POINT, .source = 1 };
	run(x, &s);
}

void run_georadiusbymember(struct exec *x)
{
	struct search s = { .kind = SEARCH_AROUND_MEMBER, .source = 1, .may_store = true };
	run(x, &s);
}

void run_georadiusbymember_ro(struct exec *x)
{
	struct search s = { .kind = SEARCH_AROUND_MEMBER, .source = 1 };
	run(x, &s);
}

void run_geosearch(struct exec *x)
{
	struct search s = { .kind = SEARCH_ANY, .source = 1 };
	run(x, &s);
}

void run_geosearchstore(struct exec *x)
{
	struct search s = { .kind = SEARCH_ANY, .source = 2, .target = 1, .is_to_key = true };
	run(x, &s);
}
