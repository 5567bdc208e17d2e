/* Where the lines of base/log.h go when `logfile` is set, and how they follow its rotation. */
#ifndef BULKHEAD_BASE_LOGFILE_H
#define BULKHEAD_BASE_LOGFILE_H

#include <stdbool.h>
#include <stddef.h>

/* The supervisor sets it to the path of the log file for its children. */
#define LOGFILE_ENVIRONMENT "BULKHEAD_LOGFILE"

/* The supervisor sets it for its children under `log-format json`; log_open() reads it. */
#define LOG_JSON_ENVIRONMENT "BULKHEAD_CHILD_LOGS_JSON"

/* From now on, each line is a JSON object, or text again. */
void log_set_json(bool is_wanted);

/* Keeps lines other than errors back until log_set_json(). For the time in which a single thread
 * reads the settings that name the format. */
void log_defer(void);

/* In a child of a supervisor that logs JSON, turns what is printed to stdout and stderr into log
 * lines of `role`. Otherwise it does nothing. For a program that usually speaks to a person. */
void log_capture_stdio(const char *role);

/* Makes standard error the file `path`, unless it is that file already. Returns 1 if it has opened
 * the file, 0 if there was no need, or a negative errno. Blocks on the disk; not in a sandbox. */
int logfile_reopen(const char *path);

/* From now on, each line is preceded by logfile_reopen() of the supervisor's log file, if it has
 * one. For long-running children without a sandbox. */
void logfile_follow(void);

/* Makes standard error a copy of `fd`, which stays the caller's. For sandboxed processes, which get
 * the new file from the supervisor. */
void logfile_adopt(int fd);

/* Hands each line to `output` instead of writing it; NULL restores the default. A panic is always
 * written directly. For base/log_queue.h. */
void log_set_output(void (*output)(const char *line, size_t len));

#endif
