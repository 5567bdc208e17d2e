/* The steps of an FT.AGGREGATE. A row is an array of values, and a scope names its columns. The
 * first scope is that of the hits, and each GROUPBY begins another. */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_PLAN_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_PLAN_H

#include "aggregate/reduce.h"
#include "command/request.h"

enum {
	AGGREGATE_STEPS_MAX = 256,
	AGGREGATE_GROUPINGS_MAX = 32, /* each can nest arrays one level deeper */
	AGGREGATE_COLUMNS_MAX = 2048, /* of a scope */
	AGGREGATE_KEYS_MAX = 64,      /* of a GROUPBY or SORTBY */
	AGGREGATE_SORTED_ROWS = 10,   /* as in Redis, without MAX and LIMIT */
};

enum column_origin {
	COLUMN_COMPUTED,
	COLUMN_KEY,
	COLUMN_SCORE,
	COLUMN_DISTANCE, /* these come first, in the query's order */
	COLUMN_TERMS,
	COLUMN_FIELD,
	COLUMN_ALL_FIELDS, /* the content of a hash, as one string */
};

struct column {
	struct arg name;
	enum column_origin origin;
	struct request_source source; /* of a COLUMN_FIELD */
	bool is_folded;               /* the lower case of a SORTABLE field */
	bool is_reduced;              /* a reducer reads it */
	bool is_hidden;               /* not in the reply */
};

struct scope {
	struct column *columns;
	uint32_t count;
};

enum step_kind { STEP_LOAD, STEP_LOAD_ALL, STEP_APPLY, STEP_FILTER, STEP_GROUP, STEP_ARRANGE };

struct named_reducer {
	struct reducer reducer;
	struct arg name;
};

struct step {
	enum step_kind kind;
	struct arguments names;    /* of LOAD, GROUPBY or SORTBY */
	const struct scope *scope; /* of the rows that it gets */
	uint32_t *inputs;          /* the columns of the expression's properties, or of the keys */
	uint32_t input_count;

	struct expr *expr; /* APPLY and FILTER */
	struct arg alias;
	uint32_t output;

	struct named_reducer *reducers; /* GROUPBY */
	uint32_t reducer_count;

	uint64_t descending; /* STEP_ARRANGE, which is SORTBY and LIMIT: one bit for each key */
	uint64_t offset, limit;
};

struct plan {
	struct row_pool pool;
	struct step *steps;
	uint32_t step_count;
	uint32_t steps_without_content; /* the first steps, which need nothing from the shards */
	struct scope scopes[AGGREGATE_GROUPINGS_MAX + 1];
	uint32_t grouping_count;
	bool is_count_only; /* LIMIT 0 0 */
	bool has_cursor;
	bool is_paged;  /* the hits are only those for one page of it */
	bool is_hybrid; /* `__score` needs no ADDSCORES */
	uint32_t page_rows, idle_ms;
};

/* Reads the arguments after the query into a zeroed plan. On failure it sets the request's
 * error. */
bool plan_parse(struct plan *plan, struct search_request *r, struct arguments *args);
/* Likewise for the steps of FT.HYBRID. Without a LOAD, a row has the key, and the score if
 * `shows_score`. */
bool plan_parse_hybrid(struct plan *plan, struct search_request *r, struct arguments *args,
		       bool shows_score);
/* Resolves the names, once the query is parsed, and selects the content. It fails in the same
 * way. */
bool plan_bind(struct plan *plan, struct search_request *r, struct search_error *error);
void plan_fini(struct plan *plan);

/* Returns the last column of that name, or NULL. */
struct column *scope_find(const struct scope *scope, struct arg name);
/* Removes a leading '@'. */
struct arg plan_bare_name(struct arg word);

#endif
