/* How a failed start ends under systemd (ADR 44). systemd keeps the descriptor store while it waits
 * to restart a service, and drops it when the service fails for good. So while the store holds the
 * previous instance's data, every failure must exit with a status after which systemd retries. */
#ifndef BULKHEAD_SUPERVISOR_SYSTEMD_HOLD_H
#define BULKHEAD_SUPERVISOR_SYSTEMD_HOLD_H

/* From now on fatal() reports its cause to systemd and exits with EX_TEMPFAIL. */
void hold_begin(void);

/* There is no data to keep: fatal() reports its cause and exits with its own status. */
void hold_end(void);

#endif
