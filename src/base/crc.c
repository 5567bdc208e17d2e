/*
 * CRC-16/XMODEM and CRC-64/Jones by table. The tables are computed by a constructor, before main()
 * and before any thread: nobody could review 20 KiB of numbers, but anybody can two polynomials.
 */
#include <endian.h>
#include <string.h>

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

__attribute__((constructor(101))) static void crc_init(void)
{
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

uint64_t crc64_jones(uint64_t crc, const void *p, size_t n)
{
	const unsigned char *at = p;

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
