/*
 * glob_match() against an oracle that works differently: it first translates the pattern into sets
 * of bytes, then tries every length of every star by recursion. Small alphabets make the special
 * characters meet often. A failure prints everything that is needed to repeat it.
 */
#include "bulkhead/base/glob.h"

#include <ctype.h>
#include <stdint.h>
#include <string.h>

#include "../unit/test_base.h"
#include "bulkhead/base/rand.h"

#define PATTERN_MAX 9
#define TEXT_MAX 7
#define ROUNDS TEST_ROUNDS(400000)

struct element {
	bool is_star;
	bool set[256];
};

static void add(struct element *e, int c, bool nocase)
{
	e->set[c] = true;
	if (nocase) {
		e->set[tolower(c)] = true;
		e->set[toupper(c)] = true;
	}
}

/*
 * Reads the class behind "[" at *pos. A range without regard to case holds what lies between the
 * lower case of its ends, in either case.
 */
static void translate_class(struct element *e, const char *pat, size_t n, size_t *pos, bool nocase)
{
	bool negate = *pos < n && pat[*pos] == '^';

	*pos += negate;
	while (*pos < n && pat[*pos] != ']') {
		if (pat[*pos] == '\\' && *pos + 1 < n) {
			e->set[(unsigned char)pat[*pos + 1]] = true;
			*pos += 2;
		} else if (*pos + 2 < n && pat[*pos + 1] == '-') {
			int a = (unsigned char)pat[*pos], b = (unsigned char)pat[*pos + 2];
			int lo = a < b ? a : b, hi = a < b ? b : a;

			for (int c = 0; c < 256; c++) {
				if (nocase ? tolower(c) >= tolower(lo) && tolower(c) <= tolower(hi)
					   : c >= lo && c <= hi)
					e->set[c] = true;
			}
			*pos += 3;
		} else {
			add(e, (unsigned char)pat[(*pos)++], nocase);
		}
	}
	*pos += *pos < n;
	for (int c = 0; negate && c < 256; c++)
		e->set[c] = !e->set[c];
}

static size_t translate(struct element *elements, const char *pat, size_t n, bool nocase)
{
	size_t count = 0;

	memset(elements, 0, PATTERN_MAX * sizeof(*elements));
	for (size_t pos = 0; pos < n; count++) {
		struct element *e = &elements[count];
		char c = pat[pos++];

		if (c == '*') {
			e->is_star = true;
		} else if (c == '?') {
			memset(e->set, true, sizeof(e->set));
		} else if (c == '[') {
			translate_class(e, pat, n, &pos, nocase);
		} else {
			if (c == '\\' && pos < n)
				c = pat[pos++];
			add(e, (unsigned char)c, nocase);
		}
	}
	return count;
}

static bool oracle(const struct element *e, size_t count, const char *s, size_t n)
{
	if (count == 0)
		return n == 0;
	if (!e->is_star)
		return n > 0 && e->set[(unsigned char)*s] && oracle(e + 1, count - 1, s + 1, n - 1);
	for (size_t taken = 0; taken <= n; taken++)
		if (oracle(e + 1, count - 1, s + taken, n - taken))
			return true;
	return false;
}

static size_t random_text(struct rng *r, char *dst, size_t max, const char *alphabet)
{
	size_t n = rng_below(r, max + 1);

	for (size_t i = 0; i < n; i++)
		dst[i] = alphabet[rng_below(r, strlen(alphabet))];
	return n;
}

/* Puts the same long prefix before both, which takes the match off the path for small inputs. */
static bool matches_when_stretched(const char *pat, size_t plen, const char *text, size_t tlen,
				   bool nocase)
{
	enum { PREFIX = 65 };
	char long_pat[PREFIX + PATTERN_MAX], long_text[PREFIX + TEXT_MAX];
	struct glob g;

	memset(long_pat, 'x', PREFIX);
	memset(long_text, 'x', PREFIX);
	memcpy(long_pat + PREFIX, pat, plen);
	memcpy(long_text + PREFIX, text, tlen);
	glob_init(&g, long_pat, PREFIX + plen, nocase);
	bool matches = glob_matches(&g, long_text, PREFIX + tlen);

	glob_fini(&g);
	return matches;
}

static void compare(uint64_t seed, const char *pattern_alphabet, const char *text_alphabet)
{
	struct element elements[PATTERN_MAX];
	char pat[PATTERN_MAX], text[TEXT_MAX];
	unsigned int matches = 0;
	struct rng r;

	rng_seed(&r, seed);
	for (int i = 0; i < ROUNDS; i++) {
		size_t plen = random_text(&r, pat, PATTERN_MAX, pattern_alphabet);
		size_t tlen = random_text(&r, text, TEXT_MAX, text_alphabet);
		bool nocase = rng_below(&r, 2);
		size_t count = translate(elements, pat, plen, nocase);
		/* Redis never lets a star match the empty string alone. */
		bool expected = tlen == 0 ? plen == 0 : oracle(elements, count, text, tlen);
		bool got = glob_match(pat, plen, text, tlen, nocase);

		matches += got;
		ck_assert(matches_when_stretched(pat, plen, text, tlen, nocase) == got ||
			  tlen == 0);
		ck_assert_msg(
			got == expected,
			"seed %llu round %d: pattern \"%.*s\" text \"%.*s\" nocase %d: %d not %d",
			(unsigned long long)seed, i, (int)plen, pat, (int)tlen, text, nocase, got,
			expected);
	}
	/* Both answers must be common, or this compares nothing. */
	ck_assert_uint_gt(matches, ROUNDS / 50);
	ck_assert_uint_lt(matches, ROUNDS - ROUNDS / 50);
}

START_TEST(test_mostly_stars)
{
	compare(1, "aab***?", "ab");
}
END_TEST

START_TEST(test_everything)
{
	compare(2, "aAbc**?[]^-\\", "aAbc");
}
END_TEST

START_TEST(test_classes)
{
	compare(3, "[[[]^-abCz*\\", "abCz-]^");
}
END_TEST

/* A class must mean the same when it is shortened, and in the table of a long piece. */
START_TEST(test_long_classes)
{
	enum { CLASSES = 3000, ITEMS_MAX = 8, PADDING = 600, BEFORE_MAX = 140 };
	char class[ITEMS_MAX + 4], pat[BEFORE_MAX + sizeof(class) + PADDING + 2],
		text[BEFORE_MAX + 16];
	struct rng r;

	rng_seed(&r, 4);
	memset(text, '.', sizeof(text));
	for (int i = 0; i < CLASSES; i++) {
		size_t len = random_text(&r, class + 1, ITEMS_MAX, "^-abCz\\") + 1;
		size_t before = rng_below(&r, BEFORE_MAX), at = rng_below(&r, 8) + before;
		bool nocase = rng_below(&r, 2);
		struct glob g;

		class[0] = '[';
		memcpy(class + len, "qq]", 3);
		pat[0] = '*';
		memset(pat + 1, '?', before);
		memcpy(pat + 1 + before, class, len);
		size_t plen = 1 + before + len + PADDING;

		memset(pat + plen - PADDING, 'q', PADDING);
		memcpy(pat + plen, "]!*", 3);
		glob_init(&g, pat, plen + 3, nocase);
		ck_assert_uint_lt(g.len, plen);
		for (const char *c = "aAbBcCzZ^-\\_m"; *c; c++) {
			bool expected = glob_match(class, len + 3, c, 1, nocase);

			text[at] = *c;
			text[at + 1] = '!';
			ck_assert(glob_match(pat, plen + 3, text, sizeof(text), nocase) ==
				  expected);
			ck_assert(glob_matches(&g, text, sizeof(text)) == expected);
		}
		memset(text + at, '.', 2);
		glob_fini(&g);
	}
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_mostly_stars),
		TEST_SLOW(test_everything),
		TEST_SLOW(test_classes),
		TEST_SLOW(test_long_classes),
	};

	return RUN_TESTS("base/glob model", tests);
}
