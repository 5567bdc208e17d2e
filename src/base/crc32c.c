/*
 * CRC-32C (Castagnoli), by the processor's instruction where it has one. Both ways give the same
 * value, so files can be read on other machines.
 *
 * The instruction takes three cycles, but one can start in each. So long input is taken in three
 * adjacent lanes at once. A CRC is linear: that of two lanes is the first one's, continued over a
 * lane of zeros, xor the second one's.
 *
 * This does not use ISA-L, whose crc32_iscsi() takes two to three times as long for the 40 to 200
 * bytes of a typical WAL frame (version 2.30 on an AMD EPYC).
 */
#include <endian.h>
#include <string.h>

#include "bulkhead/base/hash.h"

#define POLY_REVERSED 0x82f63b78u
#define SLICES 8
#define LANE_BYTES ((size_t)1024)

static uint32_t table[SLICES][256];

static uint32_t by_table(uint32_t crc, const unsigned char *at, size_t n)
{
	for (; n >= SLICES; n -= SLICES, at += SLICES) {
		uint64_t word;
		uint32_t next = 0;

		memcpy(&word, at, sizeof(word));
		word = le64toh(word) ^ crc;
		for (size_t k = 0; k < SLICES; k++)
			next ^= table[SLICES - 1 - k][(word >> (8 * k)) & 0xff];
		crc = next;
	}
	for (; n > 0; n--, at++)
		crc = (crc >> 8) ^ table[0][(crc ^ *at) & 0xff];
	return crc;
}

static uint32_t (*update)(uint32_t crc, const unsigned char *at, size_t n) = by_table;

#if defined(__x86_64__)
/* What each byte of a CRC becomes after a lane of zeros. */
static uint32_t lane_table[4][256];

static uint64_t skip_lane(uint64_t crc)
{
	return lane_table[0][crc & 0xff] ^ lane_table[1][(crc >> 8) & 0xff] ^
	       lane_table[2][(crc >> 16) & 0xff] ^ lane_table[3][(crc >> 24) & 0xff];
}

__attribute__((target("sse4.2"))) static uint64_t add_word(uint64_t crc, const unsigned char *at)
{
	uint64_t word;

	memcpy(&word, at, sizeof(word));
	return __builtin_ia32_crc32di(crc, word);
}

__attribute__((target("sse4.2"))) static uint32_t by_instruction(uint32_t crc,
								 const unsigned char *at, size_t n)
{
	uint64_t wide = crc;

	for (; n >= 3 * LANE_BYTES; n -= 3 * LANE_BYTES, at += 3 * LANE_BYTES) {
		uint64_t second = 0, third = 0;

		for (size_t i = 0; i < LANE_BYTES; i += 8) {
			wide = add_word(wide, at + i);
			second = add_word(second, at + LANE_BYTES + i);
			third = add_word(third, at + 2 * LANE_BYTES + i);
		}
		wide = skip_lane(skip_lane(wide) ^ second) ^ third;
	}
	for (; n >= 8; n -= 8, at += 8)
		wide = add_word(wide, at);
	crc = (uint32_t)wide;
	for (; n > 0; n--, at++)
		crc = __builtin_ia32_crc32qi(crc, *at);
	return crc;
}

static void fill_lane_table(void)
{
	static const unsigned char zeros[LANE_BYTES];

	for (unsigned int bit = 0; bit < 32; bit++) {
		const uint32_t skipped = by_instruction(1u << bit, zeros, sizeof(zeros));
		const unsigned int high = 1u << bit % 8;
		uint32_t *row = lane_table[bit / 8];

		for (unsigned int low = 0; low < high; low++)
			row[high + low] = row[low] ^ skipped;
	}
}
#endif

__attribute__((constructor(101))) static void crc32c_init(void)
{
	for (unsigned int i = 0; i < 256; i++) {
		uint32_t crc = i;

		for (int bit = 0; bit < 8; bit++)
			crc = (crc & 1) ? (crc >> 1) ^ POLY_REVERSED : crc >> 1;
		table[0][i] = crc;
	}
	for (size_t k = 1; k < SLICES; k++) {
		for (size_t i = 0; i < 256; i++)
			table[k][i] = (table[k - 1][i] >> 8) ^ table[0][table[k - 1][i] & 0xff];
	}
#if defined(__x86_64__)
	__builtin_cpu_init();
	if (__builtin_cpu_supports("sse4.2")) {
		fill_lane_table();
		update = by_instruction;
	}
#endif
}

uint32_t crc32c(uint32_t crc, const void *p, size_t n)
{
	return ~update(~crc, p, n);
}

uint32_t crc32c_plain(uint32_t crc, const void *p, size_t n)
{
	return ~by_table(~crc, p, n);
}
