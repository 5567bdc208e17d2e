/* The value of the setting `peers`. Pure functions; any process. */
#ifndef BULKHEAD_BASE_PEERS_H
#define BULKHEAD_BASE_PEERS_H

#include "bulkhead/base/settings.h"

enum { PEERS_MAX = 32, PEER_TEXT_SIZE = 264 };

struct peer_address {
	char text[PEER_TEXT_SIZE]; /* "host:port" or "[IPv6]:port" */
	char host[PEER_TEXT_SIZE];
	char port[8];
};

/* Returns false unless the text is host:port or [IPv6]:port. */
bool peers_parse_address(const char *text, size_t len, struct peer_address *ret);

/* Returns the number of addresses, or -1 with a reason. */
int peers_parse(const char *text, struct peer_address ret[PEERS_MAX],
		char reason[SETTINGS_REASON_MAX]);

#endif
