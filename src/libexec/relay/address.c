#include "address.h"

#include <arpa/inet.h>

bool address_of_socket(int fd, union address *ret)
{
	socklen_t len = sizeof(*ret);
	return getsockname(fd, &ret->any, &len) == 0;
}

bool address_is_loopback(const union address *a)
{
	const struct in6_addr *v6 = &a->v6.sin6_addr;
	if (a->any.sa_family == AF_INET)
		return ntohl(a->v4.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
	return IN6_IS_ADDR_LOOPBACK(v6) ||
	       (IN6_IS_ADDR_V4MAPPED(v6) && v6->s6_addr[12] == IN_LOOPBACKNET);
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
