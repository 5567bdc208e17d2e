/* Each node's files (bulkhead/mesh/file.h). */
#ifndef BULKHEAD_TESTS_SIM_FILE_H
#define BULKHEAD_TESTS_SIM_FILE_H

#include "sim.h"

/* For a new mesh. The job of the previous one is lost. */
void file_attach(struct node *n);
/* Before a step. Returns true if a job has ended. */
bool file_finish_job(struct node *n);
/* After a step. */
void file_start_job(struct node *n);
/* While the node is down. */
void file_lose_redo(struct node *n);
size_t file_redo_bytes(const struct node *n);
/* Keeps half of what is not synced. */
void file_power_off(struct node *n, enum loss loss);
void file_close(struct node *n);

struct buf *file_bytes(struct node *n);
/* Writes beyond that size fail with ENOSPC; 0 is no limit. */
void file_limit_size(struct node *n, size_t bytes);

#endif
