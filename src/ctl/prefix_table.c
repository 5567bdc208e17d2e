/* Finds the hierarchical heavy hitters among the keys (ADR 266).
 *
 * Each key becomes a row, with the ids in its name replaced, so that user:7:cart and user:8:cart
 * are equal. When the table is full, and once more at the end, it is *folded*: the sorted rows are
 * walked as a trie, and a row with fewer bytes than a threshold passes its sums to a shorter
 * prefix. The threshold rises until few enough rows remain. So an id that was not recognized makes
 * a prefix shorter, but loses no key, and the prefixes with the most bytes keep their rows.
 */
#include "ctl-local.h"

#include <ctype.h>
#include <stdlib.h>

enum {
	NAME_DIGITS_MAX = 2,  /* v2 and tenant17 are names, but user123 has an id */
	NAME_LETTERS_MIN = 4, /* at the start of a key, before an id of letters and digits */
	UUID_GROUP_MIN = 4,
	MANY_BRANCHES = 8,      /* so many different bytes after a prefix mark the start of an id */
	KEY_BYTES_MIN = 32,     /* a lower threshold would fold nothing */
	TEXT_BRANCHES_MAX = 96, /* more are within a binary id, where punctuation means nothing */
	SHARE_MIN = 1000,       /* a row of the result has at least 1/n of the bytes */
	END = 1 << 16,          /* follows the last symbol of a row, and sorts after all symbols */
};

/* ---- from a key to a row ---- */

static size_t span(const uint8_t *text, size_t len, int (*is_member)(int))
{
	size_t n = 0;

	while (n < len && is_member(text[n]))
		n++;
	return n;
}

/* Returns how many bytes of a word precede its id, which is all of them if it has none. */
static size_t name_bytes(const uint8_t *word, size_t len, bool is_first)
{
	size_t letters = span(word, len, isalpha);
	const size_t digits = span(word + letters, len - letters, isdigit);
	const bool is_hex = span(word, len, isxdigit) == len;

	if (letters == len)
		return len;
	if (letters == 0 || (is_hex && len > 1 + NAME_DIGITS_MAX))
		return 0;
	if (letters + digits == len)
		return digits <= NAME_DIGITS_MAX ? len : letters;
	while (letters > 0 && isxdigit(word[letters - 1]))
		letters--;
	return is_first && letters >= NAME_LETTERS_MIN ? letters : 0;
}

static void put(struct prefix_row *row, uint16_t symbol)
{
	if (row->len < PREFIX_SYMBOLS_MAX)
		row->symbols[row->len++] = symbol;
	else
		row->is_open = true;
}

/* Returns true if the row ends within a UUID, a date or an IP address, if another id follows. */
static bool may_continue_id(const struct prefix_row *row)
{
	const uint16_t *end = row->symbols + row->len;

	return row->len > 2 && end[-2] == PREFIX_ID && (end[-1] == '-' || end[-1] == '.');
}

static void put_word(struct prefix_row *row, const uint8_t *word, size_t len)
{
	const size_t name_len = name_bytes(word, len, row->len == 1);

	if (may_continue_id(row) &&
	    (name_len == 0 || (len >= UUID_GROUP_MIN && span(word, len, isxdigit) == len))) {
		row->len--;
		return;
	}
	for (size_t i = 0; i < name_len && !row->is_open; i++)
		put(row, word[i]);
	if (name_len < len)
		put(row, PREFIX_ID);
}

static void put_key(struct prefix_row *row, const uint8_t *key, size_t len)
{
	for (size_t at = 0; at < len && !row->is_open;) {
		const size_t word_len = span(key + at, len - at, isalnum);

		if (word_len > 0)
			put_word(row, key + at, word_len);
		else
			put(row, key[at]);
		at += word_len > 0 ? word_len : 1;
	}
	if (row->len > 1 && row->symbols[row->len - 1] == PREFIX_ID) {
		row->len--;
		row->is_open = true;
	}
}

/* ---- folding ---- */

static void add_sum(struct key_sum *to, const struct key_sum *more)
{
	to->keys += more->keys;
	to->bytes += more->bytes;
	to->keys_without_ttl += more->keys_without_ttl;
	to->bytes_without_ttl += more->bytes_without_ttl;
}

/* A whole name sorts before the open prefix of the same symbols. */
static unsigned symbol_at(const struct prefix_row *row, unsigned depth)
{
	return depth < row->len ? row->symbols[depth] : END + (unsigned)row->is_open;
}

static int compare_names(const void *a, const void *b)
{
	unsigned depth = 0;

	while (symbol_at(a, depth) == symbol_at(b, depth) && symbol_at(a, depth) < END)
		depth++;
	return (int)symbol_at(a, depth) - (int)symbol_at(b, depth);
}

/* A prefix sorts after the names that begin with it. So the rows that remain are written in sorted
 * order, and over rows that have been read. */
struct fold {
	struct prefix_row *out;
	uint64_t threshold;
};

/* Returns the end of the rows that have the first one's symbol at `depth`. */
static struct prefix_row *branch_end(struct prefix_row *row, struct prefix_row *end, unsigned depth)
{
	const unsigned symbol = symbol_at(row, depth);

	while (row < end && symbol_at(row, depth) == symbol)
		row++;
	return row;
}

static bool ends_word(const struct prefix_row *row)
{
	const unsigned last = row->symbols[row->len - 1];

	return row->len == 1 || (last != PREFIX_ID && (ispunct((int)last) || last == ' '));
}

/* Writes the row if it is large enough. Otherwise its sums go to *rest. */
static void keep_or_pass(struct fold *f, const struct prefix_row *row, struct key_sum *rest)
{
	if (row->sum.keys > 0 && row->sum.bytes >= f->threshold)
		*f->out++ = *row;
	else
		add_sum(rest, &row->sum);
}

/* Folds rows that share their first `depth` symbols, and adds what remains without a row to *rest.
 * `siblings` is the number of branches that the prefix one symbol shorter has. */
static void fold_rows(struct fold *f, struct prefix_row *begin, struct prefix_row *end,
		      unsigned depth, unsigned siblings, struct key_sum *rest)
{
	struct prefix_row own = *begin;
	struct key_sum whole = { 0 }, open = { 0 };
	unsigned branches = 0;
	bool is_natural = false; /* user: is a prefix that a person would name, but not user:a */

	if (end - begin == 1) {
		keep_or_pass(f, &own, rest);
		return;
	}
	for (struct prefix_row *row = begin; row < end; row = branch_end(row, end, depth))
		branches++;
	for (struct prefix_row *row = begin, *next; row < end; row = next) {
		const unsigned symbol = symbol_at(row, depth);

		next = symbol < END ? branch_end(row, end, depth) : row + 1;
		is_natural |= symbol == PREFIX_ID || symbol > END;
		if (symbol < END)
			fold_rows(f, row, next, depth + 1, depth > 0 ? branches : 1, &open);
		else
			add_sum(row->is_open ? &open : &whole, &row->sum);
	}
	own.len = (uint8_t)depth;
	own.is_open = false;
	own.sum = whole;
	keep_or_pass(f, &own, &open);
	own.is_open = true;
	own.sum = open;
	is_natural |= branches >= MANY_BRANCHES && siblings < MANY_BRANCHES;
	if (depth > 0 && siblings <= TEXT_BRANCHES_MAX && (is_natural || ends_word(&own)))
		keep_or_pass(f, &own, rest);
	else
		add_sum(rest, &open);
}

static void fold(struct prefix_table *t, uint64_t threshold)
{
	struct fold f = { t->rows, threshold };
	struct prefix_row rest = { .is_open = true };

	if (t->count > 0)
		fold_rows(&f, t->rows, t->rows + t->count, 0, 1, &rest.sum);
	if (rest.sum.keys > 0)
		*f.out++ = rest;
	t->count = (size_t)(f.out - t->rows);
}

/* The threshold grows by 1/`step` of itself at a time. */
static void shrink(struct prefix_table *t, size_t rows_max, uint64_t threshold, unsigned step)
{
	qsort(t->rows, t->count, sizeof(*t->rows), compare_names);
	do {
		fold(t, threshold);
		threshold += threshold / step + 1;
	} while (t->count > rows_max);
}

void prefix_table_add(struct prefix_table *t, unsigned db, const uint8_t *key, size_t len,
		      const struct key_sum *sum)
{
	if (t->count == PREFIX_ROWS_MAX)
		shrink(t, PREFIX_ROWS_MAX / 2, KEY_BYTES_MIN, 1);
	struct prefix_row *row = &t->rows[t->count++];

	*row = (struct prefix_row){ .sum = *sum, .len = 1, .symbols = { (uint16_t)db } };
	put_key(row, key, len);
	add_sum(&t->total, sum);
}

static int compare_sizes(const void *a, const void *b)
{
	const struct prefix_row *x = a, *y = b;

	if (x->sum.bytes != y->sum.bytes)
		return x->sum.bytes < y->sum.bytes ? 1 : -1;
	return compare_names(a, b);
}

void prefix_table_finish(struct prefix_table *t, size_t rows_max)
{
	shrink(t, rows_max, t->total.bytes / SHARE_MIN, 8);
	qsort(t->rows, t->count, sizeof(*t->rows), compare_sizes);
}
