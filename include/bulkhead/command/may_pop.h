/* Lets the worker keep a blocking pop from taking an element for a client that has left. */
#ifndef BULKHEAD_COMMAND_MAY_POP_H
#define BULKHEAD_COMMAND_MAY_POP_H

#include "bulkhead/command/exec.h"

typedef bool (*exec_pop_check_fn)(const struct exec *x, const struct key *k, void *arg);

/* Sets the process' check. Without one, every pop may take. */
void exec_set_pop_check(exec_pop_check_fn check, void *arg);
/* Returns false if the handler must treat the key as empty. That happens only to a command that can
 * wait for it. */
bool exec_may_pop(const struct exec *x, const struct key *k);

#endif
