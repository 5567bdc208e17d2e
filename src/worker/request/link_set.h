/* The request rings that this worker drains, of live and dead proxies. */
#ifndef BULKHEAD_WORKER_REQUEST_LINK_SET_H
#define BULKHEAD_WORKER_REQUEST_LINK_SET_H

#include "worker.h"

void links_add(struct worker *w, const struct control_segment *info,
	       const struct request_segment *seg);
void links_proxy_dead(struct worker *w, const struct control_proxy_dead *dead);
/* Adopts rings whose proxy has started meanwhile, drops dead ones that are drained. */
void links_refresh(struct worker *w);
/* From the timer: rings that nothing goes through give their memory back. */
void links_tick(struct worker *w);
bool links_have_work(struct worker *w);

#endif
