/* Between the supervisor and bulkhead-relay, which serves primary-port (ADR 78).
 *
 * Standard input carries one CONTROL_LISTENER per address and then ends. RELAY_PAGE_FD is the
 * gossip page, read-only. Standard output is a pipe that gets a byte every RELAY_HEARTBEAT_MS.
 * After SIGTERM the relay passes on the replies that are due, and exits within RELAY_STOP_MS.
 */
#ifndef BULKHEAD_IPC_RELAY_H
#define BULKHEAD_IPC_RELAY_H

#define RELAY_PROGRAM "bulkhead-relay"

enum { RELAY_PAGE_FD = 3, RELAY_HEARTBEAT_MS = 500, RELAY_STOP_MS = 5000 };

#endif
