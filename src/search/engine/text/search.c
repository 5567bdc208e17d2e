/*
 * The iterators of words and patterns. Both merge the postings of several terms.
 *
 * A word has up to three terms, whose scores add up: itself, its stem as a stem, and its stem as a
 * word. A pattern can have many, so it keeps them in a heap, and it scores as the best of them.
 */

#include <sys/param.h>

#include "text/index-local.h"

enum { WORD_TERMS_MAX = 3 };

struct term_reader {
	struct posting_cursor cursor;
	struct text_fields fields;
	double idf;
	enum term_kind kind;
	bool is_filtered; /* the index has other fields too */
};

struct text_iterator {
	struct iterator base;
	struct text_search *search;
	struct text_fields fields;
	double weight;
	uint64_t
		*heap; /* of a pattern: each reader's document << 32 | its number, smallest first */
	uint32_t count, capacity;
	struct term_reader readers[];
};

void text_search_init(struct text_search *s)
{
	s->average_length = (double)s->index->total_length / WEIGHT_ONE / MAX(s->document_count, 1);
	s->stemmer = (struct stemmer){ 0 };
}

void text_search_fini(struct text_search *s)
{
	stemmer_fini(&s->stemmer);
}

static bool occurs_in_fields(const struct term_reader *r)
{
	struct occurrence o = { 0 };
	for (const uint8_t *at = r->cursor.payload; at < r->cursor.payload_end;) {
		occurrence_read(&at, &o);
		if (text_fields_has(&r->fields, o.field))
			return true;
	}
	return false;
}

static inline uint32_t reader_seek(const struct text_search *s, struct term_reader *r,
				   uint32_t target)
{
	while (r->cursor.doc < target) {
		uint32_t doc = postings_seek(&r->cursor, target);
		if (r->is_filtered && doc != DOC_END && !occurs_in_fields(r))
			target = search_budget_spend(s->budget, 1) ? doc + 1 : DOC_END;
	}
	return r->cursor.doc;
}

/* As in Redis, the frequency also counts the fields that the query does not name. */
static double reader_score(const struct text_search *s, const struct term_reader *r)
{
	if (s->index->options & SCHEMA_NOFREQS)
		return text_score_term(s, r->cursor.doc, r->idf, 1);
	struct occurrence o = { 0 };
	int64_t frequency = 0;
	for (const uint8_t *at = r->cursor.payload; at < r->cursor.payload_end;) {
		occurrence_read(&at, &o);
		frequency += s->index->weights[r->kind][o.field];
	}
	return text_score_term(s, r->cursor.doc, r->idf, (double)frequency / WEIGHT_ONE);
}

static void reader_positions(const struct text_search *s, const struct term_reader *r,
			     struct positions *out)
{
	if (s->index->options & SCHEMA_NOOFFSETS || !search_budget_is_ok(s->budget))
		return;
	struct occurrence o = { 0 };
	for (const uint8_t *at = r->cursor.payload; at < r->cursor.payload_end;) {
		occurrence_read(&at, &o);
		if (text_fields_has(&r->fields, o.field))
			positions_add(out, o.position);
	}
}

static uint32_t word_seek(struct iterator *base, uint32_t target)
{
	struct text_iterator *it = (struct text_iterator *)base;
	uint32_t first = DOC_END;
	for (uint32_t i = 0; i < it->count; i++) {
		uint32_t doc = reader_seek(it->search, &it->readers[i], target);
		first = MIN(first, doc);
	}
	return first;
}

static double word_score(struct iterator *base)
{
	struct text_iterator *it = (struct text_iterator *)base;
	double total = 0;
	for (uint32_t i = 0; i < it->count; i++) {
		if (it->readers[i].cursor.doc != base->doc)
			continue;
		double score = reader_score(it->search, &it->readers[i]);
		total = it->search->scorer == TEXT_DISMAX ? MAX(total, score) : total + score;
	}
	return it->weight * total;
}

static void word_positions(struct iterator *base, struct positions *out)
{
	struct text_iterator *it = (struct text_iterator *)base;
	for (uint32_t i = 0; i < it->count; i++)
		if (it->readers[i].cursor.doc == base->doc)
			reader_positions(it->search, &it->readers[i], out);
}

static void replace_smallest(uint64_t *heap, uint32_t count, uint64_t value)
{
	uint32_t at = 0;
	for (uint32_t child = 1; child < count; child = 2 * at + 1) {
		child += child + 1 < count && heap[child + 1] < heap[child];
		if (value <= heap[child])
			break;
		heap[at] = heap[child];
		at = child;
	}
	heap[at] = value;
}

static uint32_t pattern_seek(struct iterator *base, uint32_t target)
{
	struct text_iterator *it = (struct text_iterator *)base;
	while (it->heap[0] >> 32 < target) {
		if (!search_budget_spend(it->search->budget, 1))
			return DOC_END;
		uint32_t number = (uint32_t)it->heap[0];
		uint64_t doc = reader_seek(it->search, &it->readers[number], target);
		replace_smallest(it->heap, it->count, doc << 32 | number);
	}
	return (uint32_t)(it->heap[0] >> 32);
}

/* Returns the reader at a place of the heap, if it is at the current document. Those readers form a
 * tree at the top of the heap. */
static const struct term_reader *current_reader(const struct text_iterator *it, uint32_t at)
{
	if (at >= it->count || it->heap[at] >> 32 != it->base.doc)
		return NULL;
	return &it->readers[(uint32_t)it->heap[at]];
}

static double best_score(const struct text_iterator *it, uint32_t at)
{
	const struct term_reader *r = current_reader(it, at);
	if (!r)
		return 0;
	double own = reader_score(it->search, r);
	double left = best_score(it, 2 * at + 1), right = best_score(it, 2 * at + 2);
	return MAX(own, MAX(left, right));
}

static double pattern_score(struct iterator *base)
{
	struct text_iterator *it = (struct text_iterator *)base;
	return it->weight * best_score(it, 0);
}

static void add_positions(const struct text_iterator *it, uint32_t at, struct positions *out)
{
	const struct term_reader *r = current_reader(it, at);
	if (!r)
		return;
	reader_positions(it->search, r, out);
	add_positions(it, 2 * at + 1, out);
	add_positions(it, 2 * at + 2, out);
}

static void pattern_positions(struct iterator *base, struct positions *out)
{
	add_positions((struct text_iterator *)base, 0, out);
}

static void fini(struct iterator *base)
{
	mem_free(((struct text_iterator *)base)->heap);
}

static const struct iterator_ops word_ops = {
	.seek = word_seek,
	.score = word_score,
	.positions = word_positions,
	.fini = fini,
};

static const struct iterator_ops pattern_ops = {
	.seek = pattern_seek,
	.score = pattern_score,
	.positions = pattern_positions,
	.fini = fini,
};

static size_t iterator_bytes(uint32_t capacity)
{
	return sizeof(struct text_iterator) + capacity * sizeof(struct term_reader);
}

static void add_reader(struct text_iterator *it, const struct term *term, enum term_kind kind,
		       struct text_fields fields)
{
	if (!term)
		return;
	const struct text_search *s = it->search;
	struct text_fields all = s->index->all_fields;
	it->readers[it->count++] = (struct term_reader){
		.cursor = postings_open(&term->postings),
		.fields = fields,
		.idf = text_score_idf(s, term->postings.count),
		.kind = kind,
		.is_filtered = !text_fields_are_equal(text_fields_intersect(fields, all), all),
	};
	it->base.is_exact = it->count == 1 && !it->readers[0].is_filtered;
	it->base.estimate += MIN(term->postings.count, UINT32_MAX - it->base.estimate);
}

static void add_word(struct text_iterator *it, const struct query_text *text)
{
	struct text_search *s = it->search;
	const struct text_index *index = s->index;
	struct arg word = text->pattern.text;
	struct text_fields fields = it->fields;
	add_reader(it, dictionary_find(index->terms[TERM_WORD], word), TERM_WORD, fields);
	/* As in Redis, a query that names no field finds the bare stem even in a NOSTEM field. */
	if (!text_fields_are_equal(fields, TEXT_FIELDS_ALL))
		fields = text_fields_intersect(fields, index->stemmed_fields);
	if (text->is_verbatim || !text_fields_overlap(fields, index->all_fields))
		return;
	struct arg stem =
		stemmer_stem(&s->stemmer, s->language ? s->language : index->language, word);
	add_reader(it, dictionary_find(index->terms[TERM_STEM], stem), TERM_STEM, fields);
	if (!word_equals(stem, word))
		add_reader(it, dictionary_find(index->terms[TERM_WORD], stem), TERM_WORD, fields);
}

static void add_expansion(void *context, struct arg word, void *term)
{
	struct text_iterator **owner = context, *it = *owner;
	(void)word;
	if (it->count == it->capacity) {
		size_t added = it->capacity * (sizeof(*it->readers) + sizeof(*it->heap));
		if (!search_budget_reserve(it->search->budget, added))
			return;
		it->capacity *= 2;
		*owner = it = mem_realloc(it, iterator_bytes(it->capacity));
	}
	add_reader(it, term, TERM_WORD, it->fields);
}

struct iterator *text_search_open(struct text_search *s, const struct query_node *node)
{
	struct text_iterator *it = mem_alloc(iterator_bytes(WORD_TERMS_MAX));
	*it = (struct text_iterator){
		.base.ops = &word_ops,
		.search = s,
		.fields = s->index->options & SCHEMA_NOFIELDS ? TEXT_FIELDS_ALL : node->text.fields,
		.weight = node->weight,
		.capacity = WORD_TERMS_MAX,
	};
	if (!search_budget_reserve(s->budget, iterator_bytes(WORD_TERMS_MAX)))
		return &it->base;
	if (node->text.pattern.kind == TEXT_EXACT) {
		add_word(it, &node->text);
		return &it->base;
	}
	struct dictionary_visitor visitor = { add_expansion, &it, s->budget };
	dictionary_expand(s->index->terms[TERM_WORD], &node->text.pattern, &visitor);
	if (it->count > 1) {
		it->base.ops = &pattern_ops;
		it->heap = mem_alloc(it->count * sizeof(*it->heap));
		for (uint32_t i = 0; i < it->count; i++)
			it->heap[i] = i;
	}
	return &it->base;
}
