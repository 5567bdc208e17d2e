/* Running as a unit of systemd. */
#ifndef BULKHEAD_SUPERVISOR_SYSTEMD_SYSTEMD_LOCAL_H
#define BULKHEAD_SUPERVISOR_SYSTEMD_SYSTEMD_LOCAL_H

#include "supervisor.h"

/* ---- hold.c ---- */
/* How a failed start ends under systemd (ADR 44). systemd keeps the descriptor store while it waits
 * to restart a service, and drops it when the service fails for good. So while the store holds the
 * previous instance's data, every failure must exit with a status after which systemd retries. */

/* From now on fatal() reports its cause to systemd and exits with EX_TEMPFAIL. */
void hold_begin(void);

/* There is no data to keep: fatal() reports its cause and exits with its own status. */
void hold_end(void);

/* ---- unit.c ---- */
/* What the supervisor does differently as a systemd service (conf/bulkhead.service.in). */

/* Advice to append to the message about a file that `error` kept from being created; may be "". */
const char *unit_write_hint(int error);

/* Keeps SERVICE_DIR_LINK pointing to the data directory, for bulkheadctl. */
void unit_link_dir(const struct supervisor *sup);

#endif
