/* Compares the answers of an audit: first buckets, then the keys of those that differ. */
#include "audit/audit.h"

#include <stdlib.h>

#include "bulkhead/base/mem.h"

enum { LISTED_KEYS = 4096, LISTED_BUCKETS_MAX = 1024, FINDINGS_MAX = 1024 };

/* ---- buckets ---- */

static bool mark_differences(struct slice first, struct slice second, struct buckets *differing)
{
	if (slice_equals(first, second))
		return true;
	uint64_t *difference = mem_calloc(AUDIT_BUCKETS, sizeof(uint64_t));
	struct wire lists[] = { wire_of(first), wire_of(second) };
	for (struct wire *in = lists; in < lists + 2; in++) {
		while (in->left > 0) {
			unsigned b = wire_bucket(in);
			difference[b] ^= wire_u64(in);
		}
	}
	for (unsigned b = 0; b < AUDIT_BUCKETS; b++) {
		if (difference[b] != 0)
			buckets_add(differing, b);
	}
	mem_free(difference);
	return !lists[0].is_bad && !lists[1].is_bad;
}

bool audit_compare_sums(const struct audit_round *round, struct buf *out)
{
	struct buckets dirty = { 0 }, differing = { 0 };
	struct slice first = { 0 };
	uint64_t keys = 0;
	for (unsigned i = 0; i < round->copies; i++) {
		struct wire in = wire_of(slice_of_buf(&round->copy[i].answer[AUDIT_SUMS]));
		keys = num_max(keys, wire_varint(&in));
		if (!buckets_decode(&dirty, wire_section(&in)) || in.is_bad)
			return false;
		const struct slice sums = wire_take(&in, in.left);
		first = i == 0 ? sums : first;
		if (!mark_differences(first, sums, &differing))
			return false;
	}
	uint64_t room = num_min(1 + LISTED_KEYS / (1 + keys / AUDIT_BUCKETS), LISTED_BUCKETS_MAX);
	for (unsigned i = 0; i < AUDIT_BUCKETS / 64; i++) {
		uint64_t left = differing.word[i] & ~dirty.word[i];
		for (; left != 0 && room > 0; left &= left - 1, room--)
			wire_put_varint(out, i * 64 + (unsigned)__builtin_ctzll(left));
	}
	return true;
}

/* ---- keys ---- */

struct row {
	unsigned copy, bucket, db;
	struct slice name;
	uint64_t digest, bytes;
};

static int by_key(const void *a, const void *b)
{
	const struct row *x = a, *y = b;
	if (x->db != y->db)
		return x->db < y->db ? -1 : 1;
	if (x->name.len != y->name.len)
		return x->name.len < y->name.len ? -1 : 1;
	return memcmp(x->name.ptr, y->name.ptr, x->name.len);
}

static bool read_rows(const struct audit_round *round, struct buckets *dirty, struct buf *rows)
{
	for (unsigned i = 0; i < round->copies; i++) {
		struct wire in = wire_of(slice_of_buf(&round->copy[i].answer[AUDIT_LIST]));
		(void)wire_require(&in, buckets_decode(dirty, wire_section(&in)));
		while (in.left > 0) {
			struct row row = { .copy = i, .bucket = wire_bucket(&in) };
			row.db = wire_u8(&in);
			row.name = wire_bytes(&in);
			row.digest = wire_u64(&in);
			row.bytes = wire_varint(&in);
			buf_append(rows, &row, sizeof(row));
		}
		if (in.is_bad)
			return false;
	}
	return true;
}

static unsigned count_equal(const struct finding *f, unsigned copies, uint64_t digest)
{
	unsigned count = 0;
	for (unsigned i = 0; i < copies; i++)
		count += f->digest[i] == digest;
	return count;
}

bool audit_compare_lists(struct audit_round *round)
{
	struct buckets dirty = { 0 };
	struct buf rows = { 0 };
	buf_reserve(&rows, 1);
	bool is_valid = read_rows(round, &dirty, &rows);
	struct row *row = (void *)rows.data, *end = row + (is_valid ? rows.len / sizeof(*row) : 0);
	qsort(row, (size_t)(end - row), sizeof(*row), by_key);
	while (row < end && round->findings.len < FINDINGS_MAX * sizeof(struct finding)) {
		const struct row *first = row;
		struct finding f = { .db = first->db, .name = first->name };
		for (; row < end && by_key(first, row) == 0; row++) {
			f.digest[row->copy] = row->digest;
			f.bytes = num_max(f.bytes, row->bytes);
		}
		if (!buckets_have(&dirty, first->bucket) &&
		    count_equal(&f, round->copies, f.digest[0]) < round->copies)
			buf_append(&round->findings, &f, sizeof(f));
	}
	buf_free(&rows);
	return is_valid;
}

int audit_choose_source(const struct finding *f, unsigned copies)
{
	for (unsigned i = 0; i < copies; i++) {
		if (2 * count_equal(f, copies, f->digest[i]) > copies)
			return (int)i;
	}
	return -1;
}
