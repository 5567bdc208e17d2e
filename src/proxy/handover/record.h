/* The state file of a handover (ipc/handover.h): a struct handover_head, then for each connection a
 * struct record_head and the fields whose lengths it gives. A change needs a new BH_ABI.
 *
 * The writer handled client input for a long time, so the reader trusts nothing. No I/O.
 */
#ifndef BULKHEAD_PROXY_HANDOVER_RECORD_H
#define BULKHEAD_PROXY_HANDOVER_RECORD_H

#include "proxy.h"

#define HANDOVER_MAGIC 0x7265766f646e6168ull

enum { RECORD_BYTES_MAX = 256 << 20 };

struct handover_head {
	uint64_t magic;
	uint64_t next_client_id;
	uint64_t peers; /* relay_peers() */
	struct {
		uint64_t told_epoch, delivered_stamp;
	} shard[BH_SHARDS_MAX];
};

enum record_field {
	FIELD_USER,
	FIELD_NAME,
	FIELD_LIB_NAME,
	FIELD_LIB_VER,
	FIELD_PEER,
	FIELD_LOCAL,
	FIELD_QUEUE,  /* the commands after MULTI, in RESP */
	FIELD_INPUT,  /* received and not run */
	FIELD_OUTPUT, /* not sent */
	/* For each enum channel_kind: one RESP array of the subscribed names, or nothing. */
	FIELD_SUBSCRIPTIONS,
	FIELDS = FIELD_SUBSCRIPTIONS + CHANNEL_KINDS
};

enum record_mark {
	MARK_UNIX = 1u << 0,
	MARK_MULTI = 1u << 1,
	MARK_MULTI_FAILED = 1u << 2,
	MARK_BEGUN = 1u << 3,   /* the first command of the input was dispatched, without effect */
	MARK_BLOCKED = 1u << 4, /* and blocked: see deadline_ms and arrival */
	MARK_PINNED = 1u << 5,
	MARK_UNBLOCKED = 1u << 6, /* the blocked command ends with the error of CLIENT UNBLOCK */
	MARK_LOCAL = 1u << 7,
	MARKS_ALL = (1u << 8) - 1,
};

struct record_head {
	uint64_t inode; /* of its socket */
	uint64_t id, created_ms, active_ms, total_in, total_out, total_commands;
	uint64_t watched_shards, watched_keys, redirect, deadline_ms, arrival;
	uint64_t watch_serial; /* part of the name by which the shards know its watcher */
	uint32_t flags;        /* record_pack_flags() */
	uint32_t marks, tracking, db, resp, replconf;
	uint32_t last_command; /* BH_COMMANDS_MAX: none */
	uint32_t len[FIELDS];
	uint64_t public_id, public_redirect;
	struct written written;
};

/* Converts between enum client_flag and the file's bits. Flags of requests in flight are
 * dropped. */
uint32_t record_pack_flags(uint32_t client_flags);
uint32_t record_unpack_flags(uint32_t packed);

/* Returns the name of the first invalid member, or NULL. */
const char *record_head_error(const struct record_head *head);
/* The same for a field of a valid head, whose texts are shown in CLIENT LIST. */
const char *record_field_error(enum record_field field, const struct buf *bytes);

#endif
