/* A file as a sequence of records. All functions need a file that is idle. */
#ifndef BULKHEAD_MESH_SYNC_RECORDS_H
#define BULKHEAD_MESH_SYNC_RECORDS_H

#include "state/records.h"

enum record_result {
	RECORD_READ,
	RECORD_PENDING, /* ask again when the file is idle */
	RECORD_MISSING, /* the file ends, or is corrupt here */
};

/* Reads the record at *offset and advances that. *ret is valid until the file is next used. */
enum record_result records_read(struct record_file *f, uint64_t *offset, struct slice *ret);
/* Copies the record. May start a job. */
void records_append(struct record_file *f, struct slice record);
/* Returns true if all records are durable, and else starts the job for that. */
bool records_sync(struct record_file *f);
/* Starts the job that empties the file. */
void records_clear(struct record_file *f);
/* After a failed write: removes the records from `end` on. */
void records_rewind(struct record_file *f, uint64_t end);

#endif
