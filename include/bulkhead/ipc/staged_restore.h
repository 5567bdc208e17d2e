/* How `bulkheadctl cluster restore` hands restored data to the next start of the server (ADR 124).
 * Both directories are in the data directory, and hold a LOG_DIR and the order. */
#ifndef BULKHEAD_IPC_STAGED_RESTORE_H
#define BULKHEAD_IPC_STAGED_RESTORE_H

#include <stdint.h>

#define RESTORE_NEW_DIR "restore.new"     /* servers ignore it */
#define RESTORE_READY_DIR "restore.ready" /* the same, once it is complete */
#define RESTORE_ORDER_NAME "order"
/* A restore is pending exactly while this file exists. */
#define RESTORE_ORDER_PATH RESTORE_READY_DIR "/" RESTORE_ORDER_NAME
/* The admin request that restarts a running server for it. With " --check" it only tests. */
#define ADMIN_INSTALL_RESTORE "install-restore"

struct restore_order {
	uint64_t cluster_id; /* of the restored cluster */
	uint64_t staged_ms;  /* wall clock; it names the directory that keeps the old files */
};

#endif
