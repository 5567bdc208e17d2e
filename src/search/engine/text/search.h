/* Finds and scores words in a text index, during one match. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_SEARCH_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_SEARCH_H

#include "eval/iterator.h"
#include "query/query.h"
#include "text/analyzer.h"
#include "text/index.h"

enum text_scorer {
	TEXT_BM25STD,
	TEXT_BM25STD_TANH,
	TEXT_BM25STD_NORM, /* the caller divides by the best score of all matches */
	TEXT_BM25,
	TEXT_TFIDF,
	TEXT_TFIDF_DOCNORM,
	TEXT_DISMAX, /* a union scores as its best child, not as their sum */
	TEXT_DOCSCORE,
	TEXT_HAMMING, /* compares payloads instead of text */
};

struct text_search {
	const struct text_index *index;
	struct search_budget *budget;
	enum text_scorer scorer;
	uint32_t document_count;
	const char *language; /* of the query; NULL: the schema's */

	/* Private. */
	double average_length;
	struct stemmer stemmer;
};

/* Begins a search whose public members are set. It must outlive its iterators. */
void text_search_init(struct text_search *s);
void text_search_fini(struct text_search *s);

/* Returns the iterator of a QUERY_TEXT node. Errors fail the budget. */
struct iterator *text_search_open(struct text_search *s, const struct query_node *node);

/* Returns false if no scorer has this name. */
bool text_scorer_parse(struct arg name, enum text_scorer *ret);

/* Returns the inverse document frequency of a word or tag that `matches` documents have. */
double text_score_idf(const struct text_search *s, uint32_t matches);
/* Returns the score of a word. A tag has the frequency 1; for `*`, the idf is 1 as well. */
double text_score_term(const struct text_search *s, uint32_t doc, double idf, double frequency);
/* Returns the score of a numeric, geographic or vector condition. */
double text_score_filter(const struct text_search *s);

/* Returns 1 / (1 + differing bits), or 0 if the payloads are empty or differ in length. */
double text_score_hamming(struct arg a, struct arg b);

/* Returns true if the root's score has to be divided by positions_distance() of its children. */
bool text_score_uses_distance(const struct text_search *s);
/* Returns the final score, from that of the root and the document's own. */
double text_score_finish(const struct text_search *s, uint32_t doc, double root_score,
			 double document_score);

#endif
