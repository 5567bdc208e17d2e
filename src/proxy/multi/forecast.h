/* A connection's state at a place in its transaction, worked out before the commands have run. */
#ifndef BULKHEAD_PROXY_MULTI_FORECAST_H
#define BULKHEAD_PROXY_MULTI_FORECAST_H

#include "proxy.h"

struct forecast {
	const struct client *c;
	const struct user *user;
	int resp;
	uint32_t flags;    /* as those of a client */
	uint32_t tracking; /* enum tracking_option */
	bool opens_channels;
	bool may_have_failed; /* a CLIENT TRACKING ON */
	bool tracks_all;      /* the options depend on that, so every read counts */
	bool logs_failed_logins;
	struct buf edited; /* struct user *: as the commands so far would leave them */
};

#endif
