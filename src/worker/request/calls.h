/* Reports a request's commands to the proxy, for SLOWLOG, MONITOR and ACL LOG. */
#ifndef BULKHEAD_WORKER_REQUEST_CALLS_H
#define BULKHEAD_WORKER_REQUEST_CALLS_H

#include "worker.h"

/* x, a command of the running request, took `usec`. */
void calls_note(void *arg, const struct exec *x, uint64_t usec);
/* struct exec_host's `denied`. */
void calls_note_denied(void *arg, const struct exec *x, enum acl_verdict verdict, uint32_t index);
/* struct exec_host's `failed`. */
void calls_note_error(void *arg, const char *text, size_t len);
/* Is somebody shown what scripts call? */
bool calls_are_watched(const struct worker *w);
/* Writes what was noted, in front of the reply. */
void calls_tell(struct worker *w, struct link *l, uint64_t token);
/* Sends the counts of dropped audit events that found the control socket full. */
void calls_report_dropped(const struct worker *w);
/* It has not happened. */
void calls_forget(struct worker *w);

/* Payload of a REPLY_SLOW. */
void calls_pack_slow(struct buf *out, const struct exec *x);

#endif
