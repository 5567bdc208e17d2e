/* Running as a unit of systemd. */
#ifndef BULKHEAD_SUPERVISOR_SYSTEMD_SYSTEMD_LOCAL_H
#define BULKHEAD_SUPERVISOR_SYSTEMD_SYSTEMD_LOCAL_H

#include "supervisor.h"

/* ---- unit.c ---- */
/* What the supervisor does differently as a systemd service (conf/bulkhead.service.in). */

/* Advice to append to the message about a file that `error` kept from being created; may be "". */
const char *unit_write_hint(int error);

/* Keeps SERVICE_DIR_LINK pointing to the data directory, for bulkheadctl. */
void unit_link_dir(const struct supervisor *sup);

#endif
