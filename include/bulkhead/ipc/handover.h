/* Passing a proxy's connections to its successor on a planned restart (ADR 42).
 *
 *   old proxy                        supervisor                      new proxy
 *                 ←  HANDOVER + empty state file, then STOP
 *   finishes its requests and writes the file
 *   CONNECTION + socket, for each →
 *   HANDED_OVER, then exit 0      →
 *                                    starts it with the sockets  →   from PROCFD_FIRST_FREE on
 *                                    TAKEOVER + state file, GO   →   validates the file
 *
 * Only proxies read the file (src/proxy/handover/record.c).
 */
#ifndef BULKHEAD_IPC_HANDOVER_H
#define BULKHEAD_IPC_HANDOVER_H

#include <stdint.h>

#define HANDOVER_FILE_BYTES (1ull << 30)

struct control_handover {
	uint32_t drain_ms; /* how long the proxy may wait for its requests */
	uint32_t connections_max;
};

/* Of HANDED_OVER and TAKEOVER. */
struct control_takeover {
	uint32_t connections;
	/* Not 0: every request was answered, and the successor continues in the same rings. Workers
	 * see no restart, so subscriptions, watches and queued messages stay. */
	uint32_t keeps_link;
};

#endif
