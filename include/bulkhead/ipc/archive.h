/* How bulkhead-archiver is started, and what it tells the supervisor (ADR 24).
 *
 *   0     a SOCK_SEQPACKET socket that it sends struct archive_report on. The supervisor sends
 *         struct archive_member there, and last ARCHIVE_HAS_ENDED: all shards have ended in order,
 *         so all of their logs is final. If it is closed without that, nobody knows, and the
 *         archiver just ends
 *   1, 2  messages
 *
 * After ARCHIVE_HAS_ENDED it reports each step, and exits with 0 only if the archive is complete.
 * ARCHIVE_WILL_BE_REWRITTEN is the same, but a WAL that continues no history is not copied.
 *
 * The supervisor trusts it with one thing: which files of the log need not be kept for it.
 */
#ifndef BULKHEAD_IPC_ARCHIVE_H
#define BULKHEAD_IPC_ARCHIVE_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/ipc/limits.h"

enum { ARCHIVE_REPORTS_FD = 0, ARCHIVE_WHY_MAX = 512 };
enum { ARCHIVE_HAS_ENDED = 1, ARCHIVE_WILL_BE_REWRITTEN = 2 }; /* a byte */
enum { ARCHIVE_EXIT_LACKS_USERS = 73 };                        /* but it has all data */

/* How much of its cluster's data, and of its own, the node's WAL has. Sent before the archiver
 * starts, and on a change. */
struct archive_member {
	uint32_t node_id;    /* 0: it is no member */
	uint32_t is_partial; /* it holds only some partitions */
	/* wall clock: it has kept up with its peers; UINT64_MAX: it does not */
	uint64_t current_since_ms;
	/* wall clock: later writes may not have reached the files; UINT64_MAX: no WAL is held up */
	uint64_t written_until_ms;
};

struct archive_report {
	uint32_t abi, shards;
	uint64_t reached_ms; /* wall clock: what was final then is in the archive; 0: nothing */
	uint64_t waiting;    /* bytes of logs that are still to be copied */
	uint64_t copied;     /* bytes since the archiver's start */
	uint64_t failures;   /* attempts since then that came to nothing */
	bool is_restorable;  /* the archive has a restore point of this server's history */
	/* By shard: number of the first file of the log that is still needed; 0: not known. */
	uint64_t needed[BH_SHARDS_MAX];
	char why[ARCHIVE_WHY_MAX]; /* the last attempt failed; "": it did not */
};

#endif
