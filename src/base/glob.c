/*
 * Glob matching without recursion. The stars divide a pattern into pieces, whose elements match one
 * byte each. The first and the last piece are tied to the ends of the string. For every other piece
 * the leftmost match is the best one, because it leaves the most room for the rest.
 *
 * Small inputs are matched by backtracking to the last star, which takes up to patlen * slen steps.
 * In larger ones, each piece is found with memmem(3) if it is plain text, and otherwise with the
 * bit-parallel shift-and algorithm.
 */
#include "bulkhead/base/glob.h"

#include <limits.h>
#include <stdint.h>
#include <string.h>

#include "bulkhead/base/mem.h"

enum {
	BYTE_VALUES = UCHAR_MAX + 1,
	WORD_BITS = 64,
	BACKTRACK_STEPS_MAX = 4096,
	SHORT_PIECE_BYTES = 32, /* such a piece is tried at every position, without a table */
	CLASS_BYTES_MAX = 2 * BYTE_VALUES + 2, /* every byte, escaped */
};

static unsigned char fold(unsigned char c, bool nocase)
{
	return nocase && c >= 'A' && c <= 'Z' ? (unsigned char)(c + ('a' - 'A')) : c;
}

/* ---- elements ---- */

/* An item of a class. Its bounds are folded, unless it is an escaped byte. */
struct range {
	unsigned char first, last;
	bool is_escaped;
};

/* Moves *pat behind the '[' and an optional '^'. Returns true if the class is negated. */
static bool open_class(const unsigned char **pat, const unsigned char *end)
{
	bool is_negated = end - *pat >= 2 && (*pat)[1] == '^';

	*pat += 1 + is_negated;
	return is_negated;
}

/* Reads the next item. Returns false at the end of the class, with *pat behind it. */
static inline bool next_range(const unsigned char **pat, const unsigned char *end, bool nocase,
			      struct range *ret)
{
	const unsigned char *p = *pat;

	if (p == end || *p == ']') {
		*pat += p < end;
		return false;
	}
	if (*p == '\\' && end - p >= 2) {
		*ret = (struct range){ p[1], p[1], true };
		*pat += 2;
	} else if (end - p >= 3 && p[1] == '-') {
		*ret = (struct range){ fold(p[0] < p[2] ? p[0] : p[2], nocase),
				       fold(p[0] < p[2] ? p[2] : p[0], nocase), false };
		*pat += 3;
	} else {
		*ret = (struct range){ fold(*p, nocase), fold(*p, nocase), false };
		*pat += 1;
	}
	return true;
}

/* Matches `c` with the class whose '[' is at **pat; leaves *pat behind the class. */
static bool match_class(const unsigned char **pat, const unsigned char *end, unsigned char c,
			bool nocase)
{
	bool is_negated = open_class(pat, end), found = false;
	struct range r;

	while (next_range(pat, end, nocase, &r)) {
		unsigned char byte = fold(c, nocase && !r.is_escaped);

		found |= byte >= r.first && byte <= r.last;
	}
	return found != is_negated;
}

/* Like match_class() for all bytes at once, in one pass over the class. */
static void read_class(const unsigned char **pat, const unsigned char *end, bool nocase,
		       bool members[BYTE_VALUES])
{
	bool is_negated = open_class(pat, end), is_escaped[BYTE_VALUES] = { 0 };
	unsigned ends[BYTE_VALUES] = { 0 }; /* behind the longest range that begins here */
	struct range r;

	while (next_range(pat, end, nocase, &r)) {
		if (r.is_escaped)
			is_escaped[r.first] = true;
		else if (r.last >= ends[r.first])
			ends[r.first] = r.last + 1u;
	}
	for (unsigned c = 1; c < BYTE_VALUES; c++) /* now: that begins here or earlier */
		ends[c] = ends[c] > ends[c - 1] ? ends[c] : ends[c - 1];
	for (unsigned c = 0; c < BYTE_VALUES; c++) {
		unsigned char folded = fold((unsigned char)c, nocase);

		members[c] = (is_escaped[c] || folded < ends[folded]) != is_negated;
	}
}

/* Returns the byte that the plain or escaped element at **pat stands for, and skips it. */
static unsigned char read_literal(const unsigned char **pat, const unsigned char *end)
{
	if (**pat == '\\' && end - *pat >= 2)
		++*pat;
	return *(*pat)++;
}

/* Matches `c` with the element at **pat, which is not '*'; leaves *pat behind the element. */
static bool match_element(const unsigned char **pat, const unsigned char *end, unsigned char c,
			  bool nocase)
{
	if (**pat == '?') {
		++*pat;
		return true;
	}
	if (**pat == '[')
		return match_class(pat, end, c, nocase);
	return fold(read_literal(pat, end), nocase) == fold(c, nocase);
}

/* ---- pieces ---- */

struct piece {
	const unsigned char *begin, *end;
	size_t elements;
	bool nocase;
	bool is_plain; /* it matches exactly one string */
};

/* Reads up to the next star, but stops once the piece has more than `limit` elements. */
static struct piece read_piece(const unsigned char *p, const unsigned char *end, bool nocase,
			       size_t limit)
{
	struct piece piece = { .begin = p, .nocase = nocase, .is_plain = !nocase };

	for (; p < end && *p != '*' && piece.elements <= limit; piece.elements++) {
		piece.is_plain &= *p != '?' && *p != '[';
		(void)match_element(&p, end, 0, nocase);
	}
	piece.end = p;
	return piece;
}

/* `s` has at least piece->elements bytes. */
static bool matches_at(const struct piece *piece, const unsigned char *s)
{
	for (const unsigned char *p = piece->begin; p < piece->end; s++) {
		if (!match_element(&p, piece->end, *s, piece->nocase))
			return false;
	}
	return true;
}

static const unsigned char *find_plain(const struct piece *piece, const unsigned char *s, size_t n)
{
	const unsigned char *p = piece->begin, *found;
	unsigned char *text;

	if ((size_t)(piece->end - p) == piece->elements)
		return memmem(s, n, p, piece->elements);
	text = mem_alloc(piece->elements);
	for (size_t i = 0; i < piece->elements; i++)
		text[i] = read_literal(&p, piece->end);
	found = memmem(s, n, text, piece->elements);
	mem_free(text);
	return found;
}

static const unsigned char *find_short(const struct piece *piece, const unsigned char *s, size_t n)
{
	for (size_t i = 0; i + piece->elements <= n; i++) {
		if (matches_at(piece, s + i))
			return s + i;
	}
	return NULL;
}

/* Sets bit i of a byte's row if element i matches the byte. The extra last row has
 * the bits of the '?' elements. */
static void fill_rows(const struct piece *piece, size_t words, uint64_t *rows)
{
	const unsigned char *p = piece->begin;
	bool members[BYTE_VALUES];

	for (size_t i = 0; i < piece->elements; i++) {
		uint64_t *column = rows + i / WORD_BITS, bit = UINT64_C(1) << i % WORD_BITS;

		if (*p == '?') {
			column[BYTE_VALUES * words] |= bit;
			p++;
		} else if (*p == '[') {
			read_class(&p, piece->end, piece->nocase, members);
			for (size_t c = 0; c < BYTE_VALUES; c++)
				column[c * words] |= members[c] ? bit : 0;
		} else {
			unsigned char c = fold(read_literal(&p, piece->end), piece->nocase);

			column[c * words] |= bit;
			if (piece->nocase && c >= 'a' && c <= 'z')
				column[(size_t)(c - ('a' - 'A')) * words] |= bit;
		}
	}
}

/* Bit i of the state says that the elements up to i match the bytes that were read last. */
static const unsigned char *find_by_bits(const struct piece *piece, const unsigned char *s,
					 size_t n)
{
	const size_t last = piece->elements - 1, words = last / WORD_BITS + 1;
	uint64_t *rows = mem_calloc((BYTE_VALUES + 2) * words, sizeof(*rows));
	uint64_t *any = rows + BYTE_VALUES * words, *state = any + words;
	const unsigned char *found = NULL;

	fill_rows(piece, words, rows);
	for (size_t i = 0; i < n && !found; i++) {
		const uint64_t *row = rows + s[i] * words;
		uint64_t carry = 1;

		for (size_t w = 0; w < words; w++) {
			uint64_t shifted = state[w] << 1 | carry;

			carry = state[w] >> (WORD_BITS - 1);
			state[w] = shifted & (row[w] | any[w]);
		}
		if (state[words - 1] >> last % WORD_BITS & 1)
			found = s + i - last;
	}
	mem_free(rows);
	return found;
}

/* Returns the leftmost match of a piece that is not empty, or NULL. */
static const unsigned char *find_piece(const struct piece *piece, const unsigned char *s, size_t n)
{
	if (piece->is_plain)
		return find_plain(piece, s, n);
	if (piece->end - piece->begin <= SHORT_PIECE_BYTES)
		return find_short(piece, s, n);
	return find_by_bits(piece, s, n);
}

/* ---- matching ---- */

static bool match_by_pieces(const unsigned char *p, const unsigned char *p_end,
			    const unsigned char *at, const unsigned char *s_end, bool nocase)
{
	while (p < p_end && *p != '*') {
		if (at == s_end || !match_element(&p, p_end, *at++, nocase))
			return false;
	}
	if (p == p_end)
		return at == s_end;
	for (;;) {
		const size_t left = (size_t)(s_end - at);
		const struct piece piece = read_piece(p + 1, p_end, nocase, left);

		if (piece.elements > left)
			return false;
		if (piece.end == p_end)
			return matches_at(&piece, s_end - piece.elements);
		if (piece.elements > 0)
			at = find_piece(&piece, at, left);
		if (!at)
			return false;
		at += piece.elements;
		p = piece.end;
	}
}

static bool match_by_backtracking(const unsigned char *p, const unsigned char *p_end,
				  const unsigned char *at, const unsigned char *s_end, bool nocase)
{
	const unsigned char *after_star = NULL; /* pattern behind the last '*' */
	const unsigned char *star_end = NULL;   /* end of what that '*' has taken */

	while (at < s_end) {
		if (p < p_end && *p == '*') {
			after_star = ++p;
			star_end = at;
			if (p == p_end)
				return true;
		} else if (p < p_end && match_element(&p, p_end, *at, nocase)) {
			at++;
		} else if (after_star) {
			p = after_star;
			at = ++star_end;
		} else {
			return false;
		}
	}
	while (p < p_end && *p == '*')
		p++;
	return p == p_end;
}

bool glob_match(const char *pat, size_t patlen, const char *s, size_t slen, bool nocase)
{
	const unsigned char *p = (const unsigned char *)pat, *at = (const unsigned char *)s;

	if (slen == 0 || patlen == 0)
		return slen == patlen;
	if ((uint64_t)patlen * slen <= BACKTRACK_STEPS_MAX)
		return match_by_backtracking(p, p + patlen, at, at + slen, nocase);
	return match_by_pieces(p, p + patlen, at, at + slen, nocase);
}

bool glob_is_too_costly(const char *pat, size_t patlen, bool nocase)
{
	const unsigned char *p = (const unsigned char *)pat;

	if (patlen <= GLOB_PIECE_MAX)
		return false;
	const unsigned char *end = p + patlen;

	for (p = read_piece(p, end, nocase, SIZE_MAX).end; p < end;) {
		const struct piece piece = read_piece(p + 1, end, nocase, SIZE_MAX);

		if (piece.end < end && !piece.is_plain && piece.elements > GLOB_PIECE_MAX)
			return true;
		p = piece.end;
	}
	return false;
}

/* ---- one pattern for many strings ---- */

/* Writes the class at `p` as a list of its members, and returns the end of the list. The list may
 * overwrite the class. */
static unsigned char *list_members(const unsigned char *p, const unsigned char *end, bool nocase,
				   unsigned char *to)
{
	bool members[BYTE_VALUES];

	read_class(&p, end, nocase, members);
	*to++ = '[';
	for (unsigned c = 0; c < BYTE_VALUES; c++) {
		if (members[c]) {
			*to++ = '\\';
			*to++ = (unsigned char)c;
		}
	}
	*to++ = ']';
	return to;
}

/* Rewrites the pattern in place, without repeated stars and long classes. Returns its length. */
static size_t shorten(unsigned char *text, size_t len, bool nocase)
{
	const unsigned char *p = text, *end = text + len;
	unsigned char *to = text;

	while (p < end) {
		const unsigned char *element = p;

		if (*p == '*') {
			while (p < end && *p == '*')
				p++;
			*to++ = '*';
			continue;
		}
		(void)match_element(&p, end, 0, nocase);
		if (p - element > CLASS_BYTES_MAX) {
			to = list_members(element, end, nocase, to);
			continue;
		}
		while (element < p)
			*to++ = *element++;
	}
	return (size_t)(to - text);
}

void glob_init(struct glob *g, const void *pat, size_t patlen, bool nocase)
{
	*g = (struct glob){ .nocase = nocase };
	if (patlen == 0)
		return;
	g->text = mem_memdup(pat, patlen);
	g->len = shorten((unsigned char *)g->text, patlen, nocase);
}

void glob_fini(struct glob *g)
{
	mem_free(g->text);
	*g = (struct glob){ 0 };
}
