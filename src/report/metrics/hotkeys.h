/* `bulkheadctl hotkeys`: has the proxies count key accesses, and merges their reports. */
#ifndef BULKHEAD_REPORT_METRICS_HOTKEYS_H
#define BULKHEAD_REPORT_METRICS_HOTKEYS_H

#include "bulkhead/ipc/hotkeys.h"
#include "bulkhead/ipc/key_samples.h"

#include "admin/admin.h"

/* Runs the command; `argv` are the words after its name. The answer comes later. */
void hotkeys_run(struct admin_client *client, uint32_t argc, const char *const *argv);

typedef void (*hotkeys_samples_fn)(struct supervisor *sup, const struct key_samples *sets,
				   unsigned count);

/* Measures for the server itself, or returns false if a measurement is running. The command ends
 * this one early, and `done` then gets no samples. */
bool hotkeys_sample(struct supervisor *sup, uint64_t seconds, hotkeys_samples_fn done);

/* Handle CONTROL_KEY_SAMPLES and CONTROL_HOTKEYS_REPORT, whose lengths have been checked. */
void hotkeys_take_samples(struct slot *proxy, const struct control_message *msg);
void hotkeys_take_report(struct slot *proxy, const struct control_message *msg);

#endif
