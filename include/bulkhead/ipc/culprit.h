/* A request that has crashed a worker, as the members of a cluster tell each other (ADR 125).
 *
 *   supervisor → gossip → each peer's gossip → its supervisor → its proxies' quarantine
 */
#ifndef BULKHEAD_IPC_CULPRIT_H
#define BULKHEAD_IPC_CULPRIT_H

#include <stdint.h>

enum { CULPRITS_MAX = 64 }; /* in one message */

struct culprit {
	uint64_t fingerprint; /* command/fingerprint.h */
	uint64_t time_ms;     /* of the crash, by the wall clock; tells a repeated report */
	uint64_t node_id;     /* where it happened; set by the receiver */
	char command[32];     /* terminated */
};

#endif
