/* The server's directory: its lock and its pid file. */
#ifndef BULKHEAD_SUPERVISOR_DATADIR_H
#define BULKHEAD_SUPERVISOR_DATADIR_H

#include "supervisor.h"

/* Creates the directory if it is missing, enters it, takes its lock. Fatal when that fails:
 * EX_TEMPFAIL when another server has it. Once, at start. */
void datadir_open(struct supervisor *sup);

/* Records whether the node holds only some partitions, for an export of its files. */
void datadir_mark_partial(const struct supervisor *sup);

/* Writes and removes the pid file, if one is configured. */
void datadir_write_pid(const struct supervisor *sup);
void datadir_close(struct supervisor *sup);

#endif
