/* The file in which a large diff waits until it is complete and durable (sync/spool.c).
 *
 *   FREE → RECEIVING → SYNCING → MERGING → SETTLING → FREE
 *                     SCANNING ──┘
 */
#ifndef BULKHEAD_MESH_STATE_SPOOL_H
#define BULKHEAD_MESH_STATE_SPOOL_H

#include "bulkhead/crdt/diff.h"
#include "state/records.h"

struct spool {
	enum {
		SPOOL_NO_FILE,
		SPOOL_SCANNING, /* for what an earlier process has left */
		SPOOL_FREE,
		SPOOL_RECEIVING,
		SPOOL_SYNCING,
		SPOOL_MERGING,
		SPOOL_SETTLING, /* until the worker's WAL is durable up to `lsn` */
	} stage;
	struct record_file file;
	unsigned partition;
	uint64_t attempt, id;
	struct fifo unwritten;
	enum spool_step step;
	bool is_stale; /* the file has to be emptied first */
	bool has_end;  /* the last record is appended */
	bool awaits_worker, is_cancelled;
	uint64_t offset, next; /* of the record for the worker, and of the one after it */
	uint64_t due_us, lsn;
	struct partset unfinished; /* as the workers have reported */
};

#endif
