/* Values that are one block, or lie in their entry, as bytes and back: as they are, so reading and
 * storing them takes no longer than copying and checking them. Small collections are such values.
 *
 *   string        int: 8 bytes, little endian; else the text
 *   packs         the elements (store/pack.h)
 *   intset        count u32 | width u32 | integers, little endian
 *
 * Worker only.
 */
#ifndef BULKHEAD_STORE_IMAGE_H
#define BULKHEAD_STORE_IMAGE_H

#include "bulkhead/store/keyspace.h"

#define IMAGE_ACCESS_MAX 0xffffffu
/* In EFFECT_IMAGE_SET, `count` holds dot_count above type_enc, and `value` ends with the dots. */
enum { IMAGE_DOTS_SHIFT = 8 };

struct image {
	uint8_t type_enc; /* as in the entry */
	uint32_t access;  /* the entry's word for LRU or LFU */
	const uint8_t *bytes;
	uint64_t len;
	/* Dots (store/dots.h) that follow the bytes: a u64 per element, little endian, or none. */
	uint64_t dot_count;
	struct compressed compressed; /* from image_of(); if it has bytes, `bytes` is NULL */
};

/* The bytes lie in the arena, or in `scratch`, which is overwritten. False: the value has several
 * blocks. Changes nothing. */
bool image_of(const struct entry *e, struct buf *scratch, struct image *ret);
/* Returns the bytes of that image and its dots, or UINT64_MAX if there is none. An intset and a
 * member's pack of list ids count as they are stored; their images have at most 1 MiB. */
uint64_t image_size(const struct entry *e);
/* Makes the key, which must be absent, hold the value, and tells no effect. NULL, and
 * nothing has changed: the bytes are no value of this type and encoding. Trusts nothing. In the
 * open transaction. */
struct entry *image_set(struct shard *sh, unsigned db, const struct key *k,
			const struct image *image, uint64_t expire_ms);
/* The same as a mutator: without expiry or dots, counted as an access, and told as
 * EFFECT_IMAGE_SET. Not for a member of a cluster, whose peers get effects on elements. */
struct entry *mut_image_set(struct shard *sh, unsigned db, const struct key *k,
			    const struct image *image);

#endif
