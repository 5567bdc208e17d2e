/* HyperLogLog: estimates how many different elements were added to a set without keeping them
 * (Flajolet et al. 2007; the estimator is Ertl's, arXiv:1702.01284, algorithm 6). The bytes, the
 * hash and the estimates are Redis', so values can be exchanged with it.
 *
 *   0  "HYLL" | encoding | 3 unused | cached estimate, 8 bytes little-endian; its top bit: outdated
 *   16 registers, HLL_REGISTERS of 0 … 51
 *
 *   dense   6 bits each, the first in the lowest bits of the first byte
 *   sparse  runs:  00nnnnnn            n + 1 registers of 0
 *                  01nnnnnn nnnnnnnn   the same for up to 16384
 *                  1vvvvvnn            n + 1 registers of v + 1, which is at most 32
 *
 * Nothing here knows of keys or shards. Values come from clients: nothing in them is trusted.
 */
#ifndef BULKHEAD_TYPES_STRING_COMMAND_HLL_H
#define BULKHEAD_TYPES_STRING_COMMAND_HLL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
	HLL_REGISTERS = 16384,
	HLL_HEADER_BYTES = 16,
	HLL_DENSE_BYTES = HLL_HEADER_BYTES + HLL_REGISTERS * 6 / 8,
	/* Two bytes for each register: no valid sparse value is longer. */
	HLL_SPARSE_BYTES_MAX = HLL_HEADER_BYTES + HLL_REGISTERS * 2,
	HLL_HISTOGRAM = 64,
};

/* A value being changed. */
struct hll {
	uint32_t len;
	uint8_t bytes[HLL_SPARSE_BYTES_MAX];
};

/* Where in a sparse value registers from `first` on begin. */
struct hll_cursor {
	uint32_t at, first;
};
#define HLL_CURSOR_START ((struct hll_cursor){ HLL_HEADER_BYTES, 0 })

enum hll_result {
	HLL_SAME,    /* the register has this value or a larger one */
	HLL_CHANGED, /* the estimate is outdated now */
	HLL_FULL,    /* too large for the sparse form: hll_make_dense(), and again */
	HLL_CORRUPT,
};

/* Is it a value of this kind at all? The runs of a sparse one may still be wrong. */
bool hll_is_one(const uint8_t *bytes, uint64_t len);
bool hll_is_dense(const uint8_t *bytes);
/* False: it is outdated. */
bool hll_cached(const uint8_t *bytes, uint64_t *ret);

/* The register that an element belongs to, and the value that it asks for. */
unsigned hll_hash(const void *element, size_t len, uint8_t *ret_value);
/* Register `i` of a dense value. */
uint8_t hll_dense_get(const uint8_t *bytes, unsigned i);
/* What has to be written where in a dense value for a register. */
struct hll_patch {
	uint32_t at, len;
	uint8_t bytes[2];
};
struct hll_patch hll_dense_patch(const uint8_t *bytes, unsigned i, uint8_t value);

/* Raises register `i` to `value`. A sparse value stays within `bytes_max`. With registers in rising
 * order `cursor` saves the search from the beginning; else it is HLL_CURSOR_START each time. */
enum hll_result hll_raise(struct hll *h, unsigned i, uint8_t value, uint32_t bytes_max,
			  struct hll_cursor *cursor);

void hll_init(struct hll *h);
/* False: it is corrupt. */
bool hll_make_dense(struct hll *h);
/* Makes a dense value of the registers; the header stays. */
void hll_pack(struct hll *h, const uint8_t registers[HLL_REGISTERS]);
void hll_set_cached(uint8_t *bytes, uint64_t count);
void hll_outdate(uint8_t *bytes);

/* Raises the registers to those of the value. False: it is corrupt. */
bool hll_merge(uint8_t registers[HLL_REGISTERS], const uint8_t *bytes, uint64_t len);
/* The estimate from the value's registers. False: it is corrupt. */
bool hll_count(const uint8_t *bytes, uint64_t len, uint64_t *ret);
uint64_t hll_count_registers(const uint8_t registers[HLL_REGISTERS]);

/* The run at `at` of a sparse value; false if it is cut off. */
struct hll_run {
	uint32_t size, len;
	uint8_t value;
};
bool hll_run_read(const uint8_t *bytes, uint64_t len, uint64_t at, struct hll_run *ret);

/* NULL if all of this works, else what does not. Takes some ms. */
const char *hll_selftest(void);

#endif
