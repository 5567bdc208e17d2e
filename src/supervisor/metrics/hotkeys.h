/* `bulkheadctl hotkeys`: has the proxies count key accesses, and merges their reports. */
#ifndef BULKHEAD_SUPERVISOR_METRICS_HOTKEYS_H
#define BULKHEAD_SUPERVISOR_METRICS_HOTKEYS_H

#include "bulkhead/ipc/hotkeys.h"

#include "admin/admin.h"

/* Runs the command; `argv` are the words after its name. The answer comes later. */
void hotkeys_run(struct admin_client *client, uint32_t argc, const char *const *argv);

/* Handles CONTROL_HOTKEYS_REPORT, whose length has been checked. */
void hotkeys_take_report(struct slot *proxy, const struct control_message *msg);

#endif
