/* What the server needs of the kernel. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_KERNEL_H
#define BULKHEAD_SUPERVISOR_PROCESS_KERNEL_H

/* Ends the process with EX_CONFIG if a system call or the address range of shared memory is
 * missing. Without it, children would fail one after the other behind an open port. */
void kernel_check(void);

#endif
