#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <zstd.h>

#include "place-local.h"

void name_log(char name[OBJECT_NAME_MAX], const char *session, unsigned shard, uint64_t at)
{
	snprintf(name, OBJECT_NAME_MAX, "%s/shard-%u/%020" PRIu64 ".log", session, shard, at);
}

void name_checkpoint(char name[OBJECT_NAME_MAX], const struct archived_checkpoint *c, uint64_t n)
{
	snprintf(name, OBJECT_NAME_MAX, "%s/shard-%u/%020" PRIu64 ".checkpoint.%06" PRIu64,
		 c->session, c->shard, c->cut, n);
}

int object_put(struct place *p, const char *name, const struct buf *data)
{
	struct buf packed = { 0 };
	const size_t room = ZSTD_compressBound(data->len);
	int err;

	if (!session_is_compressed(name))
		return place_put(p, name, data, NULL);
	buf_reserve(&packed, room);
	packed.len = ZSTD_compress(packed.data, room, data->data, data->len, ZSTD_CLEVEL_DEFAULT);
	err = ZSTD_isError(packed.len) ? place_fail(p, -ENOMEM, "cannot compress", name)
				       : place_put(p, name, &packed, NULL);
	buf_free(&packed);
	return err;
}

/* 0 if the frame's header is corrupt; zstd's error values are above the limit too. */
static size_t unpacked_bytes(const struct buf *packed)
{
	const unsigned long long bytes = ZSTD_getFrameContentSize(packed->data, packed->len);

	return bytes <= PIECE_BYTES ? (size_t)bytes : 0;
}

/* The frame has no checksum, because WALs and checkpoints have their own. */
void object_unpack(const char *name, struct buf *data)
{
	struct buf plain = { 0 };
	size_t bytes;

	if (!session_is_compressed(name))
		return;
	bytes = unpacked_bytes(data);
	buf_reserve(&plain, bytes);
	if (bytes > 0 && ZSTD_decompress(plain.data, bytes, data->data, data->len) == bytes)
		plain.len = bytes;
	buf_free(data);
	*data = plain;
}

int object_size(struct place *p, const char *name, uint64_t *ret)
{
	struct buf packed = { 0 };
	int err;

	if (!session_is_compressed(name))
		return place_size(p, name, ret);
	err = place_get(p, name, &packed, NULL);
	if (err == 0)
		*ret = unpacked_bytes(&packed);
	buf_free(&packed);
	return err;
}
