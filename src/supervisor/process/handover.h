/* Holds a proxy's connections between two of its processes (ipc/handover.h). */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_HANDOVER_H
#define BULKHEAD_SUPERVISOR_PROCESS_HANDOVER_H

#include "supervisor.h"

struct admin_client;

/* Takes over what the previous supervisor held during an upgrade. Once, before segments_open(). */
void handover_open(struct supervisor *sup);

enum { HANDOVER_WHY_MAX = 192 };

/* Returns true if the supervisor can hold the connections of that proxy, or with NULL of all
 * proxies. Otherwise `why` says what to do. */
bool handover_has_room(const struct supervisor *sup, const struct slot *proxy,
		       char why[HANDOVER_WHY_MAX]);

/* Call before a graceful stop that takes at most deadline_ms. Does nothing unless the slot is a
 * running proxy. */
void handover_ask(struct slot *slot, uint32_t deadline_ms);

/* CONTROL_CONNECTION, whose descriptor it duplicates, and CONTROL_HANDED_OVER. */
void handover_on_connection(struct slot *proxy, const struct control_message *msg);
void handover_on_done(struct slot *proxy, const struct control_message *msg);

/* A proxy that had been started with GO was reaped. */
void handover_proxy_gone(struct slot *proxy, bool is_clean);

/* After that: returns true, once, if the slot's handover has lost connections, and tells `client`
 * unless that is NULL. Those that are never passed on, such as TLS, count only if they were cut
 * off. */
bool handover_report_dropped(const struct slot *slot, struct admin_client *client);

/* Returns how many connections are held for the slot. */
uint32_t handover_connections(const struct slot *slot);

/* True if the slot's request segment outlives its process. */
bool handover_keeps_link(const struct slot *proxy);

/* In the child before exec: moves the connections to PROCFD_FIRST_FREE and up. Returns the first
 * descriptor after them, or -1. */
int handover_place(const struct slot *slot);

/* Just before GO: sends the state to the successor, which owns the connections from then on. */
void handover_grant(struct slot *proxy);

/* Closes the connections if the slot's new state means that no successor comes soon. */
void handover_slot_changed(struct slot *slot);

#endif
