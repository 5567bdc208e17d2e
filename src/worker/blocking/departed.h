/* Tells whether the client of a blocking pop has left. */
#ifndef BULKHEAD_WORKER_BLOCKING_DEPARTED_H
#define BULKHEAD_WORKER_BLOCKING_DEPARTED_H

#include "worker.h"

/* Takes over the hangup set of a proxy slot (ipc/consumers.h). */
void departed_attach(unsigned slot, int fd);
/* Makes the handlers of blocking pops check their clients. Call it once the data is loaded. */
void departed_start(struct worker *w);
/* Forgets what the kernel has reported. Call it after the pushes whose elements are to be taken. */
void departed_refresh(void);
/* Returns true if the client had left by the last departed_refresh(). */
bool departed_has(const struct worker *w, const struct link *l, uint64_t client);

#endif
