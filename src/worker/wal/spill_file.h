/* Gets the worker's spill file (base/spill.h) from the supervisor. */
#ifndef BULKHEAD_WORKER_WAL_SPILL_FILE_H
#define BULKHEAD_WORKER_WAL_SPILL_FILE_H

#include "worker.h"

/* Call it before taking over, with the WAL's lock if there is a WAL. It waits for the predecessor's
 * file if a rollback needs that, and otherwise asks for the worker's own. */
void spill_file_start(struct worker *w);
/* Call it after the rollback. It exchanges the predecessor's file for the worker's own. */
void spill_file_end_rollback(struct worker *w);
/* Returns false if the answer is about another file. */
bool spill_file_told(struct worker *w, struct control_message *msg);
/* Waits for the worker's own file. For recovery, after the rollback. */
void spill_file_await(struct worker *w);
/* Asks again from time to time if there was no file. */
void spill_file_retry(struct worker *w);

#endif
