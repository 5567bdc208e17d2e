/* LCS: the longest common subsequence of two strings, by the usual table of lengths.
 *
 * Only two rows of lengths are kept. To walk back from the end, one bit per cell is enough:
 * whether the cell above has the longer subsequence than the cell to the left; matches are seen in
 * the strings themselves. So the table takes a 32nd of what Redis allocates. The limit is still
 * Redis', because it bounds the time.
 */
#include <limits.h>
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/memory.h"
#include "exec/exec.h"
#include "types/common/command/handler.h"

struct lcs_options {
	bool idx, len, with_match_len;
	int64_t match_len_min;
};

struct lcs {
	const uint8_t *a, *b;
	uint32_t a_len, b_len;
	uint32_t total; /* length of the subsequence */
	uint64_t *up;   /* bit i * b_len + j: from cell (i + 1, j + 1) go up */
};

/* A run of matching bytes found walking back: a[a_at .. a_at + len) == b[b_at .. b_at + len). */
struct lcs_run {
	uint32_t a_at, b_at, len;
};

static bool read_options(struct exec *x, struct lcs_options *o)
{
	for (uint32_t i = 3; i < x->argc; i++) {
		const struct arg *a = &x->argv[i];
		if (exec_arg_is(a, "idx")) {
			o->idx = true;
		} else if (exec_arg_is(a, "len")) {
			o->len = true;
		} else if (exec_arg_is(a, "withmatchlen")) {
			o->with_match_len = true;
		} else if (exec_arg_is(a, "minmatchlen") && i + 1 < x->argc) {
			if (!exec_i64(x, ++i, NULL, &o->match_len_min))
				return false;
		} else {
			return refuse(x, ERR_SYNTAX);
		}
	}
	if (o->idx && o->len)
		return refuse(x,
			      "ERR If you want both the length and indexes, please just use IDX.");
	return true;
}

/* Fills total and, if `keep`, the bits. */
static void compute(struct lcs *l, bool keep)
{
	uint32_t *above = mem_calloc((size_t)l->b_len + 1, sizeof(*above));
	uint32_t *row = mem_calloc((size_t)l->b_len + 1, sizeof(*row));
	uint64_t bit = 0;
	if (keep)
		l->up = mem_calloc((uint64_t)l->a_len * l->b_len / 64 + 1, sizeof(*l->up));
	for (uint32_t i = 0; i < l->a_len; i++) {
		for (uint32_t j = 0; j < l->b_len; j++, bit++) {
			if (l->a[i] == l->b[j]) {
				row[j + 1] = above[j] + 1;
				continue;
			}
			bool is_up = above[j + 1] > row[j];
			row[j + 1] = is_up ? above[j + 1] : row[j];
			if (keep)
				l->up[bit / 64] |= (uint64_t)is_up << bit % 64;
		}
		uint32_t *swap = above;
		above = row;
		row = swap;
	}
	l->total = above[l->b_len];
	mem_free(above);
	mem_free(row);
}

/* Finds the last run that ends at or before (*i, *j), and moves both in front of it. False: no
 * more. */
static bool previous_run(const struct lcs *l, uint32_t *i, uint32_t *j, struct lcs_run *ret)
{
	struct lcs_run run = { 0 };
	while (*i > 0 && *j > 0) {
		if (l->a[*i - 1] == l->b[*j - 1]) {
			run = (struct lcs_run){ --*i, --*j, run.len + 1 };
			continue;
		}
		if (run.len > 0)
			break;
		uint64_t bit = (uint64_t)(*i - 1) * l->b_len + (*j - 1);
		if (l->up[bit / 64] >> bit % 64 & 1)
			--*i;
		else
			--*j;
	}
	*ret = run;
	return run.len > 0;
}

static void reply_pair(struct exec *x, uint32_t at, uint32_t len)
{
	resp_write_array_head(x->reply, 2);
	resp_write_int(x->reply, at);
	resp_write_int(x->reply, (int64_t)at + len - 1);
}

static void reply_matches(struct exec *x, const struct lcs *l, const struct lcs_options *o)
{
	uint32_t i = l->a_len, j = l->b_len;
	struct lcs_run run;
	size_t count = 0;
	resp_write_map_head(x->reply, x->resp, 2);
	resp_write_bulk_str(x->reply, "matches");
	size_t at = x->reply->len;
	while (previous_run(l, &i, &j, &run)) {
		if (run.len < o->match_len_min)
			continue;
		resp_write_array_head(x->reply, 2 + o->with_match_len);
		reply_pair(x, run.a_at, run.len);
		reply_pair(x, run.b_at, run.len);
		if (o->with_match_len)
			resp_write_int(x->reply, run.len);
		count++;
	}
	resp_insert_head(x->reply, at, x->resp, '*', count);
	resp_write_bulk_str(x->reply, "len");
	resp_write_int(x->reply, l->total);
}

static void reply_text(struct exec *x, const struct lcs *l)
{
	uint32_t i = l->a_len, j = l->b_len, left = l->total;
	struct lcs_run run;
	char *text = mem_alloc(l->total);
	while (previous_run(l, &i, &j, &run)) {
		left -= run.len;
		memcpy(text + left, l->a + run.a_at, run.len);
	}
	resp_write_bulk(x->reply, text, l->total);
	mem_free(text);
}

static bool is_affordable(struct exec *x, uint64_t a_len, uint64_t b_len)
{
	/* Both are at most STRING_BYTES_MAX, so the product has at most 60 bits. */
	uint64_t cells = (a_len + 1) * (b_len + 1);
	if (a_len <= STRING_BYTES_MAX && b_len <= STRING_BYTES_MAX &&
	    cells <= STRING_BYTES_MAX / sizeof(uint32_t))
		return true;
	return refuse(x, "ERR Insufficient memory, transient memory for LCS exceeds "
			 "proto-max-bulk-len");
}

static void run(struct exec *x, struct lcs *l, const struct lcs_options *o)
{
	uint64_t rows = 2 * ((uint64_t)l->b_len + 1) * sizeof(uint32_t);
	uint64_t bytes = rows + (o->len ? 0 : (uint64_t)l->a_len * l->b_len / CHAR_BIT);
	if (bytes >= MEMORY_LONG_REPLY_BYTES && !memory_allows_heap(x->sh, bytes)) {
		exec_error(x, ERR_OOM_NODE);
		return;
	}
	compute(l, !o->len);
	if (o->len)
		resp_write_int(x->reply, l->total);
	else if (o->idx)
		reply_matches(x, l, o);
	else
		reply_text(x, l);
	mem_free(l->up);
}

void run_lcs(struct exec *x)
{
	struct key ka, kb;
	struct lcs_options o = { 0 };
	char digits_a[NUM_I64_MAX], digits_b[NUM_I64_MAX];
	uint64_t a_len = 0, b_len = 0;
	struct lcs l = { 0 };
	exec_key(x, 1, &ka);
	exec_key(x, 2, &kb);
	struct entry *a = exec_lookup(x, &ka), *b = exec_lookup(x, &kb);
	if ((a && entry_type(a) != TYPE_STRING) || (b && entry_type(b) != TYPE_STRING)) {
		exec_error(x, "ERR The specified keys must contain string values");
		return;
	}
	if (!read_options(x, &o))
		return;
	if (a)
		l.a = entry_string(a, digits_a, &a_len);
	if (b)
		l.b = entry_string(b, digits_b, &b_len);
	if (!is_affordable(x, a_len, b_len))
		return;
	l.a_len = (uint32_t)a_len;
	l.b_len = (uint32_t)b_len;
	run(x, &l, &o);
}
