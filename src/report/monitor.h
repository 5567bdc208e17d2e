/* Runs bulkhead-monitor: one process for admin-port and one for StatsD (ADR 45). Runs
 * bulkhead-tracer in the same way (ADR 92). */
#ifndef BULKHEAD_REPORT_MONITOR_H
#define BULKHEAD_REPORT_MONITOR_H

#include "supervisor.h"

enum monitor_mode { MONITOR_HTTP, MONITOR_STATSD, MONITOR_OTLP, MONITOR_MODES };

/* Starts the processes that the settings ask for. Once, when listeners and segments exist. */
void monitor_open(struct supervisor *sup);

/* Kills and reaps them. */
void monitor_close(void);

/* Replaces them, so that they inherit a new log file. */
void monitor_restart(void);

/* 0: it is not running. */
pid_t monitor_pid(enum monitor_mode mode);

/* "http", "statsd" or "otlp". */
const char *monitor_name(enum monitor_mode mode);

#endif
