/* A child of the relay that does what needs files: it resolves names, and writes to a log file that
 * may have been rotated. It has no sandbox, and none of the relay's sockets or memory. */
#ifndef BULKHEAD_LIBEXEC_RELAY_RESOLVER_H
#define BULKHEAD_LIBEXEC_RELAY_RESOLVER_H

#include "address.h"

enum { RESOLVER_ADDRESSES_MAX = 8 };

struct resolution {
	int error; /* of getaddrinfo(3) */
	unsigned count;
	union address address[RESOLVER_ADDRESSES_MAX];
};

/* Before the relay has listeners or mappings. The child ends with the relay, and the relay at its
 * next request if the child has died. */
void resolver_start(void);
/* Blocks until the name is resolved. */
void resolver_resolve(const char *host, struct resolution *ret);
__attribute__((format(printf, 1, 2))) void resolver_warn(const char *format, ...);

#endif
