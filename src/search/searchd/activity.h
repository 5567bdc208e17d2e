/* What each thread works on, so that a crash or a hang is blamed on the right request or document.
 * Unless noted, these functions concern the calling thread and need no mutex. */
#ifndef BULKHEAD_SEARCH_SEARCHD_ACTIVITY_H
#define BULKHEAD_SEARCH_SEARCHD_ACTIVITY_H

#include "bulkhead/base/arg.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/crashpage.h"

enum { THREADS_MAX = 64 };

/* Registers the thread, and gives it a signal stack. Call it before thread_ready(). */
void activity_register(void);

/* Each replaces what the thread is blamed for. The bytes must stay valid until then. */
void activity_blame_request(const char *command, struct arg index, uint32_t argc,
			    uint64_t fingerprint, uint64_t client_id);
/* Returns false if the document is quarantined. */
bool activity_blame_document(struct arg key, struct arg document);
void activity_blame_nothing(void);
/* Fills in the crash page. Async-signal-safe. */
void activity_describe(struct crash_request *out);

/* The thread should be done by that monotonic time; UINT64_MAX is never. */
void activity_expect_end(uint64_t due_ms);
/* Main thread, at each tick: aborts a thread that has been overdue for `stall_ms`. */
void activity_tick(uint32_t elapsed_ms, uint32_t stall_ms);
/* Main thread: handles CONTROL_QUARANTINE. */
void activity_take_quarantine(const struct control_message *msg);

#endif
