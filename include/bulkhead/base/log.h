/*
 * Log lines on standard error, one write(2) each, so lines of several processes that share the
 * descriptor never mix:
 *
 *	2024-05-17T08:21:03.042Z bulkhead-worker[3] warning: text
 *
 * Control characters and backslashes in the text are escaped, so nothing a client sends can split
 * or forge a line. A line that cannot be written is dropped: logging never stops a process, and it
 * leaves errno as it was (so %m works and a caller may log before it returns the error).
 *
 * A \xHH in the text is not escaped again, so that a logged pattern can be pasted into a setting.
 */
#ifndef BULKHEAD_BASE_LOG_H
#define BULKHEAD_BASE_LOG_H

#include <stdbool.h>

enum log_level {
	LOG_LEVEL_DEBUG,
	LOG_LEVEL_INFO,
	LOG_LEVEL_WARN,
	LOG_LEVEL_ERROR,
	LOG_LEVEL_PANIC, /* only panic() writes at this level */
};

/* Longest line with its newline: PIPE_BUF, up to which a write to a pipe is atomic. */
#define LOG_LINE_MAX 4096

/*
 * Names this process in every following line: `role` is the role's word ("worker" is printed as
 * "bulkhead-worker"), copied; `slot` is the role's slot, or negative for none. Lines written before
 * say just "bulkhead". Any process, once, first thing in main().
 */
void log_open(const char *role, int slot);

/* Drops lines below `level` from now on; the default is LOG_LEVEL_INFO. */
void log_set_level(enum log_level level);

/*
 * Formats and writes one line without looking at the level; the macros below are the usual way in.
 * May block as long as write(2) to standard error blocks. Allocates nothing.
 */
void log_write(enum log_level level, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* The current threshold; written by log_set_level() only. */
extern enum log_level log_threshold;

/* Tells whether a line at `level` would be written; for callers whose arguments are costly. */
static inline bool log_enabled(enum log_level level)
{
	return level >= log_threshold;
}

/* The setting hide-user-data-from-log; written by settings_apply_log_level() only. While it is
 * true, LOG_HIDDEN stands for keys and arguments in log lines and crash reports. */
extern bool log_hides_user_data;
#define LOG_HIDDEN "*redacted*"

/* Returns the text of a key or argument as it may be logged. */
static inline const char *log_user_data(const char *text)
{
	return log_hides_user_data ? LOG_HIDDEN : text;
}

/* The arguments are evaluated only if the line is written. */
#define log_at(level, ...) (log_enabled(level) ? log_write((level), __VA_ARGS__) : (void)0)
#define log_debug(...) log_at(LOG_LEVEL_DEBUG, __VA_ARGS__)
#define log_info(...) log_at(LOG_LEVEL_INFO, __VA_ARGS__)
#define log_warn(...) log_at(LOG_LEVEL_WARN, __VA_ARGS__)
#define log_error(...) log_at(LOG_LEVEL_ERROR, __VA_ARGS__)

#endif
