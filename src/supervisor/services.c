/* The table of services. Its rows are in bulkhead/supervisor/services.def. */
#include "bulkhead/ipc/monitor.h"
#include "bulkhead/ipc/relay.h"
#include "bulkhead/ipc/spans.h"

#include "process/process-local.h"

const struct service_row service_rows[SERVICES] = {
#define SERVICE(id, name, program, link, memory, limit_ms, backoff_max_ms, calls) \
	{ name, program, link, memory, limit_ms, backoff_max_ms, &(calls) },
#include "bulkhead/supervisor/services.def"
#undef SERVICE
};
