/* An element of a pack, as Redis' listpacks encode it:
 *
 *   0xxxxxxx                     7-bit number, 0 … 127
 *   10xxxxxx  text               text of up to 63 bytes
 *   110xxxxx xxxxxxxx            13-bit number, two's complement
 *   1110xxxx xxxxxxxx  text      text of up to 4,095 bytes
 *   11110000 length(4)  text     longer text
 *   1111000t number              number of 2, 3, 4, 8 bytes for t = 1 … 4
 *
 * and behind it the number of these bytes, 7 bits a byte, the lowest last; all but the first of
 * these bytes have bit 7 set. Numbers of several bytes are little endian, the 12 and 13-bit ones
 * begin with their high bits.
 */
#ifndef BULKHEAD_STORE_CONTAINER_PACK_LOCAL_H
#define BULKHEAD_STORE_CONTAINER_PACK_LOCAL_H

#include "bulkhead/store/pack.h"

enum {
	ELEMENT_HEAD_MAX = 9, /* of a 64-bit number, which has nothing else */
	ELEMENT_TEXT6 = 0x80,
	ELEMENT_INT13 = 0xc0,
	ELEMENT_TEXT12 = 0xe0,
	ELEMENT_TEXT32 = 0xf0,
	ELEMENT_INT16 = 0xf1,
	ELEMENT_INT24 = 0xf2,
	ELEMENT_INT32 = 0xf3,
	ELEMENT_INT64 = 0xf4,
};

/* A value on its way into a pack. */
struct element {
	const void *text; /* what follows the head */
	uint64_t len;
	uint64_t body; /* bytes of head and text */
	uint64_t size; /* of it all */
	uint8_t head_len;
	uint8_t head[ELEMENT_HEAD_MAX];
};

void element_plan(struct element *e, const void *bytes, uint64_t len);
void element_plan_int(struct element *e, int64_t number);
/* Writes e->size bytes. */
void element_write(const struct element *e, uint8_t *to);
/* The element that ends before `behind`; there must be one. */
const uint8_t *element_before(const uint8_t *behind);

/* For a pack with other contents than elements: replaces `cut` bytes at an offset in the block with
 * a gap of `add`, and returns it. The caller fills it and sets the count. */
uint8_t *pack_splice(struct shard *sh, struct pack **pk, uint64_t at, uint64_t cut, uint64_t add);

#endif
