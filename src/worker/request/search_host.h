/* Connects the worker to the search process (ADR 130). */
#ifndef BULKHEAD_WORKER_REQUEST_SEARCH_HOST_H
#define BULKHEAD_WORKER_REQUEST_SEARCH_HOST_H

struct worker;

/* Call it before the first change to the data. */
void search_host_start(struct worker *w);
/* Takes over a non-blocking socket, and closes the previous one. At any time. */
void search_host_connect(int fd);
/* Between transactions: after each iteration of the loop, and from the timer. */
void search_host_turn(struct worker *w);
void search_host_tick(struct worker *w);

#endif
