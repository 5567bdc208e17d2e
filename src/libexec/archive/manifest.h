/* The manifest says what an archive holds. It is written last, so whatever it names is there.
 *
 *	bulkhead-archive 1
 *	history SHARDS BEGUN_MS REACHED_MS [NODE IS_PARTIAL [FROM_MS TO_MS]...]
 *	colocate PATTERN...
 *	empty SHARD
 *	last SHARD POSITION CRC
 *	log SHARD FROM TO SESSION
 *	checkpoint SHARD CUT BYTES BEGUN_MS OPERATION LOG_AT TAKEN_MS SESSION
 *	end CRC-32C of everything before this line
 *
 * A *history* is one log without a gap: for each shard the bytes of its frames, position by
 * position. A server that was restored to an earlier time, divided anew, or begun without its old
 * log goes on differently, and so does one whose log was lost before it was copied: each begins a
 * history of its own behind the others. Which one a server continues it knows by `last`, the last
 * frame that was copied: its own log has that, or not. Where no shard has one yet, all of them have
 * the checkpoints that were copied.
 *
 * A member's history names the node and its *absences*: the times at which it was down, cut off or
 * behind, so that its peers may have had more. Releases before 0.3 ignore these words.
 *
 * The log of a shard begins at a checkpoint's cut, or, where it says `empty`, with a shard without
 * data.
 *
 * A *session* is one life of an archiver, or of a history in that. It is part of the names of what
 * was copied, so two archivers never write the same object, and two histories never share one.
 *
 * Version 2 has added compressed sessions, 3 placement rules, and 4 logs with sections.
 *
 * Pure functions over memory; any process.
 */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_MANIFEST_H
#define BULKHEAD_LIBEXEC_ARCHIVE_MANIFEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/ipc/limits.h"

enum { SESSION_BYTES = 17 };   /* 16 hexadecimal digits, terminated */
#define SESSION_COMPRESSED 'z' /* instead of the first digit: its objects are compressed */

static inline bool session_is_compressed(const char *session)
{
	return session[0] == SESSION_COMPRESSED;
}

/* Bytes [from, to) of a shard's log. */
struct archived_log {
	unsigned shard;
	uint64_t from, to;
	char session[SESSION_BYTES];
};

struct archived_checkpoint {
	unsigned shard;
	uint64_t cut, bytes;
	uint64_t begun_ms;  /* wall clock; with the two before it tells it from any other one */
	uint64_t operation; /* key of the last one over several shards in it */
	uint64_t log_at;    /* an object of the log begins here, not behind the cut */
	/* Wall clock: whatever is in it was written before. */
	uint64_t taken_ms;
	char session[SESSION_BYTES];
};

struct archived_frame {
	uint64_t at;
	uint32_t crc;
	bool is_known; /* false: no frame was copied yet */
};

enum { ABSENCES_MAX = 64 };

/* Wall clock: after from_ms, and up to to_ms. */
struct absence {
	uint64_t from_ms, to_ms;
};

struct history {
	unsigned shards;
	char colocate[COLOCATE_TEXT_SIZE]; /* the text of its placement rule */
	uint64_t begun_ms;                 /* wall clock */
	uint64_t reached_ms; /* all that had been changed then is there; 0: nothing yet */
	bool begins_empty[BH_SHARDS_MAX];
	struct archived_frame last[BH_SHARDS_MAX];
	struct archived_log *log; /* by shard without gaps; at least one each */
	size_t logs;
	struct archived_checkpoint *checkpoint; /* by shard with growing cuts */
	size_t checkpoints;
	unsigned node_id; /* 0: not known to be a member's */
	bool is_partial;  /* the member holds only some partitions */
	struct absence absence[ABSENCES_MAX];
	size_t absences;
};

struct manifest {
	struct history *history; /* oldest first */
	size_t histories;
};

/* Reads the text into an empty manifest. NULL, or a static text that completes "the manifest
 * ..."; then *m is empty. Trusts nothing. */
const char *manifest_read(struct manifest *m, const char *text, size_t n);
void manifest_write(const struct manifest *m, struct buf *out);
void manifest_fini(struct manifest *m);

/* Adds an empty history. Pointers to others are void afterwards. */
struct history *manifest_add(struct manifest *m, unsigned shards, uint64_t now_ms);

void history_fini(struct history *h);

/* The bytes up to `to` have been copied, from where the log ended; the first time for a shard
 * `from` is where it begins. */
void history_add_log(struct history *h, unsigned shard, uint64_t from, uint64_t to,
		     const char *session);
void history_add_checkpoint(struct history *h, const struct archived_checkpoint *c);

/* If there is no room, the two that are closest become one. */
void history_add_absence(struct history *h, struct absence next);
/* Returns NULL if the node was not absent at that time. */
const struct absence *history_absence(const struct history *h, uint64_t time_ms);

/* Where the copy of a shard's log ends. */
uint64_t history_end(const struct history *h, unsigned shard);
/* The newest checkpoint of the shard that was taken at this time or before; NULL: there is none. */
const struct archived_checkpoint *history_checkpoint(const struct history *h, unsigned shard,
						     uint64_t time_ms);

/* Since when there is a state of all shards; UINT64_MAX: there is none. */
uint64_t history_begin(const struct history *h);
/* Is there one as of this time? UINT64_MAX: as of any. */
bool history_has(const struct history *h, uint64_t time_ms);
/* Of the histories with a state as of this time the newest that reaches to it, or else the one that
 * reaches farthest: a server that was only tried out does not hide the one that goes on. NULL:
 * none. */
const struct history *manifest_choose(const struct manifest *m, uint64_t time_ms);

/* Number of the first history that some state as of `time_ms` or later may need. Older ones may go
 * on, too, where several servers have one archive. */
size_t manifest_first_needed(const struct manifest *m, uint64_t time_ms);
/* Forgets the histories before number `first`, and of that one the checkpoints and the log that no
 * state as of `time_ms` or later needs. All of it moves to *ret, an empty manifest, so that the
 * objects can be removed. Pointers to histories are void afterwards. */
void manifest_prune(struct manifest *m, size_t first, uint64_t time_ms, struct manifest *ret);

#endif
