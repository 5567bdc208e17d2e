/* Keeps a process running while its log does not accept writes, as on a stalled disk. A thread
 * writes the lines, and log_write() waits for it only briefly. Only the main thread calls these. */
#ifndef BULKHEAD_BASE_LOG_QUEUE_H
#define BULKHEAD_BASE_LOG_QUEUE_H

/* Starts the thread. Once, before the sandbox; fatal on failure. */
void log_queue_start(void);

/* Starts it if the server has a log file (the setting logfile). For the supervisor's children. */
void log_queue_start_for_logfile(void);

/* Waits until all lines are written. Later lines are written directly. */
void log_queue_stop(void);

#endif
