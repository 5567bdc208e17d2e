#ifndef BULKHEAD_SUPERVISOR_TASKS_H
#define BULKHEAD_SUPERVISOR_TASKS_H

#include "bulkhead/supervisor/service.h"
#include "bulkhead/supervisor/task.h"

extern const struct task task_rows[];
extern const size_t task_count;

extern const struct service_row service_rows[SERVICES];

#endif
