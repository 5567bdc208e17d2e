/* Commands on single places of a geo index, which is a sorted set whose scores are places. */
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/zset/command/geo_args.h"
#include "types/zset/command/zset_args.h"

enum { DISTANCE_TEXT_MAX = 400 };

bool geo_read_point(struct exec *x, uint32_t i, struct geo_point *ret)
{
	if (!exec_double(x, i, NULL, &ret->longitude) ||
	    !exec_double(x, i + 1, NULL, &ret->latitude))
		return false;
	if (geo_is_valid(ret))
		return true;
	exec_errorf(x, "ERR invalid longitude,latitude pair %f,%f", ret->longitude, ret->latitude);
	return false;
}

bool geo_read_unit(struct exec *x, uint32_t i, double *ret_metres)
{
	static const struct {
		const char *word;
		double metres;
	} units[] = { { "m", 1 }, { "km", 1000 }, { "ft", 0.3048 }, { "mi", 1609.34 } };
	for (unsigned u = 0; u < sizeof(units) / sizeof(units[0]); u++) {
		if (exec_arg_is(&x->argv[i], units[u].word)) {
			*ret_metres = units[u].metres;
			return true;
		}
	}
	return refuse(x, "ERR unsupported unit provided. please use M, KM, FT, MI");
}

void geo_reply_distance(struct exec *x, double distance)
{
	char text[DISTANCE_TEXT_MAX];
	int len = snprintf(text, sizeof(text), "%.4f", distance);
	resp_write_bulk(x->reply, text, (size_t)len);
}

/* ---- GEOADD ---- */

struct add {
	unsigned flags;
	bool counts_changes;
	uint32_t first, n;
};

static bool read_add(struct exec *x, struct add *a)
{
	for (a->first = 2; a->first < x->argc; a->first++) {
		const struct arg *word = &x->argv[a->first];
		if (exec_arg_is(word, "nx"))
			a->flags |= ZSET_ADD_NX;
		else if (exec_arg_is(word, "xx"))
			a->flags |= ZSET_ADD_XX;
		else if (exec_arg_is(word, "ch"))
			a->counts_changes = true;
		else
			break;
	}
	uint32_t rest = x->argc - a->first;
	a->n = rest / 3;
	if (rest > 0 && rest % 3 == 0 && a->flags != (ZSET_ADD_NX | ZSET_ADD_XX))
		return true;
	return refuse(x, ERR_SYNTAX);
}

static void add_places(struct exec *x, const struct add *a, const uint64_t *cells)
{
	struct key k;
	struct entry *e;
	int64_t added = 0, updated = 0;
	if (!lookup_write(x, 1, TYPE_ZSET, &k, &e) || !exec_may_store(x, 0, a->n))
		return;
	for (uint32_t i = 0; i < a->n; i++) {
		const struct arg *member = &x->argv[a->first + i * 3 + 2];
		double score = (double)cells[i];
		enum zset_added what;
		e = mut_zset_add(x->sh, x->db, &k, e, member->ptr, member->len, a->flags, &score,
				 &what);
		added += what == ZSET_ADDED;
		updated += what == ZSET_UPDATED;
	}
	if (added + updated > 0)
		exec_notify(x, &k, NOTIFY_ZSET, "zadd");
	resp_write_int(x->reply, a->counts_changes ? added + updated : added);
}

void run_geoadd(struct exec *x)
{
	struct add a = { 0 };
	uint32_t i = 0;
	if (!read_add(x, &a))
		return;
	uint64_t *cells = mem_alloc(a.n * sizeof(*cells));
	for (; i < a.n; i++) {
		struct geo_point p;
		if (!geo_read_point(x, a.first + i * 3, &p))
			break;
		cells[i] = geo_encode(&p);
	}
	if (i == a.n)
		add_places(x, &a, cells);
	mem_free(cells);
}

/* ---- looking ---- */

static bool find_place(const struct exec *x, const struct entry *e, uint32_t i,
		       struct geo_point *ret)
{
	double score;
	if (e == NULL || !zset_score(e, x->argv[i].ptr, x->argv[i].len, &score))
		return false;
	*ret = geo_decode(score);
	return true;
}

void run_geodist(struct exec *x)
{
	struct entry *e;
	struct geo_point a, b;
	double unit = 1;
	if (x->argc > 5) {
		exec_error(x, ERR_SYNTAX);
		return;
	}
	if ((x->argc == 5 && !geo_read_unit(x, 4, &unit)) || !lookup_read(x, 1, TYPE_ZSET, &e))
		return;
	if (find_place(x, e, 2, &a) && find_place(x, e, 3, &b))
		geo_reply_distance(x, geo_distance(&a, &b) / unit);
	else
		resp_write_nil(x->reply, x->resp);
}

void run_geohash(struct exec *x)
{
	struct entry *e;
	if (!lookup_read(x, 1, TYPE_ZSET, &e))
		return;
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++) {
		struct geo_point p;
		char text[GEO_HASH_CHARS + 1];
		if (!find_place(x, e, i, &p)) {
			resp_write_nil(x->reply, x->resp);
			continue;
		}
		geo_hash_text(&p, text);
		resp_write_bulk(x->reply, text, GEO_HASH_CHARS);
	}
}

void run_geopos(struct exec *x)
{
	struct entry *e;
	if (!lookup_read(x, 1, TYPE_ZSET, &e))
		return;
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++) {
		struct geo_point p;
		if (!find_place(x, e, i, &p)) {
			resp_write_nil_array(x->reply, x->resp);
			continue;
		}
		resp_write_array_head(x->reply, 2);
		resp_write_long_double(x->reply, x->resp, p.longitude);
		resp_write_long_double(x->reply, x->resp, p.latitude);
	}
}
