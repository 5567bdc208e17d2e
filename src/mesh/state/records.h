/* A file of bulkhead/mesh/file.h as a sequence of records (sync/records.c). */
#ifndef BULKHEAD_MESH_STATE_RECORDS_H
#define BULKHEAD_MESH_STATE_RECORDS_H

#include "bulkhead/mesh/file.h"
#include "util/containers.h"

struct record_file {
	enum { FILE_IDLE, FILE_HAS_JOB, FILE_AT_WORK } state;
	struct mesh_file_job job; /* while idle: what was read last, or what is to be written */
	uint64_t end;             /* of the records, including those that are not written yet */
	uint64_t synced;
	int error; /* of a job since the file was last emptied */
};

#endif
