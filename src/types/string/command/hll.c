/* HyperLogLog values, see hll.h. */
#include "bulkhead/base/bytes.h"
#include "types/string/command/hll.h"

#include <math.h>
#include <string.h>

#include "bulkhead/base/murmur.h"

enum {
	INDEX_BITS = 14, /* of a hash: the register */
	RANK_BITS = 64 - INDEX_BITS,
	REGISTER_BITS = 6,
	REGISTER_MAX = (1 << REGISTER_BITS) - 1,
	ENCODING_AT = 4,
	ENCODING_DENSE = 0,
	ENCODING_SPARSE = 1,
	COUNT_AT = 8,
	OUTDATED_AT = 15, /* byte with the top bit of the count */
	OUTDATED = 0x80,
	ZEROS_MAX = 64, /* registers that one byte stands for */
	VALUES_MAX = 4,
	SPARSE_VALUE_MAX = 32,
	MERGE_RUNS = 5, /* that are looked at after a change */
	SEQUENCE_MAX = 5,
	BYTE_BITS = 8,
};

/* ---- header ---- */

bool hll_is_dense(const uint8_t *bytes)
{
	return bytes[ENCODING_AT] == ENCODING_DENSE;
}

bool hll_is_one(const uint8_t *bytes, uint64_t len)
{
	return len >= HLL_HEADER_BYTES && memcmp(bytes, "HYLL", 4) == 0 &&
	       bytes[ENCODING_AT] <= ENCODING_SPARSE &&
	       (!hll_is_dense(bytes) || len == HLL_DENSE_BYTES);
}

bool hll_cached(const uint8_t *bytes, uint64_t *ret)
{
	if (bytes[OUTDATED_AT] & OUTDATED)
		return false;
	*ret = get_le(bytes + COUNT_AT, sizeof(*ret));
	return true;
}

void hll_set_cached(uint8_t *bytes, uint64_t count)
{
	for (unsigned i = 0; i < sizeof(count); i++)
		bytes[COUNT_AT + i] = (uint8_t)(count >> i * BYTE_BITS);
}

void hll_outdate(uint8_t *bytes)
{
	bytes[OUTDATED_AT] |= OUTDATED;
}

/* ---- hash ---- */

unsigned hll_hash(const void *element, size_t len, uint8_t *ret_value)
{
	uint64_t hash = murmur64a(element, len, 0xadc83b19);
	/* A bit behind the last one ends the search. */
	uint64_t rank = hash >> INDEX_BITS | 1ull << RANK_BITS;
	*ret_value = (uint8_t)(__builtin_ctzll(rank) + 1);
	return (unsigned)(hash & (HLL_REGISTERS - 1));
}

/* ---- dense ---- */

/* The two bytes that hold a register, as one number. The last register ends with the last byte, so
 * what lies behind it does not matter. */
static unsigned dense_pair(const uint8_t *registers, unsigned bit)
{
	unsigned at = bit / BYTE_BITS;
	unsigned next = at + 1 < HLL_DENSE_BYTES - HLL_HEADER_BYTES ? registers[at + 1] : 0;
	return registers[at] | next << BYTE_BITS;
}

uint8_t hll_dense_get(const uint8_t *bytes, unsigned i)
{
	unsigned bit = i * REGISTER_BITS;
	return dense_pair(bytes + HLL_HEADER_BYTES, bit) >> bit % BYTE_BITS & REGISTER_MAX;
}

struct hll_patch hll_dense_patch(const uint8_t *bytes, unsigned i, uint8_t value)
{
	unsigned bit = i * REGISTER_BITS, shift = bit % BYTE_BITS;
	unsigned pair = dense_pair(bytes + HLL_HEADER_BYTES, bit);
	pair = (pair & ~((unsigned)REGISTER_MAX << shift)) | (unsigned)value << shift;
	return (struct hll_patch){
		.at = HLL_HEADER_BYTES + bit / BYTE_BITS,
		.len = shift + REGISTER_BITS > BYTE_BITS ? 2 : 1,
		.bytes = { (uint8_t)pair, (uint8_t)(pair >> BYTE_BITS) },
	};
}

/* Sixteen registers: two words of eight, in one vector register where the processor has any. */
typedef uint64_t row __attribute__((vector_size(16)));
enum {
	ROW_REGISTERS = sizeof(row),
	ROW_PACKED_BYTES = ROW_REGISTERS * REGISTER_BITS / BYTE_BITS,
	WORD_PACKED_BYTES = ROW_PACKED_BYTES / 2,
	WORD_SPARE_BYTES = sizeof(uint64_t) - WORD_PACKED_BYTES,
};

/* Gives each register a byte, by moving halves apart three times. Loads begin before their
 * registers, where there is always the header, so that none passes the end of the value. */
static inline void row_unpack(const uint8_t *p, uint8_t out[ROW_REGISTERS])
{
	uint64_t low, high;
	memcpy(&low, p - WORD_SPARE_BYTES, sizeof(low));
	memcpy(&high, p + WORD_PACKED_BYTES - WORD_SPARE_BYTES, sizeof(high));
	row w = { low, high };
	w = (w >> 16 & 0x0000000000ffffff) | (w >> 8 & 0x00ffffff00000000);
	w = (w & 0x00000fff00000fff) | (w << 4 & 0x0fff00000fff0000);
	w = (w & 0x003f003f003f003f) | (w << 2 & 0x3f003f003f003f00);
	memcpy(out, &w, sizeof(w));
}

/* The inverse. Overwrites WORD_SPARE_BYTES after the row too. */
static inline void row_pack(const uint8_t registers[ROW_REGISTERS], uint8_t *p)
{
	row w;
	memcpy(&w, registers, sizeof(w));
	w = (w & 0x003f003f003f003f) | (w >> 2 & 0x0fc00fc00fc00fc0);
	w = (w & 0x00000fff00000fff) | (w >> 4 & 0x00fff00000fff000);
	w = (w & 0x0000000000ffffff) | (w >> 8 & 0x0000ffffff000000);
	const uint64_t low = w[0], high = w[1];
	memcpy(p, &low, sizeof(low));
	memcpy(p + WORD_PACKED_BYTES, &high, sizeof(high));
}

_Static_assert(HLL_DENSE_BYTES + WORD_SPARE_BYTES <= HLL_SPARSE_BYTES_MAX, "room for row_pack()");

void hll_pack(struct hll *h, const uint8_t registers[HLL_REGISTERS])
{
	uint8_t *p = h->bytes + HLL_HEADER_BYTES;
	for (size_t i = 0; i < HLL_REGISTERS; i += ROW_REGISTERS, p += ROW_PACKED_BYTES)
		row_pack(registers + i, p);
	h->bytes[ENCODING_AT] = ENCODING_DENSE;
	h->len = HLL_DENSE_BYTES;
}

/* ---- sparse ---- */

bool hll_run_read(const uint8_t *bytes, uint64_t len, uint64_t at, struct hll_run *ret)
{
	uint8_t b = bytes[at];
	if (b & 0x80) {
		*ret = (struct hll_run){ 1, (b & 3u) + 1, (uint8_t)((b >> 2 & 31) + 1) };
	} else if (!(b & 0x40)) {
		*ret = (struct hll_run){ 1, (b & 63u) + 1, 0 };
	} else if (len - at > 1) {
		*ret = (struct hll_run){ 2, ((b & 63u) << 8 | bytes[at + 1]) + 1, 0 };
	} else {
		return false;
	}
	return true;
}

/* Writes a run of `len` registers, if there are any. Returns its bytes. */
static uint32_t run_write(uint8_t *out, uint8_t value, uint32_t len)
{
	if (len == 0)
		return 0;
	if (value > 0) {
		out[0] = (uint8_t)(0x80 | (value - 1) << 2 | (len - 1));
	} else if (len <= ZEROS_MAX) {
		out[0] = (uint8_t)(len - 1);
	} else {
		out[0] = (uint8_t)(0x40 | (len - 1) >> 8);
		out[1] = (uint8_t)(len - 1);
		return 2;
	}
	return 1;
}

void hll_init(struct hll *h)
{
	memset(h->bytes, 0, HLL_HEADER_BYTES);
	memcpy(h->bytes, "HYLL", 4);
	h->bytes[ENCODING_AT] = ENCODING_SPARSE;
	h->len = HLL_HEADER_BYTES + run_write(h->bytes + HLL_HEADER_BYTES, 0, HLL_REGISTERS);
}

/* Joins neighbours of one value among the few runs from `at` on. */
static void sparse_join(struct hll *h, uint32_t at)
{
	struct hll_run run, next;
	for (unsigned i = 0; i < MERGE_RUNS && at < h->len; i++) {
		if (!hll_run_read(h->bytes, h->len, at, &run))
			return;
		bool joins = run.value > 0 && at + 1 < h->len && h->bytes[at + 1] & 0x80 &&
			     hll_run_read(h->bytes, h->len, at + 1, &next) &&
			     next.value == run.value && run.len + next.len <= VALUES_MAX;
		if (!joins) {
			at += run.size;
			continue;
		}
		(void)run_write(h->bytes + at, run.value, run.len + next.len);
		memmove(h->bytes + at + 1, h->bytes + at + 2, h->len - at - 2);
		h->len--;
	}
}

/* Puts `n` bytes in the place of the `old` bytes at `at`. False: there is no room. */
static bool sparse_replace(struct hll *h, uint32_t at, uint32_t old, const uint8_t *new, uint32_t n,
			   uint32_t bytes_max)
{
	if (n > old && h->len + (n - old) > bytes_max)
		return false;
	memmove(h->bytes + at + n, h->bytes + at + old, h->len - at - old);
	memcpy(h->bytes + at, new, n);
	h->len = h->len + n - old;
	return true;
}

static enum hll_result sparse_raise(struct hll *h, unsigned i, uint8_t value, uint32_t bytes_max,
				    struct hll_cursor *cursor)
{
	struct hll_run run;
	struct hll_cursor before = *cursor; /* the run in front of the one that is found */
	uint32_t at = cursor->at, first = cursor->first;
	uint8_t sequence[SEQUENCE_MAX];
	if (value > SPARSE_VALUE_MAX)
		return HLL_FULL;
	for (;;) {
		if (at >= h->len || !hll_run_read(h->bytes, h->len, at, &run))
			return HLL_CORRUPT;
		if (i < first + run.len)
			break;
		before = (struct hll_cursor){ at, first };
		at += run.size;
		first += run.len;
	}
	*cursor = before;
	if (run.value >= value)
		return HLL_SAME;
	uint32_t n = run_write(sequence, run.value, i - first);
	n += run_write(sequence + n, value, 1);
	n += run_write(sequence + n, run.value, first + run.len - 1 - i);
	if (!sparse_replace(h, at, run.size, sequence, n, bytes_max))
		return HLL_FULL;
	sparse_join(h, before.at);
	hll_outdate(h->bytes);
	return HLL_CHANGED;
}

enum hll_result hll_raise(struct hll *h, unsigned i, uint8_t value, uint32_t bytes_max,
			  struct hll_cursor *cursor)
{
	if (bytes_max > sizeof(h->bytes))
		bytes_max = sizeof(h->bytes);
	if (!hll_is_dense(h->bytes))
		return sparse_raise(h, i, value, bytes_max, cursor);
	if (hll_dense_get(h->bytes, i) >= value)
		return HLL_SAME;
	struct hll_patch patch = hll_dense_patch(h->bytes, i, value);
	memcpy(h->bytes + patch.at, patch.bytes, patch.len);
	hll_outdate(h->bytes);
	return HLL_CHANGED;
}

bool hll_make_dense(struct hll *h)
{
	uint8_t registers[HLL_REGISTERS] = { 0 };
	if (!hll_merge(registers, h->bytes, h->len))
		return false;
	hll_pack(h, registers);
	return true;
}

/* ---- all registers ---- */

static void dense_merge(uint8_t registers[HLL_REGISTERS], const uint8_t *p)
{
	for (size_t i = 0; i < HLL_REGISTERS; i += ROW_REGISTERS, p += ROW_PACKED_BYTES) {
		uint8_t theirs[ROW_REGISTERS], *ours = registers + i;
		row_unpack(p, theirs);
#pragma GCC unroll 1 /* GCC makes one instruction of the loop, unless it unrolls it first */
		for (size_t j = 0; j < ROW_REGISTERS; j++)
			ours[j] = theirs[j] > ours[j] ? theirs[j] : ours[j];
	}
}

bool hll_merge(uint8_t registers[HLL_REGISTERS], const uint8_t *bytes, uint64_t len)
{
	struct hll_run run;
	uint32_t i = 0;
	if (hll_is_dense(bytes)) {
		dense_merge(registers, bytes + HLL_HEADER_BYTES);
		return true;
	}
	for (uint64_t at = HLL_HEADER_BYTES; at < len; at += run.size) {
		if (!hll_run_read(bytes, len, at, &run) || run.len > HLL_REGISTERS - i)
			return false;
		for (uint32_t k = i; run.value != 0 && k < i + run.len; k++) {
			if (registers[k] < run.value)
				registers[k] = run.value;
		}
		i += run.len;
	}
	return i == HLL_REGISTERS;
}

/* ---- estimate ---- */

static double sigma(double x)
{
	double y = 1, z = x, last;
	if (x == 1)
		return INFINITY;
	do {
		x *= x;
		last = z;
		z += x * y;
		y += y;
	} while (z != last);
	return z;
}

static double tau(double x)
{
	double y = 1, z = 1 - x, last;
	if (x == 0 || x == 1)
		return 0;
	do {
		x = sqrt(x);
		last = z;
		y *= 0.5;
		z -= (1 - x) * (1 - x) * y;
	} while (z != last);
	return z / 3;
}

static uint64_t estimate(const uint32_t histogram[HLL_HISTOGRAM])
{
	const double m = HLL_REGISTERS, alpha = 0.721347520444481703680; /* 1 / (2 ln 2) */
	double z = m * tau((m - histogram[RANK_BITS + 1]) / m);
	for (unsigned i = RANK_BITS; i >= 1; i--)
		z = (z + histogram[i]) * 0.5;
	z += m * sigma(histogram[0] / m);
	return (uint64_t)llround(alpha * m * m / z);
}

static bool sparse_histogram(const uint8_t *bytes, uint64_t len, uint32_t histogram[HLL_HISTOGRAM])
{
	struct hll_run run;
	uint32_t i = 0;
	for (uint64_t at = HLL_HEADER_BYTES; at < len; at += run.size) {
		if (!hll_run_read(bytes, len, at, &run) || run.len > HLL_REGISTERS - i)
			return false;
		histogram[run.value] += run.len;
		i += run.len;
	}
	return i == HLL_REGISTERS;
}

uint64_t hll_count_registers(const uint8_t registers[HLL_REGISTERS])
{
	/* One for each of eight neighbours: they are often equal, and would wait for each other. */
	enum { APART = sizeof(uint64_t) };
	uint32_t apart[APART][HLL_HISTOGRAM] = { 0 }, histogram[HLL_HISTOGRAM] = { 0 }, zeros = 0;
	for (size_t i = 0; i < HLL_REGISTERS; i += APART) {
		uint64_t eight;
		memcpy(&eight, registers + i, sizeof(eight));
		if (eight == 0) { /* most of a small set's */
			zeros += APART;
			continue;
		}
#pragma GCC unroll 8
		for (size_t j = 0; j < APART; j++)
			apart[j][registers[i + j]]++;
	}
	histogram[0] = zeros;
	for (size_t j = 0; j < APART; j++) {
		for (size_t value = 0; value < HLL_HISTOGRAM; value++)
			histogram[value] += apart[j][value];
	}
	return estimate(histogram);
}

static uint64_t dense_count(const uint8_t *p)
{
	uint8_t registers[HLL_REGISTERS];
	for (size_t i = 0; i < HLL_REGISTERS; i += ROW_REGISTERS, p += ROW_PACKED_BYTES)
		row_unpack(p, registers + i);
	return hll_count_registers(registers);
}

bool hll_count(const uint8_t *bytes, uint64_t len, uint64_t *ret)
{
	uint32_t histogram[HLL_HISTOGRAM] = { 0 };
	if (hll_is_dense(bytes))
		*ret = dense_count(bytes + HLL_HEADER_BYTES);
	else if (sparse_histogram(bytes, len, histogram))
		*ret = estimate(histogram);
	else
		return false;
	return true;
}

/* ---- self-test ---- */

enum { SELFTEST_ELEMENTS = 30000, SELFTEST_SPARSE_BYTES = 3000 };

/* Adds elements to three values of different forms, which must tell the same and must tell it about
 * right. The error is about 0.8 %; one of six times that happens once in a thousand million. */
static const char *selftest_of(struct hll *mixed, struct hll *dense,
			       uint8_t registers[HLL_REGISTERS])
{
	uint64_t counts[2], next = 1;
	for (uint64_t n = 1; n <= SELFTEST_ELEMENTS; n++) {
		uint8_t value;
		unsigned i = hll_hash(&n, sizeof(n), &value);
		struct hll_cursor start = HLL_CURSOR_START;
		if (hll_raise(mixed, i, value, SELFTEST_SPARSE_BYTES, &start) == HLL_FULL &&
		    (!hll_make_dense(mixed) ||
		     hll_raise(mixed, i, value, SELFTEST_SPARSE_BYTES, &start) != HLL_CHANGED))
			return "the sparse form";
		(void)hll_raise(dense, i, value, 0, &start);
		registers[i] = value > registers[i] ? value : registers[i];
		if (n != next && n != SELFTEST_ELEMENTS)
			continue;
		next *= 10;
		if (!hll_count(mixed->bytes, mixed->len, &counts[0]) ||
		    !hll_count(dense->bytes, dense->len, &counts[1]) || counts[0] != counts[1] ||
		    counts[0] != hll_count_registers(registers))
			return "forms that tell different counts";
		if (fabs((double)counts[0] - (double)n) > 0.05 * (double)n + 1)
			return "the estimate";
	}
	return NULL;
}

const char *hll_selftest(void)
{
	static struct hll mixed, dense;
	uint8_t registers[HLL_REGISTERS] = { 0 };
	hll_init(&mixed);
	hll_init(&dense);
	if (!hll_make_dense(&dense))
		return "the empty value";
	for (unsigned i = 0; i < HLL_REGISTERS; i++) {
		uint8_t value = (uint8_t)(i * 7 % (RANK_BITS + 2));
		struct hll_cursor start = HLL_CURSOR_START;
		(void)hll_raise(&dense, i, value, 0, &start);
		registers[i] = value;
	}
	for (unsigned i = 0; i < HLL_REGISTERS; i++) {
		if (hll_dense_get(dense.bytes, i) != registers[i])
			return "registers of the dense form";
	}
	memset(registers, 0, sizeof(registers));
	hll_pack(&dense, registers);
	return selftest_of(&mixed, &dense, registers);
}
