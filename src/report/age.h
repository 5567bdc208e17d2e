#ifndef BULKHEAD_REPORT_AGE_H
#define BULKHEAD_REPORT_AGE_H

#include <stddef.h>
#include <stdint.h>

/* "3d 4h", "5m 6s", "7s" */
void format_age(uint64_t ms, char *dst, size_t size);

#endif
