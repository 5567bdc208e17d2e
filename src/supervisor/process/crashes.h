/* The crash list and the quarantine: what died, of what, and which requests are refused because
 * of it. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_CRASHES_H
#define BULKHEAD_SUPERVISOR_PROCESS_CRASHES_H

#include "bulkhead/base/buf.h"

#include "supervisor.h"

enum {
	CRASHES_MAX = 64,
	QUARANTINE_MAX = 64,
	QUARANTINE_WINDOW_MS = 600000,   /* two crashes with one fingerprint within this time */
	QUARANTINE_PENALTY_MAX_S = 3600, /* the penalty doubles up to this */
	CRASH_TEXT_MAX = 512,
	CRASHLOG_BYTES = 65536, /* of its segment */
};

/* A quarantined request is refused on every shard. */
#define QUARANTINE_ALL_SHARDS UINT32_MAX

/* One unexpected death. It outlives this program in shared memory: see struct crash_log. */
struct crash {
	uint64_t id; /* from 1 on; the name in `bulkheadctl crash show` */
	uint64_t time_ms, mono_ms;
	enum role role;
	uint32_t slot, generation;
	int32_t pid;
	int signal, exit_code; /* signal 0: it exited */
	bool is_core_dumped;
	bool is_external;             /* another process has sent the signal */
	bool is_cleared;              /* by `quarantine clear`: peers are no longer told */
	uint32_t phase;               /* enum crash_phase when it died */
	struct crash_request request; /* fingerprint 0: none was running */
	char cause[96];
	char text[CRASH_TEXT_MAX]; /* last words; may be empty */
};

/* Opens the lists in their segment, which is new and zero, or an earlier node's. Of that, what is
 * not whole is dropped. */
void crashes_open(struct supervisor *sup);

/* Adds a death, unless it is there already: an earlier supervisor may have seen it. A worker's
 * request that has crashed twice goes into quarantine. */
void crashes_add(struct supervisor *sup, const struct crash *crash);

/* A shard has started without its data, or has given up its part of a split write. */
enum loss_kind { LOSS_OF_KEYS, LOSS_OF_PART, LOSS_KINDS };

/* The last of one kind, until crashes_clear(). */
struct shard_loss {
	uint32_t count; /* 0: there is none */
	uint32_t shard;
	uint64_t mono_ms;
};

void crashes_note_loss(struct supervisor *sup, enum loss_kind kind, uint32_t shard);
void crashes_check_health(const struct node *node, struct health *h);

/* Sends gossip the requests that have lately crashed a worker of this node. */
void crashes_tell_peers(struct supervisor *sup);

/* Texts for the admin socket, appended to *out. show returns false if there is no such crash. */
void crashes_list(const struct supervisor *sup, struct buf *out);
bool crashes_show(const struct supervisor *sup, uint64_t id, struct buf *out);
void crashes_clear(struct supervisor *sup);
/* Returns how many are kept. */
uint32_t crashes_count(const struct supervisor *sup);

/* "'incr' with 2 arguments, key 'x'", or "" if no request was running. Bytes are escaped. */
void crash_request_text(const struct crash_request *request, char *dst, size_t size);

/* Sends the whole list to one proxy. */
void quarantine_send(struct slot *proxy);
void quarantine_list(const struct supervisor *sup, struct buf *out);
/* Handles CONTROL_CULPRITS: refuses the requests that have crashed a peer. */
void quarantine_take_culprits(struct slot *gossip, const struct control_message *msg);
/* Refuses a fingerprint for `seconds` on all shards; false if the list is full. */
bool quarantine_add(struct supervisor *sup, uint64_t fingerprint, uint32_t seconds);
/* Removes one fingerprint, or all with 0. Returns how many. A peer cannot remove what this node's
 * operator has added. */
uint32_t quarantine_clear(struct supervisor *sup, uint64_t fingerprint, bool is_from_peer);

#endif
