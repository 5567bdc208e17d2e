/* The calling process' private memory in RAM, by the kernel's count. Unlike mem_used(), it includes
 * stacks and the allocator's headers and gaps. */
#ifndef BULKHEAD_BASE_RESIDENT_H
#define BULKHEAD_BASE_RESIDENT_H

#include <stdint.h>

/* Opens a file of /proc, so call it before the sandbox closes. */
void resident_init(void);
/* Costs one system call. Returns 0 if /proc cannot be read. */
uint64_t resident_bytes(void);

#endif
