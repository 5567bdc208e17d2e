/* Checks that each search of an EXEC is answered as of its place (command/search_place.h). */
#ifndef BULKHEAD_WORKER_REQUEST_SEARCH_PLACES_H
#define BULKHEAD_WORKER_REQUEST_SEARCH_PLACES_H

void search_places_install(void);
/* Frees what a failed transaction has left. Call it between transactions. */
void search_places_forget(void);

#endif
