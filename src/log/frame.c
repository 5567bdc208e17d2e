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

void wal_frame_close(struct buf *frame, uint64_t stable, uint64_t key, uint64_t shards)
{
	static const uint8_t zeros[8];
	uint64_t payload = frame->len - sizeof(struct wal_frame);
	struct wal_frame head = { .bytes = (uint32_t)payload, .stable = stable, .key = key };
	BH_ASSERT(payload <= WAL_PAYLOAD_MAX);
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

void wal_frame_seal(struct buf *frame, uint64_t lsn, uint64_t stable, uint64_t key, uint64_t shards)
{
	wal_frame_close(frame, stable, key, shards);
	wal_frame_set_checksum(frame->data, frame->len, NULL, 0, lsn);
}

bool wal_frame_read(const void *p, uint64_t n, uint64_t lsn, struct wal_view *ret)
{
	struct wal_frame head;
	if (n < sizeof(head))
		return false;
	memcpy(&head, p, sizeof(head));
	uint64_t bytes = wal_frame_bytes(head.bytes);
	uint64_t payload = head.bytes & ~WAL_FRAME_IS_PART;
	if (head.stable > lsn || payload > WAL_PAYLOAD_MAX || bytes > n || bytes == sizeof(head) ||
	    (checksum(p, bytes, lsn) != head.crc && !FAULT_BREAKS("log.checksum")))
		return false;
	struct wal_view v = { .lsn = lsn,
			      .bytes = bytes,
			      .stable = head.stable,
			      .key = head.key,
			      .payload = (const uint8_t *)p + sizeof(head),
			      .payload_bytes = payload };
	if (head.bytes & WAL_FRAME_IS_PART)
		memcpy(&v.shards, v.payload + payload, sizeof(v.shards));
	*ret = v;
	return true;
}
