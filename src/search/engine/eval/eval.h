/* The interface of src/search/engine/eval, with a section for each file. */
#ifndef BULKHEAD_SEARCH_ENGINE_EVAL_EVAL_H
#define BULKHEAD_SEARCH_ENGINE_EVAL_EVAL_H

#include "bulkhead/search/vector/index.h"
#include "eval/budget.h"
#include "eval/iterator.h"
#include "index/index.h"
#include "query/query.h"
#include "text/text.h"

/* ---- probe.c ---- */

/* Measures the iterators of a match, for FT.PROFILE. A probe stands between an iterator and its
 * parent, so a match without probes pays nothing for them. */

/* Deeper iterators count as part of their parent, since clients limit the nesting of replies. */
enum { PROBE_DEPTH_MAX = 24 };

/* It outlives its iterator. The top of a tree is a zeroed probe without a node. */
struct probe {
	const struct query_node *node; /* NULL also for INKEYS */
	uint64_t time_ns;              /* to open, move and score it, with its children */
	uint64_t reads; /* documents at which it has stopped, or that it has tested */
	uint32_t estimate;
	uint32_t depth, child_count;
	struct probe *first, *last, *next;
};

/* Adds a child, and starts its clock. Returns NULL if the parent is NULL or too deep. */
struct probe *probe_open(struct probe *parent, const struct query_node *node,
			 struct search_budget *budget);
/* Stops the clock. This and the next function allow NULL for the probe. */
void probe_close(struct probe *probe);
/* Closes the probe, and returns an iterator that owns and measures `it`. */
struct iterator *probe_attach(struct probe *probe, struct iterator *it);
/* Returns the iterator behind all probes. */
struct iterator *probe_unwrap(struct iterator *it);
/* Frees the descendants. */
void probe_fini(struct probe *top);

/* ---- match.c ---- */

/* Runs a query against an index, and returns hits that no longer depend on that index. */

enum { MATCH_DISTANCES_MAX = 256 };
/* A test whether a given key matches takes about as long as so many visits of matches. */
enum { MATCH_KEY_TEST_VISITS = 4 };

/* Ties are broken by the key. */
enum match_order { MATCH_BY_KEY, MATCH_BY_SCORE, MATCH_BY_DISTANCE, MATCH_BY_FIELD };

/* Gets some matches, in no defined order. Its memory stays in the budget. */
struct match_sink {
	void (*take)(void *arg, const uint32_t *docs, size_t count);
	void *arg;
};

struct match_plan {
	/* Set by the command. The default is all hits, by key, without scores. */
	enum match_order order;
	uint32_t sort_by; /* the number of the distance or field */
	bool is_descending;
	bool has_scores;
	bool mutes_tags;               /* they add nothing to a score */
	bool needs_words, is_profiled; /* for those members of the hits */
	bool finds_last_key;
	const struct arg *key_bounds; /* optional: only keys after the first, up to the second */
	uint64_t expected; /* with those: the matches that the query has had without them */
	uint64_t offset, limit;
	struct match_sink sink; /* optional, and not for a KNN: it replaces the hits */

	/* Set by the query and its options. */
	struct query query;
	struct query_node *filters; /* FILTER and GEOFILTER */
	uint32_t filter_count;
	struct arguments keys; /* INKEYS; next is NULL without it */
	enum text_scorer scorer;
	struct arg payload; /* for TEXT_HAMMING */
	const char *language;
	struct arg *distance_names;
	uint32_t distance_count;
};

struct hit {
	struct record *record; /* record->key.name is the key */
	double score;
	const double *distances; /* one for each name; NaN if the hit has none */
};

/* A word or pattern of the query, and the hits that owe their match to it. */
struct matched_word {
	const struct query_text *text;
	struct arg stem; /* empty if only the text itself matches */
	double rarity;   /* its inverse document frequency */
	struct matched_word *next;
	bool is_in_hit[];
};

struct match_profile {
	struct probe top; /* its child is the root */
	uint64_t open_ns, match_ns, sort_ns;
};

struct hits {
	struct hit *at;
	size_t count;
	/* Before the offset and the limit. With key_bounds it may be too low, but it exceeds
	 * `count` if more matches follow. */
	uint64_t total;
	struct record *last; /* if the plan asks for it: the match with the last key */
	double *distances;
	struct matched_word *words;
	struct match_profile profile;
};

/* Call it at each step of a walk over the hits, whose records lie all over the heap. It
 * fetches so many cache lines of a later one. GCC would drop a call, as one without effect. */
__attribute__((always_inline)) static inline void hits_prefetch(const struct hits *hits, size_t at,
								size_t lines)
{
	enum { AHEAD = 12, LINE_BYTES = 64 };
	for (size_t line = 0; line < lines && at + AHEAD < hits->count; line++)
		__builtin_prefetch((const char *)hits->at[at + AHEAD].record + line * LINE_BYTES);
}

/* Fills empty hits. After an error, which fails the budget, they stay empty. */
void match_run(const struct search_index *index, const struct match_plan *plan,
	       struct search_budget *budget, struct hits *hits);
void hits_clear(struct hits *hits);

/* Returns the number of the distance with this name, or -1. */
int match_find_distance(const struct match_plan *plan, struct arg name);

/* ---- evaluation ---- */

/* The state of one match, and the iterators for each kind of query node. */

/* The result of a vector node, by ascending id. */
struct neighbours {
	const struct query_node *node;
	struct vector_hit *at;
	size_t count;
	struct neighbours *next;
};

struct evaluation {
	const struct search_index *index;
	const struct match_plan *plan;
	struct search_budget *budget;
	struct text_search text;
	struct neighbours *neighbours;
	struct match_profile *profile;
	struct probe *probe; /* the parent of the next iterator, or NULL */
};

/* Each returns an iterator, also if it has failed the budget. */
/* Any kind except QUERY_KNN. */
struct iterator *evaluate_node(struct evaluation *e, const struct query_node *node);
/* QUERY_ALL, QUERY_NOT and QUERY_OPTIONAL. Takes over the child, which is NULL for the first. */
struct iterator *evaluate_all(struct evaluation *e, const struct query_node *node,
			      struct iterator *child);
struct iterator *evaluate_tag(struct evaluation *e, const struct query_node *node);
struct iterator *evaluate_missing(struct evaluation *e, const struct query_node *node);
/* QUERY_NUMERIC and QUERY_GEO. */
struct iterator *evaluate_range(struct evaluation *e, const struct query_node *node);
/* Takes over a buffer of uint32_t ids, in any order and with repetitions. */
struct iterator *evaluate_ids(struct evaluation *e, struct buf *ids, double score);
struct iterator *evaluate_vector_range(struct evaluation *e, const struct query_node *node);

/* Runs a QUERY_KNN among the matches of an unused iterator, or among all documents for NULL. */
const struct neighbours *neighbours_find(struct evaluation *e, const struct query_node *node,
					 struct iterator *filter);
/* Returns the document's distance, or NaN. */
double neighbours_distance(const struct neighbours *n, uint32_t doc);
/* Frees a list. */
void neighbours_destroy(struct neighbours *first);

/* Sets hits->words. */
void matched_words_find(struct evaluation *e, struct hits *hits);

/* ---- ranking.c ---- */

/* Keeps the first offset + limit matches in the order of a plan. */

struct candidate {
	uint64_t rank, tie; /* ascending; a string that the rank abbreviates comes between them */
	double score;
	uint8_t *string; /* owned */
	uint32_t string_len;
	uint32_t doc;
};

struct ranking {
	const struct evaluation *e;
	const struct neighbours *neighbours; /* their distances order the hits, or equal scores */
	struct candidate *at; /* once `wanted` are there, a heap with the last on top */
	size_t count, capacity, wanted;
	uint64_t total;
	uint64_t bound_ranks[2]; /* of the plan's key_bounds */
	uint32_t last_doc;       /* by key, if the plan asks for it */
	double best_score;       /* of all matches, kept or not */
	struct sort_value value;
};

void ranking_init(struct ranking *r, const struct evaluation *e, const struct neighbours *n);
void ranking_fini(struct ranking *r);
void ranking_offer(struct ranking *r, uint32_t doc, double score);
/* Sorts the candidates, unless the budget runs out. */
void ranking_sort(struct ranking *r);

#endif
