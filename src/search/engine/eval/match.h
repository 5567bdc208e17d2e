/* Runs a query against an index, and returns hits that no longer depend on that index. */
#ifndef BULKHEAD_SEARCH_ENGINE_EVAL_MATCH_H
#define BULKHEAD_SEARCH_ENGINE_EVAL_MATCH_H

#include "eval/budget.h"
#include "eval/probe.h"
#include "index/record.h"
#include "text/search.h"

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

#endif
