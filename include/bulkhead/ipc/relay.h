/* Between the supervisor and bulkhead-relay, which serves primary-port (ADR 78).
 *
 * Standard input carries one CONTROL_LISTENER per address and then ends. RELAY_PAGE_FD is the
 * gossip page, read-only. Standard output is a pipe that gets a byte every RELAY_HEARTBEAT_MS.
 * After SIGTERM the relay passes on the replies that are due, and exits within RELAY_STOP_MS.
 */
#ifndef BULKHEAD_IPC_RELAY_H
#define BULKHEAD_IPC_RELAY_H

#include <stdint.h>

#define RELAY_PROGRAM "bulkhead-relay"

enum { RELAY_PAGE_FD = 3, RELAY_HEARTBEAT_MS = 500, RELAY_STOP_MS = 5000 };

/* What the relay sends to the primary ahead of a client's bytes, also ahead of TLS. The key is the
 * primary's `relay_key` in the routes. Only members know it, so no client can give a false address.
 * Numbers are in network byte order. */
#define RELAY_ORIGIN_MAGIC "\0relayed"
struct relay_origin {
	char magic[8];
	uint64_t key;
	uint8_t address[16]; /* IPv6, or IPv4 mapped into it */
	uint16_t port;
	uint8_t zero[6];
};

#endif
