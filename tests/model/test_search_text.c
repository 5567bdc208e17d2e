/* The parts of the text index against brute force, under random changes. */
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "../unit/search_schema.h"
#include "../unit/test_base.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/rand.h"
#include "text/text.h"

enum { DOCS = 1000, WORDS = 3000, WORD_BYTES = 48, PHRASE_WORDS = 3, TEXT_WORDS = 9 };

static struct rng rng;
static struct search_budget budget = { .deadline_ms = UINT64_MAX, .bytes_max = UINT64_MAX };

static uint32_t below(uint32_t n)
{
	return (uint32_t)rng_below(&rng, n);
}

/* Document i has the id i * i, so that distances have every length. */
static void check_postings(const struct postings *list, const struct arg *model)
{
	struct posting_cursor c = postings_open(list);
	uint32_t stride = 1 << below(9);
	for (uint32_t i = 1; c.doc != DOC_END; i += 1 + below(stride)) {
		postings_seek(&c, i * i - below(i));
		while (i < DOCS && model[i].len == 0)
			i++;
		BH_ASSERT(c.doc == (i < DOCS ? i * i : DOC_END));
		if (i < DOCS)
			BH_ASSERT(word_equals(model[i],
					      (struct arg){ c.payload, (uint32_t)(c.payload_end -
										  c.payload) }));
	}
}

START_TEST(test_postings)
{
	static struct arg model[DOCS];
	uint8_t noise[1000];
	struct postings list = { 0 };
	size_t bytes = 0;
	for (size_t i = 0; i < sizeof(noise); i++)
		noise[i] = (uint8_t)below(256);
	for (uint64_t round = test_rounds(800000); round > 0; round--) {
		uint32_t i = 1 + below(DOCS - 1), len = 1 + below(below(30) ? 4 : 500);
		model[i] =
			(struct arg){ noise + below(500), below(3) < round / 7000 % 4 ? len : 0 };
		postings_set(&list, i * i, model[i], &bytes);
		if (round % 64 == 0)
			check_postings(&list, model);
	}
	for (uint32_t i = 1; i < DOCS; i++)
		postings_set(&list, i * i, word_of(""), &bytes);
	ck_assert(list.count == 0 && bytes == 0);
}
END_TEST

static void random_word(char *word, const char *letters, uint32_t len)
{
	for (uint32_t i = 0; i < len; i++)
		word[i] = letters[below((uint32_t)strlen(letters))];
	word[len] = '\0';
}

static bool is_within(const char *a, const char *b, uint32_t edits)
{
	if (!*a || !*b)
		return strlen(a) + strlen(b) <= edits;
	if (*a == *b)
		return is_within(a + 1, b + 1, edits);
	return edits > 0 && (is_within(a + 1, b, edits - 1) || is_within(a, b + 1, edits - 1) ||
			     is_within(a + 1, b + 1, edits - 1));
}

static void count_visit(void *context, struct arg word, void *value)
{
	(void)context;
	(void)word;
	++*(int *)value;
}

static const struct dictionary_visitor counter = { .visit = count_visit, .budget = &budget };

static void check_pattern(const struct dictionary *d, char words[][WORD_BYTES], int *const *visits)
{
	char text[WORD_BYTES], glob[WORD_BYTES + 2];
	enum text_pattern_kind kind = below(TEXT_FUZZY + 1);
	random_word(text, kind == TEXT_WILDCARD ? "abc*?" : "abc", below(7));
	if (below(3) == 0)
		memcpy(text, words[below(WORDS)], WORD_BYTES);
	snprintf(glob, sizeof(glob), "%s%s%s", kind == TEXT_SUFFIX || kind == TEXT_INFIX ? "*" : "",
		 text, kind == TEXT_PREFIX || kind == TEXT_INFIX ? "*" : "");
	struct text_pattern pattern = { word_of(text), kind, 1 + below(TEXT_DISTANCE_MAX) };
	dictionary_expand(d, &pattern, &counter);
	for (int i = 0; i < WORDS; i++) {
		if (!visits[i])
			continue;
		bool matches = kind == TEXT_FUZZY ? is_within(text, words[i], pattern.distance)
						  : fnmatch(glob, words[i], 0) == 0;
		if (*visits[i] != matches)
			ck_abort_msg("kind %d: %s visits %s %d times", kind, text, words[i],
				     *visits[i]);
		*visits[i] = 0;
	}
}

START_TEST(test_dictionary)
{
	static char words[WORDS][WORD_BYTES];
	static int *visits[WORDS];
	struct dictionary *d = dictionary_create(sizeof(int), false);
	for (uint64_t round = 0, rounds = test_rounds(600000); round < rounds; round++) {
		uint32_t i = below(WORDS);
		bool is_long = below(10) == 0, is_growing = round / 10000 % 2 == 0;
		if (visits[i])
			dictionary_remove(d, visits[i]);
		visits[i] = NULL;
		random_word(words[i], is_long ? "aaaaaaaaaaaaaaab" : "abc",
			    below(is_long ? WORD_BYTES : 11));
		if (is_growing && !dictionary_find(d, word_of(words[i])))
			visits[i] = dictionary_add(d, word_of(words[i]));
		if (round == rounds / 3)
			dictionary_index_suffixes(d);
		if (round % 100 == 0)
			check_pattern(d, words, visits);
	}
	dictionary_destroy(d, NULL);
}
END_TEST

START_TEST(test_too_many_expansions_are_an_error)
{
	struct dictionary *d = dictionary_create(sizeof(int), false);
	struct text_pattern all = { .text = word_of("*"), .kind = TEXT_WILDCARD };
	for (int i = 0; i < DICTIONARY_EXPANSIONS_MAX; i++)
		dictionary_add(d, (struct arg){ (const uint8_t *)&i, sizeof(i) });
	dictionary_expand(d, &all, &counter);
	ck_assert(search_budget_is_ok(&budget));
	dictionary_add(d, word_of("one more"));
	dictionary_expand(d, &all, &counter);
	ck_assert(strstr(budget.error.text, "more than 100000 terms"));
	budget.error.text[0] = '\0';
	dictionary_destroy(d, NULL);
}
END_TEST

static void update(struct text_index *index, uint32_t doc, const char *before, const char *after)
{
	struct text_value values[] = { { .text = word_of(before) }, { .text = word_of(after) } };
	const char *language = doc % 5 == 0 ? "french" : NULL;
	text_index_update(index, doc, &(struct text_document){ values, 1, language },
			  &(struct text_document){ values + 1, 1, language });
}

/* Tries every choice of positions. A word is a letter here, and `?` is any. */
static bool has_span(const char *text, const char *phrase, int low, int high, int span_max,
		     bool is_ordered)
{
	if (!*phrase)
		return high > low && high - low <= span_max;
	for (int i = is_ordered ? high + 1 : 0; text[i]; i++)
		if ((text[i] == *phrase || *phrase == '?') &&
		    has_span(text, phrase + 1, MIN(low, i), MAX(high, i), span_max, is_ordered))
			return true;
	return false;
}

/* A letter stands for a word in the singular or plural, which its stem and its prefix both find. */
static void check_phrase(struct text_search *search, const char *letters)
{
	char phrase[PHRASE_WORDS + 1];
	struct iterator *words[PHRASE_WORDS];
	uint32_t count = 2 + below(PHRASE_WORDS - 1), slop = below(3);
	bool is_ordered = below(2), matches = true;
	random_word(phrase, "bchr?", count);
	for (uint32_t i = 0; i < count; i++) {
		char word[] = { phrase[i], 'a', 't', '\0' };
		struct query_node node = { .text.fields = TEXT_FIELDS_ALL };
		node.text.pattern.text = word_of(word);
		node.text.pattern.kind = below(2) ? TEXT_EXACT : TEXT_PREFIX;
		if (phrase[i] == '?')
			node.text.pattern = (struct text_pattern){ .text = word_of("?at*"),
								   .kind = TEXT_WILDCARD };
		words[i] = text_search_open(search, &node);
		matches &= iterator_seek(words[i], 1) == 1;
	}
	struct positions p = { .budget = &budget };
	matches = matches && positions_within(&p, words, count, 1, (int32_t)slop, is_ordered);
	if (matches !=
	    has_span(letters, phrase, TEXT_WORDS, -1, (int)(slop + count - 1), is_ordered))
		ck_abort_msg("%s in %s, slop %u, ordered %d", phrase, letters, slop, is_ordered);
	positions_fini(&p);
	for (uint32_t i = 0; i < count; i++)
		iterator_destroy(words[i]);
}

START_TEST(test_proximity)
{
	struct schema *schema = schema_of("i SCHEMA t TEXT");
	struct text_index *index = text_index_create(schema);
	struct text_search search = { .index = index, .budget = &budget, .document_count = 1 };
	struct buf text = { 0 };
	text_search_init(&search);
	for (uint64_t round = test_rounds(60000); round > 0; round--) {
		char letters[TEXT_WORDS + 1];
		random_word(letters, "bchr", TEXT_WORDS);
		buf_clear(&text);
		for (int i = 0; i < TEXT_WORDS; i++)
			buf_printf(&text, "%cat%s%s", letters[i], below(2) ? "S" : "",
				   below(2) ? ", the " : "\n");
		buf_append(&text, "", 1);
		update(index, 1, "", text.data);
		check_phrase(&search, letters);
		update(index, 1, text.data, "");
	}
	buf_free(&text);
	text_search_fini(&search);
	text_index_destroy(index);
	schema_release(schema);
}
END_TEST

/* The vocabulary moves on, so words of every frequency appear and disappear. */
START_TEST(test_memory_stays_level_under_replacement)
{
	static char texts[DOCS][2 * WORD_BYTES];
	struct schema *schema = schema_of("i SCHEMA t TEXT WITHSUFFIXTRIE");
	size_t heap_before = mem_used(), settled = 0;
	struct text_index *index = text_index_create(schema);
	for (uint32_t round = 0; round < 30 * DOCS; round++) {
		char text[sizeof(*texts)];
		uint32_t i = below(DOCS);
		snprintf(text, sizeof(text), "common %05ucats %03udogs %02urunning %02uruns", round,
			 round / 300, below(99), below(99));
		update(index, i + 1, texts[i], text);
		memcpy(texts[i], text, sizeof(text));
		if (round == 10 * DOCS)
			settled = text_index_stats(index).bytes;
	}
	struct text_stats stats = text_index_stats(index);
	ck_assert_uint_le(stats.bytes, settled * 11 / 10);
	ck_assert_uint_ge(stats.bytes, mem_used() - heap_before);
	for (uint32_t i = 0; i < DOCS; i++)
		update(index, i + 1, texts[i], "");
	stats = text_index_stats(index);
	ck_assert_uint_eq(stats.terms | stats.postings | stats.positions | stats.posting_bytes, 0);
	text_index_destroy(index);
	schema_release(schema);
}
END_TEST

int main(void)
{
	const char *given = getenv("BULKHEAD_SEED");
	uint64_t seed = given ? strtoull(given, NULL, 10) : 1;
	const struct test_entry tests[] = {
		TEST_SLOW(test_postings),
		TEST_SLOW(test_dictionary),
		TEST_SLOW(test_too_many_expansions_are_an_error),
		TEST_SLOW(test_proximity),
		TEST_SLOW(test_memory_stays_level_under_replacement),
	};
	fprintf(stderr, "seed %" PRIu64 "\n", seed);
	rng_seed(&rng, seed);
	return RUN_TESTS("search/text", tests);
}
