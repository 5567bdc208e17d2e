/* Between the supervisor and bulkhead-monitor, which has no shared memory (ADR 45).
 *
 * MONITOR_FEED_FD is a stream socket. The monitor writes one byte, and the supervisor answers with
 * a uint32_t length and that many bytes of metrics (metrics/snapshot.h).
 *
 * In HTTP mode, standard input carries one CONTROL_LISTENER per address and then ends.
 */
#ifndef BULKHEAD_IPC_MONITOR_H
#define BULKHEAD_IPC_MONITOR_H

#define MONITOR_PROGRAM "bulkhead-monitor"

enum {
	MONITOR_FEED_FD = 3,
	MONITOR_FDS_MAX = 256,    /* the sandbox allows shutdown(2) only below this */
	MONITOR_SAMPLE_MS = 1000, /* in HTTP mode it asks at least this often */
	MONITOR_PAUSE_MS = 50,    /* the supervisor answers at most this often */
};

struct buf;

/* For the monitor. Returns the supervisor's next answer, each one once, valid until the next call.
 * Returns NULL if the supervisor does not answer: after waiting the first time, and at once from
 * then on. Exits if the supervisor is gone. */
const struct buf *monitor_fetch_next(void);

/* The same for metrics: the answer is never a late one, and calls in quick succession share it. */
const struct buf *monitor_fetch(void);

#endif
