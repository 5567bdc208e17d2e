/* Tells the supervisor early that this process is exiting (ADR 41). */
#ifndef BULKHEAD_WORKER_EXIT_PIPE_H
#define BULKHEAD_WORKER_EXIT_PIPE_H

/* Takes over `fd`, the write end of a pipe, and gives it to a thread that has a descriptor table of
 * its own. The pipe closes when that thread exits. Call once, before entering the sandbox. */
void exit_pipe_hold(int fd);

#endif
