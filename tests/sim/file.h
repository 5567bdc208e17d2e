/* Each node's rollback file (bulkhead/mesh/file.h). */
#ifndef BULKHEAD_TESTS_SIM_FILE_H
#define BULKHEAD_TESTS_SIM_FILE_H

#include "sim.h"

/* For a new mesh. The job of the previous one is lost. */
void file_attach(struct node *n);
/* Before a step. Returns true if a job has ended. */
bool file_finish_job(struct node *n);
/* After a step. */
void file_start_job(struct node *n);
/* Keeps half of what is not synced. */
void file_power_off(struct node *n, enum loss loss);
void file_close(struct node *n);

struct buf *file_bytes(struct node *n);
/* From now on, a write that would make the file longer fails. */
void file_fill_disk(struct node *n);

#endif
