/* CRDT.IMPORT token [END | HOLD], which `bulkheadctl import` sends to the members of a cluster with
 * primaries (ADR 122). It suspends expiry on all members for IMPORT_LEASE_MS, or ends that. The
 * reply is a JSON text that names the primaries and the members, this node first. It also says
 * whether another client has written during the lease. IMPORT_NO_LEASE suspends nothing.
 *
 * An import that flushes or replays commands would erase what other clients write meanwhile, so it
 * *reserves* its databases: there, only connections that have sent CRDT.IMPORT may write. In a
 * cluster with primaries the token names these databases, and elsewhere ADMIN_IMPORT_MODE does.
 * Other imports, and members of an older release, can still write; the reply reports that.
 *
 * HOLD also makes other clients' writes wait on this node, until a renewal without it or the end of
 * the lease. Every write is then either reported in the reply or held, so the import can flush:
 *
 *   proxy:       increment client_writes;  wait if holds_writes is set
 *   supervisor:  set holds_writes;         report a write if client_writes has changed
 *
 * All four accesses are sequentially consistent, so at least one side sees the other's store.
 *
 * When the node stops being the primary of any partition, such a connection gets ERR_STEPPED_DOWN
 * after its last reply. A connection that ends without it may have lost replies. */
#ifndef BULKHEAD_IPC_IMPORT_H
#define BULKHEAD_IPC_IMPORT_H

#include <stdint.h>

#define ERR_STEPPED_DOWN "STEPPEDDOWN no unanswered command has run"
#define ERR_IMPORT_NO_PRIMARY "ERR this node is not in a cluster with primaries"
#define ERR_IMPORT_RESERVED \
	"READONLY An import is running and could erase this write. End bulkheadctl import first."

enum { IMPORT_NO_LEASE = 0, IMPORT_LEASE_MS = 30000, IMPORT_TOKENS_MAX = 4096 };

/* A token with the highest bit set reserves the databases in its lowest 16 bits, which are all that
 * a member has. */
#define IMPORT_TOKEN_RESERVES (UINT64_C(1) << 63)
#define IMPORT_TOKEN_DBS UINT64_C(0xffff)

/* Returns the database's bit in a set. The databases from 63 on share one. */
static inline uint64_t import_db_bit(uint64_t db)
{
	return UINT64_C(1) << (db < 63 ? db : 63);
}

enum import_action {
	IMPORT_RENEW,
	IMPORT_END,
	IMPORT_NOTE_WRITE, /* of a client that is no import; it gets no result */
	IMPORT_HOLD,
};

struct import_lease_request {
	uint64_t token, action;
};

#endif
