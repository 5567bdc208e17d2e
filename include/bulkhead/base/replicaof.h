/* The value of the setting replicaof. Any process. */
#ifndef BULKHEAD_BASE_REPLICAOF_H
#define BULKHEAD_BASE_REPLICAOF_H

#include <stdbool.h>

struct master_address {
	char host[256];
	int port;
};

/* Parses "HOST PORT". False, with an empty *ret, for anything else. */
bool replicaof_parse(const char *text, struct master_address *ret);

#endif
