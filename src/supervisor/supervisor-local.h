/* What the files directly in src/supervisor offer to the rest of the supervisor. */
#ifndef BULKHEAD_SUPERVISOR_SUPERVISOR_LOCAL_H
#define BULKHEAD_SUPERVISOR_SUPERVISOR_LOCAL_H

#include <sys/types.h>

#include "bulkhead/supervisor/roles.h"
#include "bulkhead/supervisor/service.h"
#include "bulkhead/supervisor/task.h"

#include "supervisor.h"

/* ---- databases.c: Databases beyond the 16 that a cluster replicates (ADR 89). ---- */

/* At start, before any worker: fatal(EX_CONFIG) if the node is to become a member while its data
 * may have such databases. */
void databases_open(const struct supervisor *sup);

/* When every shard has loaded its data: warns about keys that SELECT cannot reach. */
void databases_loaded(const struct supervisor *sup);

/* ---- datadir.c: The server's directory: its lock and its pid file. ---- */

/* Creates the directory if it is missing, enters it, takes its lock. Fatal when that fails:
 * EX_TEMPFAIL when another server has it. Once, at start. */
void datadir_open(struct supervisor *sup);

/* Records whether the node holds only some partitions, for an export of its files. */
void datadir_mark_partial(const struct supervisor *sup);

/* Writes and removes the pid file, if one is configured. */
void datadir_write_pid(const struct supervisor *sup);
void datadir_close(struct supervisor *sup);

/* ---- lifecycle.c: The node's life: start, banner, stop. ---- */

/* Starts everything and runs until the node has stopped; returns the exit code of the program. */
int node_run(struct supervisor *sup);

/* Stops in order: proxies first, then workers. Idempotent. */
void node_stop(struct supervisor *sup);

/* A slot's state may have changed. */
void node_slot_changed(struct slot *slot);

/* Continues a stop that waits for other nodes, and keeps systemd informed. */
void node_tick(const struct node *node);

/* See struct node_hooks. */
void node_helper_ended(const struct node *node);
void node_loaded(const struct node *node);
void node_switched(const struct node *node);

/* ---- listeners.c ---- */
/* Listeners: opened once by the supervisor, inherited by every proxy of every generation. */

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

/* ---- logfile.c: The setting `logfile`. Children inherit the file as standard error. ---- */

/* At start, in the data directory. Fatal if the file cannot be opened. */
void logfile_open(const struct node *node);

/* With each tick: if the file was renamed or removed, opens a new one and sends it to the roles. */
void logfile_tick(const struct node *node);

/* For the lines before the settings are known: goes by the environment alone. */
void logfile_guess_format(void);

/* Applies log-format to this process and its future children. */
void logfile_set_format(bool is_json);

/* ---- tasks.c ---- */

extern const struct task task_rows[];
extern const size_t task_count;

extern const struct service_row service_rows[SERVICES];

/* ---- unixsocket.c: Listening Unix sockets for clients. ---- */

/* Returns a non-blocking listener at `path`; `mode` 0 leaves the permissions to the umask. A stale
 * socket is replaced. Fatal if the path is any other kind of file, or if another process still
 * listens there after `patience_ms`. */
int unixsocket_listen(const char *path, mode_t mode, int backlog, int patience_ms);

#endif
