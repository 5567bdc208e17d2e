/* Resource limits that the children inherit. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_ULIMITS_H
#define BULKHEAD_SUPERVISOR_PROCESS_ULIMITS_H

#include "bulkhead/base/settings.h"

/* fatal(EX_CONFIG), naming the limit, if the shared memory cannot be created or mapped under it. */
void ulimits_check(const struct settings *s);

#endif
