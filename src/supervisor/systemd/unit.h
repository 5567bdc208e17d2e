/* What the supervisor does differently as a systemd service (conf/bulkhead.service.in). */
#ifndef BULKHEAD_SUPERVISOR_SYSTEMD_UNIT_H
#define BULKHEAD_SUPERVISOR_SYSTEMD_UNIT_H

#include "supervisor.h"

/* Advice to append to the message about a file that `error` kept from being created; may be "". */
const char *unit_write_hint(int error);

/* Keeps SERVICE_DIR_LINK pointing to the data directory, for bulkheadctl. */
void unit_link_dir(const struct supervisor *sup);

#endif
