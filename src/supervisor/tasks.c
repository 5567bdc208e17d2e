/* The table of tasks. bulkhead/supervisor/task.h describes the columns. */
#include "tasks.h"

#include "bulkhead/supervisor/state_file.h"

const struct task task_rows[] = {
	{ .tick = state_files_retry },
};
const size_t task_count = sizeof(task_rows) / sizeof(task_rows[0]);
