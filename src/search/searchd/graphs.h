/* The cache of HNSW graphs, which saves building them again after a restart (ADR 132). */
#ifndef BULKHEAD_SEARCH_SEARCHD_GRAPHS_H
#define BULKHEAD_SEARCH_SEARCHD_GRAPHS_H

#include "index.h"

/* Takes over the file. Without one, nothing is loaded or saved. */
void graphs_open(int fd);
/* Starts the thread that saves. Call it before the sandbox, without the mutex. */
void graphs_start(void);
/* Waits a moment for a save in progress. Without the mutex. */
void graphs_stop(void);

/* For a new index's writer: suspends linking until graphs_load(), which reads the file. */
void graphs_hold(struct search_index *engine);
void graphs_load(struct search_index *engine);
/* Notes the graphs of an index, which has no writer now. */
void graphs_list(struct index *ix);

#endif
