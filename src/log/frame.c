/* Frames to bytes and back; the format is in the header. */
#include "bulkhead/log/frame.h"

#include <string.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the log's files are little endian");

/* Of the frame's first `bytes`. */
static uint32_t checksum(const void *frame, uint64_t bytes, uint64_t lsn)
{
	uint32_t crc = crc32c(0, &lsn, sizeof(lsn));
	return crc32c(crc, (const uint8_t *)frame + sizeof(crc), bytes - sizeof(crc));
}

/* In an opening's last word. */
enum { OPENING_NEEDS = 0x7f, OPENING_IS_BATCH = 0x80, OPENING_COUNT_SHIFT = 8 };

static char *put_word(char *to, uint64_t word)
{
	memcpy(to, &word, sizeof(word));
	return to + sizeof(word);
}

void wal_frame_add_opening(struct buf *frame, const struct wal_opening *o)
{
	const size_t needs_bytes = o->need_count * sizeof(uint64_t);
	BH_ASSERT(o->need_count < BH_SHARDS_MAX &&
		  o->point.count >> (64 - OPENING_COUNT_SHIFT) == 0);
	buf_reserve(frame, needs_bytes + 3 * sizeof(uint64_t));
	char *to = frame->data + frame->len;
	memcpy(to, o->needs, needs_bytes);
	to += needs_bytes;
	if (o->batch_shards != 0)
		to = put_word(to, o->batch_shards);
	to = put_word(to, o->point.key);
	to = put_word(to, o->point.count << OPENING_COUNT_SHIFT |
				  (o->batch_shards != 0 ? OPENING_IS_BATCH : 0) | o->need_count);
	frame->len = (size_t)(to - frame->data);
}

static bool take_word(struct wal_view *v, uint64_t *ret)
{
	if (v->payload_bytes < sizeof(*ret))
		return false;
	v->payload_bytes -= sizeof(*ret);
	memcpy(ret, v->payload + v->payload_bytes, sizeof(*ret));
	return true;
}

/* Takes it off the end of the payload. */
static bool take_opening(struct wal_view *v)
{
	struct wal_opening *o = &v->opening;
	uint64_t last;
	if (!take_word(v, &last) || !take_word(v, &o->point.key) ||
	    ((last & OPENING_IS_BATCH) && !take_word(v, &o->batch_shards)))
		return false;
	o->point.count = last >> OPENING_COUNT_SHIFT;
	o->need_count = last & OPENING_NEEDS;
	if (o->need_count * sizeof(uint64_t) > v->payload_bytes)
		return false;
	v->payload_bytes -= o->need_count * sizeof(uint64_t);
	o->needs = v->payload + v->payload_bytes;
	v->has_opening = true;
	return true;
}

void wal_frame_close(struct buf *frame, uint64_t stable, uint64_t key, uint64_t shards,
		     uint32_t flags)
{
	static const uint8_t zeros[8];
	uint64_t payload = frame->len - sizeof(struct wal_frame);
	struct wal_frame head = { .bytes = (uint32_t)payload | flags,
				  .stable = stable,
				  .key = key };
	BH_ASSERT(payload <= WAL_PAYLOAD_MAX + WAL_OPENING_MAX);
	if (shards != 0) {
		head.bytes |= WAL_FRAME_IS_PART;
		buf_append(frame, &shards, sizeof(shards));
	}
	buf_append(frame, zeros, -frame->len % 8);
	memcpy(frame->data, &head, sizeof(head));
}

void wal_frame_set_checksum(void *frame, uint64_t bytes, const void *rest, uint64_t rest_bytes,
			    uint64_t lsn)
{
	uint32_t crc = checksum(frame, bytes, lsn);
	if (rest_bytes > 0)
		crc = crc32c(crc, rest, rest_bytes);
	memcpy(frame, &crc, sizeof(crc));
}

bool wal_frame_read(const void *p, uint64_t n, uint64_t lsn, struct wal_view *ret)
{
	struct wal_frame head;
	if (n < sizeof(head))
		return false;
	memcpy(&head, p, sizeof(head));
	uint64_t bytes = wal_frame_bytes(head.bytes);
	uint64_t payload = head.bytes & ~WAL_FRAME_FLAGS;
	const uint64_t stable = wal_frame_stable(&head);
	if (stable > lsn || payload > WAL_PAYLOAD_MAX + WAL_OPENING_MAX || bytes > n ||
	    bytes == sizeof(head) ||
	    (checksum(p, bytes, lsn) != head.crc && !FAULT_BREAKS("log.checksum")))
		return false;
	struct wal_view v = { .lsn = lsn,
			      .bytes = bytes,
			      .stable = stable,
			      .is_run = stable != head.stable,
			      .key = head.key,
			      .payload = (const uint8_t *)p + sizeof(head),
			      .payload_bytes = payload };
	if (head.bytes & WAL_FRAME_IS_PART)
		memcpy(&v.shards, v.payload + payload, sizeof(v.shards));
	if ((head.bytes & WAL_FRAME_HAS_POINT) && !take_opening(&v))
		return false;
	*ret = v;
	return true;
}
