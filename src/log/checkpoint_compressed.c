/* Compressed values in a checkpoint. They are written as they are stored, so that neither a save
 * nor a start has to compress them again. Each follows its dictionary, and names it by its id,
 * because the reader's slots differ. Peers get plain values, and compress in their own way. */
#include <string.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/effect/effect.h"
#include "checkpoint-local.h"

/* The reader needs a slot for each, and a few for those that it trains itself. */
enum { TOLD_MAX = DICTIONARY_SLOTS - 32 };

/* ---- writing ---- */

/* Returns false if the file has no room for another dictionary. */
static bool tell_dictionary(struct checkpoint *c, const struct dictionary *d)
{
	const uint64_t *told = (const void *)c->dictionaries.data;
	const size_t count = c->dictionaries.len / sizeof(*told);
	for (size_t i = 0; i < count; i++) {
		if (told[i] == d->id)
			return true;
	}
	if (count == TOLD_MAX)
		return false;
	const struct note_dictionary head = { d->origin, d == dictionaries_of(c->sh)->current };
	buf_append(&c->dictionaries, &d->id, sizeof(d->id));
	checkpoint_note(c, NOTE_DICTIONARY, &head, sizeof(head), d->bytes, d->len);
	return true;
}

void checkpoint_tell_compressed(struct checkpoint *c, struct effect e, struct compressed value)
{
	static struct scratch_buf encoded;
	if (!compressed_is_intact(value))
		panic("a compressed value or its dictionary is damaged");
	const struct dictionary *d = dictionary_of(value);
	if (c->is_partition || (uint64_t)e.key_len + e.member_len > COMPRESS_BYTES_MAX ||
	    !tell_dictionary(c, d)) {
		e.value = compressed_expand(value, NULL);
		checkpoint_tell(c, &e);
		return;
	}
	struct buf *record = scratch_buffer(&encoded);
	e.value = value.bytes;
	e.value_len = value.len;
	effect_encode(&e, record);
	checkpoint_note(c, NOTE_COMPRESSED, &d->id, sizeof(d->id), record->data, record->len);
}

/* ---- reading ---- */

bool checkpoint_load_dictionary(struct shard *sh, const uint8_t *p, uint32_t n)
{
	struct note_dictionary head;
	if (n < sizeof(head))
		return false;
	memcpy(&head, p, sizeof(head));
	const int slot = dictionaries_add(sh, p + sizeof(head), n - sizeof(head), head.origin);
	if (slot >= 0 && head.is_current)
		dictionaries_make_current(sh, (unsigned)slot);
	return slot >= 0;
}

bool checkpoint_decode_compressed(const uint8_t *p, uint32_t n, uint64_t *ret_id,
				  struct effect *ret)
{
	if (n <= sizeof(*ret_id))
		return false;
	memcpy(ret_id, p, sizeof(*ret_id));
	return effect_decode(p + sizeof(*ret_id), n - sizeof(*ret_id), ret) ==
		       n - sizeof(*ret_id) &&
	       (ret->kind == EFFECT_IMAGE_SET || ret->kind == EFFECT_HASH_SET) &&
	       ret->value_len <= COMPRESSED_BYTES_MAX;
}

bool checkpoint_expand(const struct shard *sh, const uint8_t *p, uint32_t n, struct effect *ret,
		       struct compressed *ret_stored)
{
	static struct expansion room;
	static uint8_t stored[COMPRESSED_BYTES_MAX];
	uint64_t id;
	const int slot =
		checkpoint_decode_compressed(p, n, &id, ret) ? dictionaries_find(sh, id) : -1;
	if (slot < 0)
		return false;
	*ret_stored = (struct compressed){ memcpy(stored, ret->value, ret->value_len),
					   (uint32_t)ret->value_len };
	stored[0] = (uint8_t)slot;
	ret->value = room.bytes;
	ret->value_len = codec_expand(codec_dictionary_of(dictionaries_of(sh)->slot[slot]),
				      *ret_stored, &room);
	return ret->value_len > 0;
}
