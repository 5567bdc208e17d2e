/* The interface of src/search/engine/text, with a section for each file. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_TEXT_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_TEXT_H

#include <malloc.h>

#include "bulkhead/base/arg.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/search/engine/engine.h"
#include "bulkhead/search/schema/definition.h"
#include "eval/budget.h"
#include "eval/iterator.h"
#include "query/query.h"
#include "text/pattern.h"

struct dictionary;
struct stream;
struct survey;
struct text_index;

/* ---- analyzer.c ---- */

/* Turns text into words, for documents and queries alike. An object serves one thread. */

/* Returns false for ASCII's blanks, control characters and punctuation other than `_`. */
static inline bool text_is_word_byte(uint8_t c)
{
	return (uint8_t)((c | 0x20) - 'a') < 26 || (uint8_t)(c - '0') < 10 || c == '_' || c >= 0x80;
}

/* Consumes the next word of `text`, folds it into `scratch` and returns it. A backslash makes the
 * next character part of the word. The result is empty at the end of the text. */
struct arg text_next_word(struct arg *text, struct buf *scratch);

struct stop_words {
	const struct arg *sorted;
	uint32_t count;
	struct arg *owned;
};

/* Takes a copy of the schema's stop words. */
void stop_words_init(struct stop_words *list, const struct schema *schema);
void stop_words_fini(struct stop_words *list);
bool stop_words_contain(const struct stop_words *list, struct arg folded);

/* A shorter word of a document is indexed without its stem. */
enum { TEXT_STEMMED_BYTES_MIN = 4 };

/* It starts zeroed, and keeps Snowball's state for the last language. */
struct stemmer {
	const char *language;
	struct sb_stemmer *snowball;
};

/* Returns the stem of a folded word, which is valid until the next call, or the word itself. */
struct arg stemmer_stem(struct stemmer *s, const char *language, struct arg word);
void stemmer_fini(struct stemmer *s);

/* ---- dictionary.c ---- */

/* A map from words or tags to values of a fixed size, which can also be searched by pattern.
 * A value never moves. Several threads may read while none writes. */

/* The words that one pattern may match by default. */
enum { DICTIONARY_EXPANSIONS_MAX = 100000 };

/* With `has_suffixes`, a pattern that starts with `*` does not read all words. That takes about 24
 * bytes for each character. */
struct dictionary *dictionary_create(size_t value_size, bool has_suffixes);
/* Prepares an empty dictionary for so many words. */
void dictionary_reserve(struct dictionary *d, size_t count);
/* Calls `fini`, unless it is NULL, for each value. */
void dictionary_destroy(struct dictionary *d, void (*fini)(void *value));

/* Turns `has_suffixes` on. */
void dictionary_index_suffixes(struct dictionary *d);
bool dictionary_has_suffixes(const struct dictionary *d);

/* Returns the word's value, or NULL. The cost does not depend on the number of words. */
void *dictionary_find(const struct dictionary *d, struct arg word);
/* Returns the word's value, which is zeroed if the word is new. */
void *dictionary_add(struct dictionary *d, struct arg word);
void dictionary_remove(struct dictionary *d, void *value);

size_t dictionary_count(const struct dictionary *d);
size_t dictionary_bytes(const struct dictionary *d);

struct dictionary_visitor {
	void (*visit)(void *context, struct arg word, void *value);
	void *context;
	struct search_budget *budget; /* the walk ends when it fails */
};

/* Visits all words, in byte order. */
void dictionary_walk(const struct dictionary *d, const struct dictionary_visitor *visitor);
/* Visits each matching word once. Too many of them fail the budget. */
void dictionary_expand(const struct dictionary *d, const struct text_pattern *pattern,
		       const struct dictionary_visitor *visitor);

/* ---- fold.c ---- */

/* Case folding of UTF-8 text. Any thread. */

/* Appends the text in lower case. Bytes that are not valid UTF-8 stay as they are. */
void text_fold(struct arg text, struct buf *out);

/* ---- heap bytes ---- */

/* Allocation that keeps its owner's total up to date. */

/* Returns the size of a block with the allocator's header, which matters for small ones. */
static inline size_t heap_bytes(void *block)
{
	return block ? malloc_usable_size(block) + sizeof(size_t) : 0;
}

static inline void *counted_realloc(size_t *total, void *block, size_t size)
{
	*total -= heap_bytes(block);
	block = mem_realloc(block, size);
	*total += heap_bytes(block);
	return block;
}

static inline void counted_free(size_t *total, void *block)
{
	*total -= heap_bytes(block);
	mem_free(block);
}

/* ---- index.c ---- */

/* The inverted index of all TEXT fields of a schema. Several threads may search while none writes.
 * An update frees what it replaces at once, so there is no garbage collection. */

enum { TEXT_SURVEY_SALTS = 2 };

struct text_value {
	struct arg text;
	uint32_t field; /* its text_number */
};

struct text_document {
	const struct text_value *values; /* by field; a JSON path can have several */
	uint32_t count;
	const char *language; /* from schema_language(); NULL: the schema's */
};

struct text_stats {
	uint64_t terms, postings, positions;
	uint64_t posting_bytes;
	uint64_t bytes; /* of the whole index */
};

/* The index keeps no pointer to the schema. */
struct text_index *text_index_create(const struct schema *schema);
void text_index_destroy(struct text_index *index);
/* Adopts the fields that FT.ALTER has added. */
void text_index_extend(struct text_index *index, const struct schema *schema);

/* Changes the text of a document. `before` must equal the `after` of the last call for this id.
 * NULL stands for no text. If the two are equal, this only compares them. */
void text_index_update(struct text_index *index, uint32_t doc, const struct text_document *before,
		       const struct text_document *after);

/* Counts what a value would take, with stems in the schema's language. It uses the salts below
 * TEXT_SURVEY_SALTS, and the writer's working memory. */
void text_index_survey(struct text_index *index, struct text_value value, struct survey *survey);

struct text_stats text_index_stats(const struct text_index *index);

/* ---- lexicon.c ---- */

/* A sorted list of references to words or their suffixes, as an array of leaves. */

enum { LEXICON_LEAF_ITEMS = 128 };

struct lexicon_word {
	uint32_t len;
	uint8_t bytes[];
};

struct lexicon_item {
	const struct lexicon_word *word;
	uint32_t offset; /* of the suffix */
	uint32_t head;   /* its first four bytes, big-endian, which save most visits to the word */
};

struct lexicon_leaf {
	uint32_t count; /* never 0 */
	struct lexicon_item items[LEXICON_LEAF_ITEMS];
};

/* It starts zeroed, except for the first member. */
struct lexicon {
	uint32_t key_bytes_max; /* only so many bytes of a suffix decide its place; at least 4 */
	uint32_t leaf_count;
	struct lexicon_leaf **leaves;
	size_t bytes;
};

struct lexicon_place {
	uint32_t leaf, item;
};

void lexicon_fini(struct lexicon *l);

/* The word must stay where it is until it is removed. */
void lexicon_add(struct lexicon *l, const struct lexicon_word *word, uint32_t offset);
void lexicon_remove(struct lexicon *l, const struct lexicon_word *word, uint32_t offset);

/* Return the first place of the items that start with a prefix, and the place after them. */
struct lexicon_place lexicon_begin(const struct lexicon *l, struct arg prefix);
struct lexicon_place lexicon_end(const struct lexicon *l, struct arg prefix);

/* Returns the item at a place and advances the place, or returns NULL from `end` on. */
const struct lexicon_item *lexicon_next(const struct lexicon *l, struct lexicon_place *place,
					struct lexicon_place end);

/* ---- positions.c ---- */

/* How close together the words of a match are. Iterators that are not at `doc`, or have no
 * positions there, are ignored. */

/* Working memory of one intersection or union. It starts zeroed, except for the budget. */
struct positions {
	struct search_budget *budget;
	uint32_t *at;
	size_t count, capacity;
	struct position_run *runs; /* the part of `at` that each iterator has added */
	uint32_t run_count, run_capacity;
};

void positions_fini(struct positions *p);

/* Adds a position, unless the budget refuses the memory. */
void positions_add(struct positions *p, uint32_t position);

/* Returns true if at most `slop` other words lie between the iterators' words. A negative slop
 * allows any number. */
bool positions_within(struct positions *p, struct iterator *const *children, uint32_t count,
		      uint32_t doc, int32_t slop, bool is_in_order);

/* Returns the Euclidean norm of the smallest distances between neighbouring iterators' words,
 * rounded down. It is at least 1. */
uint32_t positions_distance(struct positions *p, struct iterator *const *children, uint32_t count,
			    uint32_t doc);

/* ---- postings.c ---- */

/*
 * The documents that contain a term, in ascending order, each with a payload.
 *
 * A posting is the distance from the previous document and the payload's length, both as varints,
 * and then the payload. Postings are packed in small blocks that each count from document 0. So a
 * change anywhere rewrites one block, and a seek decodes one.
 */

struct posting_block {
	uint32_t last_doc;
	uint32_t len;
	union {
		uint8_t *bytes;
		uint8_t embedded[8]; /* if they fit: about half of all terms occur once */
	};
};

/* A zeroed list is empty. */
struct postings {
	uint32_t count;
	uint32_t last_block;
	union {
		struct posting_block only;    /* while last_block is 0 */
		struct posting_block *blocks; /* none of them is empty */
	};
};

/* Adds or replaces a document's posting, or removes it if the payload is empty. Adds the change of
 * the list's size to `bytes`. */
void postings_set(struct postings *list, uint32_t doc, struct arg payload, size_t *bytes);
void postings_fini(struct postings *list);
/* The blocks, for an image. The second fills a list that has none. */
void postings_save(const struct postings *list, struct stream *s);
void postings_load(struct postings *list, struct stream *s, size_t *bytes);

/* It is valid until the list changes. */
struct posting_cursor {
	uint32_t doc; /* 0 before the first seek */
	const uint8_t *payload, *payload_end;
	const struct posting_block *block, *last_block;
};

struct posting_cursor postings_open(const struct postings *list);

/* The slow half of postings_seek(). Returns false at the end of the list. */
bool postings_skip_blocks(struct posting_cursor *c, uint32_t target);

static inline uint64_t postings_read_varint(const uint8_t **at)
{
	uint64_t byte = *(*at)++, value = byte & 127;
	for (unsigned shift = 7; byte > 127; shift += 7) {
		byte = *(*at)++;
		value |= (byte & 127) << shift;
	}
	return value;
}

/* Returns the first document from `target` on, or DOC_END. The target must be above c->doc. */
static inline uint32_t postings_seek(struct posting_cursor *c, uint32_t target)
{
	if (c->block->last_doc < target && !postings_skip_blocks(c, target))
		return c->doc = DOC_END;
	const uint8_t *at = c->payload_end;
	uint32_t doc = c->doc;
	size_t len = 0;
	do {
		at += len;
		doc += (uint32_t)postings_read_varint(&at);
		len = postings_read_varint(&at);
	} while (doc < target);
	c->payload = at;
	c->payload_end = at + len;
	return c->doc = doc;
}

/* ---- search.c ---- */

/* Finds and scores words in a text index, during one match. */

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

/* ---- survey.c ---- */

/* Estimates the memory that the words and tags of one document take, without indexing them. */

struct survey {
	struct search_cost cost;
	uint8_t *seen; /* a bit for each term, by its hash */
	uint64_t bit_count;
};

/* Allocates a quarter of the document's size. */
void survey_init(struct survey *s, size_t document_bytes);
void survey_fini(struct survey *s);
/* Counts memory that does not depend on what the index has. */
void survey_add_bytes(struct survey *s, uint64_t bytes);
/* Counts a term of `d`, or returns false if it has been counted. `salt` tells the dictionaries
 * apart. */
bool survey_add_term(struct survey *s, const struct dictionary *d, uint32_t salt, struct arg term);

#endif
