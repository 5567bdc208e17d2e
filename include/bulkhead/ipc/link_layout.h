/* A link: the shared memory between one proxy generation and one worker; its records and segments.
 *
 *  request segment (writer: proxy generation)   reply segment (writer: the shard's worker)
 *   header                                       header
 *   request_ring[shard]: tail, reply_head        reply_ring[slot][generation % 4]: tail, consumed
 *   ring bytes of shard 0, 1, …                  ring bytes of each
 *   slab: bytes of large arguments
 *
 * Each index lives in its writer's segment. Positions are free-running byte counts; position &
 * (bytes - 1) is the offset in the ring. A record is contiguous: when it does not fit before the
 * end, a PAD record fills the rest. docs/internals/SHM-LAYOUT.md draws every segment byte by byte.
 */
#ifndef BULKHEAD_IPC_LINK_LAYOUT_H
#define BULKHEAD_IPC_LINK_LAYOUT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/message.h"

#define REQUEST_SEGMENT_MAGIC 0x7165727048427562ull
#define REPLY_SEGMENT_MAGIC 0x7065727048427562ull

enum request_kind {
	REQUEST_PAD = 0,    /* skip to the start of the ring */
	REQUEST_SINGLE = 1, /* `order` is the horizon: run only after that key is done */
	REQUEST_MULTI = 2,  /* `order` is the key; `shards` the participants */
	REQUEST_SAMPLE = 3, /* keys that the proxy read directly: refresh LRU/LFU; no reply */
	/* Markers around singles that run at the sequence number in `order`; no body, no reply. */
	REQUEST_BATCH_BEGIN = 4,
	REQUEST_BATCH_END = 5,
	/* A group's member that needs several `shards`. The coordinator's record has the body. */
	REQUEST_JOINT = 6,
};

enum { GROUP_MEMBERS_MAX = 256 };

enum { REQUEST_ALIGN = 16, REPLY_ALIGN = 16, SLAB_UNIT = 64 };

/* Arguments of at least this size travel in the slab; smaller ones are inline in the body, or in
 * the slab. */
#ifdef BH_TINY_SLABS
enum { REQUEST_INLINE_MAX = 64 };
#else
enum { REQUEST_INLINE_MAX = 2048 };
#endif

/* Bounds that a reader enforces. The first two follow from the size of the head's fields. */
#define REQUEST_BODY_MAX 0xfffff000u /* argument table and inline bytes */
enum {
	REQUEST_ARGC_MAX = REQUEST_BODY_MAX / 8,
	LINK_RING_BYTES_MIN = 1024, /* a quarter holds any head and a small body */
	LINK_RING_BYTES_MAX = 256 << 20,
};
#define LINK_SLAB_BYTES_MAX ((uint64_t)SLAB_UNIT << 32) /* what `unit` can address */

struct request_head {
	uint32_t bytes; /* whole record, multiple of REQUEST_ALIGN */
	uint16_t kind;
	uint16_t command; /* row of the command table */
	uint64_t token;   /* the proxy's name for the reply; opaque to the worker */
	uint64_t order;
	uint64_t shards;
	uint64_t client_id;
	uint32_t argc;
	uint16_t db;
	uint16_t flags;     /* enum request_flag */
	uint32_t body_unit; /* slab unit of the body, 0: the body follows this head */
	uint32_t body_bytes;
	union {
		uint32_t home;       /* with REQUEST_FENCED or REQUEST_JOINT */
		uint32_t versions;   /* with REQUEST_NARROWED: their sum over the assumed keys */
		uint32_t arrival_us; /* of another single that may block: request_pack_arrival() */
	};
	uint8_t resp;          /* 2 or 3; of no meaning in a SAMPLE */
	uint8_t slow_attempts; /* with REQUEST_FENCED: earlier ones that timed out */
	union {
		/* With REQUEST_MEMBER: its index in the group. With REQUEST_GROUP: the index that
		 * follows the last joint member. */
		uint16_t member;
		uint16_t assumed_end; /* with REQUEST_NARROWED */
	};
};
_Static_assert(sizeof(struct request_head) == 64, "one cache line");

/* A blocked command's monotonic time of arrival travels as 31 bits: of microseconds, or after five
 * minutes of milliseconds, which the lowest bit tells. No command counts as older than 24 days. So
 * the request has at least half an hour to reach its worker. */
static inline uint32_t request_pack_arrival(uint64_t arrival_ns, uint64_t now_ns)
{
	const uint64_t second_ns = 1000000000, age_max_ns = second_ns * 86400 * 24;
	if (now_ns - arrival_ns < 300 * second_ns)
		return (uint32_t)(arrival_ns / 1000) << 1;
	if (now_ns - arrival_ns > age_max_ns)
		arrival_ns = now_ns - age_max_ns;
	return (uint32_t)(arrival_ns / 1000000) << 1 | 1;
}

static inline uint64_t request_arrival_us(const struct request_head *head, uint64_t now_ns)
{
	const uint64_t unit_us = (head->arrival_us & 1) ? 1000 : 1, now = now_ns / 1000 / unit_us;
	return (now - ((now - (head->arrival_us >> 1)) & INT32_MAX)) * unit_us;
}

static inline bool request_is_marker(const struct request_head *head)
{
	return head->kind == REQUEST_BATCH_BEGIN || head->kind == REQUEST_BATCH_END;
}

/* Returns true if processing the record advances the shard's `done` to head->order. */
static inline bool request_is_sequenced(const struct request_head *head)
{
	return head->kind == REQUEST_MULTI || head->kind == REQUEST_BATCH_END;
}

enum request_flag {
	REQUEST_NO_TOUCH = 1u << 0, /* CLIENT NO-TOUCH: leave LRU/LFU alone */
	/* Of a multi: its shard `home` runs it, the others take part; ipc/fence.h. */
	REQUEST_FENCED = 1u << 1,
	REQUEST_MAY_DEBUG = 1u << 2, /* the client may use DEBUG */
	/* CLIENT TRACKING: remember the client with the keys that it reads. */
	REQUEST_TRACKS = 1u << 3,
	/* The last argument is none of the command's, but the rules of its user (command/acl.h), by
	 * which a script's commands are judged. Without it they may do everything. */
	REQUEST_HAS_RULES = 1u << 4,
	REQUEST_READ_ONLY = 1u << 5, /* of a client of a read-only replica */
	/* Of a single or a fenced multi: set after publication, so that it is not run. */
	REQUEST_WITHDRAWN = 1u << 6,
	/* The previous attempt was aborted, perhaps because a deferred command failed. */
	REQUEST_IS_RETRY = 1u << 7,
	/* Of a fenced multi without body or reply: it runs the members that follow in the rings. */
	REQUEST_GROUP = 1u << 8,
	/* Of a single or joint request. Outside its group it is answered with REPLY_IS_RETRY. */
	REQUEST_MEMBER = 1u << 9,
	REQUEST_IS_FOLLOWED = 1u << 10, /* by another member of the same connection */
	/* Of a single for which no doorbell rings. It runs before other rings' later requests. */
	REQUEST_QUIET = 1u << 11,
	/* Of a single pop with keys of other shards too. Those before argument `assumed_end` had
	 * nothing for it. If one has changed or it needs a later one, it gets REPLY_IS_RETRY. */
	REQUEST_NARROWED = 1u << 12,
	/* Of a narrowed pop or a cross-shard move. It gets REPLY_IS_RETRY unless the shard of its
	 * source has reserved an element for the client. */
	REQUEST_EARLY = 1u << 13,
	REQUEST_FLAGS_ALL = REQUEST_QUIET | REQUEST_NARROWED | REQUEST_GROUP | REQUEST_MEMBER |
			    REQUEST_IS_FOLLOWED | REQUEST_IS_RETRY | REQUEST_WITHDRAWN |
			    REQUEST_READ_ONLY | REQUEST_NO_TOUCH | REQUEST_FENCED |
			    REQUEST_MAY_DEBUG | REQUEST_TRACKS | REQUEST_HAS_RULES | REQUEST_EARLY,
};

/* The body: argc of these, then the bytes of the inline arguments, one after the other. */
struct request_arg {
	uint32_t len;
	uint32_t unit; /* slab offset / SLAB_UNIT; 0: inline */
};

enum reply_kind {
	REPLY_PAD = 0,
	REPLY_INLINE = 1, /* payload follows */
	REPLY_BLOB = 2,   /* payload is a struct reply_blob naming bytes in the shard's arena */
	/* Slow-log entry about the request whose reply comes next, or a command that it ran: u32
	 * argc, then of each argument its u32 length and its first bytes (SLOW_ARG_BYTES). */
	REPLY_SLOW = 3,
	/* Published on a channel: the token is its stamp (0: unordered). The payload is a struct
	 * message_head with what it announces, or a struct reply_blob that names all that. */
	REPLY_MESSAGE = 4,
	REPLY_MESSAGE_BLOB = 5,
	REPLY_MESSAGES_LOST = 6, /* the proxy was too far behind: some were dropped before this */
	/* For MONITOR: a script of the request whose reply comes next has called a command. The
	 * payload is a struct reply_called, then u32 argc, and of each argument u32 length and
	 * bytes. */
	REPLY_CALLED = 7,
	/* For ACL LOG: a script of the request whose reply comes next was denied a command. The
	 * payload is a struct reply_denied, then the name of the key or channel. If the user may
	 * not be the client's, its name of `usec` bytes follows. */
	REPLY_DENIED = 8,
	/* For INFO errorstats: a command of EXEC or of a script, which the request ran, has
	 * answered an error, `usec` times. The payload is the error's begin, with its code. */
	REPLY_FAILED = 9,
	/* Only with audit-log: EXEC or a script has run a command with TRAIT_AUDITED. The payload
	 * is a struct audit_call (ipc/audit.h). */
	REPLY_AUDITED = 10,
	/* EXEC has reached its command number `usec` (ADR 166). The payload is a reply_place. */
	REPLY_PLACE = 11,
	REPLY__LAST = REPLY_PLACE,
};

struct reply_place {
	/* The longest command since the previous place, without and with CMD_FAST. */
	uint32_t usec[2];
};

enum reply_flag {
	REPLY_IS_ERROR = 1u << 0,
	REPLY_IS_RETRY = 1u << 1, /* the operation left no trace: send it again */
	/* There is nothing to answer yet; the payload is a struct reply_waiting. */
	REPLY_IS_WAITING = 1u << 2,
	/* And with all shards: it came to a key of one that took no part. */
	REPLY_NEEDS_ALL = 1u << 3,
	REPLY_OF_SCRIPT = 1u << 4, /* a slow command that a script has called */
	/* The same bit in other records: a reply whose request has changed no data on this shard,
	 * or a message that shows no data. */
	REPLY_IS_UNCHANGED = REPLY_OF_SCRIPT,
	/* What the command has changed or read may not be on the disk, as it should be, and the
	 * disk refuses: a command that touches data is answered an error instead. */
	REPLY_IS_UNSAVED = 1u << 5,
	/* The enum script_reach of an EVAL's or EVALSHA's script, times REPLY_REACH_UNIT. */
	REPLY_REACH_UNIT = 1u << 6,
	REPLY_REACH = 3u << 6,
	/* Strong mode. A majority holds all that the record shows, but this node has no
	 * lease, so it may be out of date. */
	REPLY_IS_STALE = 1u << 8,
	/* It may show writes that no majority holds, and that may or may not take effect. */
	REPLY_IS_UNCOMMITTED = 1u << 9,
	REPLY_FLAGS_ALL = REPLY_IS_ERROR | REPLY_IS_RETRY | REPLY_IS_WAITING | REPLY_NEEDS_ALL |
			  REPLY_OF_SCRIPT | REPLY_IS_UNSAVED | REPLY_REACH | REPLY_IS_STALE |
			  REPLY_IS_UNCOMMITTED,
};

/* What the slow log keeps of a command line. */
enum { SLOW_ARGS_MAX = 32, SLOW_ARG_BYTES = 128 };

struct reply_called {
	uint64_t time_us; /* wall clock */
	uint64_t db;
};

struct reply_denied {
	uint32_t command; /* row */
	uint32_t verdict; /* enum acl_verdict */
};

/* The command waits for its keys. A shard that has all of them knows so, and answers when there is
 * something; its successor does not, and has to be sent the command again. One of several shards
 * leaves the rest to the proxy. Behind it lie `changes` arguments as they have to be read when the
 * command is sent again: of each a struct exec_change, then its bytes. */
struct reply_waiting {
	uint32_t generation; /* of the worker */
	uint32_t changes;
	uint64_t timeout_ms; /* 0: none */
};
_Static_assert(sizeof(struct reply_waiting) == 16, "packed");

struct reply_head {
	uint32_t bytes;
	uint16_t kind;
	uint16_t flags;
	uint64_t token;
	uint32_t len;  /* payload bytes */
	uint32_t usec; /* execution time */
};
_Static_assert(sizeof(struct reply_head) == 24, "packed");

struct reply_blob {
	uint64_t address; /* in the arena window of the shard */
	uint64_t len;
	uint64_t arena_epoch; /* a cold start in between makes the blob void */
};

/* Replies of one link that its proxy may read in the arena for as long as it likes, instead of
 * copying them before it moves reply_head. */
enum { LINK_LOANS = 96 };
#define LINK_LENT_BYTES_MAX (1ull << 30) /* together; what is more is copied, the oldest first */

struct request_ring {
	_Alignas(64) _Atomic uint64_t tail;
	uint8_t pad[56];
	/* everything before it has been copied out, or is on loan */
	_Alignas(64) _Atomic uint64_t reply_head;
	_Atomic uint64_t loans_ended; /* counts */
	uint8_t pad2[48];
	/* end of the record of each reply on loan, 0: none */
	_Alignas(64) _Atomic uint64_t loan[LINK_LOANS];
};
_Static_assert(sizeof(struct request_ring) == 128 + 8 * LINK_LOANS, "whole cache lines");

struct reply_ring {
	_Alignas(64) _Atomic uint64_t tail; /* published replies */
	_Atomic uint64_t consumed;          /* request bytes that will not be read again */
	/* Proxy generation that this ring serves: the worker's acknowledgement. */
	_Atomic uint64_t generation;
	/* not 0: messages wait for room in this ring; ring the bell when some has been read */
	_Atomic uint64_t backlog;
	uint8_t pad[32];
};
_Static_assert(sizeof(struct reply_ring) == 64, "one cache line");

struct request_segment {
	uint64_t magic;
	uint32_t abi;
	uint32_t slot;
	uint64_t generation;
	uint32_t shards;
	uint32_t ring_bytes; /* power of two */
	uint64_t slab_offset;
	uint64_t slab_bytes;
	uint8_t pad[16];
	struct request_ring ring[BH_SHARDS_MAX];
};

struct reply_segment {
	uint64_t magic;
	uint32_t abi;
	uint32_t shard;
	uint32_t ring_bytes; /* power of two */
	uint32_t pad[11];
	struct reply_ring ring[BH_PROXIES_MAX][BH_RING_GENERATIONS];
};

#define LINK_RINGS_OFFSET 65536ull
_Static_assert(offsetof(struct request_segment, ring) == 64, "header is one cache line");
_Static_assert(offsetof(struct reply_segment, ring) == 64, "header is one cache line");
_Static_assert(sizeof(struct request_segment) <= LINK_RINGS_OFFSET, "indexes lie before the rings");
_Static_assert(sizeof(struct reply_segment) <= LINK_RINGS_OFFSET, "indexes lie before the rings");

/* Whether these sizes make a request segment: shards in 1..BH_SHARDS_MAX, ring_bytes a power of two
 * within the bounds above, slab_bytes a multiple of 64 KiB. The configuration is checked with
 * it. */
bool link_sizes_valid(unsigned shards, uint32_t ring_bytes, uint64_t slab_bytes);

/* Reply rings are larger than request rings: their last request_ring bytes are room for one small
 * record per request that the request ring can hold, so a worker never waits for reply space
 * (docs/adr/0002). */
static inline uint32_t reply_ring_bytes_for(uint32_t request_ring_bytes)
{
	return 4 * request_ring_bytes;
}

/* Whether a reply ring can have this size: a power of two, up to what the largest request ring
 * asks for. */
bool reply_ring_bytes_valid(uint32_t ring_bytes);

/* Segment sizes for region_create(), multiples of 64 KiB, which every page size divides. The
 * sizes must be valid. */
uint64_t request_segment_bytes(unsigned shards, uint32_t ring_bytes, uint64_t slab_bytes);
uint64_t reply_segment_bytes(uint32_t ring_bytes);

/* The proxy writes its fresh segment's header; all rings empty. Generations count from 1. */
void request_segment_init(struct request_segment *seg, uint32_t slot, uint64_t generation,
			  unsigned shards, uint32_t ring_bytes, uint64_t slab_bytes);
/* The shard's first worker writes the header; no ring serves any generation yet. */
void reply_segment_init(struct reply_segment *seg, uint32_t shard, uint32_t ring_bytes);

/* When a ring's writer gives its memory back. All of a ring's pages are there once as many bytes
 * have gone through it, and a server at rest does not need them. */
struct ring_rest {
	uint64_t tail, trimmed; /* at the last tick; when it gave its memory back last */
	unsigned ticks;         /* since the tail has moved */
};

/* Call some ten times a second with the ring's tail, and whether nothing in it is still needed by
 * anybody. True if it has been so for a second: then trim the ring. */
bool ring_rest_tick(struct ring_rest *rest, uint64_t tail, bool is_empty);

enum ring_result { RING_EMPTY, RING_RECORD, RING_VIOLATION };

#endif
