/* Listeners: opened once by the supervisor, inherited by every proxy of every generation. */
#ifndef BULKHEAD_SUPERVISOR_LISTENERS_H
#define BULKHEAD_SUPERVISOR_LISTENERS_H

#include "supervisor.h"

/* Opens one listener per bind address. Fatal, with the address in the message, when one cannot
 * be had: EX_TEMPFAIL when it is in use, EX_CONFIG when this machine has no such address. Once,
 * at start. */
void listeners_open(struct supervisor *sup);

/* Closes all, and removes the files of the Unix sockets. The exit would release the ports only
 * after the memory, when bulkheadctl stop has long returned. */
void listeners_close(const struct supervisor *sup);

/* For the trial run of a successor: tries each TCP address, and prints a line about each failure.
 * Fatal if a name cannot be resolved. */
void listeners_try(const struct settings *s);

/* Appends to `errors` the failures in that report which this node's own sockets do not explain. */
void listeners_check_trial(const struct supervisor *sup, const char *report, struct buf *errors);

#endif
