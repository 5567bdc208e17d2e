/* What a role may still ask of the kernel once it has everything it needs; and the exporter.
 *
 * A role gets its memory, sockets and settings as descriptors before READY; from then on it opens
 * nothing. sandbox_enter() makes that a rule that the kernel keeps: a seccomp filter which lets
 * through the calls of one table and nothing else. Any other call ends the process by SIGSYS, whose
 * last words in the crash page name the call.
 */
#ifndef BULKHEAD_SANDBOX_SANDBOX_H
#define BULKHEAD_SANDBOX_SANDBOX_H

#include <stdbool.h>

#include "bulkhead/ipc/control.h"

/* False in builds with sanitizers or coverage: their runtimes open files and map memory as they
 * need it. */
bool sandbox_is_available(void);

/* Restricts this process, for ever, to what `role`, a child of the supervisor, needs, and teaches
 * the crash page the names of system calls. The process must have one thread, own its crash page,
 * and have everything that it has to open. With `is_wanted` false, or where the sandbox is not
 * available, it only logs that. Fatal (EX_CONFIG) if the kernel refuses the filter: an operator who
 * accepts that sets sandbox to no. Takes about a millisecond. */
void sandbox_enter(enum role role, bool is_wanted);

/* The same for bulkhead-export, which has no crash page, and no settings: where the kernel refuses
 * the filter, it goes on without. */
void sandbox_enter_exporter(void);

/* The same for bulkhead-monitor, in HTTP or StatsD mode. Fatal if the kernel refuses the filter. */
void sandbox_enter_monitor(bool serves_http);

/* Likewise for bulkhead-relay, which may also open TCP connections. */
void sandbox_enter_relay(void);

/* Likewise for bulkhead-trainer, which only reads and writes its socket. */
void sandbox_enter_trainer(void);

/* "openat" for its number on this machine, or NULL. Async-signal-safe. */
const char *sandbox_call_name(int number);

#endif
