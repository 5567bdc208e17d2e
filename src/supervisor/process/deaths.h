/* Reaping: a process's end becomes an event, a log line, an entry in the crash list. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_DEATHS_H
#define BULKHEAD_SUPERVISOR_PROCESS_DEATHS_H

#include "supervisor.h"

void deaths_init(struct slot *slot);

/* Takes over the pidfd of the process just started and watches it. */
void deaths_watch(struct slot *slot, int pidfd);

/* Decides from memory how each slot begins after an earlier node, whose deaths nobody saw. Once, at
 * start, if that node's segments were taken over. */
void deaths_of_earlier_node(struct supervisor *sup);

#endif
