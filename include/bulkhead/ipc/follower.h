/* Between the supervisor and the follower that it runs for REPLICAOF (ADR 47): a SOCK_SEQPACKET
 * socket. The supervisor first sends the master's URL, which holds the password. After a rediss://
 * URL it sends CONTROL_CREDENTIALS. */
#ifndef BULKHEAD_IPC_FOLLOWER_H
#define BULKHEAD_IPC_FOLLOWER_H

#include <stdint.h>

enum { FOLLOWER_FD = 3, FOLLOWER_URL_MAX = 4096, FOLLOWER_WHY_MAX = 512 };
enum { FOLLOWER_SILENCE_MS = 60000 }; /* a living master says something every ten seconds */

/* A file in the data directory, and its first line while the data is half of a full sync. */
#define FOLLOWER_FILE_NAME "bulkhead.replica"
#define FOLLOWER_FILE_PARTIAL "partial\n"

enum follower_state {
	FOLLOWER_NONE, /* no process */
	FOLLOWER_CONNECTING,
	FOLLOWER_SYNCING, /* receiving and validating a snapshot; the data is untouched */
	/* Replacing the data. The report is a request: the supervisor answers with one byte, 1 for
	 * yes, and until FOLLOWER_CONNECTED it does not let the follower be stopped. */
	FOLLOWER_LOADING,
	FOLLOWER_CONNECTED,
};

/* As in the reply to ROLE. */
static inline const char *follower_state_name(uint32_t state)
{
	static const char *const names[] = { "connect", "connecting", "sync", "sync", "connected" };

	return names[state <= FOLLOWER_CONNECTED ? state : FOLLOWER_NONE];
}

/* WAITAOF would block the stream, so the follower polls on its connection to the proxy. REPLCONF
 * SYNCED NOW asks whether all its writes are durable, and REPLCONF SYNCED THEN repeats the last
 * such question. REPLCONF SYNCED SOON does too, and starts a sync. The reply is one of these. */
enum follower_sync { FOLLOWER_UNSYNCED, FOLLOWER_SYNCED, FOLLOWER_NO_WAL, FOLLOWER_WAL_FAILS };

/* On the same connection, it passes its place in the master's stream on to the next follower and to
 * the node's future replicas (ADR 265). The numbers are those of struct feed_history.
 *
 *   REPLCONF FOLLOW    From now on, any change by others is noted. The reply is an empty line, or
 *                      says what the data is a copy of: replid offset since tested db likely.
 *   REPLCONF RESUMED   The master's stream goes on. The reply is 1 if no such change was noted.
 *   REPLCONF UNFOLLOW replid offset since tested db backlog
 *                      The link has ended there, after the bytes in `backlog`.
 */

struct follower_report {
	uint32_t state;        /* enum follower_state */
	uint32_t is_caught_up; /* it ends with everything that the master had written */
	uint64_t offset;       /* in the master's stream, up to which everything is applied */
	uint64_t lag_bytes;
	uint64_t skipped;           /* keys and commands that could not be applied */
	uint64_t heard_ms;          /* monotonic: when the master last sent something */
	char why[FOLLOWER_WHY_MAX]; /* of its end; else empty */
};

#endif
