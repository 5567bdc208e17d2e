/* Reading what the supervisor gives a new proxy or worker. Failures are fatal. */
#ifndef BULKHEAD_IPC_STARTUP_H
#define BULKHEAD_IPC_STARTUP_H

#include "bulkhead/ipc/control.h"

/* Returns a decimal command-line argument of at most `max`; `what` names it in the error. */
unsigned startup_parse_number(const char *text, const char *what, unsigned long max);
/* Maps the segment that came with the message, as region_map() does. */
void *startup_map(const struct control_message *msg, const struct control_segment *seg,
		  uint64_t address, bool writable);

#endif
