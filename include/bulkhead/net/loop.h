/* libev's default loop, for a process in a sandbox or with sockets that others have open too. */
#ifndef BULKHEAD_NET_LOOP_H
#define BULKHEAD_NET_LOOP_H

#include <ev.h>
#include <stdbool.h>

/* Creates the loop, or exits. A system call that fails in libev later is a panic that names it. */
struct ev_loop *loop_create(void);

/* Like ev_io_stop(), but the kernel forgets the socket at once. Call it before closing a socket
 * that came from another process or went to one. `io` may be started again; the socket's other
 * watchers must be stopped. */
void loop_unwatch(struct ev_io *io);

/* For the callback that watches the process' doorbell. Returns true if
 * the callback need not read it, because only the next write to it raises another event. */
bool loop_mutes(const struct ev_io *io);

#endif
