/* The commands that mean something even if they change nothing; see store/intent.h. */
#ifndef BULKHEAD_COMMAND_EXEC_INTENTS_H
#define BULKHEAD_COMMAND_EXEC_INTENTS_H

#include "bulkhead/command/exec.h"

/* By command; NULL for the others. Called after a handler has succeeded, if intents are wanted. */
extern const command_fn intent_declarers[COMMAND__COUNT];

#endif
