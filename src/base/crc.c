/*
 * CRC-16/XMODEM and CRC-64/Jones by table. The tables are computed by a constructor, before main()
 * and before any thread: nobody could review 20 KiB of numbers, but anybody can two polynomials.
 * Long input of CRC-64 is first folded to 16 bytes, where the processor can multiply polynomials.
 */
#include <endian.h>
#include <stdbool.h>
#include <string.h>
#if defined(__x86_64__)
#include <wmmintrin.h>
#endif

#include "bulkhead/base/hash.h"

#define CRC16_POLY 0x1021

/* Jones' polynomial with its bits reversed, as the reflected form shifts to the right. */
#define CRC64_POLY_REVERSED UINT64_C(0x95ac9329ac4bc9b5)

/* Table k holds the effect of a byte that is followed by k zero bytes: eight bytes per step. */
#define CRC_SLICES 8

static uint16_t crc16_table[CRC_SLICES][256];
static uint64_t crc64_table[CRC_SLICES][256];

static uint16_t crc16_of_byte(unsigned int byte)
{
	unsigned int crc = byte << 8;

	for (int bit = 0; bit < 8; bit++)
		crc = (crc & 0x8000) ? (crc << 1) ^ CRC16_POLY : crc << 1;
	return (uint16_t)crc;
}

static uint64_t crc64_of_byte(uint64_t byte)
{
	uint64_t crc = byte;

	for (int bit = 0; bit < 8; bit++)
		crc = (crc & 1) ? (crc >> 1) ^ CRC64_POLY_REVERSED : crc >> 1;
	return crc;
}

#if defined(__x86_64__)
enum { FOLD_BYTES = 16, FOLD_FROM_BYTES = 64 };

static bool can_fold;
static uint64_t fold_factors[2];

/* x to the power n, modulo the polynomial, with its bits reversed. */
static uint64_t crc64_power(unsigned int n)
{
	uint64_t power = UINT64_C(1) << 63;

	while (n-- > 0)
		power = (power & 1) ? (power >> 1) ^ CRC64_POLY_REVERSED : power >> 1;
	return power;
}

/* A step moves the two halves of a block 192 and 128 bits on. The product of two reversed
 * polynomials is one bit further already. */
static void fold_init(void)
{
	__builtin_cpu_init();
	can_fold = __builtin_cpu_supports("pclmul");
	fold_factors[0] = crc64_power(192 - 1);
	fold_factors[1] = crc64_power(128 - 1);
}

/* Stores one block whose CRC from 0 is that of all `blocks` from `crc`. */
__attribute__((target("pclmul"))) static void fold(uint64_t crc, const unsigned char *at,
						   size_t blocks, unsigned char *ret)
{
	const __m128i factors = _mm_loadu_si128((const void *)fold_factors);
	__m128i sum = _mm_loadu_si128((const void *)at) ^ _mm_cvtsi64_si128((long long)crc);

	for (size_t i = 1; i < blocks; i++)
		sum = _mm_clmulepi64_si128(sum, factors, 0x00) ^
		      _mm_clmulepi64_si128(sum, factors, 0x11) ^
		      _mm_loadu_si128((const void *)(at + i * FOLD_BYTES));
	_mm_storeu_si128((void *)ret, sum);
}
#endif

__attribute__((constructor(101))) static void crc_init(void)
{
#if defined(__x86_64__)
	fold_init();
#endif
	for (unsigned int i = 0; i < 256; i++) {
		crc16_table[0][i] = crc16_of_byte(i);
		crc64_table[0][i] = crc64_of_byte(i);
	}
	for (size_t k = 1; k < CRC_SLICES; k++) {
		for (size_t i = 0; i < 256; i++) {
			unsigned int crc16 = crc16_table[k - 1][i];
			uint64_t crc64 = crc64_table[k - 1][i];

			crc16_table[k][i] = (uint16_t)((crc16 << 8) ^ crc16_table[0][crc16 >> 8]);
			crc64_table[k][i] = (crc64 >> 8) ^ crc64_table[0][crc64 & 0xff];
		}
	}
}

uint16_t crc16_xmodem(const void *p, size_t n)
{
	const unsigned char *at = p;
	unsigned int crc = 0;

	for (; n >= CRC_SLICES; n -= CRC_SLICES, at += CRC_SLICES) {
		unsigned int next =
			crc16_table[7][(crc >> 8) ^ at[0]] ^ crc16_table[6][(crc & 0xff) ^ at[1]];

#pragma GCC unroll 8
		for (size_t k = 2; k < CRC_SLICES; k++)
			next ^= crc16_table[CRC_SLICES - 1 - k][at[k]];
		crc = next;
	}
	if (n >= 4) { /* keys are short, and each step waits for the one before it */
		crc = crc16_table[3][(crc >> 8) ^ at[0]] ^ crc16_table[2][(crc & 0xff) ^ at[1]] ^
		      crc16_table[1][at[2]] ^ crc16_table[0][at[3]];
		n -= 4;
		at += 4;
	}
	for (; n > 0; n--, at++)
		crc = ((crc << 8) & 0xffff) ^ crc16_table[0][(crc >> 8) ^ *at];
	return (uint16_t)crc;
}

static uint64_t crc64_by_table(uint64_t crc, const unsigned char *at, size_t n)
{
	for (; n >= CRC_SLICES; n -= CRC_SLICES, at += CRC_SLICES) {
		uint64_t word, next = 0;

		memcpy(&word, at, sizeof(word));
		crc ^= le64toh(word);
		for (size_t k = 0; k < CRC_SLICES; k++)
			next ^= crc64_table[CRC_SLICES - 1 - k][(crc >> (8 * k)) & 0xff];
		crc = next;
	}
	for (; n > 0; n--, at++)
		crc = (crc >> 8) ^ crc64_table[0][(crc ^ *at) & 0xff];
	return crc;
}

uint64_t crc64_jones(uint64_t crc, const void *p, size_t n)
{
	const unsigned char *at = p;

#if defined(__x86_64__)
	if (can_fold && n >= FOLD_FROM_BYTES) {
		unsigned char block[FOLD_BYTES];

		fold(crc, at, n / FOLD_BYTES, block);
		crc = crc64_by_table(0, block, sizeof(block));
		at += n - n % FOLD_BYTES;
		n %= FOLD_BYTES;
	}
#endif
	return crc64_by_table(crc, at, n);
}
