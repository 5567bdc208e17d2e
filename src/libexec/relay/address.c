#include "relay-local.h"

#include <arpa/inet.h>

#include "bulkhead/base/net.h"

bool address_of_socket(int fd, union address *ret)
{
	socklen_t len = sizeof(*ret);
	return getsockname(fd, &ret->any, &len) == 0;
}

bool address_is_loopback(const union address *a)
{
	return net_is_loopback(&a->any);
}

unsigned address_port(const union address *a)
{
	return ntohs(a->any.sa_family == AF_INET ? a->v4.sin_port : a->v6.sin6_port);
}

void address_set_port(union address *a, unsigned port)
{
	if (a->any.sa_family == AF_INET)
		a->v4.sin_port = htons((uint16_t)port);
	else
		a->v6.sin6_port = htons((uint16_t)port);
}
