/* The writer cuts a string into chunks at places that depend only on the bytes before them, so the
 * cuts after an insertion soon agree with the old ones. A chunk that the log has already begins a
 * copy, which goes on as far as the bytes are equal. */
#include "bulkhead/search/changes/packed.h"

#include <sys/param.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/crdt/wire.h"

enum {
	CHUNK_BYTES_MIN = 1 << 10,
	CHUNK_BYTES_MAX = 8 << 10,
	CUT_BITS = 10, /* that must be 0 in the rolling hash */
	COMPARED_BYTES = 256,
};

/* Each step shifts the rolling hash, so it depends on the last 64 bytes. */
static size_t chunk_len(const uint8_t *bytes, size_t len)
{
	const size_t end = MIN(len, CHUNK_BYTES_MAX);
	uint64_t hash = 0;
	for (size_t i = CHUNK_BYTES_MIN - 64; i < end; i++) {
		hash = (hash << 1) + (bytes[i] + 1u) * UINT64_C(0x9e3779b97f4a7c15);
		if (hash >> (64 - CUT_BITS) == 0 && i >= CHUNK_BYTES_MIN)
			return i;
	}
	return end;
}

/* Returns where the log may have the chunk, or where the caller notes that. */
static uint64_t *chunk_at(struct hash_map *chunks, const uint8_t *bytes, size_t len)
{
	const uint64_t fast = hash_xxh3(bytes, len);
	return hash_map_at(chunks, hash_bytes(&fast, sizeof(fast)));
}

/* Returns how many of the bytes the log has at `at`, in whole steps. */
static size_t equal_len(const struct buf *log, uint64_t at, const uint8_t *bytes, size_t len)
{
	const size_t end = at < log->len ? MIN(len, log->len - at) : 0;
	size_t done = 0;
	for (size_t step; done < end; done += step) {
		step = MIN(end - done, COMPARED_BYTES);
		if (memcmp(log->data + at + done, bytes + done, step) != 0)
			break;
	}
	return done;
}

/* Returns how many of the bytes the piece covers. */
static size_t write_piece(struct buf *log, struct hash_map *chunks, const uint8_t *bytes,
			  size_t len)
{
	const size_t begin = wire_begin_section(log);
	size_t done = 0;
	for (size_t chunk; done < len; done += chunk) {
		chunk = chunk_len(bytes + done, len - done);
		if (chunk >= CHUNK_BYTES_MIN) {
			uint64_t *at = chunk_at(chunks, bytes + done, chunk);
			const size_t equal = equal_len(log, *at, bytes + done, len - done);
			if (equal >= CHUNK_BYTES_MIN) {
				wire_put_varint(log, equal);
				wire_put_varint(log, log->len - *at);
				return done + equal;
			}
			*at = log->len;
		}
		buf_append(log, bytes + done, chunk);
		wire_end_section(log, begin); /* a copy may include this length */
	}
	wire_put_varint(log, 0);
	return done;
}

void packed_write(struct buf *log, struct hash_map *chunks, struct arg string)
{
	wire_put_varint(log, string.len);
	for (size_t done = 0; done < string.len;)
		done += write_piece(log, chunks, string.ptr + done, string.len - done);
}

struct piece {
	struct slice added;
	uint64_t copy_len, distance;
	const uint8_t *distance_at;
};

static struct piece read_piece(struct wire *in)
{
	struct piece p = { .added = wire_section(in) };
	p.copy_len = wire_varint(in);
	p.distance_at = in->at;
	p.distance = p.copy_len > 0 ? wire_varint(in) : 0;
	return p;
}

struct packed packed_read(struct wire *in, const uint8_t *log)
{
	const uint64_t len = wire_varint(in);
	const uint8_t *begin = in->at;
	struct piece p = { .added.ptr = begin };
	uint64_t done = 0;
	while (done < len && wire_require(in, len <= UINT32_MAX)) {
		p = read_piece(in);
		(void)wire_require(in, p.copy_len <= p.distance &&
					       p.distance <= (uint64_t)(p.distance_at - log));
		done += p.added.len + p.copy_len;
	}
	if (!wire_require(in, done == len))
		return packed_plain((struct arg){ begin, 0 });
	if (p.added.len == len)
		return packed_plain((struct arg){ p.added.ptr, (uint32_t)len });
	return (struct packed){ { begin, (uint32_t)(in->at - begin) }, (uint32_t)len, true };
}

struct arg packed_expand(struct packed p, struct buf *room)
{
	if (!p.has_pieces)
		return p.bytes;
	buf_clear(room);
	buf_reserve(room, p.len);
	for (struct wire in = wire_of((struct slice){ p.bytes.ptr, p.bytes.len }); in.left > 0;) {
		const struct piece piece = read_piece(&in);
		buf_append(room, piece.added.ptr, piece.added.len);
		buf_append(room, piece.distance_at - piece.distance, piece.copy_len);
	}
	return (struct arg){ (const uint8_t *)room->data, p.len };
}
