/* TCP connections to other servers. Roles whose filter forbids it (sandbox/sandbox.h) make none. */
#ifndef BULKHEAD_BASE_NET_H
#define BULKHEAD_BASE_NET_H

#include <stdbool.h>
#include <stddef.h>

struct sockaddr;

/* Returns true for an IPv4 or IPv6 address that protected mode takes for this machine. */
bool net_is_loopback(const struct sockaddr *address);

/*
 * Connects to a host, by name or address, and a port. `timeout_ms` is for each of its addresses;
 * how long its name is looked for is the resolver's business. Blocks, and so does the descriptor
 * that is returned. On failure it returns -1 and says why in `error`; errno is 0 if the host or
 * port is not known.
 */
int net_connect(const char *host, const char *port, int timeout_ms, char *error, size_t error_size);

/* The same, but starts at a random one of a name's addresses, so that repeated calls reach all of
 * them. On success *ret_count is their number, or 0 if the host is not a name. */
int net_connect_any(const char *host, const char *port, int timeout_ms, unsigned *ret_count,
		    char *error, size_t error_size);

#endif
