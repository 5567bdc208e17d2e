/*
 * Writes the text index. An update lists the terms of the old and the new text, and then sets each
 * term's posting once: to its new occurrences, or to none.
 *
 * As in Redis, stop words take no position, and positions continue from one field to the next.
 */
#include <math.h>
#include <sys/param.h>

#include "bulkhead/base/bytes.h"
#include "bulkhead/base/fault.h"
#include "text/index-local.h"

enum {
	VALUE_DISTANCE = 100, /* between the values of one field, so that no phrase spans two */
	STEM_DISCOUNT = 5,
	WEIGHT_MAX = 1000000,
	WORKING_BYTES_KEPT = 32 << 10,
};

_Static_assert(sizeof(struct text_fields) * 8 >= SCHEMA_TEXT_FIELDS_MAX,
	       "a set has a bit per field");

/* Links are places in index->occurrences plus 1, or 0 for none. */
struct term_change {
	struct term *term;
	enum term_kind kind;
	uint32_t first, last;
};

struct linked_occurrence {
	struct occurrence occurrence;
	uint32_t next;
};

/* One pass over a document. */
struct analysis {
	struct text_index *index;
	const char *language;
	bool is_new; /* else only the terms matter */
	struct occurrence at;
	uint64_t length, position_count;
};

struct text_index *text_index_create(const struct schema *schema)
{
	struct text_index *index = mem_calloc(1, sizeof(*index));
	for (int kind = 0; kind < TERM_KINDS; kind++)
		index->terms[kind] = dictionary_create(sizeof(struct term), false);
	index->options = schema->options;
	index->language = schema->language;
	stop_words_init(&index->stop_words, schema);
	text_index_extend(index, schema);
	return index;
}

void text_index_extend(struct text_index *index, const struct schema *schema)
{
	for (uint32_t i = 0; i < schema->field_count; i++) {
		const struct schema_field *field = &schema->fields[i];
		if (!schema_has_words(field))
			continue;
		uint32_t number = field->text_number;
		double weight = fmin(fmax(field->weight, 0), WEIGHT_MAX);
		double stem_weight = fmax(floor(weight / STEM_DISCOUNT), fmin(weight, 1));
		index->weights[TERM_WORD][number] = (uint32_t)lround(weight * WEIGHT_ONE);
		index->weights[TERM_STEM][number] = (uint32_t)lround(stem_weight * WEIGHT_ONE);
		text_fields_add(&index->all_fields, number);
		if (!(field->flags & SCHEMA_NOSTEM))
			text_fields_add(&index->stemmed_fields, number);
		if (field->flags & SCHEMA_INDEXEMPTY)
			text_fields_add(&index->empty_fields, number);
		if (field->flags & SCHEMA_WITHSUFFIXTRIE)
			dictionary_index_suffixes(index->terms[TERM_WORD]);
	}
}

static void term_fini(void *value)
{
	struct term *term = value;
	postings_fini(&term->postings);
}

void text_index_destroy(struct text_index *index)
{
	for (int kind = 0; kind < TERM_KINDS; kind++)
		dictionary_destroy(index->terms[kind], term_fini);
	stop_words_fini(&index->stop_words);
	stemmer_fini(&index->stemmer);
	buf_free(&index->scratch);
	buf_free(&index->changes);
	buf_free(&index->occurrences);
	mem_free(index->norms);
	mem_free(index);
}

static struct linked_occurrence *occurrence_at(const struct text_index *index, uint32_t link)
{
	return (struct linked_occurrence *)index->occurrences.data + link - 1;
}

static void note_term(struct analysis *a, struct term *term, enum term_kind kind)
{
	struct text_index *index = a->index;
	if (term->change == 0) {
		struct term_change change = { .term = term, .kind = kind };
		buf_append(&index->changes, &change, sizeof(change));
		term->change = (uint32_t)(index->changes.len / sizeof(change));
	}
	a->position_count++;
	if (!a->is_new)
		return;
	struct linked_occurrence added = { .occurrence = a->at };
	buf_append(&index->occurrences, &added, sizeof(added));
	uint32_t link = (uint32_t)(index->occurrences.len / sizeof(added));
	struct term_change *change = (struct term_change *)index->changes.data + term->change - 1;
	if (change->last)
		occurrence_at(index, change->last)->next = link;
	else
		change->first = link;
	change->last = link;
}

/* Returns the term of a word's stem, or the word's own. Stemming costs more than all the rest, so
 * the result is kept for the schema's language. */
static struct term *stem_of(struct analysis *a, struct term *term, struct arg word)
{
	struct text_index *index = a->index;
	bool is_kept = a->language == index->language;
	if (is_kept && term->stem)
		return term->stem;
	struct arg text = stemmer_stem(&index->stemmer, a->language, word);
	struct term *stem =
		word_equals(text, word) ? term : dictionary_add(index->terms[TERM_STEM], text);
	if (is_kept) {
		term->stem = stem;
		stem->referrers += stem != term;
	}
	return stem;
}

static bool is_stemmed(const struct text_index *index, struct arg word, uint32_t field)
{
	return word.len >= TEXT_STEMMED_BYTES_MIN && text_fields_has(&index->stemmed_fields, field);
}

static void note_word(struct analysis *a, struct arg word)
{
	struct text_index *index = a->index;
	struct term *term = dictionary_add(index->terms[TERM_WORD], word);
	a->at.position++;
	a->length += index->weights[TERM_WORD][a->at.field];
	note_term(a, term, TERM_WORD);
	if (!is_stemmed(index, word, a->at.field))
		return;
	struct term *stem = stem_of(a, term, word);
	if (stem != term)
		note_term(a, stem, TERM_STEM);
}

static struct analysis analyze(struct text_index *index, const struct text_document *document,
			       bool is_new)
{
	struct analysis a = { .index = index, .is_new = is_new };
	a.language = document->language ? document->language : index->language;
	for (uint32_t i = 0; i < document->count; i++) {
		struct text_value value = document->values[i];
		if (i > 0 && value.field == a.at.field)
			a.at.position += VALUE_DISTANCE - 1;
		a.at.field = value.field;
		if (value.text.len == 0 && text_fields_has(&index->empty_fields, value.field))
			note_word(&a, value.text);
		for (struct arg word;
		     (word = text_next_word(&value.text, &index->scratch)).len > 0;)
			if (!stop_words_contain(&index->stop_words, word))
				note_word(&a, word);
	}
	return a;
}

/* Sets a term's posting, and returns its weighted frequency. */
static uint64_t write_posting(struct text_index *index, uint32_t doc,
			      const struct term_change *change)
{
	struct buf *out = &index->scratch;
	struct occurrence previous = { 0 };
	uint64_t frequency = 0;
	out->len = 0;
	for (uint32_t link = change->first; link; link = occurrence_at(index, link)->next) {
		struct occurrence o = occurrence_at(index, link)->occurrence;
		uint64_t distance =
			index->options & SCHEMA_NOOFFSETS ? 0 : o.position - previous.position;
		bool has_field = o.field != previous.field;
		buf_reserve(out, VARINT_BYTES_MAX + 1);
		out->len +=
			varint_encode((uint8_t *)out->data + out->len, distance << 1 | has_field);
		if (has_field)
			out->data[out->len++] = (char)o.field;
		frequency += index->weights[change->kind][o.field];
		previous = o;
	}
	struct postings *list = &change->term->postings;
	struct arg payload = { (const uint8_t *)out->data, (uint32_t)out->len };
	index->posting_count -= list->count;
	postings_set(list, doc, payload, &index->posting_bytes);
	index->posting_count += list->count;
	return frequency;
}

static bool is_unused(const struct term *term)
{
	return term->postings.count == 0 && term->referrers == 0 && term->change == 0;
}

static void finish_change(struct text_index *index, const struct term_change *change)
{
	struct term *term = change->term, *stem = term->stem;
	term->change = 0;
	if (!is_unused(term))
		return;
	if (stem && stem != term) {
		stem->referrers--;
		if (is_unused(stem))
			dictionary_remove(index->terms[TERM_STEM], stem);
	}
	dictionary_remove(index->terms[change->kind], term);
}

static void set_norms(struct text_index *index, uint32_t doc, uint64_t length,
		      uint64_t frequency_max)
{
	if (doc >= index->norm_count) {
		size_t count = (size_t)doc + doc / 2 + 1;
		index->norms = mem_realloc(index->norms, count * sizeof(*index->norms));
		memset(index->norms + index->norm_count, 0,
		       (count - index->norm_count) * sizeof(*index->norms));
		index->norm_count = count;
	}
	index->norms[doc].length = (float)((double)length / WEIGHT_ONE);
	index->norms[doc].frequency_max = (float)((double)frequency_max / WEIGHT_ONE);
}

static bool are_equal(const struct text_document *a, const struct text_document *b)
{
	if (a->count != b->count)
		return false;
	for (uint32_t i = 0; i < a->count; i++)
		if (a->values[i].field != b->values[i].field ||
		    !word_equals(a->values[i].text, b->values[i].text))
			return false;
	return a->count == 0 || a->language == b->language;
}

FAULT_FUNCTION void text_index_update(struct text_index *index, uint32_t doc,
				      const struct text_document *before,
				      const struct text_document *after)
{
	static const struct text_document no_text;
	before = before ? before : &no_text;
	after = after ? after : &no_text;
	if (are_equal(before, after))
		return;
	struct analysis removed = analyze(index, before, false),
			added = analyze(index, after, true);
	index->total_length += added.length - removed.length;
	index->position_count += added.position_count - removed.position_count;

	const struct term_change *changes = (const struct term_change *)index->changes.data;
	uint64_t frequency_max = 0;
	for (size_t i = 0; i < index->changes.len / sizeof(*changes); i++) {
		uint64_t frequency = write_posting(index, doc, &changes[i]);
		frequency_max = MAX(frequency_max, frequency);
		finish_change(index, &changes[i]);
	}
	set_norms(index, doc, added.length, frequency_max);
	buf_reset(&index->scratch, WORKING_BYTES_KEPT);
	buf_reset(&index->changes, WORKING_BYTES_KEPT);
	buf_reset(&index->occurrences, WORKING_BYTES_KEPT);
}

void text_index_survey(struct text_index *index, struct text_value value, struct survey *survey)
{
	for (struct arg word; (word = text_next_word(&value.text, &index->scratch)).len > 0;) {
		survey_add_bytes(survey, sizeof(struct linked_occurrence));
		if (!survey_add_term(survey, index->terms[TERM_WORD], TERM_WORD, word) ||
		    !is_stemmed(index, word, value.field))
			continue;
		struct arg stem = stemmer_stem(&index->stemmer, index->language, word);
		if (!word_equals(stem, word))
			survey_add_term(survey, index->terms[TERM_STEM], TERM_STEM, stem);
	}
	buf_reset(&index->scratch, WORKING_BYTES_KEPT);
}

struct text_stats text_index_stats(const struct text_index *index)
{
	struct text_stats stats = {
		.postings = index->posting_count,
		.positions = index->options & SCHEMA_NOOFFSETS ? 0 : index->position_count,
		.posting_bytes = index->posting_bytes,
		.bytes = sizeof(*index) + index->posting_bytes +
			 index->norm_count * sizeof(*index->norms) + index->scratch.cap +
			 index->changes.cap + index->occurrences.cap,
	};
	for (int kind = 0; kind < TERM_KINDS; kind++) {
		stats.terms += dictionary_count(index->terms[kind]);
		stats.bytes += dictionary_bytes(index->terms[kind]);
	}
	return stats;
}
