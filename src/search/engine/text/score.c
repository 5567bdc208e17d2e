/* Redis' scoring formulas. BM25STD is Okapi BM25; the one named BM25 ignores document lengths. */
#include <math.h>
#include <sys/param.h>

#include "text/index-local.h"

/* Single precision gives the same digits as Redis, which clients' tests compare. */
#define K1 1.2F
#define B 0.75F
#define LEGACY_B 0.5F
#define TANH_STRETCH 4

bool text_scorer_parse(struct arg name, enum text_scorer *ret)
{
	static const char *const names[] = {
		[TEXT_BM25STD] = "BM25STD",
		[TEXT_BM25STD_TANH] = "BM25STD.TANH",
		[TEXT_BM25STD_NORM] = "BM25STD.NORM",
		[TEXT_BM25] = "BM25",
		[TEXT_TFIDF] = "TFIDF",
		[TEXT_TFIDF_DOCNORM] = "TFIDF.DOCNORM",
		[TEXT_DISMAX] = "DISMAX",
		[TEXT_DOCSCORE] = "DOCSCORE",
		[TEXT_HAMMING] = "HAMMING",
		NULL,
	};
	const int i = word_find(names, name);
	if (i >= 0)
		*ret = (enum text_scorer)i;
	return i >= 0;
}

static bool is_okapi(const struct text_search *s)
{
	return s->scorer == TEXT_BM25STD || s->scorer == TEXT_BM25STD_TANH ||
	       s->scorer == TEXT_BM25STD_NORM;
}

static struct text_norms norms_of(const struct text_search *s, uint32_t doc)
{
	return doc < s->index->norm_count ? s->index->norms[doc] : (struct text_norms){ 0 };
}

double text_score_idf(const struct text_search *s, uint32_t matches)
{
	uint32_t total = MAX(s->document_count, matches);
	if (is_okapi(s))
		return log(
			(double)(1 + ((float)(total - matches) + 0.5F) / ((float)matches + 0.5F)));
	return logb(1 + (total + 1.0) / MAX(matches, 1));
}

double text_score_term(const struct text_search *s, uint32_t doc, double idf, double frequency)
{
	if (is_okapi(s)) {
		/* In an index without text, every document has the average length. */
		double length =
			s->average_length > 0 ? B * norms_of(s, doc).length / s->average_length : B;
		return idf * frequency * (K1 + 1) / (frequency + K1 * (1 - B + length));
	}
	if (s->scorer == TEXT_BM25)
		return idf * frequency /
		       (frequency + K1 * (1 - LEGACY_B + LEGACY_B * s->average_length));
	return s->scorer == TEXT_DISMAX ? frequency : frequency * idf;
}

double text_score_filter(const struct text_search *s)
{
	return is_okapi(s) ? 0 : text_score_term(s, 0, 1, 1);
}

double text_score_hamming(struct arg a, struct arg b)
{
	if (a.len == 0 || a.len != b.len)
		return 0;
	uint64_t bits = 0;
	for (uint32_t i = 0; i < a.len; i++)
		bits += __builtin_popcount(a.ptr[i] ^ b.ptr[i]);
	return 1 / (double)(1 + bits);
}

bool text_score_uses_distance(const struct text_search *s)
{
	return s->scorer == TEXT_BM25 || s->scorer == TEXT_TFIDF || s->scorer == TEXT_TFIDF_DOCNORM;
}

static double normalize(double score, float norm)
{
	return norm > 0 ? score / norm : score;
}

double text_score_finish(const struct text_search *s, uint32_t doc, double root_score,
			 double document_score)
{
	double score = document_score * root_score;
	switch (s->scorer) {
	case TEXT_BM25STD:
	case TEXT_BM25STD_NORM:
	case TEXT_BM25:
		break;
	case TEXT_BM25STD_TANH:
		score = tanh(score / TANH_STRETCH);
		break;
	case TEXT_TFIDF:
		score = normalize(score, norms_of(s, doc).frequency_max);
		break;
	case TEXT_TFIDF_DOCNORM:
		score = normalize(score, norms_of(s, doc).length);
		break;
	case TEXT_DISMAX:
	case TEXT_HAMMING:
		score = root_score;
		break;
	case TEXT_DOCSCORE:
		score = document_score;
		break;
	}
	/* Weights can overflow and then meet a 0. Hits could not be sorted by a NaN. */
	return isnan(score) ? 0 : score;
}
