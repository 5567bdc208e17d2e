#ifndef BULKHEAD_SUPERVISOR_TASKS_H
#define BULKHEAD_SUPERVISOR_TASKS_H

#include "bulkhead/supervisor/task.h"

extern const struct task task_rows[];
extern const size_t task_count;

#endif
