/* Packs of list ids (types/list/crdt/list_id.h) in delta coding.
 *
 * A member has a second list with the id of each element. Any of its packs may be an id pack, which
 * has the header of a pack and other contents. It holds the ids that pushes make; a pack with any
 * other id is a plain one. Effects and files always have the ids as text.
 *
 * Worker only. Functions that take a shard run in its transaction, and may move the pack.
 */
#ifndef BULKHEAD_TYPES_LIST_STORE_ID_PACK_H
#define BULKHEAD_TYPES_LIST_STORE_ID_PACK_H

#include "bulkhead/store/pack.h"

struct buf;
struct fold_ops;

enum {
	ID_PACK_MARK = 0xf5, /* the first byte; no element begins with it */
	ID_PLAIN_BYTES = 11, /* of the usual id in a plain pack */
	ID_TAG_EXTENDED = 1, /* never set here */
	ID_TAG_DESCENDING = 2,
	ID_TAG_ORDINAL = 4, /* the rest of a tag counts in these */
};

struct packed_id {
	uint64_t dot;
	uint32_t tag;
};

/* One id of a pack. Good until the pack is changed. */
struct id_cursor {
	struct packed_id id;
	uint16_t index;
	uint16_t run_done; /* steps that lie behind, of the token at `at` */
	uint32_t at;       /* offset in the block */
};

/* The pack is not empty. */
static inline bool pack_has_ids(const struct pack *pk)
{
	return ((const uint8_t *)pk)[pk->begin] == ID_PACK_MARK;
}

/* Returns false unless the text is exactly what packed_id_format() makes of some id. */
bool packed_id_parse(const uint8_t *text, uint64_t len, struct packed_id *ret);
uint64_t packed_id_format(struct packed_id id, char text[PACK_DIGITS_MAX]);

struct id_cursor id_pack_seek(const struct pack *pk, uint32_t index);
/* There is such a neighbour. */
void id_pack_next(const struct pack *pk, struct id_cursor *c);
void id_pack_prev(const struct pack *pk, struct id_cursor *c);
/* Like pack_verify(), for a pack of either kind that must not be empty. */
bool id_pack_verify_any(const struct pack *pk, uint64_t usable);
/* Appends the ids as the elements of a plain pack. */
void id_pack_write_plain(const struct pack *pk, struct buf *out);

struct pack *id_pack_create(struct shard *sh, struct packed_id id);
void id_pack_push(struct shard *sh, struct pack **pk, bool at_head, struct packed_id id);
/* Removes n ids at one end, but not all. */
void id_pack_cut(struct shard *sh, struct pack **place, bool at_head, uint32_t n);
/* Turns an id pack into a plain one. */
void id_pack_decode(struct shard *sh, struct pack **pk);
/* The reverse, if all elements are such ids. */
void id_pack_encode(struct shard *sh, struct pack **pk);

extern const struct fold_ops id_pack_fold;

#endif
