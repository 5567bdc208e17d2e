/* The index keeps no byte offsets, so the text of each returned field is split into words again,
 * and compared with the words of the query that its hit has matched.
 *
 * Marked words that lie close together form a passage. Its score is the sum of the rarities of the
 * distinct query words in it. A summary has the best passages in the order of the text, each with
 * some context. The distances and the places of the cuts are those of Redis, since programs and
 * their tests compare the results. */
#include "command/command.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
	PASSAGE_GAP_MAX = 8, /* words from one mark to the next, without stop words */
	BYTES_PER_WORD = 6,  /* turns LEN into a length */
	WORD_BYTES_MAX = 64, /* more without a separator are a script that has no spaces */
};

struct span {
	uint32_t start, end;
};

struct passage {
	uint32_t first_mark, mark_count;
	uint32_t first_position, last_position;
	double score;
};

/* A word of the query that can occur in this text. */
struct sought {
	const struct matched_word *word;
	bool takes_stems;
	size_t passage_count; /* when it was last found */
};

struct excerpt {
	struct excerpter *x;
	struct search_budget *budget;
	struct excerpt_style style;
	struct arg text;
	const char *language; /* of the text; NULL if its field is not stemmed */
	struct sought *sought;
	size_t sought_count;
	bool is_after_blank;
};

static bool charge(struct excerpt *e)
{
	struct excerpter *x = e->x;
	size_t bytes = x->word.cap + x->words.cap + x->marks.cap + x->passages.cap + x->out.cap;
	size_t added = bytes - MIN(bytes, x->charged_bytes);
	x->charged_bytes += added;
	return search_budget_reserve(e->budget, added);
}

/* ---- finding the words ---- */

/* The rules for fields and stems are those of text/search.c. */
static void list_sought(struct excerpt *e, const struct search_request *r, const struct hit *hit,
			const struct schema_field *field)
{
	buf_clear(&e->x->words);
	for (const struct matched_word *w = r->hits.words; w && search_budget_spend(e->budget, 1);
	     w = w->next) {
		struct text_fields fields =
			r->schema->options & SCHEMA_NOFIELDS ? TEXT_FIELDS_ALL : w->text->fields;
		struct sought s = { w,
				    w->stem.len > 0 &&
					    (e->language ||
					     text_fields_are_equal(fields, TEXT_FIELDS_ALL)),
				    0 };
		if (w->is_in_hit[hit - r->hits.at] && text_fields_has(&fields, field->text_number))
			buf_append(&e->x->words, &s, sizeof(s));
	}
	e->sought = (void *)e->x->words.data;
	e->sought_count = e->x->words.len / sizeof(*e->sought);
}

static struct sought *find_sought(struct excerpt *e, struct arg word)
{
	struct arg stem = { 0 };
	for (struct sought *s = e->sought;
	     s < e->sought + e->sought_count && search_budget_spend(e->budget, 1 + word.len); s++) {
		if (text_pattern_matches(&s->word->text->pattern, word))
			return s;
		if (!s->takes_stems)
			continue;
		if (!stem.ptr)
			stem = e->language && word.len >= TEXT_STEMMED_BYTES_MIN
				       ? stemmer_stem(&e->x->stemmer, e->language, word)
				       : word;
		if (word_equals(word, s->word->stem) || word_equals(stem, s->word->stem))
			return s;
	}
	return NULL;
}

static struct passage *passages_of(const struct excerpt *e, size_t *count)
{
	*count = e->x->passages.len / sizeof(struct passage);
	return (void *)e->x->passages.data;
}

static void add_mark(struct excerpt *e, struct sought *s, struct span mark, uint32_t position)
{
	struct excerpter *x = e->x;
	size_t count;
	struct passage *all = passages_of(e, &count);
	if (count == 0 || position - all[count - 1].last_position > PASSAGE_GAP_MAX) {
		struct passage added = { .first_mark = (uint32_t)(x->marks.len / sizeof(mark)),
					 .first_position = position };
		buf_append(&x->passages, &added, sizeof(added));
		all = passages_of(e, &count);
	}
	struct passage *p = &all[count - 1];
	p->mark_count++;
	p->last_position = position;
	p->score += s->passage_count == count ? 0 : s->word->rarity;
	s->passage_count = count;
	buf_append(&x->marks, &mark, sizeof(mark));
}

static void find_marks(struct excerpt *e)
{
	struct arg rest = e->text, word;
	uint32_t position = 0;
	for (uint32_t start = 0; (word = text_next_word(&rest, &e->x->word)).len > 0 && charge(e) &&
				 search_budget_spend(e->budget, 4);
	     start = e->text.len - rest.len) {
		if (stop_words_contain(&e->x->stop_words, word))
			continue;
		position++;
		struct sought *s = find_sought(e, word);
		if (!s)
			continue;
		while (!text_is_word_byte(e->text.ptr[start]) && e->text.ptr[start] != '\\')
			start++;
		add_mark(e, s, (struct span){ start, e->text.len - rest.len }, position);
	}
}

/* ---- writing ---- */

/* In a summary, one space replaces each run of blanks. */
static void write_text(struct excerpt *e, uint32_t start, uint32_t end)
{
	struct buf *out = &e->x->out;
	if (!e->style.summary) {
		buf_append(out, e->text.ptr + start, end - start);
		return;
	}
	for (const uint8_t *at = e->text.ptr + start; at < e->text.ptr + end; at++) {
		bool is_blank = isspace(*at);
		if (!is_blank || !e->is_after_blank)
			buf_append(out, is_blank ? (const uint8_t *)" " : at, 1);
		e->is_after_blank = is_blank;
	}
}

static void write_marked(struct excerpt *e, struct span whole, const struct span *marks,
			 size_t count)
{
	const struct excerpt_tags *tags = e->style.tags;
	for (size_t i = 0; tags && i < count && charge(e); i++) {
		write_text(e, whole.start, marks[i].start);
		buf_append(&e->x->out, tags->open.ptr, tags->open.len);
		write_text(e, marks[i].start, marks[i].end);
		buf_append(&e->x->out, tags->close.ptr, tags->close.len);
		whole.start = marks[i].end;
	}
	write_text(e, whole.start, whole.end);
}

/* Returns true for a space, a tab and the punctuation that separates words. */
static bool allows_cut(uint8_t c)
{
	return c == '\t' || (c >= ' ' && c != '\\' && !text_is_word_byte(c));
}

static struct span span_of(const struct excerpt *e, const struct passage *p)
{
	const struct span *marks = (const struct span *)(void *)e->x->marks.data + p->first_mark;
	return (struct span){ marks->start, marks[p->mark_count - 1].end };
}

/* Extends a passage to about LEN unmarked words. It looks at no byte before `first` or after
 * `last`, and leaves out the outermost word on each side, which may be incomplete. */
static struct span with_context(const struct excerpt *e, const struct passage *p, uint32_t first,
				uint32_t last)
{
	const uint8_t *text = e->text.ptr;
	struct span inner = span_of(e, p);
	uint32_t unmarked = p->last_position - p->first_position + 1 - p->mark_count;
	if (e->style.summary->words <= unmarked)
		return inner;
	uint64_t reach = (uint64_t)(e->style.summary->words - unmarked) / 2 * BYTES_PER_WORD;
	if (inner.start - first > reach)
		first = inner.start - (uint32_t)reach;
	last = (uint32_t)MIN(last, inner.end + reach);
	for (int is_cut = 0; is_cut <= 1; is_cut++) {
		while (first < inner.start && allows_cut(text[first]) == is_cut)
			first++;
		while (last > inner.end && allows_cut(text[last]) == is_cut)
			last--;
	}
	return (struct span){ first, last + 1 };
}

static int compare_places(const void *left, const void *right)
{
	const struct passage *a = left, *b = right;
	return (a->first_mark > b->first_mark) - (a->first_mark < b->first_mark);
}

static int compare_scores(const void *left, const void *right)
{
	const struct passage *a = left, *b = right;
	return a->score == b->score ? compare_places(a, b) : a->score > b->score ? -1 : 1;
}

static void write_summary(struct excerpt *e)
{
	const struct excerpt_summary *summary = e->style.summary;
	const struct span *marks = (void *)e->x->marks.data;
	size_t count;
	struct passage *at = passages_of(e, &count);
	if (count > summary->passages) {
		qsort(at, count, sizeof(*at), compare_scores);
		count = summary->passages;
		qsort(at, count, sizeof(*at), compare_places);
	}
	for (size_t i = 0; i < count && charge(e); i++) {
		uint32_t first = i > 0 ? span_of(e, &at[i - 1]).end : 0;
		uint32_t last = i + 1 < count ? span_of(e, &at[i + 1]).start : e->text.len - 1;
		e->is_after_blank = false;
		write_marked(e, with_context(e, &at[i], first, last), marks + at[i].first_mark,
			     at[i].mark_count);
		buf_append(&e->x->out, summary->separator.ptr, summary->separator.len);
	}
}

/* Returns where a text ends whose first `len` bytes are wanted: before the word that is cut, or
 * else, as in Japanese, before the character. */
static uint32_t end_of_beginning(struct arg text, uint32_t len)
{
	if (len == text.len)
		return len;
	for (uint32_t end = len; end > 0 && len - end <= WORD_BYTES_MAX; end--) {
		if (allows_cut(text.ptr[end - 1]) || isspace(text.ptr[end - 1]))
			return end;
	}
	while (len > 0 && (text.ptr[len] & 0xc0) == 0x80)
		len--;
	return len;
}

/* The summary of a text without a mark is its beginning. */
static void write_beginning(struct excerpt *e)
{
	struct buf *out = &e->x->out;
	uint64_t words = (uint64_t)e->style.summary->passages * e->style.summary->words + 1;
	uint32_t len = (uint32_t)MIN(MIN(words, UINT32_MAX) * BYTES_PER_WORD, e->text.len);
	e->is_after_blank = false;
	write_text(e, 0, end_of_beginning(e->text, len));
	while (out->len > 0 && out->data[out->len - 1] == ' ')
		out->len--;
}

struct arg excerpt_make(struct excerpter *x, struct search_request *r, const struct hit *hit,
			const struct schema_field *field, struct excerpt_style style,
			struct arg text)
{
	struct excerpt e = { .x = x, .budget = &r->budget, .style = style, .text = text };
	if (!(field->flags & SCHEMA_NOSTEM))
		e.language = hit->record->language ? hit->record->language : r->schema->language;
	if (!x->stop_words.sorted)
		stop_words_init(&x->stop_words, r->schema);
	x->marks.len = x->passages.len = x->out.len = 0;
	if (!(field->flags & SCHEMA_NOINDEX))
		list_sought(&e, r, hit, field);
	if (e.sought_count > 0)
		find_marks(&e);
	size_t mark_count = x->marks.len / sizeof(struct span);
	if (mark_count == 0 && style.tags)
		return text;
	if (mark_count == 0)
		write_beginning(&e);
	else if (style.summary)
		write_summary(&e);
	else
		write_marked(&e, (struct span){ 0, text.len }, (void *)x->marks.data, mark_count);
	return charge(&e) ? word_of_buf(&x->out) : word_of("");
}

void excerpter_fini(struct excerpter *x)
{
	stop_words_fini(&x->stop_words);
	stemmer_fini(&x->stemmer);
	buf_free(&x->word);
	buf_free(&x->words);
	buf_free(&x->marks);
	buf_free(&x->passages);
	buf_free(&x->out);
	*x = (struct excerpter){ 0 };
}
