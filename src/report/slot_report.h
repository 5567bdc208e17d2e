/* Describes a slot to operators. Supervisor only. */
#ifndef BULKHEAD_REPORT_SLOT_REPORT_H
#define BULKHEAD_REPORT_SLOT_REPORT_H

#include "supervisor.h"

/* Returns the name of the slot's state, or "frozen" or "stalled". */
const char *slot_report_state(const struct slot *slot);

/* Returns true if the process is up and has a heartbeat. */
bool slot_report_is_up(const struct slot *slot);

/* Returns true if a worker is loading its files, and then how far it is. */
bool slot_report_is_loading(const struct slot *slot, uint32_t *ret_thousandths);

/* Returns how many generations of a proxy still have a request segment. */
uint32_t slot_report_request_segments(const struct slot *proxy);

/* Writes what an operator should know about the slot besides its state; may be empty. */
void slot_report_note(const struct slot *slot, char *dst, size_t size);
/* Returns the errno of the WAL write that a loading worker is retrying, or 0. */
int slot_report_awaited_disk(const struct slot *slot);

#endif
