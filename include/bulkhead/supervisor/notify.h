/* The systemd notification protocol, sd_notify(3), without libsystemd. */
#ifndef BULKHEAD_SUPERVISOR_NOTIFY_H
#define BULKHEAD_SUPERVISOR_NOTIFY_H

#include <stdbool.h>
#include <stdint.h>

struct node;

/* Reads and removes NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID, so that no role can speak for
 * the service. Without NOTIFY_SOCKET all calls below do nothing. Once, at start. */
void notify_open(void);

/* Sends one datagram of "KEY=value" lines. Never blocks; a manager that does not listen is
 * ignored. */
void notify_send(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* Resends a READY=1 that found the manager's queue full: without it, the start or the reload would
 * time out. Once per tick. */
void notify_retry(const struct node *node);

/* True if there is a manager to talk to. */
bool notify_is_on(void);

/* Sends one datagram, with a copy of `fd` unless that is -1. There must be a manager. Returns 0
 * or a negative errno, which errno has too. -EAGAIN means that the manager is slow to read: at
 * once, or with may_wait after some seconds. */
int notify_send_fd(const char *text, int fd, bool may_wait);

/* RELOADING=1 with the time stamp that Type=notify-reload insists on. */
void notify_reloading(void);

/* How often to send WATCHDOG=1, in ms; 0: not wanted. */
uint32_t notify_watchdog_ms(void);

#endif
