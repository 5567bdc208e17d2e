/* Gets the worker's spill file (base/spill.h) from the supervisor. */
#ifndef BULKHEAD_WORKER_WAL_SPILL_FILE_H
#define BULKHEAD_WORKER_WAL_SPILL_FILE_H

#include "worker.h"

/* Asks for the file, and does not wait. The worker has the WAL's lock, if there is a WAL. */
void spill_file_ask(struct worker *w);
/* Returns false if the answer is about another file. */
bool spill_file_told(struct worker *w, struct control_message *msg);
/* Waits for the answer. For recovery. */
void spill_file_await(struct worker *w);
/* Call these before and after taking over. The first waits if a rollback needs the file. */
void spill_file_await_undo(struct worker *w);
void spill_file_release_undo(const struct worker *w);
/* Asks again from time to time if there was no file. */
void spill_file_retry(struct worker *w);

#endif
