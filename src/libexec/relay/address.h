/* IPv4 and IPv6 socket addresses. */
#ifndef BULKHEAD_LIBEXEC_RELAY_ADDRESS_H
#define BULKHEAD_LIBEXEC_RELAY_ADDRESS_H

#include <netinet/in.h>
#include <stdbool.h>

union address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

/* Returns false if the kernel cannot tell the socket's own address. */
bool address_of_socket(int fd, union address *ret);
/* As protected mode defines it. */
bool address_is_loopback(const union address *a);
unsigned address_port(const union address *a);
void address_set_port(union address *a, unsigned port);

#endif
