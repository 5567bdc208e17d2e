/* Control messages from the supervisor. */
#ifndef BULKHEAD_PROXY_ATTACH_H
#define BULKHEAD_PROXY_ATTACH_H

void attach_read_control(void);

#endif
