/* The interface of src/search/engine/aggregate, with a section for each file. */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_AGGREGATE_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_AGGREGATE_H

#include "bulkhead/base/list.h"
#include "bulkhead/search/engine/cursors.h"
#include "bulkhead/search/schema/expr.h"
#include "command/command.h"
#include "eval/budget.h"
#include "text/text.h"

/* ---- memory.c ---- */

/* Memory that counts against a request's budget, and can be freed all at once. */

/* Handling this many bytes counts as one step of the budget. */
enum { BYTES_PER_STEP = 32 };

struct row_pool {
	struct search_budget *budget;
	struct list blocks;
};

void row_pool_init(struct row_pool *pool, struct search_budget *budget);
/* Frees all blocks. The pool stays usable, and may also be all zero. */
void row_pool_clear(struct row_pool *pool);

/* Returns zeroed memory. This and the other functions return NULL once the budget has failed. */
void *row_pool_take(struct row_pool *pool, size_t bytes);
/* Frees a block; NULL is allowed. */
void row_pool_give(struct row_pool *pool, void *block);
/* Returns a block of at least `bytes` that replaces `block`, which may be NULL. It grows by
 * doubling. */
void *row_pool_grow(struct row_pool *pool, void *block, size_t bytes);
/* Returns `head_bytes` of zeros, followed by a copy of the values and all that they point to. */
void *row_pool_copy(struct row_pool *pool, size_t head_bytes, const struct expr_value *values,
		    size_t count);

/* Returns the steps that it takes to copy, hash or compare the values. */
uint32_t row_steps(const struct expr_value *values, size_t count);

/* ---- set.c ---- */

/* A hash set of values that keeps the order of insertion, so that no result depends on the hash. */

struct set_member {
	struct set_member *next_in_bucket;
	uint64_t hash;
	void *data; /* the caller's; initially NULL */
	struct expr_value value;
};

/* All zero is empty. Its memory is the pool's. */
struct value_set {
	struct set_member **members, **buckets;
	uint32_t count, bucket_count;
};

/* Returns the member that equals `v`, after adding a copy if there was none. Returns NULL if the
 * budget has failed. */
struct set_member *value_set_add(struct value_set *set, struct row_pool *pool,
				 const struct expr_value *v);

/* Returns the members as an array, which is empty if the budget has failed. */
struct expr_value value_set_list(const struct value_set *set, struct row_pool *pool);

/* Values that expr_order() finds equal have the same hash. */
uint64_t value_set_hash(const struct expr_value *v, uint64_t (*hash)(const void *, size_t));

/* ---- reduce.c ---- */

/* The reducers of GROUPBY. */

enum { REDUCER_INPUTS_MAX = 2, REDUCER_SAMPLE_MAX = 1000 };

struct reducer {
	const struct reducer_type *type;
	struct arg inputs[REDUCER_INPUTS_MAX]; /* the property, and that of FIRST_VALUE's BY */
	uint32_t columns[REDUCER_INPUTS_MAX];  /* theirs, set by the caller */
	uint32_t input_count;
	uint32_t sample_size;
	double quantile;
	bool is_descending;
	bool takes_first_row;
	bool needs_order; /* its result depends on that of the rows */
};

/* The state of one reducer in one group. Initially all zero. */
union accumulator {
	struct value_set set;
	struct {
		uint64_t count;
		union {
			struct {
				double number;
				union {
					double squares, rounding;
				};
			};
			struct {
				struct expr_value **sample;
				uint64_t seed;
			};
			struct expr_value *first; /* and after it the value that it is sorted by */
			double *numbers;
			uint64_t *hashes;
		};
	};
};

/* Reads the arguments of `REDUCE name`. On failure it sets their error. */
bool reducer_parse(struct arg name, struct arguments *args, struct reducer *r);

/* Both return false if the pool's budget has failed. The result lies in the pool. */
bool reducer_add(const struct reducer *r, union accumulator *a, struct row_pool *pool,
		 const struct expr_value *row);
bool reducer_result(const struct reducer *r, union accumulator *a, struct row_pool *pool,
		    struct expr_value *ret);

/* ---- plan ---- */

/* The steps of an FT.AGGREGATE. A row is an array of values, and a scope names its columns. The
 * first scope is that of the hits, and each GROUPBY begins another. */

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

/* ---- reply.c ---- */

/* The rows of a reply. They are kept in RESP2, because a cursor may be read with either
 * protocol. */

struct reply_rows {
	struct buf bytes;
	size_t sent;    /* bytes */
	uint64_t count; /* rows that are not sent yet */
	uint64_t total; /* the hits or groups, less those that a FILTER has removed */
};

/* Appends a row. Returns false if the budget fails. */
bool reply_rows_add(struct reply_rows *rows, struct search_request *r, const struct scope *scope,
		    const struct expr_value *row);

/* Appends a reply with at most `limit` of the rows that are left. */
void reply_rows_send(struct reply_rows *rows, uint64_t limit, int resp, struct buf *out);
/* Appends all rows as an array of maps, for FT.HYBRID. */
void reply_rows_send_maps(struct reply_rows *rows, int resp, struct buf *out);

/* ---- sort.c ---- */

/* Keeps the first offset + limit rows of a SORTBY. Equal rows are ordered by their numbers. */

struct sorted_row {
	size_t number;
	struct expr_value values[];
};

struct sorter {
	const struct step *step;
	struct row_pool *pool;
	struct sorted_row **rows; /* until sorter_finish(), a heap with the last row on top */
	size_t count;
};

/* Copies the row if it is among the first. Numbers must rise. Returns false if the budget fails. */
bool sorter_add(struct sorter *s, const struct expr_value *row, size_t number);
/* Puts the rows in order. Returns false if the budget fails. */
bool sorter_finish(struct sorter *s);

/* ---- terms.c ---- */

/* Finds the words of a hit that its query has asked for, for matched_terms(). Few queries need
 * that, so it analyzes the hit's texts again, and the iterators record nothing. */

/* Starts zeroed. */
struct term_finder {
	struct search_request *request;
	struct row_pool pool;
	struct value_set found;
	struct stemmer stemmer;
	struct buf word, stem;
};

/* Returns an array of distinct words, in the query's order. It is valid until the next call. */
struct expr_value term_finder_run(struct term_finder *f, struct search_request *r,
				  const struct hit *hit);
void term_finder_fini(struct term_finder *f);

/* ---- pipeline.c ---- */

/* One run of a plan. */

/* The state of a step. */
struct stage {
	const struct step *step;
	struct expr_value *inputs;
	struct value_set groups; /* arrays of keys, each with a struct group */
	struct sorter sorter;
};

struct group {
	uint32_t first_doc; /* grouping.c: the one with the first key */
	union accumulator accumulators[];
};

struct pipeline {
	struct search_request *request;
	const struct plan *plan;
	struct row_pool pool;
	struct expr_heap heap; /* the computed values of the current row */
	struct buf scratch;
	struct term_finder terms;
	struct stage *stages;   /* one for each step */
	uint64_t *seen;         /* likewise: the rows that have reached its LIMIT */
	struct expr_value *row; /* of the current hit */
	size_t row_number;      /* in the order of the hits or groups */
	bool is_preselecting;
	struct reply_rows reply;
};

/* Starts with the request's hits. It may move hits that cannot reach the reply to the front, and
 * mark them as consumed. These functions return false if the budget has failed. */
bool pipeline_init(struct pipeline *p, struct search_request *r, const struct plan *plan);
/* Takes one of those hits. */
bool pipeline_add(struct pipeline *p, const struct hit *hit, struct arg content);
/* Returns true if a LIMIT lets no further row pass. */
bool pipeline_is_at_limit(const struct pipeline *p);
/* Completes p->reply. */
bool pipeline_finish(struct pipeline *p);
/* Leaves it all zero, which it may be already. */
void pipeline_fini(struct pipeline *p);

void pipeline_begin_row(struct pipeline *p, size_t number);
/* Returns the group whose keys are s->inputs, which may be new. NULL: the budget has failed. */
struct group *pipeline_find_group(struct pipeline *p, struct stage *s);
/* Adds a row to such a result. */
bool pipeline_reduce(struct pipeline *p, const struct step *step, struct group *group,
		     const struct expr_value *row);

/* Returns one column of the first scope (source.c). */
struct expr_value pipeline_load_column(struct pipeline *p, uint32_t i, const struct hit *hit,
				       struct arg content);
/* Fills p->row with all of them. */
bool pipeline_load(struct pipeline *p, const struct hit *hit, struct arg content);

/* ---- command.c ---- */

/* The state of an FT.AGGREGATE, and its phases that FT.HYBRID shares. */

struct aggregate {
	struct search_request request;
	struct plan plan;
	struct pipeline pipeline;
	struct cursor *cursor; /* that is busy for this request */
	/* paging.c */
	struct position *position; /* the cursor's; NULL for the first page */
	size_t page_hits;          /* that the page has consumed */
	bool is_from_ahead;        /* the hits are among the position's keys */
};

void aggregate_begin(struct search_request *r, const struct search_index *index);
bool aggregate_consume(struct search_request *r, const struct hit *hit, struct arg content);
void aggregate_fini(struct search_request *r);

/* ---- cursors.c ---- */

/* Appends a page. If more follow the first, it opens a cursor, or fails the request's budget. */
void cursor_send_page(struct aggregate *a, struct buf *out);
/* Ends the request's use of its cursor, if it has one. */
void cursor_release(struct aggregate *a);

/* ---- grouping.c ---- */

/* A GROUPBY that takes the matches as they are found, without listing or sorting them (ADR 204). */

bool grouping_is_possible(const struct search_request *r, const struct plan *plan);
/* Runs the query for a new pipeline, and leaves no hits to add to it. */
void grouping_match(struct pipeline *p, const struct search_index *index);

/* ---- hybrid.c ---- */

/* The state of an FT.HYBRID, which hybrid_parse.c reads and hybrid.c runs. The request's own plan
 * has the text query, and names the scores that become columns as if they were distances. */

/* The first two are also the numbers of the rankings. */
enum hybrid_score { HYBRID_TEXT, HYBRID_VECTOR, HYBRID_COMBINED, HYBRID_SCORES };
enum { HYBRID_RANKINGS = HYBRID_COMBINED };

struct hybrid {
	struct aggregate aggregate;
	struct query filter;
	struct query_node vector, filtered_range; /* the filter's root is linked to them */
	struct query_node *vector_root;
	struct arg aliases[HYBRID_SCORES]; /* ptr is NULL without YIELD_SCORE_AS */

	uint64_t window; /* hits of each ranking */
	bool is_linear;
	double constant;                 /* of RRF */
	double weights[HYBRID_RANKINGS]; /* of LINEAR */

	struct hits rankings[HYBRID_RANKINGS];
};

bool hybrid_parse(struct search_request *r, struct arguments *args);

/* ---- paging.c ---- */

/* An aggregation whose cursor makes each page when it is read (ADR 202). */

/* Where the next page begins. */
struct position {
	struct search_call call; /* of FT.AGGREGATE; it owns the arguments */
	struct arg *bounds;      /* as in a match_plan */
	struct arg
		*ahead; /* the keys that followed the first of those, when they were last listed */
	size_t ahead_at, ahead_count;
	uint64_t bytes;
	uint64_t matches;   /* at the start */
	uint64_t total;     /* as in the reply */
	uint64_t page_hits; /* that the last page has consumed */
	uint64_t seen[];    /* as in the pipeline */
};

/* The match of FT.AGGREGATE. It sets plan.is_paged, and then finds only the hits for a page. */
void paging_match(struct aggregate *a, const struct search_index *index);
/* Returns false if the page needs no more hits. */
bool paging_wants_hits(const struct aggregate *a);
/* After the last hit: returns true if no page follows. Fails the budget if this one is short. */
bool paging_is_last(struct aggregate *a);
/* Returns the position after this page. It reuses the one before, and keeps no keys ahead beyond
 * `bytes_max`. */
struct position *paging_advance(struct aggregate *a, uint64_t bytes_max);
/* NULL is allowed. */
void position_destroy(struct position *p);

#endif
