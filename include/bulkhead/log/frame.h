/* A frame: what one transaction changed, as it stands in the log buffer and in the log's files.
 *
 *   0   crc       u32   CRC-32C of the frame's position and of everything behind this word
 *   4   bytes     u32   of the payload and the opening. Bit 31: the frame is a part of an operation
 *                       over several shards, or ends one. Bit 30: it has an opening
 *   8   stable    u64   position before which the log was final when the frame was written.
 *                       Bit 63: the frame is a member's run, whose commands have one key each
 *   16  key       u64   of the last such operation in the log, this one included
 *   24  payload         effects, one after the other (effect/effect.h)
 *       opening         of a section (log/section.h), in words of 8 bytes: the needs; the shards of
 *                       a batch; the point's key; its count << 8 | is a batch << 7 | needs
 *       shards    u64   of a part: all that take part
 *       zeros           to a multiple of 8
 *
 * A position (LSN) is the count of all frames' bytes before it since the shard's first one. It is
 * part of the checksum, so that a frame is valid in its place only. Little endian.
 */
#ifndef BULKHEAD_LOG_FRAME_H
#define BULKHEAD_LOG_FRAME_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/ipc/shardpage.h"

struct buf;

struct wal_frame {
	uint32_t crc, bytes;
	uint64_t stable, key;
};
_Static_assert(sizeof(struct wal_frame) == 24, "part of files");
#define WAL_FRAME_IS_PART 0x80000000u
#define WAL_FRAME_HAS_POINT 0x40000000u
#define WAL_FRAME_FLAGS (WAL_FRAME_IS_PART | WAL_FRAME_HAS_POINT)
#define WAL_FRAME_IS_RUN (1ull << 63) /* in `stable` */
#define WAL_OPENING_MAX ((BH_SHARDS_MAX + 3) * sizeof(uint64_t))
#define WAL_PAYLOAD_MAX (SHARDPAGE_LONG_FRAME_BYTES - 4096)
_Static_assert(WAL_PAYLOAD_MAX + WAL_OPENING_MAX < WAL_FRAME_HAS_POINT, "the length has 30 bits");

static inline uint64_t wal_frame_stable(const struct wal_frame *head)
{
	return head->stable & ~WAL_FRAME_IS_RUN;
}

/* Bytes of the whole frame, by its word `bytes`. */
static inline uint64_t wal_frame_bytes(uint32_t word)
{
	uint64_t payload = word & ~WAL_FRAME_FLAGS;
	if (word & WAL_FRAME_IS_PART)
		payload += sizeof(uint64_t);
	return (sizeof(struct wal_frame) + payload + 7) & ~7ull;
}

/* What the first frame of a section says about it. */
struct wal_opening {
	struct log_point point;
	uint64_t batch_shards; /* 0: the section is no part of a batch */
	const void *needs;     /* as for wal_sections_add() */
	unsigned need_count;
};

/* Appends the opening to a frame whose payload is complete. */
void wal_frame_add_opening(struct buf *frame, const struct wal_opening *opening);

/* Makes *frame, which holds a place for the header and the payload, a frame but for the checksum.
 * It does not read the payload. `shards` 0: it is no part. `flags` is WAL_FRAME_HAS_POINT after
 * wal_frame_add_opening(), and else 0. Any process. */
void wal_frame_close(struct buf *frame, uint64_t stable, uint64_t key, uint64_t shards,
		     uint32_t flags);
/* Sets the checksum of a closed frame, of which `bytes` lie at `frame` and the others at `rest`.
 * `bytes` is at least 8. */
void wal_frame_set_checksum(void *frame, uint64_t bytes, const void *rest, uint64_t rest_bytes,
			    uint64_t lsn);

/* What a valid frame holds; the payload lies in the frame. */
struct wal_view {
	uint64_t lsn, bytes; /* of the whole frame */
	uint64_t stable, key;
	uint64_t shards; /* 0: of this one alone */
	const uint8_t *payload;
	uint64_t payload_bytes;
	bool has_opening, is_run;
	struct wal_opening opening;
};

/* Are the n bytes at `p` one whole valid frame for the position, or does one begin them? Trusts
 * nothing. */
bool wal_frame_read(const void *p, uint64_t n, uint64_t lsn, struct wal_view *ret);

#endif
