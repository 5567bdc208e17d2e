/* The sockets to the proxies (ipc/search_link.h). */
#ifndef BULKHEAD_SEARCH_SEARCHD_LINKS_H
#define BULKHEAD_SEARCH_SEARCHD_LINKS_H

#include "bulkhead/ipc/search_link.h"

/* As in jobs.h and overlays.h. */
struct links_host {
	bool (*add)(unsigned proxy, uint64_t id, struct arg payload);
	void (*cancel)(unsigned proxy, const uint64_t *id);
	void (*add_overlays)(unsigned proxy, uint64_t id, struct arg bytes);
	void (*forget_overlays)(unsigned proxy, const uint64_t *id);
};

void links_init(const struct links_host *callbacks);
/* Takes over the socket to a proxy, and cancels the requests of its predecessor. */
void links_connect(unsigned proxy, int fd);
/* Handles what epoll has reported for a proxy. */
void links_handle(unsigned proxy, uint32_t events);
/* Queues a FRAME_REPLY or FRAME_DENIED, and takes over its bytes. */
void links_reply(unsigned proxy, enum search_frame_kind kind, uint64_t id, struct buf *bytes);
/* The callback of that name in changes/reader.h. */
bool links_request_cut(uint64_t cut, unsigned keep);
/* Writes what the sockets take. */
void links_flush(void);

#endif
