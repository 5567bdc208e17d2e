/* Counts accesses per key for `bulkheadctl hotkeys`. */
#ifndef BULKHEAD_PROXY_REPORT_HOTKEYS_H
#define BULKHEAD_PROXY_REPORT_HOTKEYS_H

#include <stddef.h>

#include "bulkhead/command/table.h"
#include "bulkhead/ipc/control.h"

/* NULL unless a measurement is running. */
extern struct hotkeys *hotkeys;

/* Handles CONTROL_HOTKEYS. */
void hotkeys_start(const struct control_message *msg);

void hotkeys_count(unsigned db, const struct command *cmd, uint32_t argc, const struct arg *argv);

/* Call it once for each command that is run or queued. */
static inline void hotkeys_note(unsigned db, const struct command *cmd, uint32_t argc,
				const struct arg *argv)
{
	if (__builtin_expect(hotkeys != NULL, 0))
		hotkeys_count(db, cmd, argc, argv);
}

#endif
